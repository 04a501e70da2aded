package sim

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// answerPatience is how long a destination may be silent whom the guest was handed over to: as long as libvirt's keepalive has it.
const answerPatience = 30 * time.Second

// migrationSender is the source side of one migration.
type migrationSender struct {
	driver    *Driver
	job       *job
	id        cluster.InstanceID
	landing   virt.Landing
	options   virt.MigrateOptions
	callFault callFault
	progress  func(cluster.MoveProgress)

	conns               []*stream
	daemon, memory, nbd *stream

	half bool // the guest went on there already
}

// fly makes the migration.
func (f *migrationSender) fly(ctx context.Context) (err error) {
	defer func() {
		for _, s := range f.conns {
			f.driver.release(s.Conn)
		}
		if err != nil && ctx.Err() != nil {
			err = fmt.Errorf("%w: %w", virt.ErrUnavailable, errors.Join(ctx.Err(), err))
		}
	}()
	if f.daemon, err = f.dial(ctx, f.landing.Libvirt); err != nil {
		return fmt.Errorf("connect to the destination: %w", err)
	}
	if err := f.begin(ctx); err != nil {
		return err
	}
	err = f.driver.runSteps(ctx, OpMigrate, f.callFault, func(percent int) error { return f.step(ctx, percent) })
	switch {
	case f.half:
		return f.unite(err)
	case err != nil:
		return err
	}
	return f.handOver(ctx)
}

// dial makes a connection that ends with ctx, with the driver or with the flight.
func (f *migrationSender) dial(ctx context.Context, path string) (*stream, error) {
	c, err := f.driver.net.Dial(ctx, path)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { c.Close() })
	f.driver.hold(c)
	s := newStream(c)
	f.conns = append(f.conns, s)
	return s, nil
}

// look gives the guest's record, which has to be that of one that is up.
func (f *migrationSender) look() (record, error) {
	return locked(f.driver, OpMigrate, f.record)
}

// record is look when the lock is held.
func (f *migrationSender) record() (record, error) {
	r, ok := f.driver.records[f.id]
	return r, onlyUp(OpMigrate, f.id, r, ok)
}

// change changes the guest's record.
func (f *migrationSender) change(do func(*record, time.Time) error) (record, error) {
	return locked(f.driver, OpMigrate, func() (record, error) {
		r, err := f.record()
		if err == nil {
			err = do(&r, f.driver.cfg.Now())
		}
		if err != nil {
			return r, err
		}
		return r, f.driver.put(f.id, r)
	})
}

// stay lets a guest that was handed over go on here.
func (f *migrationSender) stay() error {
	_, err := f.change(func(r *record, now time.Time) error {
		if r.Leaving == virt.PowerRunning {
			r.Power, r.Reason = virt.PowerRunning, "the migration failed"
			r.goOn(now)
		}
		r.Leaving = virt.PowerUnknown
		return nil
	})
	return err
}

// leave forgets the guest's definition here: it runs there.
func (f *migrationSender) leave() error {
	_, err := f.change(func(r *record, now time.Time) error {
		r.powerOff("migrated", now)
		r.Torn = false
		r.Defined, r.Storage.Volumes, r.NICs = false, nil, nil
		return nil
	})
	return err
}

// begin lets the destination get ready and opens the connections for memory and disks.
func (f *migrationSender) begin(ctx context.Context) error {
	r, err := f.look()
	if err == nil {
		err = f.checkCopies(&r)
	}
	if err != nil {
		return err
	}
	_, err = f.daemon.call(message{Call: callBegin, ID: f.id, Record: &r, Landing: f.landing,
		Memory: filepath.Base(f.landing.Memory), NBD: filepath.Base(f.landing.NBD)})
	if err != nil {
		return err
	}
	if f.nbd, err = f.dial(ctx, f.landing.NBD); err != nil {
		return fmt.Errorf("connect to the destination's disk socket: %w", err)
	}
	if f.memory, err = f.dial(ctx, f.landing.Memory); err != nil {
		return fmt.Errorf("connect to the destination's memory socket: %w", err)
	}
	return f.sendDisks(r, false)
}

// checkCopies refuses disks that cannot be copied.
func (f *migrationSender) checkCopies(r *record) error {
	for _, id := range f.options.CopyDisks {
		switch {
		case r.Storage.volume(id) >= 0:
		case r.Storage.own(id) == nil:
			return fmt.Errorf("copy disk %s: %w", id, virt.ErrNotFound)
		}
	}
	return nil
}

