package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// A move is libvirt's block copy. Its first pass runs in the background, and the guest's writes become
// synchronous only afterwards. Each write would otherwise wait for a slow target, and one that fails
// could crash QEMU: see endMirror. No write is lost either way, because the pivot copies what is left.
//
// Before 8.2, QEMU cannot change the mode of a job. There the copy stays in the background, and starts
// again with synchronous writes only if the guest outruns it.
const (
	copyModeChangeSince = 8_002_000

	movePoll     = 20 * time.Millisecond
	slowMovePoll = 500 * time.Millisecond
	maxMoveLag   = 4 * mib          // the most that is left to copy during the pause
	minClearRate = 20 * mib         // per second; QEMU shows no progress while it clears the target
	outrunAfter  = 10 * time.Second // without a new low of what is left
)

var (
	errOutrun    = errors.New("the guest writes faster than its disk is copied")
	errCopyEnded = errors.New("QEMU has ended the copy: the target is full or cannot be written, or the source cannot be read")
)

var _ virt.DiskMover = (*Driver)(nil)

// diskMove is the move of a running domain's disk during one call of the driver.
type diskMove struct {
	moveRecord
	driver *Driver
	id     cluster.InstanceID
	dom    rpc.Domain
	at     place
}

// openMove also returns the move with virt.ErrNotRunning.
func (d *Driver) openMove(ctx context.Context, id cluster.InstanceID) (m *diskMove, err error) {
	m = &diskMove{driver: d, id: id}
	if m.at, err = d.store.at(id); err != nil {
		return m, err
	}
	if m.moveRecord, err = d.store.moveOf(id); err != nil {
		return m, err
	}
	if m.dom, err = d.needRunning(ctx, id); errors.Is(err, virt.ErrNotFound) {
		err = virt.ErrNotRunning
	}
	return m, err
}

// copyJob is an entry of query-block-jobs.
type copyJob struct {
	ID     string `json:"device"` // "": there is no job
	Status string `json:"status"`
	Done   int64  `json:"offset"`
	Total  int64  `json:"len"` // 0 while QEMU clears the target and scans the source
	Speed  int64  `json:"speed"`
	Ready  bool   `json:"ready"`
	Synced bool   `json:"actively-synced"`
}

const jobConcluded = "concluded"

func (m *diskMove) job(ctx context.Context) (copyJob, error) {
	var jobs []copyJob
	err := m.driver.qmp(ctx, m.dom, "query-block-jobs", nil, &jobs)
	for _, j := range jobs {
		if strings.HasPrefix(j.ID, m.jobKind()+"-"+m.Device+"-") { // libvirt's name
			return j, nil
		}
	}
	return copyJob{}, err
}

// liveJob is job for a copy that must still be running, and must not fill its target.
func (m *diskMove) liveJob(ctx context.Context) (copyJob, error) {
	j, err := m.job(ctx)
	if err == nil { // Other guests, and perhaps the node's log, need the last of the space.
		err = m.onTargetFile(ctx, checkSpace)
	}
	if err == nil && (j.ID == "" || j.Status == jobConcluded) {
		err = errCopyEnded
	}
	return j, err
}

// onTargetFile calls f if the target is a file, whose file system may hang.
func (m *diskMove) onTargetFile(ctx context.Context, f func(path string) error) error {
	if path := m.Target; filepath.IsAbs(path) && !m.Block {
		return abandon.On(ctx, func() error { return f(path) })
	}
	return nil
}

// checkCache refuses a target that direct I/O would damage. It gets the cache mode of the source.
func (m *diskMove) checkCache(ctx context.Context, source diskView) error {
	return m.onTargetFile(ctx, func(path string) error {
		if source.Driver.Cache == "none" && needsStablePages(path) {
			return fmt.Errorf("%w: the guest's direct I/O is not safe on the target's file system: stop the server first", virt.ErrUnsupported)
		}
		return nil
	})
}

func checkSpace(path string) error { return disk.CheckFreeSpace(filepath.Dir(path), 0) }

func syncFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}

// CopyDisk implements virt.DiskMover.
func (d *Driver) CopyDisk(ctx context.Context, id cluster.InstanceID, want virt.DiskMove) error {
	m, err := d.openMove(ctx, id)
	if err == nil && m.ID != "" && (m.ID != want.ID || m.Switching) {
		err = errDiskMoving
	}
	if err == nil {
		err = m.copyOrOutpace(ctx, want)
	}
	if err != nil {
		return fmt.Errorf("copy disk %s: %w", want.Disk, err)
	}
	return nil
}

