package restores

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/backups"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/printable"
)

// This file writes this cluster's handovers to their targets, and reads those of other clusters.

const (
	// handoverEvery is the time between two looks at a handover that is in progress, at either site.
	handoverEvery = time.Second

	// announceOutage is how long an announcement waits for its target.
	announceOutage = 10 * time.Second
)

// activationLookTime is how long a withdrawal waits for the other sites' targets.
const activationLookTime = 5 * time.Second

// announceHandovers keeps the list on one of this cluster's targets up to date, until ctx ends.
func (s *scanner) announceHandovers(ctx context.Context, target *cluster.BackupTarget) {
	announced, written := time.Now(), time.Now()
	for failed := false; backoff.Sleep(ctx, activateEvery); {
		view, changed := s.cfg.Cluster.Latest()
		all := slices.DeleteFunc(slices.Collect(view.Handovers()), func(h *cluster.Handover) bool { return h.Asked.Target != target.ID })
		pause := time.Hour
		if slices.ContainsFunc(all, func(h *cluster.Handover) bool { return h.Announced != h.State }) {
			announced, pause = time.Now(), 0
		} else if renews := func(h *cluster.Handover) bool { return needsRenewal(view, h) }; time.Since(announced) < renewFor && slices.ContainsFunc(all, renews) {
			pause = time.Until(written.Add(min(handoverEvery+written.Sub(announced)/10, maxRenewalPause)))
		}
		if pause > 0 {
			backoff.SleepOrWake(ctx, pause, changed)
			continue
		}
		written = time.Now()
		err := s.writeHandovers(store.WithRetryFor(ctx, announceOutage), target.ID)
		if err != nil && ctx.Err() == nil && !failed {
			s.cfg.Log.Warn("failed to list this cluster's handovers on backup target, will retry", "target", target, "err", err)
		}
		if failed = err != nil; failed {
			backoff.Sleep(ctx, handoverEvery)
		}
	}
}

// writeHandovers writes the list, and reports that. It reads through the leader, because an outdated view could
// list a handover that was withdrawn.
func (s *scanner) writeHandovers(ctx context.Context, id string) error {
	view, err := s.cfg.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	target, ok := view.BackupTarget(id)
	if !ok {
		return nil
	}
	var list []listedHandover
	var reports []*cluster.AdvanceHandover
	for h := range view.Handovers() {
		if h.Asked.Target != id {
			continue
		}
		entry := listedHandover{HandoverNotice: h.Notice()}
		if needsRenewal(view, h) {
			entry.Renewal = time.Now().UTC().Format(time.RFC3339Nano)
		}
		if list = append(list, entry); h.Announced != h.State {
			reports = append(reports, &cluster.AdvanceHandover{Project: h.Asked.Project, Code: h.Asked.Code, Announced: h.State})
		}
	}
	data, failure := json.Marshal(list)
	if failure == nil {
		var repo *backups.Repository
		if repo, failure = backups.Open(ctx, view, target); failure == nil {
			defer repo.Close()
			failure = repo.WriteHandovers(ctx, data)
		}
	}
	var unread error
	if withdraws := func(op *cluster.AdvanceHandover) bool { return precedesReclaim(view, op) }; failure == nil && slices.ContainsFunc(reports, withdraws) {
		if unread = s.lookForActivations(ctx, view); unread != nil {
			reports = slices.DeleteFunc(reports, withdraws)
		}
	}
	for _, op := range reports {
		if failure != nil {
			if op.Fault = printable.Text(failure.Error(), maxErrorBytes); op.Announced != cluster.HandoverChecking {
				continue
			}
		}
		if err := loop.Commit(ctx, s.cfg.Cluster, op); err != nil && !loop.Superseded(err) {
			return err
		}
	}
	return cmp.Or(failure, unread)
}

