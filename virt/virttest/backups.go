package virttest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

var backups = []testCase{
	{"Backup_ShowsOneMomentWhileTheGuestWrites", backupOfOneMoment},
	{"Backup_KnowsChangesOnlyWhileNothingIsInDoubt", backupChanges},
	{"Backup_IsInterruptedByOtherOperations", backupInterrupted},
	{"Backup_YieldsToASnapshotButASnapshotDoesNot", backupAndSnapshots},
	{"Backup_LeavesThePowerStateAlone", backupKeepsPower},
}

// backupHeadBytes is how much of a disk the tests compare. It covers what Counts.Write writes.
const backupHeadBytes = 1 << 20

// backedUp is a running guest with a root disk and a volume.
type backedUp struct {
	*scenario
	id     cluster.InstanceID
	volume virt.DiskID
}

func (s *scenario) backedUp() backedUp {
	s.Helper()
	if _, ok := s.Driver.(virt.Backups); !ok || s.Counts.Write == nil {
		s.Skip("this backend's disks hold nothing that can be backed up")
	}
	id, data := newID(), s.Volume(s.T)
	g := s.guest(id)
	g.Disks = []virt.Disk{data}
	s.must("build", s.Driver.Build(s.ctx, g))
	s.must("start", s.Driver.Start(s.ctx, id))
	s.expect(id, virt.PowerRunning)
	return backedUp{s, id, data.ID}
}

func (g backedUp) tryOpen(r virt.BackupRequest) (*virt.Backup, error) {
	b, err := g.Driver.(virt.Backups).OpenBackup(g.ctx, g.id, r)
	if err == nil {
		g.Cleanup(func() { b.Close() })
	}
	return b, err
}

// open opens both disks.
func (g backedUp) open(series, name, since string) *virt.Backup {
	g.Helper()
	b, err := g.tryOpen(virt.BackupRequest{Series: series, Name: name, Quiesce: true,
		Disks: []virt.BackupDisk{{ID: virt.DiskRoot, Since: since}, {ID: g.volume, Since: since}}})
	g.must("open a backup", err)
	return b
}

func (g backedUp) write(n int) {
	g.Helper()
	g.must("write", errors.Join(g.Counts.Write(g.id, virt.DiskRoot, n), g.Counts.Write(g.id, g.volume, n)))
}

func covers(extents []virt.Extent, offset int) bool {
	return slices.ContainsFunc(extents, func(e virt.Extent) bool {
		return e.Offset <= int64(offset) && int64(offset) < e.Offset+e.Length
	})
}

// heads reads the start of each disk, and checks that it has data only within the data ranges.
func (g backedUp) heads(b *virt.Backup) [][]byte {
	g.Helper()
	var all [][]byte
	for _, d := range b.Disks {
		head := make([]byte, backupHeadBytes)
		_, err := io.ReadFull(io.NewSectionReader(d, 0, d.Size), head)
		g.must("read disk "+string(d.ID), err)
		for at, value := range head {
			if value != 0 && !covers(d.Data, at) {
				g.Fatalf("disk %s has data at offset %d, outside %v", d.ID, at, d.Data)
			}
		}
		all = append(all, head)
	}
	return all
}

// snapshot reads both disks in a backup of their own.
func (g backedUp) snapshot() [][]byte {
	g.Helper()
	b := g.open("", "", "")
	defer b.Close()
	return g.heads(b)
}

// The guest overwrites both disks after the moment. The backup shows what they held before, and the
// next backups show the new data, also when the guest is off.
func backupOfOneMoment(s *scenario) {
	g := s.backedUp()
	g.write(1)
	before := g.snapshot()
	b := g.open("", "", "")
	g.write(2)
	if !slices.EqualFunc(g.heads(b), before, bytes.Equal) {
		s.Error("the backup shows a write that came after its moment")
	}
	s.must("close", errors.Join(b.Close(), b.Close()))
	if _, err := b.Disks[0].ReadAt(make([]byte, 1), 0); err == nil {
		s.Error("a closed backup can be read")
	}
	after := g.snapshot()
	if bytes.Equal(after[0], before[0]) || bytes.Equal(after[1], before[1]) {
		s.Error("a write during the backup did not reach the disk")
	}
	s.must("stop", s.Driver.Stop(s.ctx, g.id, virt.Destroy))
	if !slices.EqualFunc(g.snapshot(), after, bytes.Equal) {
		s.Error("the disks of the stopped guest differ from those of the running one")
	}
	_, err := g.tryOpen(virt.BackupRequest{Disks: []virt.BackupDisk{{ID: "no-such-disk"}}})
	s.errorIs("backup of a missing disk", err, virt.ErrNotFound)
	g.id = newID()
	_, err = g.tryOpen(virt.BackupRequest{})
	s.errorIs("backup of a missing domain", err, virt.ErrNotFound)
}

