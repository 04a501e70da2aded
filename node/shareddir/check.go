package shareddir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt/volume"
)

// clusterTimeout bounds one read or proposal.
const clusterTimeout = 10 * time.Second

// check returns the directory's ID, or why the directory is unusable. prepared says that the last
// check succeeded, so that this one need not write.
func (m *Monitor) check(ctx context.Context, prepared bool) (string, error) {
	view := m.cfg.Cluster.Local()
	id, err := m.verify(ctx, view)
	if errors.Is(err, volume.ErrUnmarked) {
		prepared = false
		if view, err = m.mark(ctx); err == nil {
			id, err = m.verify(ctx, view)
		}
	}
	if err == nil && m.cfg.exclusive() {
		err = m.watch(ctx, m.cfg.Store.CheckDevice)
	}
	if err == nil && !prepared {
		err = m.watch(ctx, m.cfg.Store.PrepareShare)
	}
	if err == nil && m.cfg.remembered != "" {
		err = m.checkStamp(ctx)
	}
	if err == nil {
		err = m.watch(ctx, func() error { m.measure(!prepared); return nil })
	}
	if err == nil && m.wantedID(view) == "" {
		err = m.record(ctx, view, id)
	}
	return id, err
}

// wantedID returns the ID that the directory must have, or "" if none is recorded yet.
func (m *Monitor) wantedID(view *cluster.View) string {
	return cmp.Or(m.cfg.pool.ID, view.SharedDirID())
}

// verify reads the directory's marker files. The directory of the cluster that this one was restored
// from becomes this one's as soon as an operator has confirmed that the original is gone.
func (m *Monitor) verify(ctx context.Context, view *cluster.View) (string, error) {
	var id string
	err := m.watch(ctx, func() (err error) {
		if r := view.Restored(); r != nil && !r.Held() {
			if err := m.cfg.Store.TakeOver(r.From); err != nil {
				m.cfg.Log.Warn("failed to take over the shared directory from the original cluster, will retry", "err", err)
			}
		}
		if id, err = m.cfg.Store.CheckShare(m.wantedID(view)); err == nil || m.cfg.pool.ID == "" {
			return err
		}
		if err = m.cfg.Store.Adopt(m.cfg.pool.ID); err == nil {
			id, err = m.cfg.Store.CheckShare(m.cfg.pool.ID)
		}
		return err
	})
	if err != nil {
		return "", err
	}
	return id, nil
}

// mark writes the marker files that the current state allows, and returns that state.
func (m *Monitor) mark(ctx context.Context) (*cluster.View, error) {
	if id := m.cfg.pool.ID; id != "" { // An operator may have written the marker on a new disk.
		return m.cfg.Cluster.Local(), m.watch(ctx, func() error { return m.cfg.Store.MarkShare(id, false) })
	}
	bounded, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	view, err := m.cfg.Cluster.Read(bounded)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUndecided, err)
	}
	first := !view.HasSharedDir()
	if first && !m.cfg.AllowLocal {
		if err := m.watch(ctx, m.cfg.Store.CheckNetworked); err != nil {
			return nil, err
		}
	}
	return view, m.watch(ctx, func() error { return m.cfg.Store.MarkShare(view.SharedDirID(), first) })
}

// record proposes the directory as the cluster's. In a cluster that was upgraded, a node may have
// marked its empty mount point long ago, so only a directory that holds all shared volumes is proposed.
// Any other stays in use until one is recorded.
func (m *Monitor) record(ctx context.Context, view *cluster.View, id string) error {
	if pool := poolWithID(view, id); pool != "" {
		return fmt.Errorf("the shared directory %s is already the directory of %s", m.cfg.Dir, pool)
	}
	complete := true
	for v := range view.Volumes() {
		if v.Backend().Name() != cluster.BackendShared || v.File.SizeGiB == 0 || v.File.Remove {
			continue
		}
		if err := m.watch(ctx, func() error { complete = m.cfg.Store.ShareHolds(v.FolderAt(v.File.Place)); return nil }); err != nil {
			return err
		}
		if !complete {
			return nil
		}
	}
	ctx, cancel := context.WithTimeout(ctx, clusterTimeout)
	defer cancel()
	if err := loop.Propose(ctx, m.cfg.Cluster, &cluster.RecordSharedDir{ID: id}); err != nil {
		return fmt.Errorf("%w: %w", errUndecided, err)
	}
	return nil
}
