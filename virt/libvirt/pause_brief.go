package libvirt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// briefPauses is the state of the pauses in which backups and snapshots fix several disks at one
// moment. A marker file outlives the daemon, so that the next one resumes the guest.
type briefPauses struct {
	locks    instanceLocks // held while a guest is paused or resumed, for any reason
	resumed  sync.Map      // time.Time by cluster.InstanceID: when the last brief pause ended
	arriving sync.Map      // of the IDs of guests that were received and have not been resumed or started
	switched sync.Map      // time.Time by cluster.InstanceID: when PivotDisk paused the guest
}

// whilePaused runs do while the guest does not run. QEMU completes the writes in flight when it
// pauses a guest. It is an error if something has started or resumed the guest meanwhile.
func (d *Driver) whilePaused(ctx context.Context, id cluster.InstanceID, dom rpc.Domain, do func() error) error {
	unlock, err := d.takeOverPause(ctx, dom)
	if err != nil {
		return err
	}
	defer unlock()
	want, err := d.power(ctx, dom)
	if err != nil {
		return err
	}
	checked := func() error {
		if err := do(); err != nil {
			return err
		}
		now, err := d.power(ctx, dom)
		if err == nil && now != want {
			err = fmt.Errorf("the guest was started or stopped while its disks were copied: %w", virt.ErrUnavailable)
		}
		return err
	}
	if want != virt.PowerRunning {
		return checked()
	}
	want = virt.PowerPaused
	if _, err = d.pauseBriefly(ctx, dom, checked); err == nil {
		d.clocks.behind(id)
	} else if d.lifetime.Err() == nil { // The guest may still be paused.
		d.wg.Go(func() { d.retryBackupCleanup(id) })
	}
	return err
}

// pauseBriefly pauses a running guest for the duration of do, and returns how long that was. The
// caller holds the lock of takeOverPause, and has cleanUpBackup called after an error.
func (d *Driver) pauseBriefly(ctx context.Context, dom rpc.Domain, do func() error) (time.Duration, error) {
	at, err := d.store.at(instanceID(dom.UUID))
	if err != nil {
		return 0, err
	}
	// The marker need not outlive the host, so it is not synced.
	if err := errors.Join(ctx.Err(), os.WriteFile(at.paused(), nil, 0o600)); err != nil {
		return 0, errors.Join(err, removeFile(at.paused()))
	}
	ctx = context.WithoutCancel(ctx) // A pause that was abandoned could begin after the resume.
	began := time.Now()
	err = tell(ctx, d.rpc, "suspend domain", func(l *rpc.Libvirt) error { return l.DomainSuspend(dom) })
	if err == nil {
		err = do()
	}
	err = errors.Join(err, d.endBriefPause(ctx, dom))
	took := time.Since(began)
	d.log.Debug("paused guest briefly", "domain", dom.Name, "took", took)
	return took, err
}

// endBriefPause resumes a guest if pauseBriefly has paused it. The caller holds the lock.
func (d *Driver) endBriefPause(ctx context.Context, dom rpc.Domain) error {
	id := instanceID(dom.UUID)
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if err := d.awaitMirrorScans(ctx, dom, at); err != nil {
		return err
	}
	if marked, err := exists(at.paused()); err != nil || !marked {
		return err
	}
	if err := d.checkNotHandedOver(ctx, dom); errors.Is(err, virt.ErrNotRunning) {
		return removeFile(at.paused())
	} else if err != nil {
		return err
	}
	// The state is not read first: unlike that call, this one waits for a pause that is under way.
	err = tell(ctx, d.rpc, "resume domain", func(l *rpc.Libvirt) error { return l.DomainResume(dom) })
	if err != nil && !hasCode(err, rpc.ErrOperationInvalid) { // It is running or off.
		return err
	}
	d.pauses.resumed.Store(id, time.Now())
	return removeFile(at.paused())
}

// takeOverPause waits for a brief pause that is under way, and ends one that was left behind. Until
// unlock is called, only the caller pauses or resumes the guest.
func (d *Driver) takeOverPause(ctx context.Context, dom rpc.Domain) (unlock func(), err error) {
	unlock, err = d.pauses.locks.take(ctx, instanceID(dom.UUID))
	if err != nil {
		return nil, fmt.Errorf("%w: wait for a backup or snapshot of the server: %w", virt.ErrUnavailable, err)
	}
	if err = d.store.checkNotSwitching(instanceID(dom.UUID)); err == nil {
		err = d.endBriefPause(ctx, dom)
	}
	if err != nil {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// pausedBriefly reports whether a state that was requested at the given time shows only a brief
// pause. Such a guest counts as running, so that the node neither reports nor ends the pause.
func (d *Driver) pausedBriefly(id cluster.InstanceID, state rpc.DomainState, reason int32, requested time.Time) bool {
	why := rpc.DomainPausedReason(reason)
	if state != rpc.DomainPaused || why != rpc.DomainPausedUser && why != rpc.DomainPausedUnknown {
		return false
	}
	if at, err := d.store.at(id); err == nil {
		if marked, _ := exists(at.paused()); marked {
			return true
		}
	}
	if move, _ := d.store.moveOf(id); move.Resume {
		return true
	}
	resumed, ok := d.pauses.resumed.Load(id)
	return ok && resumed.(time.Time).After(requested)
}
