package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
)

var _ virt.Backups = (*Driver)(nil)

var errBackupClosed = errors.New("the backup is closed")

// backupSession is one open backup.
type backupSession struct {
	driver  *Driver
	id      cluster.InstanceID
	request virt.BackupRequest
	domain  deviceChange
	result  virt.Backup

	shutdown *shutdownRecorder // nil for a backup
	yields   bool              // it is a merge, which any backup interrupts

	ctx    context.Context // its cause says why the backup can no longer be read
	cancel context.CancelCauseFunc

	opened   chan struct{} // closed when OpenBackup no longer uses the fields below
	readers  []io.Closer
	scratch  []func()      // each ends a scratch server
	released chan struct{} // closed when the session has ended
	endErr   error         // of the first cleanup; set before released is closed
}

// OpenBackup implements virt.Backups. docs/design/backups.md explains the method.
func (d *Driver) OpenBackup(ctx context.Context, id cluster.InstanceID, r virt.BackupRequest) (*virt.Backup, error) {
	b, err := d.openBackup(ctx, id, r)
	if err != nil {
		return nil, fmt.Errorf("open disks of %s for a backup: %w", id, err)
	}
	return b, nil
}

func (d *Driver) openBackup(ctx context.Context, id cluster.InstanceID, r virt.BackupRequest) (*virt.Backup, error) {
	if _, err := parseID(id); err != nil {
		return nil, err
	}
	if strings.Contains(r.Series, "/") {
		return nil, fmt.Errorf("the series %q contains a slash", r.Series)
	}
	s := &backupSession{driver: d, id: id, request: r, opened: make(chan struct{}), released: make(chan struct{})}
	if r.Snapshot && len(r.Disks)+len(r.Layers) == 0 {
		s.result.Close = func() error { return nil }
		return &s.result, s.takeOnlyMoment(ctx)
	}
	s.ctx, s.cancel = context.WithCancelCause(d.lifetime)
	if err := d.registerBackup(ctx, s); err != nil {
		s.cancel(err)
		return nil, err
	}
	s.result.Close = func() error {
		s.cancel(errBackupClosed)
		<-s.released
		return s.endErr
	}
	opening, stop := context.WithCancel(ctx)
	defer stop()
	defer context.AfterFunc(s.ctx, stop)()
	err := s.open(opening)
	close(s.opened)
	if cause := context.Cause(s.ctx); cause != nil {
		err = cause
	}
	if err != nil {
		_ = s.result.Close() // A failed cleanup is logged and retried.
		return nil, err
	}
	return &s.result, nil
}

func (s *backupSession) open(ctx context.Context) (err error) {
	d := s.driver
	if err := d.cleanUpBackup(ctx, s.id, s); err != nil {
		return err
	}
	if s.domain, err = d.fit(ctx, s.id); err != nil {
		return err
	}
	if s.domain.on {
		if err := s.checkIdle(ctx); err != nil {
			return err
		}
	}
	if at, err := d.store.at(s.id); err == nil {
		_ = at.clearCaptures() // A file that stays only takes space.
	}
	s.result.Disks = make([]virt.DiskReader, len(s.request.Disks))
	var filters []*backupFilter
	for i, want := range s.request.Disks {
		view, there := s.domain.live.disk(want.ID)
		out := &s.result.Disks[i]
		out.ID = want.ID
		switch {
		case !there || want.ID == "":
			err = virt.ErrNotFound
		case s.domain.on && view.ReadOnly == nil:
			filters = append(filters, &backupFilter{BackupDisk: want, number: i, view: view, out: out})
		default:
			err = s.openFile(ctx, view, want.Secret, out)
		}
		if err != nil {
			return fmt.Errorf("disk %s: %w", want.ID, err)
		}
	}
	if d.cfg.xen() {
		return s.copyWhilePaused(ctx, filters)
	}
	s.trackIdleChanges(ctx)
	for _, step := range []func(context.Context, []*backupFilter) error{s.prepareLayers, s.prepareFilters, s.takeMoment, s.finishLayers} {
		if err := step(ctx, filters); err != nil {
			return err
		}
	}
	for _, f := range filters {
		if err := s.export(ctx, f); err != nil {
			return fmt.Errorf("disk %s: %w", f.ID, err)
		}
	}
	if len(filters) == 0 {
		return nil
	}
	return removeFile(d.seen(backupSocket(s.id, exportSocket))) // Nobody else may connect.
}

func (s *backupSession) hasDisk(id virt.DiskID) bool {
	return slices.ContainsFunc(s.request.Disks, func(b virt.BackupDisk) bool { return b.ID == id })
}

// checkIdle refuses a guest that libvirt is migrating or saving, for example at the request of an
// earlier daemon. It ends the backup job of such a daemon.
func (s *backupSession) checkIdle(ctx context.Context) error {
	if s.driver.cfg.mock() {
		return virt.ErrUnsupported
	}
	j, err := s.driver.jobOf(ctx, s.domain.dom, false)
	switch {
	case j.kind != rpc.DomainJobNone && j.op == rpc.DomainJobOperationStrBackup:
		return s.driver.endBackup(ctx, s.domain.dom)
	case err == nil && j.kind != rpc.DomainJobNone:
		return fmt.Errorf("%w: the server is being migrated or suspended", virt.ErrBackupInterrupted)
	}
	return err
}

// openFile opens a disk that the guest cannot write to.
func (s *backupSession) openFile(ctx context.Context, view diskView, secret []byte, out *virt.DiskReader) error {
	path, format := cmp.Or(view.Source.File, view.Source.Dev), view.Driver.Type
	switch {
	case path == "":
		return fmt.Errorf("it is not a file: %w", virt.ErrUnsupported)
	case view.Source.Encryption.Secret.UUID != "" && secret == nil:
		return errors.New("it is encrypted, and no passphrase was given")
	}
	if view.Source.Dev != "" {
		volume, err := s.driver.store.volumeOf(s.id, view)
		if err != nil {
			return err
		}
		layers, release, err := s.driver.openBlock(ctx, volume, virt.BlockUse{})
		if err != nil {
			return err
		}
		path, format, s.readers = layers[0], layers.Format(0), append(s.readers, closerFunc(release))
	}
	file, err := nbd.Open(ctx, nbd.Source{Path: path, Format: format, Secret: secret})
	if err != nil {
		return err
	}
	s.readers = append(s.readers, file)
	out.ReaderAt, out.Size, out.Data = sessionReader{s, file}, file.Size, file.Data
	return nil
}

// end waits until the session is closed or interrupted, and releases what it holds.
func (s *backupSession) end() {
	<-s.ctx.Done()
	<-s.opened
	d := s.driver
	if s.shutdown != nil {
		d.warnOfLostChanges(s.id, s.sealShutdown())
	}
	for _, r := range s.readers {
		r.Close()
	}
	ctx, cancel := context.WithTimeout(d.lifetime, backupCleanupTimeout)
	s.endErr = d.cleanUpBackup(ctx, s.id, s)
	cancel()
	for _, stop := range s.scratch { // A filter that is left stops copying when its scratch is gone.
		stop()
	}
	d.backups.unregister(s)
	if s.endErr != nil {
		d.retryBackupCleanup(s.id)
	}
}

// sessionReader fails with the cause once its session has ended.
type sessionReader struct {
	session *backupSession
	disk    io.ReaderAt
}

func (r sessionReader) ReadAt(p []byte, offset int64) (int, error) {
	n, err := r.disk.ReadAt(p, offset)
	if cause := context.Cause(r.session.ctx); cause != nil {
		return 0, cause
	}
	return n, err
}