// copyOrOutpace is copy, and repeats it with synchronous writes if the guest outruns it.
func (m *diskMove) copyOrOutpace(ctx context.Context, want virt.DiskMove) error {
	err := m.copy(ctx, want)
	if errors.Is(err, errOutrun) {
		m.driver.log.Info("guest writes faster than its disk is copied, starting again with synchronous writes", "instance", m.id, "disk", want.Disk)
		if err = m.cancel(ctx); err == nil {
			m.Synchronous = true
			err = m.copy(ctx, want)
		}
	}
	return err
}

func (m *diskMove) copy(ctx context.Context, want virt.DiskMove) error {
	d := m.driver
	version, err := d.versionOf(ctx, m.dom)
	if err != nil {
		return err
	}
	if !version.copiesWhole() && !d.cfg.AssumeMirrorFix {
		return fmt.Errorf("%w: QEMU %d.%d.%d may lose writes when it copies a disk: stop the server first, "+
			"or use 10.0.9, 10.1.5, 10.2.2 or later", virt.ErrUnsupported, version[0], version[1], version[2])
	}
	j, err := m.job(ctx)
	if err == nil && (j.ID == "" || m.ID == "") {
		err = m.start(ctx, want)
	}
	if err == nil && want.To.Secret != nil {
		err = m.keepHoles(ctx, want)
	}
	if err == nil && m.Mirrored {
		if j, err = m.liveJob(ctx); err == nil {
			err = m.setSpeed(ctx, j, want.BytesPerSecond)
		}
	}
	if err == nil {
		j, err = m.firstPass(ctx, want.Progress)
	}
	if err == nil && version.number() >= copyModeChangeSince {
		m.Synchronous = true
		if err = m.at.saveMove(m.moveRecord); err == nil {
			err = d.qmp(ctx, m.dom, "block-job-change", qmpObject{"id": j.ID, "type": "mirror", "copy-mode": "write-blocking"}, nil)
		}
	}
	if err == nil { // The flush at the pivot then has little to do.
		err = m.onTargetFile(ctx, syncFile)
	}
	if err != nil {
		return err
	}
	return m.catchUp(ctx, want.Progress)
}

// start creates the target and starts the job.
func (m *diskMove) start(ctx context.Context, want virt.DiskMove) error {
	d := m.driver
	f, err := d.fitForGood(ctx, m.id)
	if err != nil {
		return err
	}
	source, there := f.live.disk(want.Disk)
	if !there {
		return fmt.Errorf("%w: the guest does not have the disk", virt.ErrUnsupported)
	}
	size, err := d.capacity(ctx, m.dom, source.Target.Dev)
	if err != nil {
		return err
	}
	if int64(size) > want.Bytes {
		return fmt.Errorf("it has %d bytes, but only %d are reserved", size, want.Bytes)
	}
	m.moveRecord = moveRecord{ID: want.ID, Disk: want.Disk, Volume: want.To.ID, Device: source.Target.Dev,
		Target: plugPath(want.To), Bytes: want.Bytes, Block: want.To.Block, Synchronous: m.Synchronous, Overlay: m.Overlay}
	if err := m.checkCache(ctx, source); err != nil {
		return err
	}
	if err := d.store.beginMove(m.id, m.moveRecord); err != nil {
		return err
	}
	allow, err := d.excludeBackups(ctx, m.id, fmt.Sprintf("disk %s is moving to another pool", want.Disk), want.Disk)
	if err != nil {
		return err
	}
	allow() // The record keeps new ones away.
	if err := want.Create(ctx, int64(size)); err != nil {
		return err
	}
	if want.To.Secret != nil && !source.remote() {
		err = m.onTargetFile(ctx, func(path string) error { return copyLUKSHeader(source.Source.File, path, int64(size)) })
	}
	if err = errors.Join(err, d.keepSecrets(ctx, []virt.Disk{want.To}), d.ownSharedDisk(ctx, want.To)); err != nil {
		return err
	}
	if m.Block { // QEMU mirrors only between disks of one size.
		_, release, err := d.openBlock(ctx, m.Target, virt.BlockUse{Write: true, Bytes: int64(size)})
		if err != nil {
			return err
		}
		defer release()
	}
	if err := d.activateDisks(ctx, m.dom); err != nil {
		return err
	}
	return m.startCopy(ctx, want)
}

