package libvirt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/changes"
	"github.com/kilonova/kilonova/virt/nbd"
)

// A guest writes until it powers off, and libvirt then ends QEMU at once, so the last state of a
// bitmap cannot be read. The bitmaps are therefore read before the power button is pressed, and a
// filter announces each later write to this daemon before it reaches the disk:
//
//	device ──► filter ──► pad ──► (the mirror's filter) ──► the disk
//	             └──► quorum ──► this daemon
//	                     └─────► nothing
//
// Unlike a backup's filter, this one cannot stop announcing unnoticed. The quorum node needs only
// one of its children, so the guest's writes continue if this daemon dies.
const (
	// shutdownWatch is how long the filters stay after the last press of the power button.
	shutdownWatch = time.Minute

	// shutdownSetUp limits how long the first press waits for the filters.
	shutdownSetUp = 10 * time.Second

	// exitTimeout limits the wait for a QEMU that has closed its disks and frees its memory.
	exitTimeout = 2 * time.Minute
)

var errNoShutdown = errors.New("the guest did not shut down")

// shutdownRecorder makes a backupSession record a guest's last writes instead of reading its disks.
// Whatever conflicts with a backup ends it in the same way.
type shutdownRecorder struct {
	expiry  *time.Timer
	freeing time.Duration // what the guest's memory adds to exitTimeout
	sinks   []*writeSink
	changes changes.Set // all writes before those in the sinks; nil until they were read
}

// writeSink is the target of one disk's filter. Its other fields may be read once done is closed.
type writeSink struct {
	view diskView
	done chan struct{}

	written changes.Blocks
	clean   bool          // QEMU closed the disk in good order, so it has announced every write
	mark    virt.DiskMark // of the file at that time
}

// ReadAt implements nbd.Scratch. The filter never reads its target.
func (*writeSink) ReadAt([]byte, int64) (int, error) { return 0, io.ErrUnexpectedEOF }

// WriteAt implements nbd.Scratch.
func (w *writeSink) WriteAt(p []byte, offset int64) (int, error) {
	return len(p), w.WriteZeroes(offset, int64(len(p)))
}

// WriteZeroes implements nbd.Scratch.
func (w *writeSink) WriteZeroes(offset, length int64) error {
	w.written.Add(offset, length)
	return nil
}

func (w *writeSink) closedCleanly() bool {
	select {
	case <-w.done:
		return w.clean
	default:
		return false
	}
}

// prepareShutdown interrupts the instance's backup, and has its changes recorded until the guest is
// off. A failure of the latter only costs a full read.
func (d *Driver) prepareShutdown(ctx context.Context, dom rpc.Domain) (allow func(), err error) {
	id := instanceID(dom.UUID)
	if s := d.backups.session(id); s != nil && s.shutdown != nil {
		s.shutdown.expiry.Reset(shutdownWatch)
		return func() {}, nil
	}
	if allow, err = d.excludeBackups(ctx, id, serverStopped); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, shutdownSetUp)
	defer cancel()
	disks, _ := d.trackedDisks(ctx, dom) // The press reports a guest that is off or hangs.
	if len(disks) == 0 {
		return allow, nil
	}
	s := &backupSession{driver: d, id: id, domain: deviceChange{dom: dom}, opened: make(chan struct{}), released: make(chan struct{})}
	for _, t := range disks {
		s.request.Disks = append(s.request.Disks, virt.BackupDisk{ID: t.view.id()})
	}
	s.ctx, s.cancel = context.WithCancelCause(d.lifetime)
	size, _ := d.memorySize(ctx, dom) // It only extends a time limit.
	s.shutdown = &shutdownRecorder{freeing: virt.MemoryTime(size / mib), expiry: time.AfterFunc(shutdownWatch, func() { s.cancel(errNoShutdown) })}
	if !d.registerShutdown(s) {
		s.cancel(errBackupClosed)
		return allow, nil
	}
	go func() { // s.end waits for it.
		defer close(s.opened)
		if err := s.watchShutdown(s.ctx); err != nil {
			d.warnOfLostChanges(id, err)
			s.cancel(err)
		}
	}()
	select {
	case <-s.opened:
	case <-ctx.Done():
	}
	return allow, nil
}

