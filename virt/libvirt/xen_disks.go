package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// quietTime is how long the files of a paused guest must stay unchanged before they are copied.
const quietTime = 100 * time.Millisecond

// fitSettled is fitForGood for a domain that libvirt is not replacing. A change would otherwise reach
// only the definition, and not the guest that is about to run.
func (x *xenDriver) fitSettled(ctx context.Context, id cluster.InstanceID) (deviceChange, error) {
	f, err := x.base.fitForGood(ctx, id)
	if err == nil && !f.on {
		err = x.base.awaitXenOff(ctx, f.dom)
	}
	return f, err
}

// changeDevice attaches or detaches a device in the places that flags names, if any.
func (x *xenDriver) changeDevice(ctx context.Context, dom rpc.Domain, device interface{ Marshal() (string, error) },
	flags rpc.DomainDeviceModifyFlags, call func(*rpc.Libvirt, rpc.Domain, string, uint32) error) error {
	text, err := device.Marshal()
	if err != nil || flags == 0 {
		return err
	}
	defer x.base.views.forget(instanceID(dom.UUID))
	return tell(ctx, x.base.rpc, "change device", func(l *rpc.Libvirt) error { return call(l, dom, text, uint32(flags)) })
}

// AttachDisk implements virt.Devices.
func (x *xenDriver) AttachDisk(ctx context.Context, id cluster.InstanceID, d virt.Disk) error {
	if err := x.attachDisk(ctx, id, d); err != nil {
		return fmt.Errorf("attach disk %s to %s: %w", d.ID, id, err)
	}
	return nil
}

func (x *xenDriver) attachDisk(ctx context.Context, id cluster.InstanceID, d virt.Disk) error {
	f, err := x.fitSettled(ctx, id)
	if err != nil {
		return err
	}
	_, live := f.live.disk(d.ID)
	_, defined := f.defined.disk(d.ID)
	if live && defined {
		return nil
	}
	d.Bus = ""
	device, err := xenDisk(d)
	if err = cmp.Or(err, checkDisk(d)); err == nil && !live {
		err = checkUnlocked(d.Path)
	}
	if err != nil {
		return err
	}
	return x.changeDevice(ctx, f.dom, &device, f.flags(live, defined), (*rpc.Libvirt).DomainAttachDeviceFlags)
}

// DetachDisk implements virt.Devices. Xen takes the disk away if the guest keeps it for ten seconds.
func (x *xenDriver) DetachDisk(ctx context.Context, id cluster.InstanceID, which virt.DiskID) error {
	if err := x.detachDisk(ctx, id, which); err != nil {
		return fmt.Errorf("detach disk %s from %s: %w", which, id, err)
	}
	return nil
}

func (x *xenDriver) detachDisk(ctx context.Context, id cluster.InstanceID, which virt.DiskID) error {
	f, err := x.fitSettled(ctx, id)
	if err != nil {
		return err
	}
	view, live := f.live.disk(which)
	definition, defined := f.defined.disk(which)
	if !live {
		view = definition
	}
	allow, err := x.base.excludeBackups(ctx, id, fmt.Sprintf("disk %s was detached", which), which)
	if err != nil {
		return err
	}
	defer allow()
	device := xenFile(view.Source.File, view.Driver.Type, view.Target.Dev, view.Serial)
	return x.changeDevice(ctx, f.dom, &device, f.flags(!live, !defined), (*rpc.Libvirt).DomainDetachDeviceFlags)
}

// ResizeDisk implements virt.Devices for a domain that is off.
func (x *xenDriver) ResizeDisk(ctx context.Context, id cluster.InstanceID, which virt.DiskID, bytes int64) error {
	if s, err := x.stateOf(ctx, id); err != nil || s.up() {
		return cmp.Or(err, xenLacks(cluster.FeatureLiveDiskChanges))
	}
	if err := awaitBackend(ctx, id); err != nil {
		return err
	}
	return x.base.ResizeDisk(ctx, id, which, bytes)
}

// copyWhilePaused takes the place of takeMoment and the filters on Xen, which cannot save a block
// before the guest overwrites it. The guest stays paused until the files are copied, which takes
// no time where they can be reflinked.
func (s *backupSession) copyWhilePaused(ctx context.Context, disks []*backupFilter) error {
	d := s.driver
	at, err := d.store.at(s.id)
	if err != nil {
		return err
	}
	if s.request.RequireQuiesce && s.domain.on {
		return xenLacks(cluster.FeatureGuestAgent)
	}
	if now, err := d.xenState(ctx, s.domain.dom); err != nil || now.rebooting || now.up() != s.domain.on {
		return cmp.Or(err, fmt.Errorf("%w: the guest is rebooting", virt.ErrBackupInterrupted))
	}
	copies := make([]diskView, len(disks))
	for i, f := range disks {
		copies[i] = f.view
		copies[i].Source.File = filepath.Join(at.dir, capturePrefix+strconv.Itoa(i))
		defer os.Remove(copies[i].Source.File) // Its reader keeps it open.
	}
	began := time.Now()
	err = d.whilePaused(ctx, s.id, s.domain.dom, func() error {
		err := s.whileQuiet(ctx, func() (err error) {
			for i := 0; i < len(disks) && err == nil; i++ {
				err = disk.CopyFile(ctx, disks[i].view.Source.File, copies[i].Source.File)
			}
			return err
		})
		if err != nil || s.request.AtMoment == nil {
			return err
		}
		return s.request.AtMoment(ctx)
	})
	if s.domain.on {
		s.result.Paused = time.Since(began)
	}
	for i := 0; i < len(disks) && err == nil; i++ {
		err = s.openFile(ctx, copies[i], nil, disks[i].out)
	}
	return err
}

