package libvirt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// takeMoment inserts the filters and calls AtMoment, with no write of the guest in between.
func (s *backupSession) takeMoment(ctx context.Context, filters []*backupFilter) (err error) {
	d, r := s.driver, s.request
	unlock, err := d.backups.pauses.take(ctx, s.id)
	if err != nil {
		return err
	}
	defer unlock()
	power, err := d.power(ctx, s.domain.dom)
	if err != nil {
		return err
	}
	running := power == virt.PowerRunning
	if running && !s.domain.on {
		return fmt.Errorf("%w: the server was started", virt.ErrBackupInterrupted)
	}
	thaw, err := s.quiesce(ctx, running)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, thaw()) }()

	atMoment := func() error {
		if r.AtMoment == nil {
			return nil
		}
		return r.AtMoment(ctx)
	}
	insert := func() error {
		for _, f := range filters {
			if err := s.insert(ctx, f); err != nil {
				return err
			}
		}
		return nil
	}
	// A freeze does not stop writes to a disk without a mounted file system, so several disks are
	// switched in a pause in any case. AtMoment may be slower, so it lengthens only a necessary pause.
	switch {
	case running && r.AtMoment != nil && !s.result.Quiesced:
		return s.whilePaused(ctx, func() error {
			if err := insert(); err != nil {
				return err
			}
			return atMoment()
		})
	case running && len(filters) > 1:
		err = s.whilePaused(ctx, insert)
	default:
		err = insert()
	}
	if err != nil {
		return err
	}
	return atMoment()
}

// quiesce freezes the guest's file systems if the request asks for that and the guest can.
func (s *backupSession) quiesce(ctx context.Context, running bool) (thaw func() error, err error) {
	d, r, name := s.driver, s.request, s.domain.dom.Name
	nothing := func() error { return nil }
	var unfreeze func() error
	switch {
	case !s.domain.on || !r.Quiesce && !r.RequireQuiesce:
		return nothing, nil
	case running:
		unfreeze, err = d.freeze(ctx, s.id, s.domain)
	default:
		err = fmt.Errorf("the guest is paused: %w", virt.ErrUnsupported)
	}
	switch {
	case err != nil && r.RequireQuiesce:
		return nil, fmt.Errorf("quiesce the guest: %w", err)
	case err != nil:
		if running && s.domain.live.agent() {
			d.log.Warn("failed to quiesce guest, backing up its disks without freezing file systems", "domain", name, "err", err)
		}
		return nothing, nil
	}
	s.result.Quiesced = true
	return func() error {
		err := unfreeze()
		if err == nil {
			return nil
		}
		// This is also how a Windows guest reports that the freeze ended too early.
		s.result.Quiesced = false
		d.log.Warn("failed to thaw guest file systems, will retry", "domain", name, "err", err)
		if r.RequireQuiesce {
			return fmt.Errorf("thaw the guest: %w", err)
		}
		return nil
	}, nil
}

// whilePaused pauses the guest's processors for the duration of f. The caller holds the pause lock.
func (s *backupSession) whilePaused(ctx context.Context, f func() error) error {
	d, dom := s.driver, s.domain.dom
	at, err := d.store.at(s.id)
	if err != nil {
		return err
	}
	if err := errors.Join(ctx.Err(), os.WriteFile(at.paused(), nil, 0o600)); err != nil {
		return errors.Join(err, removeFile(at.paused()))
	}
	ctx = context.WithoutCancel(ctx) // A pause that was abandoned could begin after the resume.
	began := time.Now()
	err = tell(ctx, d.rpc, "suspend domain", func(l *rpc.Libvirt) error { return l.DomainSuspend(dom) })
	if err == nil {
		err = f()
	}
	err = errors.Join(err, d.resumeAfterBackup(ctx, dom))
	s.result.Paused = time.Since(began)
	d.log.Debug("paused guest for a backup", "instance", s.id, "took", s.result.Paused)
	return err
}

// resumeAfterBackup resumes a guest if a backup has paused it. The caller holds the pause lock.
func (d *Driver) resumeAfterBackup(ctx context.Context, dom rpc.Domain) error {
	id := instanceID(dom.UUID)
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if marked, err := exists(at.paused()); err != nil || !marked {
		return err
	}
	// The state is not read first: unlike that call, this one waits for a pause that is under way.
	err = tell(ctx, d.rpc, "resume domain", func(l *rpc.Libvirt) error { return l.DomainResume(dom) })
	if err != nil && !hasCode(err, rpc.ErrOperationInvalid) { // It is running or off.
		return err
	}
	d.backups.resumed.Store(id, time.Now())
	return removeFile(at.paused())
}

// takeOverPause waits until no backup is at its moment, and ends a pause that one has left behind.
// Until unlock is called, only the caller pauses or resumes the guest.
func (d *Driver) takeOverPause(ctx context.Context, dom rpc.Domain) (unlock func(), err error) {
	unlock, err = d.backups.pauses.take(ctx, instanceID(dom.UUID))
	if err != nil {
		return nil, fmt.Errorf("%w: wait for the server's backup: %w", virt.ErrUnavailable, err)
	}
	if err := d.resumeAfterBackup(ctx, dom); err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// pausedByBackup reports whether a state that was requested at the given time shows only a backup's
// pause. Such a guest counts as running, so that the node neither reports nor ends the pause.
func (d *Driver) pausedByBackup(id cluster.InstanceID, state rpc.DomainState, reason int32, requested time.Time) bool {
	why := rpc.DomainPausedReason(reason)
	if state != rpc.DomainPaused || why != rpc.DomainPausedUser && why != rpc.DomainPausedUnknown {
		return false
	}
	if at, err := d.store.at(id); err == nil {
		if marked, _ := exists(at.paused()); marked {
			return true
		}
	}
	resumed, ok := d.backups.resumed.Load(id)
	return ok && resumed.(time.Time).After(requested)
}
