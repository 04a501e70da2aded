package lease

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

// protected lists the instances that this node must stop when its lease expires. These are the
// instances that the state records as HA-protected, those that this node is about to report, and
// those whose report may be in flight, whatever the current view wants: a later view may rely on
// the report. Incoming live migrations are included, because the cluster may learn of their arrival
// before this node does.
//
// A view in which this node was removed has none of its instances. The guests still run and fail
// over when the lease expires, so the previous list is kept. A restarted daemon also keeps it until
// it has seen the state of a grant (granted means that it just has), because its replayed log may
// lack the reports.
func (h *Holder) protected(view *cluster.View, granted bool) []cluster.InstanceID {
	h.mu.Lock()
	defer h.mu.Unlock()
	if view.WasRemoved(h.Node) {
		return h.posted
	}
	all := []cluster.InstanceID{}
	for _, in := range h.concerned(view) {
		if in.Protected() || view.WantsProtection(in) || h.isReporting(in.ID, view) {
			all = append(all, in.ID)
		}
	}
	for g, known := range view.Coming(h.Node) {
		if known || !g.Off || h.isReporting(g.ID, view) {
			all = append(all, g.ID)
		}
	}
	if !h.fresh && !granted {
		all = append(all, h.posted...)
		slices.Sort(all)
	}
	return slices.Compact(all)
}

// concerned lists, under the lock and by ID, the instances of this node that may be guarded, or of which it has said something lately.
func (h *Holder) concerned(view *cluster.View) []*cluster.Instance {
	all := slices.Collect(view.ProtectedOn(h.Node))
	for id := range h.reporting {
		if in, ok := view.Instance(id); ok && in.Node == h.Node {
			all = append(all, in)
		}
	}
	slices.SortFunc(all, func(a, b *cluster.Instance) int { return cmp.Compare(a.ID, b.ID) })
	return slices.Compact(all)
}

// isReporting reports whether a report about an instance is in flight and not yet in the view. The
// caller holds the lock.
func (h *Holder) isReporting(id cluster.InstanceID, view *cluster.View) bool {
	index, on := h.reporting[id]
	return on && (index == 0 || view.Index() < index)
}

// reportProtected reports an instance as HA-protected once the watchdog knows of it, and withdraws
// the report when the protection is no longer needed.
func (h *Holder) reportProtected(ctx context.Context) {
	for {
		view, changed := h.Cluster.Latest()
		var again <-chan time.Time // nil: as long as the state is the same, there is nothing to say
		if !h.Held() {
			again = time.After(time.Second) // the lease may have begun
		} else if err := h.reportChanges(ctx, view); err != nil && ctx.Err() == nil {
			h.Log.Warn("failed to report HA-protected instances, will retry", "err", err)
			again = time.After(time.Second)
		}
		if !backoff.Sleep(ctx, reportEvery) {
			return
		}
		select {
		case <-changed:
		case <-again:
		case <-ctx.Done():
			return
		}
	}
}

func (h *Holder) reportChanges(ctx context.Context, view *cluster.View) error {
	op := &cluster.ProtectInstances{Node: h.Node, Guards: h.unreported(view)}
	if len(op.Guards) == 0 {
		return nil
	}
	if err := h.post(); err != nil { // before the cluster counts on it
		return err
	}
	h.posting.Lock() // No notice drops an instance between this check and its entry in reporting.
	_, deadlines := h.short.posted()
	h.mu.Lock()
	op.Guards = slices.DeleteFunc(op.Guards, func(g cluster.Protection) bool { return !g.Off && !slices.Contains(h.posted, g.ID) })
	for i, g := range op.Guards {
		d, posted := findDeadline(deadlines, g.ID)
		op.Guards[i].Freeze = g.Freeze && posted && d.Epoch == g.Epoch
		h.reporting[g.ID] = 0
	}
	h.mu.Unlock()
	h.posting.Unlock()
	res, err := loop.Submit(ctx, h.Cluster, cluster.Command{Op: op})
	if err != nil {
		return err // it may be in the log, so it counts until another word about these instances is known to be
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, g := range op.Guards {
		h.reporting[g.ID] = res.Index
	}
	return nil
}

// unreported returns the changes of protection on this node that the state lacks or may lack. It
// forgets the reports that the state has applied.
func (h *Holder) unreported(view *cluster.View) (unreported []cluster.Protection) {
	h.mu.Lock()
	defer h.mu.Unlock()
	here := map[cluster.InstanceID]bool{}
	for _, in := range h.concerned(view) {
		if in.Wanted == cluster.WantDeleted {
			continue
		}
		here[in.ID] = true
		index, said := h.reporting[in.ID]
		wanted := view.WantsProtection(in)
		freeze := wanted && h.Guests != nil && view.Freezable(in)
		if wanted != in.Protected() || freeze != in.Freezes() || said && index == 0 {
			unreported = append(unreported, cluster.Protection{ID: in.ID, Epoch: in.Epoch, Off: !wanted, Freeze: freeze})
		}
	}
	for g, known := range view.Coming(h.Node) {
		here[g.ID] = true
		if index, said := h.reporting[g.ID]; known == g.Off || said && index == 0 {
			unreported = append(unreported, g)
		}
	}
	for id, index := range h.reporting {
		if !here[id] || index > 0 && view.Index() >= index {
			delete(h.reporting, id)
		}
	}
	return unreported
}
