package libvirt

import (
	"cmp"
	"context"
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// libvirt sends no memory until the copy of each disk has caught up, and QEMU's auto-converge does not
// act before that. So the driver throttles the writes to a disk whose copy the guest outruns.
//
// Synchronous writes would converge too. But the guest would then hang when the link fails, and an
// abort could crash its QEMU: see endMirror.

const (
	copyPoll = time.Second

	// migrationJobPrefix and a disk's alias are libvirt's name for the mirror of a migration.
	migrationJobPrefix = "drive-"

	// mirrorGranularity is the most that a small write makes a mirror copy.
	mirrorGranularity = 64 << 10
)

// copyPace follows the copy of one disk.
type copyPace struct {
	firstPass int64     // bytes
	began     time.Time // of the period that is being measured
	before    copyJob   // at that time
	limit     int64     // on the guest's writes, in bytes per second; 0: none
}

// observe reports whether the limit has changed. After its first pass, a copy is outrun if it gains
// less than a quarter of what it sends. The guest then gets half of the copy's speed.
func (p *copyPace) observe(j copyJob, now time.Time) (changed bool) {
	p.firstPass = cmp.Or(p.firstPass, j.Total)
	if p.firstPass == 0 || j.Done < p.firstPass || p.began.IsZero() {
		p.began, p.before = now, j
		return false
	}
	copied, left, period := j.Done-p.before.Done, j.Total-j.Done, now.Sub(p.began)
	if period < outrunAfter || copied <= 0 {
		return false
	}
	speed, gained := int64(float64(copied)/period.Seconds()), p.before.Total-p.before.Done-left
	p.began, p.before = now, j
	outrun := gained < copied/4 && (!j.Ready || left > max(speed, maxMoveLag))
	limit := max(speed/2, mirrorGranularity)
	if changed = outrun || p.limit > 0 && limit > p.limit; changed {
		p.limit = limit
	}
	return changed
}

// paceCopies helps the copies of the disks to catch up. In a forced migration they have no bandwidth
// limit, and a guest that outruns them even so is paused.
func (w migrationWatch) paceCopies(ctx context.Context, paces map[string]*copyPace) error {
	var jobs []copyJob
	err := w.d.qmp(ctx, w.dom, "query-block-jobs", nil, &jobs)
	forced := w.forceRequest.forced.Load()
	for _, j := range jobs {
		alias, ours := strings.CutPrefix(j.ID, migrationJobPrefix)
		if !ours {
			continue
		}
		if forced && j.Speed > 0 {
			err = errors.Join(err, w.d.qmp(ctx, w.dom, "block-job-set-speed", qmpObject{"device": j.ID, "speed": 0}, nil))
		}
		p := cmp.Or(paces[alias], &copyPace{})
		switch paces[alias] = p; {
		case !p.observe(j, time.Now()):
		case forced && !j.Ready:
			w.forceRequest.postCopy.Store(false)
			w.hurry(ctx)
		default:
			w.d.log.Info("guest writes faster than its disk is copied, throttling its writes", "domain", w.dom.Name, "disk", alias, "bytes_per_second", p.limit)
			err = errors.Join(err, w.d.throttle(ctx, w.dom, alias, p.limit))
		}
	}
	return err
}

// throttled exists while QEMU may have other limits for the disks than libvirt.
func (p place) throttled() string { return filepath.Join(p.dir, "throttled") }

// throttle limits the writes to a disk. libvirt refuses to do that during a migration, and so does
// not pass the limit on to the destination.
func (d *Driver) throttle(ctx context.Context, dom rpc.Domain, alias string, bytesPerSecond int64) error {
	at, err := d.store.at(instanceID(dom.UUID))
	if err == nil {
		err = os.WriteFile(at.throttled(), nil, 0o600) // The limit does not outlast the host's power.
	}
	if err != nil {
		return err
	}
	return d.setDiskLimits(ctx, dom, alias, uint64(bytesPerSecond/mirrorGranularity))
}

// unthrottle gives the disks their own limits back. It waits for the end of the migration, because
// QEMU would hang until the destination has answered the mirror's requests.
func (d *Driver) unthrottle(ctx context.Context, dom rpc.Domain) error {
	at, err := d.store.at(instanceID(dom.UUID))
	if err != nil {
		return err
	}
	if marked, err := exists(at.throttled()); err != nil || !marked {
		return err
	}
	for {
		on, err := d.active(ctx, dom)
		under := false
		if on {
			under, err = d.migrating(ctx, dom)
		}
		if on && !under && err == nil {
			err = d.setDiskLimits(ctx, dom, "", 0)
		}
		switch {
		case err != nil && !errors.Is(err, virt.ErrNotFound):
			return err
		case !under:
			return removeFile(at.throttled())
		case !backoff.Sleep(ctx, jobPoll):
			return ctx.Err()
		}
	}
}

// setDiskLimits tells QEMU the limits in the definition of a disk, or without an alias those of all
// disks. Unless granules is 0, writes may also dirty only that many of a mirror's blocks a second.
func (d *Driver) setDiskLimits(ctx context.Context, dom rpc.Domain, alias string, granules uint64) error {
	live, err := d.readDomain(ctx, dom, 0)
	if err != nil {
		return err
	}
	devices, err := d.blockDevices(ctx, dom)
	moved, movedErr := d.movedDisks(ctx, dom)
	if err = errors.Join(err, movedErr); err != nil {
		return err
	}
	for _, disk := range live.Devices.Disks {
		if disk.Alias == nil || alias != "" && disk.Alias.Name != alias {
			continue
		}
		device, t := devices[moved.diskOf(disk.Alias.Name)], cmp.Or(disk.IOTune, &libvirtxml.DomainDiskIOTune{})
		if device.node == "" { // It is the config drive, or has no medium.
			continue
		}
		limits := qmpObject{"id": device.path, "bps": t.TotalBytesSec, "bps_rd": t.ReadBytesSec, "bps_wr": t.WriteBytesSec,
			"iops": t.TotalIopsSec, "iops_rd": t.ReadIopsSec, "iops_wr": t.WriteIopsSec}
		if granules > 0 { // QEMU takes no total beside a limit for one direction.
			limits["iops"], limits["iops_rd"], limits["iops_size"] = 0, cmp.Or(t.ReadIopsSec, t.TotalIopsSec), mirrorGranularity
			limits["iops_wr"] = min(granules, cmp.Or(t.WriteIopsSec, t.TotalIopsSec, math.MaxUint64))
		}
		err = errors.Join(err, d.qmp(ctx, dom, "block_set_io_throttle", limits, nil))
	}
	return err
}
