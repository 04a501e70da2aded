package lead

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

const (
	// storageGrace is how long a node must have reported the loss of its storage before its instances
	// fail over. If the storage itself is down, all other nodes report that within this time.
	storageGrace = 45 * time.Second

	// storageSettle is how long a node that shared the loss takes no such instance. Nodes recover from
	// an outage at different times, and guests that only had to wait must not be rebooted for that.
	storageSettle = 5 * time.Minute
)

// storagePath is one node's access to one backend.
type storagePath struct {
	node    cluster.NodeID
	backend cluster.VolumeBackend
}

// storageLosses is what one leader has seen of nodes without their storage.
type storageLosses struct {
	looked time.Time
	since  map[storagePath]time.Time // since when instances have waited for it
	failed map[storagePath]time.Time // when it was last seen down while any instance waited for its backend
}

// due updates the record, and returns the instances that have been without storage for storageGrace.
func (s *storageLosses) due(view *cluster.View, now time.Time) (due []*cluster.Instance) {
	since, backends := map[storagePath]time.Time{}, map[cluster.VolumeBackend]bool{}
	pools := view.Pools()
	for n := range view.Nodes() {
		lacks := func(b cluster.VolumeBackend) bool { return !n.ReachesBackend(b) && view.HasPool(n, b) }
		if n.Host.Trouble == "" && !slices.ContainsFunc(pools, lacks) {
			continue
		}
		for in := range view.ProtectedOn(n.ID) {
			backend, lost := view.LostStorage(in)
			if !lost {
				continue
			}
			path := storagePath{n.ID, backend}
			began, seen := s.since[path]
			if !seen {
				began = now
			}
			if since[path], backends[backend] = began, true; now.Sub(began) >= storageGrace {
				due = append(due, in)
			}
		}
	}
	if s.since, s.looked = since, now; s.failed == nil {
		s.failed = map[storagePath]time.Time{}
	}
	maps.DeleteFunc(s.failed, func(_ storagePath, at time.Time) bool { return now.Sub(at) >= storageSettle })
	for backend := range backends {
		for n := range view.Nodes() {
			if !n.ReachesBackend(backend) {
				s.failed[storagePath{n.ID, backend}] = now
			}
		}
	}
	return due
}

// unsettled returns the nodes that have lacked a backend within storageSettle.
func (s *storageLosses) unsettled(backend cluster.VolumeBackend) (nodes []cluster.NodeID) {
	for path := range s.failed {
		if path.backend == backend {
			nodes = append(nodes, path.node)
		}
	}
	return nodes
}

// failOverFromLostStorage moves HA instances off living nodes that have lost their pool.
func (l *Leader) failOverFromLostStorage(ctx context.Context, view *cluster.View) {
	if time.Since(l.storage.looked) < leadEvery {
		return
	}
	due, room := l.storage.due(view, time.Now()), view.Settings().Restarts
	for _, s := range l.starts {
		if !s.ended && time.Since(s.since) < startsWithin {
			room--
		}
	}
	byPriority(due)
	for _, in := range due {
		if room <= 0 || ctx.Err() != nil {
			return
		}
		if l.Hints()[in.Node].Silent { // It could not remove the guest, but its lease will end.
			continue
		}
		backend, _ := view.LostStorage(in)
		l.attempt(ctx, newTask("fail over instance whose node has lost its storage", "instance", in.ID), func() error {
			d, release := l.Chooser.placeElsewhere(in, l.storage.unsettled(backend))
			defer release()
			if d.Node == "" {
				return fmt.Errorf("%w: %s", errNoCapacity, strings.Join(d.Explanation.Reasons, ", "))
			}
			room--
			return l.propose(ctx, &cluster.FailOverInstance{ID: in.ID, Epoch: in.Epoch, Node: d.Node, Explanation: d.Explanation})
		})
	}
}

// placeElsewhere chooses the node to which an instance would fail over, except those to avoid.
func (c *Chooser) placeElsewhere(in *cluster.Instance, avoid []cluster.NodeID) (d placement.Decision, release func()) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	requests := []placement.Request{placement.ForLoss(c.refresh(), in)}
	requests[0].Avoid = append(requests[0].Avoid, avoid...)
	decisions := c.decide(requests)
	return decisions[0], c.releaser(requests, decisions)
}