// precedesReclaim reports whether a report of a withdrawal would let servers start that were handed over.
func precedesReclaim(view *cluster.View, op *cluster.AdvanceHandover) bool {
	return op.Announced == cluster.HandoverWithdrawn && slices.ContainsFunc(view.SiteOf(op.Project).KeptOff, view.AwaitsActivation)
}

// lookForActivations reads the other sites' takeovers after a withdrawal, because one may have used the code
// before. While a target cannot be read, that is unknown, and the withdrawal is not complete.
func (s *scanner) lookForActivations(ctx context.Context, view *cluster.View) error {
	ctx, cancel := context.WithTimeout(ctx, activationLookTime)
	defer cancel()
	for target := range view.BackupTargets() {
		if !target.ReadOnly {
			continue
		} else if target.Policy.IgnoreTakeovers {
			return fmt.Errorf("the takeovers on target %s are ignored, so they are unknown", target.Name)
		}
		if err := s.readTakeovers(ctx, target); err != nil {
			return fmt.Errorf("read the takeovers on target %s: %w", target.Name, err)
		}
	}
	return nil
}

// readHandovers tells the standbys of a target of their projects' handovers, after a scan. began is the view
// before it. A new notice causes another scan, so that one has listed all the backups that the notice names.
func (s *scanner) readHandovers(ctx context.Context, began *cluster.View, target *cluster.BackupTarget) error {
	view, _ := s.cfg.Cluster.Latest()
	repo, err := backups.Open(ctx, view, target)
	if err != nil {
		return err
	}
	defer repo.Close()
	var list []listedHandover
	data, err := repo.Handovers(ctx)
	if err != nil {
		return err
	} else if json.Unmarshal(data, &list) != nil {
		list = nil // No code is accepted without its entry, so nothing starts.
	}
	for sb := range began.Standbys() {
		if sb.Target != target.ID || !sb.Follows() {
			continue
		}
		var entry listedHandover
		if i := slices.IndexFunc(list, func(n listedHandover) bool { return n.Project == sb.Project }); i >= 0 {
			entry = list[i]
		}
		op := &cluster.NoticeHandover{ID: sb.ID, Notice: entry.HandoverNotice}
		stands := awaitsLastBackups(sb) && s.renewals.observe(sb, entry.Renewal)
		if n, a := &op.Notice, sb.Activation; sameJSON(n, sb.Handover) {
			if !stands || a.Handover != n.Code || len(n.Backups) == 0 {
				continue
			}
			b, ok := view.Backup(n.Backups[0])
			if !ok || b.Target != target.ID {
				return fmt.Errorf("it lacks the last backup %s of the handover", n.Backups[0])
			}
			if op.Saved, err = savedProject(ctx, view, b); err != nil {
				return err
			}
			op.Activation = a.Number
		}
		if err := loop.Commit(ctx, s.cfg.Cluster, op); err != nil && !loop.Superseded(err) {
			return err
		}
	}
	return nil
}

// awaitsHandover reports whether a standby of a target is being activated from a handover.
func awaitsHandover(view *cluster.View, target string) bool {
	return slices.ContainsFunc(slices.Collect(view.Standbys()), func(sb *cluster.Standby) bool {
		return sb.Target == target && awaitsLastBackups(sb)
	})
}

// LeadHandovers takes the steps of this cluster's handovers during one term of leadership.
func LeadHandovers(ctx context.Context, c loop.Replica) {
	for backoff.Sleep(ctx, activateEvery) {
		view, changed := c.Latest()
		failed := false
		for h := range view.Handovers() {
			if !h.Ended() && !view.Restored().Held() && view.HandoverDue(h) {
				failed = loop.Commit(ctx, c, &cluster.AdvanceHandover{Project: h.Asked.Project, Code: h.Asked.Code}) != nil || failed
			}
		}
		if !failed { // Only a change of the state makes a step due.
			backoff.SleepOrWake(ctx, time.Hour, changed)
		}
	}
}
