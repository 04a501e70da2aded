package libvirt

import (
	"context"
	"errors"
	"fmt"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// Start powers the domain on. It first waits for NIC changes in progress, because a change that saw
// the domain off would not be applied to the running guest.
func (d *Driver) Start(ctx context.Context, id cluster.InstanceID) error {
	return d.powerOn(ctx, id, rpc.DomainNone)
}

func (d *Driver) powerOn(ctx context.Context, id cluster.InstanceID, how rpc.DomainCreateFlags) error {
	done, err := d.nicLocks.take(ctx, id)
	if err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	defer done()
	dom, err := d.find(ctx, id)
	if err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	if err := d.checkInterruptedStart(dom); err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	allow, err := d.excludeBackupsForStart(ctx, dom)
	if err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	defer allow()
	d.crash.set(id, false)
	d.crash.failed.Delete(id)
	d.pauses.arriving.Delete(id)
	changed, err := d.takeSealedChanges(ctx, dom)
	if err := errors.Join(err, d.mend(id), d.records.RemoveAll(id)); err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	release, err := d.prepareDisks(ctx, dom)
	if err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	defer release()
	if err := d.prepareHardware(ctx, dom); err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	restores, err := d.restores(ctx, dom)
	if err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	flags := how
	if restores && !d.cfg.mock() || len(changed) > 0 { // Its saved memory is deleted, and its bitmaps begin, before it runs.
		flags |= rpc.DomainStartPaused
	}
	err = d.createDomain(ctx, id, dom, flags, restores)
	if how&rpc.DomainStartPaused == 0 {
		if err != nil && !isHeld(err) { // A domain is already active while an earlier start is in progress.
			if err = d.unless(ctx, err, dom, true); err == nil && flags == how {
				err = d.checkNotLeftPaused(ctx, dom)
			}
		}
	} else if on, lookErr := d.active(ctx, dom); fromLibvirt(err) && lookErr == nil && on {
		err = errIsOn // somebody else has started it
	}
	if disk.IsInUse(err) {
		err = cluster.Errorf(cluster.Unavailable, "one of its disks is being copied or is in use by another guest: %v", err)
	}
	if err == nil && restores {
		err = d.syncSavedDir()
	}
	if err == nil && len(changed) > 0 {
		d.resumeChanges(ctx, dom, changed)
	}
	if err == nil && flags != how {
		err = d.Unpause(ctx, id)
	}
	if err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	return nil
}

// checkNotLeftPaused keeps a repeated start from counting as done if the first one created the domain
// paused, and then lost libvirt's answer. The caller must look again, and decide whether it may run.
func (d *Driver) checkNotLeftPaused(ctx context.Context, dom rpc.Domain) error {
	now, err := d.power(ctx, dom)
	if err == nil && now == virt.PowerPaused {
		return fmt.Errorf("%w: an earlier start has left the domain paused", virt.ErrUnavailable)
	}
	return err
}

// createDomain asks libvirt to start the domain's QEMU, from saved memory if restores is set.
func (d *Driver) createDomain(ctx context.Context, id cluster.InstanceID, dom rpc.Domain, flags rpc.DomainCreateFlags, restores bool) error {
	if !restores && d.store.needsBuild(id) {
		if on, err := d.active(ctx, dom); err != nil || !on {
			return fmt.Errorf("%w: its definition must be built again after a disk move", virt.ErrUnavailable)
		}
	}
	create := func(l *rpc.Libvirt) error {
		_, err := l.DomainCreateWithFlags(dom, uint32(flags))
		return err
	}
	if restores { // reading a large memory takes its time
		if err := d.adaptSaved(ctx, dom); err != nil {
			return err
		}
		defer d.clocks.behind(id)
		return d.slowly(ctx, "restore domain", create)
	}
	err := d.boot(ctx, dom, create)
	if isHeld(err) {
		// An earlier start may still be at work, for example while swtpm makes its keys.
		if starting, lookErr := d.active(ctx, dom); starting || lookErr != nil {
			return errors.Join(err, lookErr)
		}
		if err = d.redefine(ctx, dom); err == nil {
			err = d.boot(ctx, dom, create)
		}
	}
	return err
}

// boot makes the call that creates a domain, which takes longer with more memory.
func (d *Driver) boot(ctx context.Context, dom rpc.Domain, create func(*rpc.Libvirt) error) error {
	size, err := d.memorySize(ctx, dom)
	if err == nil {
		_, err = askWithin(ctx, d.rpc, d.rpc.timeout+virt.MemoryTime(size/mib), "create domain", func(l *rpc.Libvirt) (any, error) { return nil, create(l) })
	}
	return err
}

// isHeld tells whether libvirt refused something since it still works on the domain.
func isHeld(err error) bool { return hasCode(err, rpc.ErrOperationTimeout) }

// redefine gives libvirt a domain anew that is off. That way it forgets work on it that nobody does any more: see errLostBackup.
func (d *Driver) redefine(ctx context.Context, dom rpc.Domain) error {
	d.log.Warn("libvirt has a stale job on a stopped domain, redefining the domain", "domain", dom.Name)
	definition, err := d.definition(ctx, dom)
	if err == nil {
		err = d.undefine(ctx, dom)
	}
	if err != nil {
		return err
	}
	return d.define(ctx, definition)
}

func (d *Driver) definition(ctx context.Context, dom rpc.Domain) (string, error) {
	return ask(ctx, d.rpc, "read definition", func(l *rpc.Libvirt) (string, error) {
		return l.DomainGetXMLDesc(dom, rpc.DomainXMLInactive|rpc.DomainXMLSecure)
	})
}

// persist defines a domain again that somebody undefined while it runs. Until then libvirt refuses to change its definition, or to write its memory to disk.
func (d *Driver) persist(ctx context.Context, dom rpc.Domain) error {
	persistent, err := ask(ctx, d.rpc, "check whether the domain is persistent", func(l *rpc.Libvirt) (int32, error) { return l.DomainIsPersistent(dom) })
	if err != nil || persistent != 0 {
		return err
	}
	d.log.Warn("running domain was undefined outside Kilonova, defining it again", "domain", dom.Name)
	definition, err := d.definition(ctx, dom)
	if err != nil {
		return err
	}
	return d.define(ctx, definition)
}

// Stop powers the domain off, at once or by its power button.
func (d *Driver) Stop(ctx context.Context, id cluster.InstanceID, how virt.StopMode) error {
	dom, _, err := d.findStamped(ctx, id)
	if err == nil && how == virt.Shutdown {
		err = d.checkNotFrozen(id)
	}
	if err != nil {
		return fmt.Errorf("stop %s: %w", id, err)
	}
	if how == virt.Shutdown {
		err = d.shutdown(ctx, dom)
	} else if err = d.destroy(ctx, dom); err == nil {
		err = d.unsave(ctx, dom)
	}
	if err != nil {
		return fmt.Errorf("stop %s: %w", id, err)
	}
	if how == virt.Destroy {
		d.crash.set(id, true)
	}
	return nil
}

func (d *Driver) shutdown(ctx context.Context, dom rpc.Domain) error {
	allow, err := d.prepareShutdown(ctx, dom)
	if err != nil {
		return err
	}
	defer allow()
	flags := rpc.DomainShutdownAcpiPowerBtn
	if d.cfg.mock() { // has no power button
		flags = 0
	}
	err = tell(ctx, d.rpc, "shut down domain", func(l *rpc.Libvirt) error { return l.DomainShutdownFlags(dom, flags) })
	if err = d.unless(ctx, err, dom, false); hasCode(err, rpc.ErrOperationInvalid) { // An I/O error has paused it meanwhile.
		return fmt.Errorf("%w: %w", virt.ErrNotRunning, err)
	}
	return err
}

func (d *Driver) destroy(ctx context.Context, dom rpc.Domain) error {
	d.backups.interrupt(instanceID(dom.UUID), serverStopped) // Fencing must not wait for the cleanup.
	if err := d.killFrozen(dom); err != nil {
		return err
	}
	if err := d.checkInterruptedStart(dom); err != nil {
		return err
	}
	err := tell(ctx, d.rpc, "destroy domain", func(l *rpc.Libvirt) error { return l.DomainDestroyFlags(dom, 0) })
	return d.unless(ctx, err, dom, false)
}

// unless drops libvirt's complaint about an operation when the domain already is what the operation would have
// made it.
func (d *Driver) unless(ctx context.Context, err error, dom rpc.Domain, active bool) error {
	if err == nil || !fromLibvirt(err) || errors.Is(err, virt.ErrNotFound) {
		return err
	}
	is, lookErr := d.active(ctx, dom)
	if lookErr != nil {
		return errors.Join(err, lookErr)
	}
	if is == active {
		return nil
	}
	return err
}

// Remove powers the domain off and deletes its definition.
func (d *Driver) Remove(ctx context.Context, id cluster.InstanceID) error {
	dom, _, err := d.findStamped(ctx, id)
	if errors.Is(err, virt.ErrNotFound) {
		return d.removeMediated(id)
	}
	if err != nil {
		return fmt.Errorf("remove %s: %w", id, err)
	}
	d.forgetSecrets(ctx, dom)
	err = d.destroy(ctx, dom)
	d.views.forget(id)
	d.pauses.arriving.Delete(id)
	if err == nil { // While the definition exists, a failure is retried.
		err = d.removeMediated(id)
	}
	if err == nil {
		err = d.undefine(ctx, dom)
	}
	d.crash.set(id, false)
	d.crash.failed.Delete(id)
	if err != nil && !errors.Is(err, virt.ErrNotFound) { // a transient domain is gone once it is off
		return fmt.Errorf("remove %s: %w", id, err)
	}
	return nil
}

// undefine deletes a definition, and with it a memory that is on disk.
func (d *Driver) undefine(ctx context.Context, dom rpc.Domain) error {
	flags := rpc.DomainUndefineManagedSave | rpc.DomainUndefineSnapshotsMetadata
	if !d.cfg.mock() {
		flags |= rpc.DomainUndefineCheckpointsMetadata | rpc.DomainUndefineKeepNvram
	}
	return tell(ctx, d.rpc, "undefine domain", func(l *rpc.Libvirt) error { return l.DomainUndefineFlags(dom, flags) })
}