func (m *diskMove) blockCopy(ctx context.Context, want virt.DiskMove) error {
	d := m.driver
	p, err := d.platform(ctx)
	if err != nil {
		return err
	}
	to := renderDisk(laidDisk{Disk: want.To, path: want.To.Path}, p)
	if e := to.Source.Encryption; e != nil {
		e.Engine = "qemu" // libvirt 11.3 ignores the encryption of a target that names no engine.
	}
	text, err := xml.Marshal(&libvirtxml.DomainDisk{Source: to.Source, Driver: &libvirtxml.DomainDiskDriver{Type: want.To.Format}})
	if err != nil {
		return err
	}
	speed, buffer := want.BytesPerSecond, int64(0)
	if speed > 0 { // QEMU copies a whole buffer before it obeys the limit.
		buffer = min(max(speed/mib, 1), 16) * mib
	}
	if want.To.Secret != nil || m.Mirrored {
		speed = mib // until keepHoles, or until the mirror is in place, whose every step would wait for the copy
	}
	params := []rpc.TypedParam{
		{Field: rpc.DomainBlockCopyBandwidth, Value: *rpc.NewTypedParamValueUllong(uint64(speed))},
		{Field: rpc.DomainBlockCopyBufSize, Value: *rpc.NewTypedParamValueUllong(uint64(buffer))},
	}
	flags := rpc.DomainBlockCopyReuseExt | rpc.DomainBlockCopyTransientJob
	if m.Synchronous {
		flags |= rpc.DomainBlockCopySynchronousWrites
	}
	if m.Overlay != "" {
		flags |= rpc.DomainBlockCopyShallow
	}
	// A call that was abandoned could start the job after EndDiskMove.
	return tell(context.WithoutCancel(ctx), d.rpc, "start block copy", func(l *rpc.Libvirt) error {
		return l.DomainBlockCopy(m.dom, m.Device, string(text), params, flags)
	})
}

// firstPass waits until QEMU has copied as much as the disk held at first.
func (m *diskMove) firstPass(ctx context.Context, progress func(done, total int64)) (copyJob, error) {
	var done, end int64
	for began := time.Now(); ; {
		j, err := m.liveJob(ctx)
		if err != nil {
			return j, err
		}
		if clearing := end == 0 && time.Since(began).Seconds() < float64(m.Bytes/minClearRate); j.Done != done || clearing {
			progress(j.Done, j.Total)
		}
		if done = j.Done; end == 0 {
			end = j.Total
		}
		if j.Ready || end > 0 && done >= end {
			return j, nil
		}
		if !backoff.Sleep(ctx, min(movePoll+time.Since(began)/50, slowMovePoll)) {
			return j, ctx.Err()
		}
	}
}

// catchUp waits until no more is left than QEMU has copied since the previous poll.
func (m *diskMove) catchUp(ctx context.Context, progress func(done, total int64)) error {
	before, err := m.liveJob(ctx)
	if err != nil {
		return err
	}
	least, leastAt := int64(math.MaxInt64), time.Now()
	for {
		// This also wakes a job that sleeps, which then counts the latest writes.
		if err := m.setSpeed(ctx, before, 0); err != nil {
			return err
		}
		j, err := m.liveJob(ctx)
		if err != nil {
			return err
		}
		left, copied := j.Total-j.Done, j.Done-before.Done
		if copied > 0 {
			progress(j.Done, j.Total)
		}
		switch {
		case left <= min(copied, maxMoveLag), m.Synchronous && j.Ready && left <= copied, j.Synced && copied > 0:
			return nil
		case left < least:
			least, leastAt = left, time.Now()
		case !m.Synchronous && copied > 0 && time.Since(leastAt) > outrunAfter:
			return errOutrun
		}
		if before = j; !backoff.Sleep(ctx, movePoll) {
			return ctx.Err()
		}
	}
}

func (m *diskMove) setSpeed(ctx context.Context, j copyJob, bytesPerSecond int64) error {
	err := m.driver.qmp(ctx, m.dom, "block-job-set-speed", qmpObject{"device": j.ID, "speed": bytesPerSecond}, nil)
	if err != nil && !errors.Is(err, virt.ErrUnavailable) {
		return errors.Join(errCopyEnded, err)
	}
	return err
}
