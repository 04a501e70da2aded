package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/internal/reclaim"
	"github.com/kilonova/kilonova/virt"
)

const xenSavedDir = "/var/lib/libvirt/libxl/save"

func xenSavedFile(dom rpc.Domain) string { return filepath.Join(xenSavedDir, dom.Name+".save") }

// xenState is the state of one domain.
type xenState struct {
	domainState
	rebooting bool // libvirt is replacing or destroying the domain after its guest shut down
	arriving  bool // its memory is being received
}

func (s xenState) up() bool { return s.state != rpc.DomainShutoff || s.rebooting || s.arriving }

func (x *xenDriver) stateOf(ctx context.Context, id cluster.InstanceID) (xenState, error) {
	dom, err := x.base.find(ctx, id)
	if err != nil {
		return xenState{}, err
	}
	return x.base.xenState(ctx, dom)
}

func (d *Driver) xenState(ctx context.Context, dom rpc.Domain) (xenState, error) {
	return ask(ctx, d.rpc, "get domain state", func(l *rpc.Libvirt) (s xenState, err error) {
		read := func() error {
			state, reason, err := l.DomainGetState(dom, 0)
			s.domainState = domainState{dom, rpc.DomainState(state), reason}
			return err
		}
		if err := read(); err != nil || s.state != rpc.DomainShutoff {
			return s, err
		}
		job, _, err := l.DomainGetJobStats(dom, 0)
		if err != nil || rpc.DomainJobType(job) == rpc.DomainJobNone {
			return s, cmp.Or(err, read()) // A reboot may have ended since the first look.
		}
		persistent, err := l.DomainIsPersistent(dom)
		_, starting := d.xenStarts.Load(dom.UUID) // The reason is then still that of its last shutdown.
		s.rebooting, s.arriving = rpc.DomainShutoffReason(s.reason) == rpc.DomainShutoffShutdown && !starting, persistent == 0
		return s, err
	})
}

// awaitXenOff returns when nothing uses the disks of a domain that libvirt has shown as shut off.
func (d *Driver) awaitXenOff(ctx context.Context, dom rpc.Domain) error {
	s, err := d.xenState(ctx, dom)
	if _, starting := d.xenStarts.Load(dom.UUID); err != nil || s.up() || starting {
		return cmp.Or(err, fmt.Errorf("%w: the guest is starting or rebooting", virt.ErrUnavailable))
	}
	return awaitBackend(ctx, instanceID(dom.UUID))
}

// create returns a call that starts a domain. The call may outlast its caller.
func (x *xenDriver) create(dom rpc.Domain, flags rpc.DomainCreateFlags) func(*rpc.Libvirt) error {
	return func(l *rpc.Libvirt) error {
		x.base.xenStarts.Store(dom.UUID, true)
		defer x.base.xenStarts.Delete(dom.UUID)
		_, err := l.DomainCreateWithFlags(dom, uint32(flags))
		return err
	}
}

// Domains lists every domain except dom0.
func (x *xenDriver) Domains(ctx context.Context) ([]virt.Domain, error) {
	d := x.base
	began := time.Now()
	all, err := ask(ctx, d.rpc, "list domains", func(l *rpc.Libvirt) ([]rpc.Domain, error) {
		all, _, err := l.ConnectListAllDomains(1, 0)
		return all, err
	})
	if err != nil {
		return nil, err
	}
	saved, err := d.saved(ctx)
	if err != nil {
		return nil, err
	}
	list := make([]virt.Domain, 0, len(all))
	for _, one := range all {
		if one.ID == 0 {
			continue
		}
		s, err := d.xenState(ctx, one)
		var v domainView
		if err == nil {
			v, err = d.viewOf(ctx, one, s.state != rpc.DomainShutoff)
		}
		if errors.Is(err, virt.ErrNotFound) {
			continue
		} else if err != nil {
			return nil, err
		}
		dom := virt.Domain{ID: instanceID(one.UUID), Name: one.Name, Moving: s.arriving}
		switch dom.Power, dom.Reason = power(s.state, s.reason); {
		case s.arriving:
			dom.Power, dom.Reason = virt.PowerPaused, "migrating"
		case s.rebooting:
			dom.Power, dom.Reason = virt.PowerRunning, "shutting down"
		case d.pausedBriefly(dom.ID, s.state, s.reason, began):
			dom.Power, dom.Reason = virt.PowerRunning, "unpaused"
		}
		d.crash.settle(&dom)
		dom.Stamp, dom.Saved = v.stamp(dom.ID), saved[one.UUID] && dom.Power == virt.PowerOff
		v.fill(&dom)
		if !s.up() && !dom.Saved && d.store.needsBuild(dom.ID) {
			dom.Stamp.Generation = 0
		}
		if one.ID > 0 && v.paravirtual() && d.ours(one, dom.Stamp, dom.ID) == nil {
			x.followConsole(one)
		}
		list = append(list, dom)
	}
	return list, nil
}

