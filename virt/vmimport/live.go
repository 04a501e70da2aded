package vmimport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt/nbd"
)

const (
	// SnapshotPrefix begins the name of everything that a warm import creates at a source.
	SnapshotPrefix = "kilonova-import-"

	// RefusalLeftover is the refusal of a machine whose only snapshot has SnapshotPrefix.
	RefusalLeftover = "It has the snapshot of a warm import. Run that import again with --warm, or discard it."

	// snapshotReserve is the free space that a snapshot leaves. A guest stops if there is none.
	snapshotReserve = 2 << 30

	pollEvery = time.Second
)

// LiveOptions is what a warm import tells a hypervisor.
type LiveOptions struct {
	Prefix  string // of the names of all runs of this import, and of no other
	Name    string // of all that this run creates; begins with Prefix
	TempDir string
}

// Live is a machine's hypervisor during one warm import. Its methods are called one at a time.
type Live interface {
	// Plan fails if the running machine cannot be read. It changes nothing, and comes before Begin.
	Plan(context.Context) (WarmPlan, error)

	// Begin starts to track changes, and makes the disks readable. Remove follows even if it fails.
	Begin(context.Context) (*Snapshot, error)

	// Shutdown asks the guest to shut down, and never forces it.
	Shutdown(context.Context) error

	// Off reports whether the machine is shut down, and not just suspended.
	Off(context.Context) (bool, error)

	// Changes returns what was written to a disk between Begin and the shutdown. It is nil, unlike
	// an empty list, if the disk is not tracked.
	Changes(context.Context, Disk) (Extents, error)

	// Remove removes the snapshots and the tracking whose names have a prefix. It is idempotent.
	Remove(ctx context.Context, prefix string) error

	// Describe reads the machine again.
	Describe(context.Context) (*Machine, error)
}

// WarmPlan is what a warm import will do at the source.
type WarmPlan struct {
	Snapshot  string            // a sentence about what it creates there
	Untracked map[string]string // by a disk's name, why its changes cannot be tracked
	Doubt     string            // why the snapshot may not be readable; empty if nothing suggests that
}

// Snapshot is the disks of a running machine. What the guest writes after Begin may or may not be in it.
type Snapshot struct {
	Open func(context.Context, Disk) (*Content, error)
	End  func(context.Context) error // keeps the tracking

	// Probe reads a little of a disk, and fails with ErrLocked if the source does not allow that. It may be nil.
	Probe func(context.Context, Disk) error

	// Room fails if the snapshot is about to fill its storage. It may be nil.
	Room func(context.Context) error
}

// ErrLocked is wrapped by the errors of Snapshot.Probe.
var ErrLocked = errors.New("its source locks it while the machine runs")

// errNoRoom is wrapped by the errors of CheckRoom.
var errNoRoom = errors.New("too little space for the snapshot")

// CheckRoom fails if a place has too few free bytes for a snapshot to grow there.
func CheckRoom(place string, free int64) error {
	if free < snapshotReserve {
		return fmt.Errorf("%w: %s has less than %d GiB free", errNoRoom, place, snapshotReserve>>30)
	}
	return nil
}

// Use calls read, and cancels it if the snapshot runs out of space.
func (s *Snapshot) Use(ctx context.Context, read func(context.Context) error) error {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	watcher.Go(func() {
		for s.Room != nil && backoff.Sleep(ctx, pollEvery) {
			if err := s.Room(ctx); errors.Is(err, errNoRoom) {
				cancel(err)
			}
		}
	})
	err := read(ctx)
	return cmp.Or(context.Cause(ctx), err)
}

// AllowRunning drops the refusals that do not apply to a warm import.
func (m *Machine) AllowRunning() {
	m.Refusals = slices.DeleteFunc(m.Refusals, func(r string) bool { return r == refusalRunning || r == RefusalLeftover })
}

// AwaitOff waits for a shutdown without a limit. It fails if the source has given only errors for a time.
func AwaitOff(ctx context.Context, l Live, failingFor time.Duration) error {
	for answered := time.Now(); ; {
		off, err := l.Off(ctx)
		if err == nil {
			answered = time.Now()
		}
		if err == nil && off || err != nil && time.Since(answered) >= failingFor {
			return err
		}
		if !backoff.Sleep(ctx, pollEvery) {
			return ctx.Err()
		}
	}
}

// StoppedDisks returns the current state of a stopped machine's disks, in the order of an earlier one.
func StoppedDisks(ctx context.Context, l Live, earlier []Disk) (disks []Disk, err error) {
	m, err := l.Describe(ctx)
	switch {
	case err != nil:
		return nil, err
	case m.Running:
		return nil, errors.New("it is running again at its source, or is only suspended")
	case len(m.Refusals) > 0:
		return nil, fmt.Errorf("it is refused after its shutdown: %s", m.Refusals[0])
	}
	for _, old := range earlier {
		if i := slices.IndexFunc(m.Disks, func(d Disk) bool { return d.Name == old.Name && d.Bytes == old.Bytes && d.Origin == old.Origin }); i >= 0 {
			old.Version, old.Open = m.Disks[i].Version, m.Disks[i].Open
			disks = append(disks, old)
		}
	}
	if len(disks) != len(earlier) || len(disks) != len(m.Disks) {
		return nil, errors.New("a disk was added, removed, moved or resized at its source")
	}
	return disks, nil
}

// CurrentHardware describes the main devices that a machine has now, in the same way whether it runs or not.
func CurrentHardware(ctx context.Context, l Live) (string, error) {
	m, err := l.Describe(ctx)
	if err != nil {
		return "", err
	}
	text := fmt.Sprintf("%d vCPUs, %d MiB, %s, UEFI %t, TPM %t", m.VCPUs, m.MemoryMiB, m.Chipset, m.UEFI, m.TPM)
	for _, d := range m.Disks {
		text += fmt.Sprintf(", %s on %s", d.Name, d.Controller)
	}
	for _, n := range m.NICs {
		text += fmt.Sprintf(", %s %s on %s", n.Model, n.MAC, n.Network)
	}
	return text, nil
}

// openExport reads a disk from the NBD server of a running QEMU, until ctx ends.
func openExport(ctx context.Context, socket, export string, d Disk) (*Content, error) {
	dialing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute) // See stopServer.
	defer cancel()
	c, err := nbd.Dial(dialing, socket, export, "")
	if err != nil {
		return nil, err
	}
	data, err := c.Data(ctx)
	if err == nil && (c.Size() < d.Bytes || c.Size() >= d.Bytes+sectorBytes) {
		err = fmt.Errorf("the guest sees %d bytes, but %s has %d", c.Size(), d.Origin, d.Bytes)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	stop := context.AfterFunc(ctx, func() { c.Close() })
	return &Content{ReaderAt: c, Data: data, Close: func() error { stop(); return c.Close() }}, nil
}
