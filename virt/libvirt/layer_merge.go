package libvirt

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// A merge is libvirt's block commit, under the record of a disk move. That of a top layer ends with the
// move's pivot.

const mergeEndTimeout = 2 * time.Minute

var _ virt.LayerMerger = (*Driver)(nil)

// MergeLayer implements virt.LayerMerger.
func (d *Driver) MergeLayer(ctx context.Context, id cluster.InstanceID, l virt.Layer, commit virt.CommitMerge) error {
	s := &backupSession{driver: d, id: id, yields: true, opened: make(chan struct{}), released: make(chan struct{})}
	s.request.Disks = []virt.BackupDisk{{ID: l.Disk}}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	defer s.cancel(errBackupClosed)
	defer close(s.opened)
	if !d.registerAlone(s, 0) {
		return fmt.Errorf("%w: a backup or another operation uses the server's disks", virt.ErrUnavailable)
	}
	m, err := d.openMove(s.ctx, id)
	if err == nil && m.ID != "" {
		return errDiskMoving
	}
	if err == nil {
		err = m.merge(s.ctx, l)
	}
	passing := []error{virt.ErrNotRunning, virt.ErrNotFound, errTargetSlow, errOutrun}
	if err != nil && s.ctx.Err() != nil || slices.ContainsFunc(passing, func(e error) bool { return errors.Is(err, e) }) {
		err = fmt.Errorf("%w: the merge was interrupted: %v", virt.ErrUnavailable, errors.Join(err, context.Cause(s.ctx)))
	}
	ending, cancel := context.WithTimeout(context.WithoutCancel(ctx), mergeEndTimeout)
	defer cancel()
	committed := false
	if m.Merged != "" {
		endErr := d.endMerge(ending, id, func(ctx context.Context, l virt.Layer) error {
			committed = true
			return commit(ctx, l)
		})
		if endErr != nil {
			return errors.Join(virt.ErrMergeUnfinished, err, endErr)
		}
	}
	if committed {
		return nil
	}
	if err == nil && !m.Switching {
		err = commit(ending, l)
	}
	return err
}

// merge returns once the guest has the parent open, and the layer no more.
func (m *diskMove) merge(ctx context.Context, l virt.Layer) error {
	d := m.driver
	disk, layers, err := d.liveLayers(ctx, m.dom, l.Disk)
	at := slices.Index(layers, l.Parent)
	switch {
	case err != nil:
		return err
	case at < 0:
		return fmt.Errorf("%w: the guest does not have the layer %s", virt.ErrUnavailable, l.Parent)
	case !slices.Contains(layers, l.Path): // It was merged already, or the guest never switched to it.
		return nil
	}
	r := moveRecord{ID: "merge of " + l.Path, Disk: l.Disk, Volume: l.Disk, Device: disk.Target.Dev, Target: l.Parent, Block: true, Merged: l.Path}
	if err := d.store.beginMove(m.id, r); err != nil {
		return err
	}
	m.moveRecord = r
	flags := rpc.DomainBlockCommitFlags(0)
	if at == 1 {
		flags = rpc.DomainBlockCommitActive
	}
	child := layers[max(at-2, 0)] // QEMU rewrites its header.
	if err := errors.Join(d.activateDisks(ctx, m.dom), d.allowWrites(m.id, l.Parent), d.allowWrites(m.id, child)); err != nil {
		return err
	}
	err = tell(context.WithoutCancel(ctx), d.rpc, "start block commit", func(k *rpc.Libvirt) error {
		return k.DomainBlockCommit(m.dom, m.Device, rpc.OptString{l.Parent}, rpc.OptString{l.Path}, 0, flags)
	})
	if err == nil {
		err = m.awaitCommit(ctx, at == 1)
	}
	if err == nil && at == 1 {
		if err = m.hold(ctx); err == nil {
			err = m.pivot(context.WithoutCancel(ctx))
		}
	}
	if err != nil {
		return unavailableIfHeld(err)
	}
	if layers, err = m.layersAfterJob(ctx); err == nil && slices.Contains(layers, l.Path) {
		err = errCopyEnded
	}
	return err
}