// Start implements virt.PowerControl.
func (x *xenDriver) Start(ctx context.Context, id cluster.InstanceID) error {
	if err := x.start(ctx, id); err != nil {
		return fmt.Errorf("start %s: %w", id, err)
	}
	return nil
}

func (x *xenDriver) start(ctx context.Context, id cluster.InstanceID) error {
	d := x.base
	f, err := d.fit(ctx, id)
	if err != nil || f.on {
		return err
	}
	allow, err := d.excludeBackups(ctx, id, "the server was started")
	if err != nil {
		return err
	}
	defer allow()
	if err := d.awaitXenOff(ctx, f.dom); err != nil {
		return err
	}
	for _, disk := range f.live.Disks {
		if err := checkUnlocked(disk.Source.File); err != nil {
			return err
		}
	}
	d.crash.set(id, false)
	d.pauses.arriving.Delete(id)
	restores, err := d.hasSaved(ctx, f.dom)
	switch {
	case err != nil:
		return err
	case restores:
		return x.restore(ctx, f.dom)
	case d.store.needsBuild(id):
		return fmt.Errorf("%w: its definition must be built again after a disk move", virt.ErrUnavailable)
	}
	if err := removeFile(xenSavedFile(f.dom)); err != nil { // libvirt would restore what a failed save has left.
		return err
	}
	err = d.boot(ctx, f.dom, x.create(f.dom, 0))
	return d.unless(ctx, err, f.dom, true)
}

// restore lets the guest run only when its saved memory is gone for good. After a power failure, that
// memory would be restored over newer disks.
func (x *xenDriver) restore(ctx context.Context, dom rpc.Domain) error {
	err := x.base.slowly(ctx, "restore domain", x.create(dom, rpc.DomainStartPaused))
	if err = cmp.Or(x.base.unless(ctx, err, dom, true), durable.SyncDir(xenSavedDir)); err != nil {
		return err
	}
	return x.Unpause(ctx, instanceID(dom.UUID))
}

// checkUnlocked does what QEMU's locks do on other hosts: it refuses a disk that a copy has open.
func checkUnlocked(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock); err != nil {
		return fmt.Errorf("check the locks of %s: %w", path, err)
	}
	if lock.Type != unix.F_UNLCK {
		return cluster.Errorf(cluster.Unavailable, "the disk %s is being copied or is in use by another guest", path)
	}
	return nil
}

// Stop implements virt.PowerControl.
func (x *xenDriver) Stop(ctx context.Context, id cluster.InstanceID, how virt.StopMode) error {
	f, err := x.base.fit(ctx, id)
	switch {
	case err != nil:
	case how == virt.Destroy:
		err = x.destroy(ctx, f.dom)
	case !f.on:
	case f.live.paravirtual():
		// libvirt would block all calls for a minute if the guest did not acknowledge the request.
		_, err = xenTool(ctx, "xenstore-write", "/local/domain/"+f.live.Number+"/control/shutdown", "poweroff")
	default:
		err = x.base.unless(ctx, tell(ctx, x.base.rpc, "shut down domain", func(l *rpc.Libvirt) error {
			return l.DomainShutdownFlags(f.dom, rpc.DomainShutdownAcpiPowerBtn)
		}), f.dom, false)
	}
	if err != nil {
		return fmt.Errorf("stop %s: %w", id, err)
	}
	return nil
}

// destroy powers a domain off, and deletes its saved memory.
func (x *xenDriver) destroy(ctx context.Context, dom rpc.Domain) error {
	d, id := x.base, instanceID(dom.UUID)
	d.backups.interrupt(id, serverStopped)
	err := tell(ctx, d.rpc, "destroy domain", func(l *rpc.Libvirt) error { return l.DomainDestroy(dom) })
	if !isHeld(err) { // A guest that is rebooting is not active either.
		err = d.unless(ctx, err, dom, false)
	}
	if err != nil {
		return err
	}
	d.crash.set(id, true)
	return cmp.Or(d.unsave(ctx, dom), awaitBackend(ctx, id))
}