// watchShutdown inserts the filters, and then reads the bitmaps, so that each write is in one of them.
func (s *backupSession) watchShutdown(ctx context.Context) (err error) {
	d, dom := s.driver, s.domain.dom
	if err := errors.Join(d.cleanUpBackup(ctx, s.id, s), s.checkIdle(ctx)); err != nil {
		return err
	}
	disks, err := d.trackableDisks(ctx, dom) // No device changes its node now that the session is open.
	if err := errors.Join(err, d.markBackupNodes(s.id)); err != nil {
		return err
	}
	for i, t := range disks {
		if !s.hasDisk(t.view.id()) {
			continue
		}
		f := &backupFilter{BackupDisk: virt.BackupDisk{ID: t.view.id()}, number: i, view: t.view, device: t.device, base: t.base}
		if err := s.announceWrites(ctx, f); err != nil {
			return fmt.Errorf("disk %s: %w", f.ID, err)
		}
	}
	s.shutdown.changes, err = d.readChanges(ctx, dom, d.loadChanges(s.id))
	return err
}

func (s *backupSession) announceWrites(ctx context.Context, f *backupFilter) error {
	if err := s.checkTop(f); err != nil {
		return err
	}
	sink := &writeSink{view: f.view, done: make(chan struct{})}
	target, unlink, err := s.serveQEMU(ctx, f, func(conn net.Conn) {
		defer s.cancel(errBackupClosed)
		defer close(sink.done)
		if nbd.ServeScratch(conn, sink, f.device.size) {
			mark, err := syncedMark(s.driver.lifetime, f.view.Source.File)
			_, failed := s.driver.crash.failed.Load(s.id)
			sink.mark, sink.clean = mark, err == nil && !failed
		}
	})
	if err != nil {
		return err
	}
	defer unlink()
	s.shutdown.sinks = append(s.shutdown.sinks, sink)
	err = s.change(ctx, "blockdev-add", qmpObject{"driver": "quorum", "node-name": f.node(scratchNode), "vote-threshold": 1,
		"children": []qmpObject{target, {"driver": "null-co", "size": f.device.size}}})
	if err == nil {
		err = s.addFilter(ctx, f, qmpObject{"on-cbw-error": "break-guest-write"})
	}
	if err == nil {
		err = s.insert(ctx, f)
	}
	if err == nil { // This flushes the disk, so a flush that fails at QEMU's exit loses only announced writes.
		err = s.change(ctx, "blockdev-reopen", qmpObject{"options": []qmpObject{f.pad()}})
	}
	return err
}

// sealShutdown stores the records of a guest whose QEMU has exited in good order. It runs before the
// cleanup, which would disconnect the sinks of a running guest just as cleanly.
func (s *backupSession) sealShutdown() error {
	d, r := s.driver, s.shutdown
	r.expiry.Stop()
	if r.changes == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(d.lifetime, exitTimeout+r.freeing)
	defer cancel()
	if off, err := s.awaitExit(ctx); err != nil || !off {
		return err
	}
	set, marks := changes.Set{}, map[virt.DiskID]changes.Seal{}
	for _, sink := range r.sinks {
		select {
		case <-sink.done:
		case <-ctx.Done():
			return ctx.Err()
		}
		id := sink.view.id()
		if record, tracked := r.changes[id]; tracked && sink.clean {
			set[id], marks[id] = record.With(sink.written), changes.Seal{Path: sink.view.Source.File, Mark: sink.mark}
		}
	}
	return d.sealChanges(ctx, s.id, set, marks)
}

// awaitExit reports whether QEMU has ended. It waits only for one that has begun to close its disks.
func (s *backupSession) awaitExit(ctx context.Context) (bool, error) {
	for {
		closing := false
		for _, sink := range s.shutdown.sinks {
			closing = closing || sink.closedCleanly()
		}
		state, reason, err := s.driver.readState(ctx, s.domain.dom)
		switch {
		case errors.Is(err, virt.ErrNotFound):
			return false, nil
		case err != nil:
			return false, err
		case state == rpc.DomainShutoff:
			return rpc.DomainShutoffReason(reason) != rpc.DomainShutoffCrashed, nil
		case !closing:
			return false, nil
		case !backoff.Sleep(ctx, qemuExitPoll):
			return false, ctx.Err()
		}
	}
}