// sendDisks sends what is on the disks that the two hosts do not share; last: for the last time.
func (f *migrationSender) sendDisks(r record, last bool) error {
	for _, disk := range r.Storage.Files {
		if disk.Epoch != r.Storage.Epoch || !slices.Contains(f.options.CopyDisks, disk.ID) {
			continue
		}
		pieces, err := locked(f.driver, OpMigrate, func() ([]piece, error) { return f.driver.packOwn(f.id, &disk) })
		if !last || !beyondNotes(pieces) { // Earlier versions know only the notes.
			pieces = nil
		}
		if err == nil {
			err = f.nbd.out.Encode(diskWrite{ID: disk.ID, Bytes: disk.Bytes, Notes: disk.Notes, Pieces: pieces, Last: last})
		}
		if err != nil {
			return fmt.Errorf("send disk %s: %w", disk.ID, err)
		}
	}
	for _, v := range r.Storage.Volumes {
		if !last || !slices.Contains(f.options.CopyDisks, v.ID) {
			continue
		}
		pieces, err := locked(f.driver, OpMigrate, func() ([]piece, error) { return f.driver.pack(f.id, v.ID, v.Path) })
		if err == nil {
			err = f.nbd.out.Encode(diskWrite{ID: v.ID, Pieces: pieces, Last: true})
		}
		if err != nil {
			return fmt.Errorf("send volume %s: %w", v.ID, err)
		}
	}
	return nil
}

// step sends the next part of the memory and waits, where the guest is restless, until somebody decides.
func (f *migrationSender) step(ctx context.Context, percent int) error {
	select {
	case <-f.job.abort:
		if !f.half {
			return errAborted
		}
	default:
	}
	if err := f.memory.out.Encode(memoryPage{Filler: make([]byte, fillerBytes)}); err != nil {
		return fmt.Errorf("send memory: %w", err)
	}
	if err := f.tell(int64(percent)); err != nil {
		return err
	}
	if f.half {
		return nil
	}
	if f.callFault.restless && percent >= f.callFault.at {
		select {
		case <-f.job.force:
		case <-f.job.abort:
			return errAborted
		case <-ctx.Done():
			return ctx.Err()
		case <-f.driver.done:
			return fmt.Errorf("the driver is closed: %w", virt.ErrUnavailable)
		}
	}
	select {
	case <-f.job.force:
		return f.forced()
	default:
		return nil
	}
}

// tell tells the progress in bytes.
func (f *migrationSender) tell(percent int64) error {
	r, err := f.look()
	if err != nil || f.progress == nil {
		return err
	}
	var p cluster.MoveProgress
	p.MemoryTotal = r.Machine.MemoryMiB << 20
	for _, disk := range r.Storage.Files {
		if disk.Epoch == r.Storage.Epoch && slices.Contains(f.options.CopyDisks, disk.ID) {
			p.DiskTotal += disk.Bytes
		}
	}
	p.MemoryProcessed, p.DiskProcessed = p.MemoryTotal/100*percent, p.DiskTotal/100*percent
	if percent == 100 {
		p.MemoryProcessed, p.DiskProcessed = p.MemoryTotal, p.DiskTotal
	}
	p.MemoryRemaining, p.DiskRemaining = p.MemoryTotal-p.MemoryProcessed, p.DiskTotal-p.DiskProcessed
	f.progress(p)
	return nil
}

// handOver stops the guest here, sends what is left, and tells the destination that this is all. Whatever goes wrong with that, the guest goes
// on here: libvirt does so even when only the answer is lost. When this process ends meanwhile, as when libvirt does, it stands still.
func (f *migrationSender) handOver(ctx context.Context) error {
	r, err := f.handed()
	if err != nil {
		return err
	}
	if err := f.drain(ctx); err != nil {
		return errors.Join(err, f.stay())
	}
	if err := f.sendRest(r); err != nil {
		return errors.Join(err, f.stay())
	}
	silence := time.AfterFunc(answerPatience, func() { f.daemon.Close() })
	_, err = f.daemon.call(message{Call: callFinish, Record: &r, Disks: f.options.CopyDisks})
	silence.Stop()
	if err == nil {
		return f.leave()
	}
	if !errors.Is(err, errRefused) {
		err = fmt.Errorf("%w: %w", virt.ErrUnavailable, err)
	}
	return errors.Join(err, f.stay())
}

// drain returns when the mirrors of the paused guest have answered all its writes.
func (f *migrationSender) drain(ctx context.Context) error {
	f.driver.mu.Lock()
	defer f.driver.mu.Unlock()
	return f.driver.await(ctx, f.driver.allSettled(f.id))
}

// handed stops the guest here, unless somebody has aborted its migration.
func (f *migrationSender) handed() (record, error) {
	return f.change(func(r *record, now time.Time) error {
		select {
		case <-f.job.abort:
			return errAborted
		default:
		}
		r.Leaving = r.Power
		if r.Power == virt.PowerRunning {
			r.halt(now)
		}
		r.Power, r.Reason = virt.PowerPaused, handedOver
		return nil
	})
}

func (f *migrationSender) sendRest(r record) error {
	if err := f.sendDisks(r, true); err != nil {
		return err
	}
	last := memoryPage{Boot: r.lastBoot(), Paused: r.Leaving == virt.PowerPaused}
	if err := f.memory.out.Encode(last); err != nil {
		return fmt.Errorf("send memory: %w", err)
	}
	return errors.Join(f.nbd.Close(), f.memory.Close())
}