// whileQuiet repeats do until no disk of the paused guest has changed meanwhile. Its backends finish
// the requests that it had made before the pause.
func (s *backupSession) whileQuiet(ctx context.Context, do func() error) error {
	if !s.domain.on {
		if err := awaitBackend(ctx, s.id); err != nil {
			return err
		}
		return do()
	}
	changes := func() (all [][2]int64) {
		for _, d := range s.domain.live.Disks {
			if info, err := os.Stat(d.Source.File); err == nil {
				all = append(all, [2]int64{info.Size(), info.ModTime().UnixNano()})
			}
		}
		return all
	}
	for before := changes(); backoff.Sleep(ctx, quietTime); before = changes() {
		if !slices.Equal(before, changes()) {
			continue
		}
		if err := do(); err != nil || slices.Equal(before, changes()) {
			return err
		}
	}
	return ctx.Err()
}

// OpenBackup implements virt.Backups. It tracks no changes.
func (x *xenDriver) OpenBackup(ctx context.Context, id cluster.InstanceID, r virt.BackupRequest) (*virt.Backup, error) {
	return x.base.OpenBackup(ctx, id, r)
}

// Capture implements virt.Disks.
func (x *xenDriver) Capture(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, quiesce bool, progress func(int)) error {
	return x.base.Capture(ctx, id, copies, quiesce, progress)
}

// CaptureAt implements virt.MomentCapturer.
func (x *xenDriver) CaptureAt(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, m virt.Moment) error {
	return x.base.CaptureAt(ctx, id, copies, m)
}

// Export implements virt.Disks.
func (x *xenDriver) Export(ctx context.Context, id cluster.InstanceID, epoch uint64) ([]virt.ExportedDisk, error) {
	if s, err := x.stateOf(ctx, id); errors.Is(err, virt.ErrNotFound) || err == nil && !s.up() {
		if err := awaitBackend(ctx, id); err != nil {
			return nil, err
		}
	}
	return x.base.Export(ctx, id, epoch)
}

// Import implements virt.Disks.
func (x *xenDriver) Import(ctx context.Context, id cluster.InstanceID, epoch uint64, d virt.ExportedDisk, base virt.RootDisk, minBytes int64) error {
	return x.base.Import(ctx, id, epoch, d, base, minBytes)
}

// RemoveDisks implements virt.Driver.
func (x *xenDriver) RemoveDisks(ctx context.Context, id cluster.InstanceID, through, keep uint64) error {
	return x.base.RemoveDisks(ctx, id, through, keep)
}

// DiscardDisks implements virt.DiskDiscarder.
func (x *xenDriver) DiscardDisks(ctx context.Context, id cluster.InstanceID, epoch uint64) error {
	return x.base.DiscardDisks(ctx, id, epoch)
}

// DiskFile implements virt.DiskFiles.
func (x *xenDriver) DiskFile(ctx context.Context, id cluster.InstanceID, which virt.DiskID) (string, error) {
	return x.base.DiskFile(ctx, id, which)
}

// CopyDisk is not supported. The node moves the disks of stopped guests without it.
func (*xenDriver) CopyDisk(context.Context, cluster.InstanceID, virt.DiskMove) error {
	return xenLacks(cluster.FeatureLiveDiskChanges)
}

// PivotDisk is not supported.
func (*xenDriver) PivotDisk(context.Context, cluster.InstanceID) error {
	return xenLacks(cluster.FeatureLiveDiskChanges)
}

// EndDiskMove implements virt.DiskMover.
func (x *xenDriver) EndDiskMove(ctx context.Context, id cluster.InstanceID, switched bool) error {
	return x.base.EndDiskMove(ctx, id, switched)
}

// DiskMoves implements virt.DiskMover.
func (x *xenDriver) DiskMoves(ctx context.Context) (map[cluster.InstanceID]string, error) {
	return x.base.DiskMoves(ctx)
}

// RemoveMovedDisk implements virt.DiskMover.
func (x *xenDriver) RemoveMovedDisk(ctx context.Context, id cluster.InstanceID, epoch uint64, which virt.DiskID) error {
	return x.base.RemoveMovedDisk(ctx, id, epoch, which)
}

// OwnDisks is Driver.OwnDisks.
func (x *xenDriver) OwnDisks(id cluster.InstanceID) (map[uint64][]virt.DiskID, error) {
	return x.base.OwnDisks(id)
}

// OwnDiskFile is that of virt.DiskKeeper.
func (x *xenDriver) OwnDiskFile(id cluster.InstanceID, epoch uint64, which virt.DiskID) (path, format string, err error) {
	return x.base.OwnDiskFile(id, epoch, which)
}

// SaveDisk is that of virt.DiskKeeper.
func (x *xenDriver) SaveDisk(id cluster.InstanceID, epoch uint64, which virt.DiskID, path string) error {
	return x.base.SaveDisk(id, epoch, which, path)
}
