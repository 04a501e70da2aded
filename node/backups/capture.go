package backups

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node/volumes"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

// pruneTimeout limits the removal of a backup's checkpoints.
const pruneTimeout = time.Minute

// capture opens the disks of one attempt at one moment.
type capture struct {
	cfg    *Config
	view   *cluster.View
	backup *cluster.Backup
	target *cluster.BackupTarget
	plan   cluster.BackupPlan
	series string // of the backups that build on each other
	parent string // the manifest of the previous backup of the series, or empty

	momentLimit time.Duration
	trust       time.Duration // see repository.Source.TrustParent
	skipFreeze  bool

	// These are the results of open.
	disks    []repository.Source
	quiesced bool
	firmware cluster.FirmwareState

	mu          sync.Mutex
	checkpoints []checkpoint
	closers     []func()
}

// checkpoint is a volume whose backend keeps the content of the moment.
type checkpoint struct {
	volumes.Checkpointer
	ref  volumes.Ref
	name string // of the disk
}

func seriesOf(b *cluster.Backup) string { return b.Source.ID + "_" + b.Target }

// newCapture prepares the capture of a backup whose attempt the view shows.
func (l *Loop) newCapture(view *cluster.View, b *cluster.Backup) *capture {
	c := &capture{cfg: &l.cfg, view: view, backup: b, plan: view.PlanBackup(b), series: seriesOf(b)}
	c.momentLimit = l.timing.moment
	c.target, _ = view.BackupTarget(b.Target)
	if schedule, ok := view.BackupSchedule(b.Schedule); ok { // A backup on request always checks its parent.
		c.trust, c.skipFreeze = l.timing.trust, schedule.Settings().SkipFreeze
	}
	if parent, ok := view.BackupParent(b); ok {
		c.parent = parent.Stored.Manifest
	}
	return c
}

// open sets c.disks. The caller calls close, also after an error.
func (c *capture) open(ctx context.Context) error {
	if c.backup.Kind == cluster.BackupOfCluster {
		var state bytes.Buffer
		if _, err := c.view.WriteBackup(&state, c.cfg.Version, c.backup.Times.Data); err != nil {
			return err
		}
		c.addBytes(cluster.BackupClusterDisk, state.Bytes())
		return nil
	}
	err := c.openDisks(ctx)
	if err != nil && !errors.Is(err, virt.ErrUnsupported) && !errors.Is(err, volumes.ErrSlowMoment) { // A retry would stall the guest again.
		return retryable{err}
	}
	return err
}

func (c *capture) openDisks(ctx context.Context) error {
	var attached []virt.BackupDisk
	for _, d := range c.plan.Disks {
		switch kept, err := c.planCheckpoint(ctx, d); {
		case err != nil:
			return err
		case kept:
		case c.plan.Instance != "":
			attached = append(attached, c.attachedDisk(d))
		default:
			if err := c.openIdle(ctx, d); err != nil {
				return err
			}
		}
	}
	if err := c.takeMoment(ctx, attached); err != nil {
		return err
	}
	for _, p := range c.checkpoints {
		if err := c.openCheckpoint(ctx, p); err != nil {
			return err
		}
	}
	position := func(s repository.Source) int {
		return slices.IndexFunc(c.plan.Disks, func(d cluster.PlannedDisk) bool { return d.Name == s.Name })
	}
	slices.SortFunc(c.disks, func(a, b repository.Source) int { return position(a) - position(b) })
	if len(c.firmware.Variables)+len(c.firmware.TPM) == 0 {
		return nil
	}
	data, err := json.Marshal(c.firmware)
	c.addBytes(cluster.BackupFirmwareDisk, data)
	return err
}