// Remove implements virt.Driver.
func (x *xenDriver) Remove(ctx context.Context, id cluster.InstanceID) error {
	d := x.base
	dom, err := d.find(ctx, id)
	if err == nil {
		err = x.destroy(ctx, dom)
	}
	if err == nil {
		err = tell(ctx, d.rpc, "undefine domain", func(l *rpc.Libvirt) error { return l.DomainUndefineFlags(dom, rpc.DomainUndefineManagedSave) })
	}
	d.views.forget(id)
	d.crash.set(id, false)
	d.pauses.arriving.Delete(id)
	if err != nil && !errors.Is(err, virt.ErrNotFound) {
		return fmt.Errorf("remove %s: %w", id, err)
	}
	return nil
}

// Pause implements virt.PowerControl.
func (x *xenDriver) Pause(ctx context.Context, id cluster.InstanceID) error {
	return x.base.Pause(ctx, id)
}

// Unpause implements virt.PowerControl.
func (x *xenDriver) Unpause(ctx context.Context, id cluster.InstanceID) error {
	if _, arrived := x.base.pauses.arriving.Load(id); arrived {
		if err := x.dropCaches(ctx, id); err != nil {
			return fmt.Errorf("unpause %s: %w", id, err)
		}
	}
	return x.base.Unpause(ctx, id)
}

// Save implements virt.PowerControl.
func (x *xenDriver) Save(ctx context.Context, id cluster.InstanceID) error {
	if err := x.save(ctx, id); err != nil {
		return fmt.Errorf("save %s: %w", id, err)
	}
	return nil
}

func (x *xenDriver) save(ctx context.Context, id cluster.InstanceID) error {
	d := x.base
	f, err := d.fitForGood(ctx, id)
	if err == nil && f.on {
		err = x.writeMemory(ctx, f)
	}
	if err != nil {
		return err
	}
	if saved, err := d.hasSaved(ctx, f.dom); err != nil || !saved {
		return cmp.Or(err, virt.ErrNotRunning)
	}
	if err := awaitBackend(ctx, id); err != nil {
		return err
	}
	file, err := os.Open(xenSavedFile(f.dom))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // This libvirt has it elsewhere.
	} else if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close(), durable.SyncDir(xenSavedDir))
}

func (x *xenDriver) writeMemory(ctx context.Context, f deviceChange) error {
	d, id := x.base, instanceID(f.dom.UUID)
	if err := checkNICNumbers(ctx, f.live.Number); err != nil {
		return err
	}
	var space unix.Statfs_t
	reclaim.Ensure(xenSavedDir, f.live.memoryMiB()*mib+saveMargin)
	if unix.Statfs(xenSavedDir, &space) == nil {
		release, err := d.caps.saving.reserve(f.live.memoryMiB()*mib, int64(space.Bavail)*space.Bsize)
		if err != nil {
			return err
		}
		defer release()
	}
	allow, err := d.excludeBackups(ctx, id, "the server was suspended")
	if err != nil {
		return err
	}
	defer allow()
	if err := x.Unpause(ctx, id); err != nil { // A guest takes part in its suspension.
		return err
	}
	err = d.slowly(ctx, "save domain", func(l *rpc.Libvirt) error { return l.DomainManagedSave(f.dom, 0) })
	if err = d.unless(ctx, err, f.dom, false); fromLibvirt(err) && !isHeld(err) {
		return errors.Join(err, removeFile(xenSavedFile(f.dom)), x.destroyIfSuspended(ctx, f.dom))
	}
	return err
}

// destroyIfSuspended powers off a guest that can never run again after a failed save or migration.
func (x *xenDriver) destroyIfSuspended(ctx context.Context, dom rpc.Domain) error {
	if on, err := x.base.active(ctx, dom); err != nil || !on {
		return err
	}
	listing, err := xenTool(ctx, "xl", "list", dom.Name)
	if err != nil || !showsSuspended(listing) {
		return err
	}
	x.base.log.Error("guest stayed suspended after a failed save or migration, powering it off", "domain", dom.Name)
	return x.destroy(ctx, dom)
}

// showsSuspended reads the output of "xl list" for one domain. Its state has the letters rbpscd, and
// the fifth is s instead of c if the guest has shut down in order to be suspended.
func showsSuspended(listing string) bool {
	fields := strings.Fields(listing)
	return len(fields) > 2 && len(fields[len(fields)-2]) == 6 && fields[len(fields)-2][3:5] == "ss"
}

func (v domainView) paravirtual() bool { return v.OSType == "xenpvh" }
