package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Post-copy: when its migration is forced, a guest goes on at its destination, and the rest of its memory follows. From then on its source has it torn, and
// never lets it run again; the destination has it torn when the rest does not come.

// tornApart is why a guest is no more that was at both ends when its migration broke.
const tornApart = "post-copy failed"

// forced lets a guest go on there that runs here, if that was asked for.
func (f *migrationSender) forced() error {
	if r, err := f.look(); err != nil || !f.options.PostCopy || !f.landing.Holds || r.Power != virt.PowerRunning {
		return err
	}
	return f.split()
}

// split lets the guest go on there. Until its disks are there it may yet stay.
func (f *migrationSender) split() error {
	r, err := f.handed()
	if err != nil {
		return err
	}
	if err := errors.Join(f.sendDisks(r, true), f.nbd.Close()); err != nil {
		return errors.Join(err, f.stay())
	}
	silence := time.AfterFunc(answerPatience, func() { f.daemon.Close() })
	_, err = f.daemon.call(message{Call: callDisks, Disks: f.options.CopyDisks})
	if silence.Stop(); err != nil {
		return errors.Join(err, f.stay())
	}
	r, err = f.change(func(r *record, _ time.Time) error {
		r.Reason, r.Torn = "post-copy", true
		f.half, f.job.half = true, true
		return nil
	})
	if err != nil {
		return err
	}
	if f.options.BeforePostCopy != nil {
		f.options.BeforePostCopy()
	}
	return f.daemon.out.Encode(message{Call: callFinish, Record: &r, Half: r.lastBoot()})
}

// unite ends a migration whose guest went on there, when all of its memory was sent, or err kept it from that.
func (f *migrationSender) unite(err error) error {
	r, lookErr := f.look()
	if err = errors.Join(err, lookErr); err == nil {
		err = errors.Join(f.memory.out.Encode(memoryPage{Boot: r.lastBoot()}), f.memory.Close())
	}
	if err == nil {
		silence := time.AfterFunc(answerPatience, func() { f.daemon.Close() })
		_, err = f.daemon.answer(callFinish)
		silence.Stop()
	}
	if err == nil {
		return f.leave()
	}
	_, tearErr := f.change(func(r *record, now time.Time) error { r.crash(tornApart, now); return nil })
	return errors.Join(fmt.Errorf("%w: %w", virt.ErrUnavailable, err), tearErr)
}

// unloaded is how the streams of a migration ended.
type unloaded struct {
	load migrationData
	err  error
}

// storeDisks waits for the guest's disks and stores them. Like QEMU's disk mirrors, it ends before
// post-copy begins, so the disks are at the destination even if the guest never runs there.
func (d *Driver) storeDisks(m message, want []virt.DiskID, copied <-chan map[virt.DiskID]diskWrite) error {
	var load migrationData
	select {
	case load.disks = <-copied:
	case <-time.After(restPatience):
	case <-d.done:
	}
	if slices.ContainsFunc(want, func(id virt.DiskID) bool { return !load.disks[id].Last }) {
		return errors.New("the guest's disks were not received")
	}
	if err := unpackVolumes(load, m.Landing); err != nil {
		return err
	}
	_, err := locked(d, OpLand, func() (struct{}, error) {
		r := d.records[m.ID]
		if r.Arriving == nil || *r.Arriving != m.Landing.Stamp {
			return struct{}{}, errors.New("the destination no longer expects the guest")
		}
		load.writeTo(&r.Storage)
		return struct{}{}, d.put(m.ID, r)
	})
	return err
}

// arriveHalf resumes a guest whose disks are stored, and waits for the rest of its memory.
func (d *Driver) arriveHalf(ctx context.Context, m, finish message, rest <-chan unloaded) (lose bool, err error) {
	if lose, err = d.injectFault(ctx, OpLand); err == nil {
		err = d.land(finish, m.Landing, m.ID, migrationData{boot: finish.Half})
	}
	if err != nil {
		return lose, err
	}
	end := <-rest
	if end.err == nil && end.load.boot == nil {
		end.err = errors.New("the guest's memory was not received completely")
	}
	_, err = locked(d, OpLand, func() (struct{}, error) {
		r := d.records[m.ID]
		if !r.Half || r.Stamp != m.Landing.Stamp {
			return struct{}{}, errors.New("the guest no longer exists")
		}
		r.Half = false
		if r.Reason = "migrated"; end.err != nil {
			r.Torn = true
			r.crash(tornApart, d.cfg.Now())
		}
		return struct{}{}, errors.Join(end.err, d.put(m.ID, r))
	})
	return lose, err
}

// tearHalves ends the guests that were waiting for the rest of their memory when the process ended that received it.
func (d *Driver) tearHalves() error {
	for id, r := range d.records {
		if !r.Half {
			continue
		}
		r.Torn = true
		r.crash(tornApart, d.cfg.Now())
		if err := d.put(id, r); err != nil {
			return err
		}
	}
	return nil
}

// mayAbort tells whether a migration can be aborted. The lock is held.
func (j *job) mayAbort(id cluster.InstanceID) error {
	if j.half {
		return fmt.Errorf("abort the migration of %s: %w", id, virt.ErrSplit)
	}
	return nil
}