// planCheckpoint reports whether a disk is read from a checkpoint. It removes those of failed attempts.
func (c *capture) planCheckpoint(ctx context.Context, d cluster.PlannedDisk) (bool, error) {
	if d.Volume == nil || d.Snapshot != nil || d.Image != nil || d.Empty {
		return false, nil
	}
	backend, ref, err := c.cfg.Volumes.Checkpoints(d.Volume)
	if err != nil || backend == nil {
		return false, err
	}
	c.mu.Lock()
	c.checkpoints = append(c.checkpoints, checkpoint{backend, ref, d.Name})
	c.mu.Unlock()
	return true, backend.PruneCheckpoints(ctx, ref, c.series, func(name string) bool { return name == c.parent })
}

func (c *capture) attachedDisk(d cluster.PlannedDisk) virt.BackupDisk {
	disk := virt.BackupDisk{ID: virt.DiskID(d.Name), Since: c.parent}
	if v := d.Volume; v != nil {
		disk.Secret = v.Secret
		if v.Traits.Multiattach { // The hypervisor does not see what another guest writes.
			disk.Since = ""
		}
	}
	return disk
}

// takeMoment fixes the content of the attached disks, the checkpoints and the firmware together.
func (c *capture) takeMoment(ctx context.Context, attached []virt.BackupDisk) error {
	name := c.backup.Run.Manifest
	m := &volumes.Moment{Driver: c.cfg.Driver, Limit: c.momentLimit, Request: virt.BackupRequest{Series: c.series, Name: name}}
	m.SkipFreeze = c.skipFreeze
	var files virt.FirmwareFiles
	if in, ok := c.view.Instance(c.plan.Instance); ok {
		if err := c.cfg.Volumes.CheckRestored(ctx, in); err != nil {
			return err
		}
		m.Server, m.Request.RequireQuiesce, files = in.ID, in.Spec.MustQuiesce(), c.cfg.Firmware
	}
	if in, ok := c.view.Instance(cluster.InstanceID(c.backup.Source.ID)); ok && c.backup.Kind == cluster.BackupOfServer && in.HasFirmwareState() {
		m.Also = func(ctx context.Context) (err error) {
			c.firmware, err = volumes.ReadFirmware(ctx, c.view, files, in)
			return err
		}
	}
	for _, d := range attached {
		m.Add(d, nil) // A reflink would not tell what has changed.
	}
	for _, p := range c.checkpoints { // They outlive the moment; see openCheckpoint and prune.
		take := func(ctx context.Context) error { return p.Checkpoint(ctx, p.ref, c.series, name) }
		m.Add(virt.BackupDisk{}, &volumes.InstantCopy{Take: take, Release: func() {}})
	}
	err := m.Take(ctx)
	c.onClose(m.Close)
	c.quiesced = m.Opened.Quiesced
	for _, d := range m.Opened.Disks {
		c.add(string(d.ID), d)
	}
	return err
}

func (c *capture) openCheckpoint(ctx context.Context, p checkpoint) error {
	content, err := p.ReadCheckpoint(ctx, p.ref, c.series, c.backup.Run.Manifest, c.parent)
	if err != nil {
		return err
	}
	disk, err := c.openSource(ctx, content.Source, p.ref.Secret)
	if err != nil {
		return err
	}
	if content.DataKnown {
		disk.Data = content.Data
	}
	disk.Changed, disk.ChangesKnown = content.Changed, content.ChangesKnown
	c.add(p.name, disk)
	return nil
}

// openIdle opens a disk that no guest writes to.
func (c *capture) openIdle(ctx context.Context, d cluster.PlannedDisk) error {
	if d.Empty {
		c.add(d.Name, virt.DiskReader{ReaderAt: padded{}, Size: d.Bytes})
		return nil
	}
	if c.plan.Replica != nil && d.Volume == nil {
		return c.openReplicaDisk(ctx, d)
	}
	from, release, err := c.cfg.Volumes.ReadIdle(ctx, c.view, d)
	if err != nil {
		return err
	}
	c.onClose(release)
	var secret []byte
	if d.Snapshot != nil {
		secret = d.Snapshot.Secret
	} else if d.Volume != nil {
		secret = d.Volume.Secret
	}
	disk, err := c.openSource(ctx, from, secret)
	if err != nil {
		return err
	}
	if d.Image != nil { // The disk begins with the image.
		disk.ReaderAt, disk.Size = padded{disk.ReaderAt, disk.Size}, max(disk.Size, d.Bytes)
	}
	c.add(d.Name, disk)
	return nil
}

