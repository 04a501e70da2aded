package volumes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// MomentLimit is how long a guest may stay frozen or paused for instant copies.
const MomentLimit = 20 * time.Second

// ErrSlowMoment means that the instant copies exceeded their time limit.
var ErrSlowMoment = errors.New("the storage backend did not take its snapshots")

// InstantCopy keeps the content of a disk in a time that does not depend on its size.
type InstantCopy struct {
	Take    func(context.Context) error // fixes the content; a guest may be waiting
	Open    func() (Source, error)      // returns that content
	Release func()                      // removes the temporary data, whether or not Take was called

	Atomic bool   // Take shows one point in time even while the guest writes
	Idle   string // the path of a file that is its own copy, for as long as no guest opens it

	Layer *virt.Layer // to which the disk's guest switches at the moment, before Take; nil: it need not

	Finish func(context.Context) error // if not nil, is called after the moment, when no guest waits any more
}

// Moment fixes the content of several disks at one point in time, for a snapshot, a clone, an image
// or a backup. Call Add for each disk, then Take, and in any case Close.
type Moment struct {
	Driver  virt.Backups
	Server  cluster.InstanceID          // whose domain has the disks; empty if none has
	Request virt.BackupRequest          // Add and Take fill in the disks and the callback
	Also    func(context.Context) error // is called at the moment, if it is not nil
	Limit   time.Duration               // replaces MomentLimit, if it is not 0
	Keep    bool                        // each volume's copy stays in its pool, as a snapshot or a clone

	SkipFreeze bool // the guest is frozen only if Request.RequireQuiesce is set

	Opened virt.Backup // set by Take: what the hypervisor reads

	instant []*InstantCopy
	sources []func() (Source, error)
	closers []func()
}

// Add adds a disk with its instant copy. If that is nil, the hypervisor reads the disk.
func (m *Moment) Add(d virt.BackupDisk, c *InstantCopy) {
	if c != nil {
		if c.Layer != nil {
			m.Request.Layers = append(m.Request.Layers, virt.Layer{Disk: d.ID, Path: c.Layer.Path, Parent: c.Layer.Parent})
		}
		m.instant, m.sources, m.closers = append(m.instant, c), append(m.sources, c.Open), append(m.closers, c.Release)
		return
	}
	i := len(m.Request.Disks)
	m.Request.Disks = append(m.Request.Disks, d)
	m.sources = append(m.sources, func() (Source, error) { return disk.SourceOf(m.Opened.Disks[i]), nil })
}

// Take fixes the content. The error is virt.ErrNotFound if the domain or one of its disks is missing.
func (m *Moment) Take(ctx context.Context) error {
	err := m.take(ctx)
	for _, c := range m.instant {
		if err == nil && c.Finish != nil {
			err = c.Finish(ctx)
		}
	}
	return err
}

func (m *Moment) take(ctx context.Context) error {
	r := m.Request
	r.Quiesce, r.Checkpoints, r.Atomic = !m.SkipFreeze, len(m.instant), m.Also == nil
	for _, c := range m.instant {
		if r.Atomic = r.Atomic && c.Atomic; c.Idle != "" {
			lock, err := disk.OpenIdle(c.Idle, true)
			if err != nil {
				return err
			}
			m.closers = append(m.closers, func() { _ = lock.Close() })
		}
	}
	switch {
	case m.Server == "":
		return m.takeCopies(ctx)
	case m.Driver == nil:
		return fmt.Errorf("read the disks of a server: %w", virt.ErrUnsupported)
	case len(m.instant) > 0 || m.Also != nil:
		r.AtMoment = m.takeCopiesInTime
	}
	opened, err := m.Driver.OpenBackup(ctx, m.Server, r)
	if err == nil { // The driver logs and retries a failed cleanup.
		m.Opened, m.closers = *opened, append(m.closers, func() { _ = opened.Close() })
	}
	return err
}

func (m *Moment) takeCopiesInTime(ctx context.Context) error {
	limit := cmp.Or(m.Limit, MomentLimit)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, ErrSlowMoment)
	defer cancel()
	err := m.takeCopies(ctx)
	if err != nil && context.Cause(ctx) == ErrSlowMoment {
		return fmt.Errorf("%w within %v: %w", ErrSlowMoment, limit, err)
	}
	return err
}

func (m *Moment) takeCopies(ctx context.Context) (err error) {
	errs := make([]error, len(m.instant))
	var wg sync.WaitGroup
	for i, c := range m.instant {
		wg.Go(func() { errs[i] = c.Take(ctx) })
	}
	if m.Also != nil {
		err = m.Also(ctx)
	}
	wg.Wait()
	return errors.Join(append(errs, err)...)
}

// Source returns the content of a disk, by the order of Add. It is valid until Close.
func (m *Moment) Source(i int) (Source, error) { return m.sources[i]() }

// Close releases the disks. It may be called more than once.
func (m *Moment) Close() {
	for _, f := range slices.Backward(m.closers) {
		f()
	}
	m.closers = nil
}

// ReadFirmware returns a server's UEFI variables and TPM. It prefers the node's files, which are
// newer than the committed state. files may be nil.
func ReadFirmware(ctx context.Context, view *cluster.View, files virt.FirmwareFiles, in *cluster.Instance) (cluster.FirmwareState, error) {
	state, _ := view.FirmwareState(in.ID)
	if files == nil {
		return state, nil
	}
	newer, err := files.FirmwareState(ctx, in.ID, in.Epoch, in.FirmwareEpoch())
	if err != nil && !errors.Is(err, virt.ErrNotFound) {
		return state, fmt.Errorf("read the UEFI variables and the TPM: %w", err)
	}
	return state.Update(newer), nil
}
