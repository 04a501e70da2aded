package setaside

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

// This file compares the local pools of this node with the state. Their files can vanish, and their disks can
// fail or be replaced, while the node keeps running.

// clockMargin allows for the difference between this node's clock and that of the state.
const clockMargin = time.Minute

// expected is a copy of a volume that the state has on this node.
type expected struct {
	volume   *cluster.Volume
	file     cluster.ReplicaVolume
	complete bool // false for a replica that is being built
}

func (s *Store) expectedVolumes(view *cluster.View) (all []expected) {
	add := func(v *cluster.Volume, place uint64, complete bool) {
		if !v.Backend().ClusterWide() && v.File.SizeGiB > 0 && !v.File.Remove {
			all = append(all, expected{v, cluster.ReplicaVolume{ID: v.ID, Place: place, Storage: v.Traits.Storage}, complete})
		}
	}
	for v := range view.VolumesOn(s.Node) {
		add(v, v.File.Place, true)
	}
	for v := range view.VolumesCopiedTo(s.Node) {
		if v.File.Copy.Node == s.Node {
			add(v, v.File.Copy.Place, true)
		}
	}
	for in := range view.InstancesWithReplica() {
		r := in.ReplicaOn(s.Node)
		if r == nil || r.State == cluster.ReplicaStale {
			continue
		}
		for _, c := range r.Volumes {
			if v, ok := view.Volume(c.ID); ok && v.Traits.Storage == c.Storage {
				add(v, c.Place, r.State == cluster.ReplicaCurrent && !r.Restored)
			}
		}
	}
	return all
}

func lostVolume(v *cluster.Volume, at cluster.VolumePlace, why string) cluster.ReportLostCopy {
	return cluster.ReportLostCopy{At: at, Volume: v.ID, Edition: v.File.Edition, Note: cluster.OneLine(why)}
}

// findMissing returns the reports that are due, with the generations of their volumes.
func (s *Store) findMissing(view *cluster.View) map[cluster.ReportLostCopy]uint64 {
	missing := func(path string) bool { _, err := os.Lstat(path); return errors.Is(err, fs.ErrNotExist) }
	all := map[cluster.ReportLostCopy]uint64{}
	for _, e := range s.expectedVolumes(view) {
		if path, err := s.Volumes.CopyPath(e.volume, e.file); err == nil && e.complete && missing(path) {
			all[lostVolume(e.volume, cluster.VolumePlace{Node: s.Node, Place: e.file.Place}, missingFile)] = e.volume.Generation
		}
	}
	for n := range view.SnapshotsOn(s.Node) {
		if n.Status != cluster.SnapshotAvailable || !n.Movable() {
			continue
		}
		if paths, err := s.Volumes.SnapshotPaths(view, string(n.ID)); err == nil && slices.ContainsFunc(paths, missing) {
			all[cluster.ReportLostCopy{At: cluster.VolumePlace{Node: s.Node}, Snapshot: string(n.ID), Note: missingFile}] = n.Revision
		}
	}
	for n := range view.ServerSnapshots("") {
		if place := n.PlaceOn(s.Node); place != 0 {
			if paths, err := s.Volumes.SnapshotPaths(view, n.ID); err == nil && slices.ContainsFunc(paths, missing) {
				all[cluster.ReportLostCopy{At: cluster.VolumePlace{Node: s.Node, Place: place}, Snapshot: n.ID, Note: missingFile}] = 0
			}
		}
	}
	return all
}

// audit reports the files that were missing in two looks in a row. A pool that has just been unmounted
// looks empty until its monitor notices that.
func (s *Store) audit(ctx context.Context, view *cluster.View) {
	var missing map[cluster.ReportLostCopy]uint64
	err := bounded(ctx, func(context.Context) error {
		missing = s.findMissing(view)
		return nil
	})
	if err != nil {
		return
	}
	before := s.missing
	s.missing = missing
	for report, generation := range missing {
		if _, again := before[report]; !again {
			continue
		}
		if err := s.reportLost(ctx, report, generation); err != nil && ctx.Err() == nil {
			s.Log.Warn("failed to report a copy that is missing, will retry", "volume", report.Volume, "snapshot", report.Snapshot, "err", err)
		}
	}
}

// reportLost proposes a report, unless it has done so since the volume last changed.
func (s *Store) reportLost(ctx context.Context, report cluster.ReportLostCopy, generation uint64) error {
	s.mu.Lock()
	was, reported := s.reported[report]
	s.mu.Unlock()
	if reported && was == generation {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	switch err := loop.Propose(ctx, s.Cluster, &report); {
	case loop.Superseded(err):
		return nil
	case err != nil:
		return err
	}
	s.Log.Error("a copy on this node is lost", "volume", report.Volume, "snapshot", report.Snapshot, "why", report.Note)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.reported[report] = generation
	return nil
}

// ReportOutdated reports the copies in a pool that has lost what was written after a time, which is zero
// if it is empty. The pool must not be used before that has succeeded.
func (s *Store) ReportOutdated(ctx context.Context, pool string, since time.Time) error {
	view, err := s.read(ctx)
	if err != nil {
		return err
	}
	why := "its pool has lost all its data"
	if !since.IsZero() {
		why = "its pool has gone back to its state of " + since.UTC().Format(time.RFC3339)
	}
	for _, e := range s.expectedVolumes(view) {
		v := e.volume
		if untouched := len(v.Attachments) == 0 && v.Times.Updated.Std().Add(clockMargin).Before(since); untouched || v.Backend().Name() != pool {
			continue
		}
		report := lostVolume(v, cluster.VolumePlace{Node: s.Node, Place: e.file.Place}, why)
		if !since.IsZero() {
			report.Since = cluster.At(since)
		}
		if err := s.reportLost(ctx, report, v.Generation); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	former := &cluster.ReportLostCopy{At: cluster.VolumePlace{Node: s.Node}, Pool: pool, Note: why}
	if !since.IsZero() {
		former.Since = cluster.At(since.Add(-clockMargin))
	}
	return loop.Propose(ctx, s.Cluster, former)
}