func (c *capture) openSource(ctx context.Context, from volumes.Source, secret []byte) (virt.DiskReader, error) {
	if !from.Encrypted {
		secret = nil
	}
	disk, err := nbd.Open(ctx, nbd.Source{Path: from.Location, Format: from.Format, Secret: secret})
	if err != nil {
		return virt.DiskReader{}, err
	}
	c.onClose(func() { _ = disk.Close() })
	return virt.DiskReader{ReaderAt: disk, Size: disk.Size, Data: disk.Data}, nil
}

func (c *capture) add(name string, d virt.DiskReader) {
	source := repository.Source{Name: name, Reader: diskReader{d}, Size: d.Size, Data: ranges(d.Data, d.Size), Parent: c.parent}
	source.TrustParent = c.trust
	if d.ChangesKnown {
		source.Changed = ranges(d.Changed, d.Size)
	}
	c.disks = append(c.disks, source)
}

func (c *capture) addBytes(name string, data []byte) {
	size := int64(len(data))
	c.add(name, virt.DiskReader{ReaderAt: bytes.NewReader(data), Size: size, Data: []virt.Extent{{Length: size}}})
}

// ranges converts extents. The result is never nil, which would mean that they are unknown.
func ranges(extents []virt.Extent, size int64) []repository.Range {
	out := make([]repository.Range, 0, len(extents))
	for _, e := range extents {
		if e.Offset < size && e.Length > 0 {
			out = append(out, repository.Range{Offset: e.Offset, Length: min(e.Length, size-e.Offset)})
		}
	}
	return out
}

func (c *capture) onClose(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closers = append(c.closers, f)
}

// close releases the disks. It may be called more than once, and while they are read.
func (c *capture) close() {
	c.mu.Lock()
	closers := c.closers
	c.closers = nil
	c.mu.Unlock()
	for _, f := range slices.Backward(closers) {
		f()
	}
}

// prune removes the checkpoint that the next backup does not need: the parent's if this attempt made
// the backup available, and else its own. The next backup removes any that stays.
func (c *capture) prune(ctx context.Context) {
	if cause := context.Cause(ctx); cause != nil && cause != errSuperseded {
		return // The daemon is stopping.
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), pruneTimeout)
	defer cancel()
	obsolete := c.backup.Run.Manifest
	view, _ := c.cfg.Cluster.Latest()
	if b, ok := view.Backup(c.backup.ID); ok && b.Stored.Manifest == obsolete {
		obsolete = c.parent
	}
	c.mu.Lock()
	checkpoints := c.checkpoints
	c.mu.Unlock()
	for _, p := range checkpoints {
		if err := p.PruneCheckpoints(ctx, p.ref, c.series, func(name string) bool { return name != obsolete }); err != nil {
			c.cfg.Log.Warn("failed to remove the checkpoint of a backup, the next backup will retry", "volume", p.name, "err", err)
		}
	}
}

// diskReader marks the errors of a disk as retryable, which tells them from those of the target.
type diskReader struct{ disk io.ReaderAt }

func (r diskReader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := r.disk.ReadAt(p, offset)
	if err != nil && err != io.EOF {
		err = retryable{err}
	}
	return n, err
}

// padded reads size bytes from a reader, followed by any number of zeros.
type padded struct {
	reader io.ReaderAt
	size   int64
}

func (r padded) ReadAt(p []byte, offset int64) (int, error) {
	inside := int(min(max(r.size-offset, 0), int64(len(p))))
	if inside > 0 {
		if n, err := r.reader.ReadAt(p[:inside], offset); n < inside {
			return n, err
		}
	}
	clear(p[inside:])
	return len(p), nil
}