// Changes count from the last committed backup of the same series, also over one that failed. They
// are unknown for another name, after a resize and after a restart.
func backupChanges(s *scenario) {
	g := s.backedUp()
	known := func(series, name, since string, want ...bool) {
		s.Helper()
		b := g.open(series, name, since)
		if got := []bool{b.Disks[0].ChangesKnown, b.Disks[1].ChangesKnown}; !slices.Equal(got, want) {
			s.Errorf("backup %s since %q: changes are known: %v, want %v", name, since, got, want)
		}
		s.must("close", b.Close())
	}
	first := g.open("x", "first", "")
	old := g.heads(first)
	g.write(300)
	s.must("close", first.Close())
	known("x", "failed", "first", true, true)
	known("y", "elsewhere", "first", false, false)

	second := g.open("x", "second", "first")
	for i, now := range g.heads(second) {
		d, total := second.Disks[i], int64(0)
		for _, e := range d.Changed {
			total += e.Length
		}
		if !d.ChangesKnown || total == 0 || total > backupHeadBytes/4 {
			s.Fatalf("after one small write, disk %s has the changes %v (known: %v)", d.ID, d.Changed, d.ChangesKnown)
		}
		for at := range now {
			if now[at] != old[i][at] && !covers(d.Changed, at) {
				s.Fatalf("disk %s changed at offset %d, outside %v", d.ID, at, d.Changed)
			}
		}
	}
	s.must("close", second.Close())
	known("x", "third", "failed", false, false)
	s.must("resize", s.Driver.ResizeDisk(s.ctx, g.id, g.volume, 64<<20))
	known("x", "fourth", "third", true, false)
	s.must("restart", errors.Join(s.Driver.Stop(s.ctx, g.id, virt.Destroy), s.Driver.Start(s.ctx, g.id)))
	known("x", "fifth", "fourth", false, false)
}

// Each operation succeeds while a backup is open, and the backup then fails.
func backupInterrupted(s *scenario) {
	g := s.backedUp()
	start := func() error { return s.Driver.Start(s.ctx, g.id) }
	b := g.open("x", "first", "")
	s.must("repeat the start", start())
	g.heads(b)
	s.must("close", b.Close())
	for _, op := range []struct {
		name string
		do   func() error
	}{
		{"resize", func() error { return s.Driver.ResizeDisk(s.ctx, g.id, g.volume, 64<<20) }},
		{"capture", func() error {
			return s.Driver.Capture(s.ctx, g.id, []virt.Copy{{Disk: virt.DiskRoot, Path: filepath.Join(s.TempDir(), "copy")}}, false, nil)
		}},
		{"save", func() error { return s.Driver.Save(s.ctx, g.id) }},
		{"restore", start},
		{"stop", func() error { return s.Driver.Stop(s.ctx, g.id, virt.Destroy) }},
		{"start", start},
		{"remove", func() error { return s.Driver.Remove(s.ctx, g.id) }},
	} {
		b := g.open("x", op.name, "")
		g.heads(b)
		s.must(op.name, op.do())
		_, err := b.Disks[1].ReadAt(make([]byte, 512), 0)
		s.errorIs("read after "+op.name, err, virt.ErrBackupInterrupted)
		s.must("close after "+op.name, b.Close())
	}
}

// A snapshot that reads no disk runs beside a backup, and one that does interrupts it. A second
// snapshot waits for the first.
func backupAndSnapshots(s *scenario) {
	g := s.backedUp()
	backup := g.open("x", "first", "")
	_, err := g.tryOpen(virt.BackupRequest{Snapshot: true, AtMoment: func(context.Context) error { return nil }})
	s.must("take a moment beside the backup", err)
	g.heads(backup)

	request := virt.BackupRequest{Snapshot: true, Disks: []virt.BackupDisk{{ID: g.volume}}}
	first, err := g.tryOpen(request)
	s.must("open a snapshot during the backup", err)
	_, err = backup.Disks[0].ReadAt(make([]byte, 512), 0)
	s.errorIs("read the backup", err, virt.ErrBackupInterrupted)
	s.must("close the backup", backup.Close())

	brief, cancel := context.WithTimeout(s.ctx, 20*time.Millisecond)
	defer cancel()
	_, err = s.Driver.(virt.Backups).OpenBackup(brief, g.id, request)
	s.errorIs("a second snapshot", err, context.DeadlineExceeded)
	g.heads(first)
}

// The callback runs once, also without disks, and its error fails the backup. A running guest counts
// as running throughout, and a paused one stays paused.
func backupKeepsPower(s *scenario) {
	g := s.backedUp()
	for _, power := range []virt.Power{virt.PowerRunning, virt.PowerPaused} {
		calls, failure := 0, errors.New("the storage backend is down")
		_, err := g.tryOpen(virt.BackupRequest{AtMoment: func(context.Context) error {
			calls++
			if dom, _ := s.domain(g.id); dom.Power != power {
				s.Errorf("at the moment, the power state is %v, want %v", dom.Power, power)
			}
			return failure
		}})
		if !errors.Is(err, failure) || calls != 1 {
			s.Errorf("the callback ran %d times, and the error is %v", calls, err)
		}
		_, err = g.tryOpen(virt.BackupRequest{RequireQuiesce: true, Disks: []virt.BackupDisk{{ID: virt.DiskRoot}}})
		s.errorIs("backup that must be quiesced, without an agent", err, virt.ErrUnsupported)
		b := g.open("", "", "")
		s.must("close", b.Close())
		if dom, _ := s.domain(g.id); dom.Power != power || b.Quiesced {
			s.Errorf("the power state is %v, want %v; quiesced: %v", dom.Power, power, b.Quiesced)
		}
		s.must("pause", s.Driver.Pause(s.ctx, g.id))
	}
}
