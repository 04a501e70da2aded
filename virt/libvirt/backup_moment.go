package libvirt

import (
	"context"
	"errors"
	"fmt"

	"github.com/kilonova/kilonova/virt"
)

// takeOnlyMoment is takeMoment for a session that is not registered, so nothing interrupts it or
// cleans up after it.
func (s *backupSession) takeOnlyMoment(ctx context.Context) (err error) {
	d := s.driver
	if s.domain, err = d.fit(ctx, s.id); err != nil {
		return err
	}
	if err := s.takeMoment(ctx, nil); err != nil {
		if d.lifetime.Err() == nil { // The guest may still be paused.
			d.wg.Go(func() { d.retryBackupCleanup(s.id) })
		}
		return err
	}
	on, err := d.active(ctx, s.domain.dom)
	if err == nil && on != s.domain.on {
		err = fmt.Errorf("%w: the server was started or stopped", virt.ErrBackupInterrupted)
	}
	return err
}

// takeMoment inserts the filters and calls AtMoment, with no write of the guest in between.
func (s *backupSession) takeMoment(ctx context.Context, filters []*backupFilter) (err error) {
	d, r := s.driver, s.request
	if d.cfg.xen() {
		return s.copyWhilePaused(ctx, filters)
	}
	unlock, err := d.takeOverPause(ctx, s.domain.dom)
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
	defer func() {
		if err = errors.Join(err, thaw()); s.result.Paused > 0 {
			d.clocks.behind(s.id)
		}
	}()

	atMoment := func() error {
		if err := s.switchLayers(ctx); err != nil || r.AtMoment == nil {
			return err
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
	switch scope := pauseFor(r, len(filters), s.result.Quiesced); {
	case running && scope == pauseAll:
		s.result.Paused, err = d.pauseBriefly(ctx, s.domain.dom, func() error {
			if err := insert(); err != nil {
				return err
			}
			return atMoment()
		})
		return err
	case running && scope == pauseFilters:
		s.result.Paused, err = d.pauseBriefly(ctx, s.domain.dom, insert)
	default:
		err = insert()
	}
	if err != nil {
		return err
	}
	return atMoment()
}

// pauseScope is the part of the moment during which a running guest is paused.
type pauseScope int

const (
	pauseNothing pauseScope = iota
	pauseFilters
	pauseAll // the filters and AtMoment
)

// pauseFor returns the shortest pause that keeps everything at one moment. A freeze does not stop
// writes to a disk without a mounted file system, so several disks always need a pause.
func pauseFor(r virt.BackupRequest, filters int, frozen bool) pauseScope {
	switch {
	case r.AtMoment != nil && !frozen && !r.Atomic, r.Checkpoints > 0 && filters+r.Checkpoints > 1:
		return pauseAll
	case filters > 1:
		return pauseFilters
	}
	return pauseNothing
}

// protectGuestBackups returns an error if a freeze might break the guest's own chain of backups. A
// freeze that the server's image requires is made all the same.
func (s *backupSession) protectGuestBackups(ctx context.Context) error {
	d, live := s.driver, s.domain.live
	if !live.agent() {
		return nil
	}
	err := d.agentOf(s.domain.dom, agentQuerySeconds).selectCopyBackup(ctx, live.HyperV != nil)
	if err == nil || s.request.RequireQuiesce {
		return nil
	}
	return fmt.Errorf("select a VSS copy backup: %w", err)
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
		if err = s.protectGuestBackups(ctx); err == nil {
			unfreeze, err = d.freeze(ctx, s.id, s.domain)
		}
	default:
		err = fmt.Errorf("the guest is paused: %w", virt.ErrUnsupported)
	}
	switch {
	case err != nil && r.RequireQuiesce:
		if !errors.Is(err, virt.ErrUnsupported) {
			err = errors.New(err.Error()) // A silent agent is no outage that callers should wait out.
		}
		return nil, fmt.Errorf("quiesce the guest: %w", err)
	case err != nil:
		if running && s.domain.live.agent() {
			d.log.Warn("failed to quiesce guest, copying its disks without freezing file systems", "domain", name, "err", err)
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
