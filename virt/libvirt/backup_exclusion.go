package libvirt

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Reasons for interrupting a backup that several operations share.
const (
	serverStopped  = "the server was stopped"
	serverMigrated = "a migration of the server was started"
)

// backupState keeps backups apart from each other and from the operations that conflict with them.
// The zero value is ready for use.
type backupState struct {
	mu       sync.Mutex
	open     map[cluster.InstanceID]*backupSession
	excluded map[cluster.InstanceID]int // counts the conflicting operations under way
	closed   bool
	changed  broadcast // rings when an instance may have become free

	cleanups instanceLocks // held while what a backup has left is removed
}

// registerBackup waits until the instance is free, and makes s its open backup.
func (d *Driver) registerBackup(ctx context.Context, s *backupSession) error {
	b := &d.backups
	for {
		changed := b.changed.wait()
		b.mu.Lock()
		closed, free := b.closed, b.open[s.id] == nil && b.excluded[s.id] == 0
		if free && !closed {
			d.addSession(s)
		} else if other := b.open[s.id]; other != nil && (other.yields || s.request.Snapshot && !other.request.Snapshot) {
			other.interrupt("a snapshot of the server was started")
		}
		b.mu.Unlock()
		switch {
		case closed:
			return fmt.Errorf("%w: %w", virt.ErrUnavailable, errClosed)
		case free:
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return fmt.Errorf("wait for another backup or operation of the server: %w", ctx.Err())
		}
	}
}

// registerShutdown makes s the open session for a caller that has excluded backups, unless another
// operation has done so too.
func (d *Driver) registerShutdown(s *backupSession) bool { return d.registerAlone(s, 1) }

// registerAlone makes s the open session if there is none, and only the caller has excluded backups, so often.
func (d *Driver) registerAlone(s *backupSession, excluded int) bool {
	b := &d.backups
	b.mu.Lock()
	defer b.mu.Unlock()
	free := !b.closed && b.open[s.id] == nil && b.excluded[s.id] == excluded
	if free {
		d.addSession(s)
	}
	return free
}

// addSession is called with the lock held.
func (d *Driver) addSession(s *backupSession) {
	if d.backups.open == nil {
		d.backups.open = map[cluster.InstanceID]*backupSession{}
	}
	d.backups.open[s.id] = s
	d.wg.Go(s.end)
}

func (b *backupState) unregister(s *backupSession) {
	b.mu.Lock()
	delete(b.open, s.id)
	b.mu.Unlock()
	close(s.released)
	b.changed.ring()
}

// session returns the instance's open backup, or nil.
func (b *backupState) session(id cluster.InstanceID) *backupSession {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.open[id]
}

// interrupt fails the instance's open backup, if it has one, without waiting for the cleanup. The
// recording of a shutdown continues, because it ends with QEMU.
func (b *backupState) interrupt(id cluster.InstanceID, why string) {
	if s := b.session(id); s != nil && s.shutdown == nil {
		s.interrupt(why)
	}
}

func (s *backupSession) interrupt(why string) {
	s.cancel(fmt.Errorf("%w: %s", virt.ErrBackupInterrupted, why))
}

// excludeBackups interrupts the instance's open backup, waits until nothing of it is left, and keeps
// new ones from opening until allow is called. If disks are given, a backup of only other disks
// continues.
func (d *Driver) excludeBackups(ctx context.Context, id cluster.InstanceID, why string, disks ...virt.DiskID) (allow func(), err error) {
	if err := d.store.checkNotSwitching(id); err != nil { // The same operations conflict with a pivot.
		return nil, err
	}
	b := &d.backups
	b.mu.Lock()
	if b.excluded == nil {
		b.excluded = map[cluster.InstanceID]int{}
	}
	b.excluded[id]++
	s := b.open[id]
	b.mu.Unlock()
	allow = func() {
		b.mu.Lock()
		if b.excluded[id]--; b.excluded[id] == 0 {
			delete(b.excluded, id)
		}
		b.mu.Unlock()
		b.changed.ring()
	}
	if s != nil {
		affected := func(one virt.BackupDisk) bool { return slices.Contains(disks, one.ID) }
		if len(disks) > 0 && !slices.ContainsFunc(s.request.Disks, affected) {
			return allow, nil
		}
		s.interrupt(why)
		select {
		case <-s.released:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	if err == nil {
		err = d.cleanUpBackup(ctx, id, nil)
	}
	if err != nil {
		allow()
		return nil, fmt.Errorf("%w: end the server's backup: %w", virt.ErrUnavailable, err)
	}
	return allow, nil
}

// excludeBackupsForStart is excludeBackups, except that repeating a start interrupts nothing.
func (d *Driver) excludeBackupsForStart(ctx context.Context, dom rpc.Domain) (allow func(), err error) {
	id := instanceID(dom.UUID)
	if d.backups.session(id) != nil {
		if on, err := d.active(ctx, dom); err != nil || on {
			return func() {}, err
		}
	}
	return d.excludeBackups(ctx, id, "the server was started")
}

// closeBackups ends all backups while libvirt can still be reached, so that no guest stays paused.
func (d *Driver) closeBackups() {
	b := &d.backups
	b.mu.Lock()
	b.closed = true
	open := slices.Collect(maps.Values(b.open))
	b.mu.Unlock()
	b.changed.ring()
	for _, s := range open {
		s.interrupt("the node is shutting down")
	}
	timeout := time.After(abortTimeout)
	for _, s := range open {
		select {
		case <-s.released:
		case <-timeout:
			return
		}
	}
}