// awaitCommit waits until the job has ended, or until that of a top layer could.
func (m *diskMove) awaitCommit(ctx context.Context, top bool) error {
	for began := time.Now(); ; {
		j, err := m.job(ctx)
		if err != nil || j.ID == "" || j.Status == jobConcluded || top && j.Ready {
			return err
		}
		if !backoff.Sleep(ctx, min(movePoll+time.Since(began)/50, slowMovePoll)) {
			return ctx.Err()
		}
	}
}

// layersAfterJob waits until libvirt has dealt with the end of the job.
func (m *diskMove) layersAfterJob(ctx context.Context) (virt.BlockLayers, error) {
	for {
		found, err := ask(ctx, m.driver.rpc, "read block job", func(l *rpc.Libvirt) (int32, error) {
			found, _, _, _, _, err := l.DomainGetBlockJobInfo(m.dom, m.Device, 0)
			return found, err
		})
		if err != nil {
			return nil, err
		}
		if found == 0 {
			_, layers, err := m.driver.liveLayers(ctx, m.dom, m.Disk)
			return layers, err
		}
		if !backoff.Sleep(ctx, pivotPoll) {
			return nil, ctx.Err()
		}
	}
}

// EndMerges implements virt.LayerMerger.
func (d *Driver) EndMerges(ctx context.Context, commit virt.CommitMerge) error {
	ctx, cancel := context.WithTimeout(ctx, mergeEndTimeout)
	defer cancel()
	left, err := d.store.moves(true)
	for id := range left {
		err = errors.Join(err, d.endMerge(ctx, id, commit))
	}
	return err
}

// endMerge ends the job. A guest that has switched to the parent resumes only after the commit, because the
// layer would hide its further writes from the next start. One that is off has equal data either way.
func (d *Driver) endMerge(ctx context.Context, id cluster.InstanceID, commit virt.CommitMerge) error {
	m, err := d.openMove(ctx, id)
	switched := false
	if err == nil {
		err = m.cancel(ctx)
	}
	if err == nil && m.Switching {
		switched, err = m.targetOpen(ctx)
	}
	if err == nil && switched {
		err = commit(ctx, virt.Layer{Disk: m.Disk, Path: m.Merged, Parent: m.Target})
	}
	if err == nil {
		err = m.end(ctx, switched)
	}
	if err == nil && switched {
		if _, err = m.layersAfterJob(ctx); err == nil {
			d.keepClusters(ctx, m.dom, m.Disk)
		}
	}
	if err == nil || errors.Is(err, virt.ErrNotRunning) {
		err = d.store.endMove(id, m.ID)
	}
	if err != nil {
		return fmt.Errorf("end the merge of a layer of %s: %w", id, err)
	}
	d.pauses.switched.Delete(id)
	d.views.forget(id)
	d.emit(virt.Event{ID: id})
	return nil
}

// allowWrites takes the rule that denies writes to a lower layer out of a guest's AppArmor profile. libvirt
// adds one that allows them when it starts a commit, and loads the profile. Before 12.1.0 it leaves both
// rules in, and the denial wins (libvirt's issue 806).
func (d *Driver) allowWrites(id cluster.InstanceID, path string) error {
	file := d.seen("/etc/apparmor.d/libvirt/libvirt-" + string(id) + ".files")
	rules, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if kept := strings.ReplaceAll(string(rules), `  deny "`+path+`" w,`+"\n", ""); err == nil && kept != string(rules) {
		err = os.WriteFile(file, []byte(kept), 0o644)
	}
	if err != nil {
		return fmt.Errorf("let QEMU write to %s: %w", path, err)
	}
	return nil
}
