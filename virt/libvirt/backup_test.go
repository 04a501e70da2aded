package libvirt

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/virttest"
)

func backupOf(ids ...virt.DiskID) virt.BackupRequest {
	var r virt.BackupRequest
	for _, id := range ids {
		r.Disks = append(r.Disks, virt.BackupDisk{ID: id})
	}
	return r
}

func (b *bench) openBackup(r virt.BackupRequest) *virt.Backup {
	b.Helper()
	backup, err := b.driver.OpenBackup(b.ctx, b.id, r)
	b.must("open a backup", err)
	b.Cleanup(func() { backup.Close() })
	return backup
}

// guestIO runs a qemu-io command through a disk's device, on any bus.
func (b *bench) guestIO(which virt.DiskID, command string) {
	b.Helper()
	devices, err := b.driver.blockDevices(b.ctx, b.dom())
	b.must("list devices", err)
	var out string
	b.must(command, b.driver.qmp(b.ctx, b.dom(), "human-monitor-command",
		qmpObject{"command-line": fmt.Sprintf("qemu-io -d %s %q", devices[which].path, command)}, &out))
	if out != "" {
		b.Fatalf("%s: %s", command, out)
	}
}

// expectPattern checks that a disk has 64 KiB of one value at an offset.
func (b *bench) expectPattern(d virt.DiskReader, offset int64, value byte) {
	b.Helper()
	got := make([]byte, 64<<10)
	_, err := d.ReadAt(got, offset)
	b.must("read disk "+string(d.ID), err)
	if bytes.Count(got, []byte{value}) != len(got) {
		b.Errorf("disk %s has %v... at offset %d, want %d", d.ID, got[:4], offset, value)
	}
}

// backupIsGone reports whether the guest runs, and QEMU and the host have nothing of a backup.
func (b *bench) backupIsGone() bool {
	dom, err := b.driver.find(b.ctx, b.id)
	if err != nil {
		return false
	}
	power, _ := b.driver.power(b.ctx, dom)
	nodes, err := b.driver.namedNodes(b.ctx, dom)
	sockets, _ := filepath.Glob(b.driver.seen(backupSocket(b.id, "*")))
	return err == nil && power == virt.PowerRunning && len(sockets) == 0 && !b.place().hasBackupMarker() &&
		!slices.ContainsFunc(nodes, func(n blockNode) bool { return strings.HasPrefix(n.Name, backupNodePrefix) })
}

func (b *bench) expectInterrupted(backup *virt.Backup, why string) {
	b.Helper()
	_, err := backup.Disks[0].ReadAt(make([]byte, 512), 0)
	if !errors.Is(err, virt.ErrBackupInterrupted) || !strings.Contains(err.Error(), why) {
		b.Errorf("the read returned %v, want an interruption with %q", err, why)
	}
}

func rawVolume(t *testing.T, dir, bus string) virt.Disk {
	id := uuid.NewString()
	v := virt.Disk{ID: virt.DiskID(id), Path: filepath.Join(dir, id), Format: "raw", Bus: bus}
	if err := disk.CreateRaw(v.Path, 64*mib); err != nil {
		t.Fatal(err)
	}
	return v
}

func withEphemeral(g *virt.Guest) {
	g.Disks = []virt.Disk{{ID: virt.DiskEphemeral, Make: virt.MadeDisk{SizeMiB: 64, Use: "ephemeral"}}}
}

// A QEMU that is not root has an overlay, a volume on each bus and an encrypted one. It overwrites
// and discards blocks during a backup, which shows them as they were.
func TestQEMU_BackupReadsEveryKindOfDisk(t *testing.T) {
	needQEMU(t)
	dir, request := shortDir(t), backupOf(virt.DiskRoot)
	b := newBenchOn(t, strict.get(t), func(g *virt.Guest) {
		g.Root.SizeGiB, g.Properties = 1, map[string]string{"hw_machine_type": "pc"}
		for _, bus := range diskBuses {
			g.Disks = append(g.Disks, rawVolume(t, dir, bus))
		}
		secret := virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: filepath.Join(dir, "luks"), Format: "raw", Secret: []byte("sesame")}
		if err := disk.CreateLUKS(t.Context(), secret.Path, 64*mib, secret.Secret); err != nil {
			t.Fatal(err)
		}
		g.Disks = append(g.Disks, secret)
		for _, d := range g.Disks {
			request.Disks = append(request.Disks, virt.BackupDisk{ID: d.ID, Secret: d.Secret})
		}
	})
	b.start()
	for _, d := range request.Disks {
		b.guestIO(d.ID, "write -P 1 8M 2M")
	}
	backup := b.openBackup(request)
	t.Logf("the guest was paused for %v", backup.Paused)
	for _, d := range backup.Disks {
		b.guestIO(d.ID, "write -P 2 8M 1M")
		b.guestIO(d.ID, "write -P 2 20M 1M")
		b.guestIO(d.ID, "discard 9M 1M")
		b.expectPattern(d, 8*mib+100, 1)
		b.expectPattern(d, 9*mib, 1)
	}
	root, volume := backup.Disks[0], backup.Disks[1]
	b.expectPattern(root, 20*mib, 0)
	b.expectPattern(volume, 20*mib, 0)
	image := make([]byte, mib)
	if _, err := root.ReadAt(image, 0); err != nil || !bytes.Equal(image, virttest.BootSector()) {
		t.Errorf("the root disk does not show its base image: %v", err)
	}
	if want := []virt.Extent{{Length: mib}, {Offset: 8 * mib, Length: 2 * mib}}; !slices.Equal(root.Data, want) || !slices.Equal(volume.Data, want[1:]) {
		t.Errorf("the data ranges are %v and %v", root.Data, volume.Data)
	}
	var readers sync.WaitGroup // Overlapping reads abort some versions of QEMU.
	for range 16 {
		readers.Go(func() {
			if _, err := root.ReadAt(make([]byte, 4*mib), 0); err != nil {
				t.Error(err)
			}
		})
	}
	readers.Wait()
	b.must("close", backup.Close())
	if backup.Paused == 0 || !b.backupIsGone() {
		t.Errorf("the pause was %v, or something of the backup is left", backup.Paused)
	}

	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	backup = b.openBackup(request)
	for _, d := range backup.Disks {
		b.expectPattern(d, 8*mib, 2)
	}
	b.expectPattern(backup.Disks[1], 9*mib, 0) // The discard passed through the filter.
	b.must("close", backup.Close())
	if _, err := b.driver.OpenBackup(b.ctx, b.id, backupOf(request.Disks[len(request.Disks)-1].ID)); err == nil {
		t.Error("an encrypted volume was opened without its passphrase")
	}
}

// QEMU 7.2 answers from the present disk if a request begins in overwritten blocks and ends in
// others. Neither the data nor the data ranges of a backup may show that.
func TestQEMU_BackupIsRightWhereARequestIsPartlyOverwritten(t *testing.T) {
	needQEMU(t)
	volume := rawVolume(t, shortDir(t), "virtio")
	b := newBench(t, func(g *virt.Guest) { g.Disks = []virt.Disk{volume} })
	b.start()
	b.guestIO(volume.ID, "write -P 1 0 2M")
	request := backupOf(volume.ID)
	request.AtMoment = func(context.Context) error { // This comes before the data ranges are read.
		b.guestIO(volume.ID, "discard 0 1M")
		return nil
	}
	d := b.openBackup(request).Disks[0]
	b.guestIO(volume.ID, "write -P 2 2M 512")
	got, want := make([]byte, 4*mib), slices.Concat(bytes.Repeat([]byte{1}, 2*mib), make([]byte, 2*mib))
	if _, err := d.ReadAt(got, 0); err != nil || !bytes.Equal(got, want) {
		t.Errorf("the contents differ, or the read failed: %v", err)
	}
	if !slices.Equal(d.Data, []virt.Extent{{Length: 2 * mib}}) {
		t.Errorf("the data ranges are %v", d.Data)
	}
}

// The mirror stays ready under a backup, catches up under one, and gets every write afterwards.
func TestQEMU_BackupKeepsTheReplicaCurrent(t *testing.T) {
	p := newPair(t)
	both := []virt.DiskID{virt.DiskRoot, virt.DiskEphemeral}
	backup := p.openBackup(backupOf(both...))
	p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.expectInterrupted(backup, "a new replica")
	p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })

	p.fill("31", "40M", "1M")
	end := p.writesOn(both)
	backup = p.openBackup(backupOf(both...))
	p.must("mirror again", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.sever()
	p.refuse(true)
	p.fill("32", "40M", "1M")
	p.refuse(false)
	p.eventually("it is up to date", p.caughtUp)
	p.expectPattern(backup.Disks[0], 40*mib, 31)
	p.must("close", backup.Close())
	for range 5 {
		p.must("close", p.openBackup(backupOf(both...)).Close())
	}
	end()
	p.fill("33", "50M", "1M")
	if s := p.state(); s != virt.MirrorReady || !p.backupIsGone() {
		t.Errorf("the mirror's state is %v, or something of the backup is left", s)
	}
	p.openBackup(backupOf(both...))
	p.must("stop", p.driver.Stop(p.ctx, p.id, virt.Destroy))
	p.sever()
	p.equal()
}

// QEMU aborts when a mirror ends directly below a copy-before-write filter.
func TestQEMU_BackupSurvivesTheEndOfTheMirror(t *testing.T) {
	p := newPair(t)
	both := []virt.DiskID{virt.DiskRoot, virt.DiskEphemeral}
	p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })
	p.fill("41", "40M", "2M")
	end := p.writesOn(both)
	backup := p.openBackup(backupOf(both...))
	p.fill("42", "40M", "1M")
	p.must("end the mirror", p.driver.EndMirror(p.ctx, p.id))
	p.fill("43", "41M", "1M")
	end()
	p.expectPattern(backup.Disks[0], 40*mib, 41)
	p.expectPattern(backup.Disks[0], 41*mib, 41)
	p.must("close", backup.Close())
	if !p.backupIsGone() {
		t.Error("the guest does not run, or something of the backup is left")
	}
	p.expectPattern(p.openBackup(backupOf(virt.DiskRoot)).Disks[0], 41*mib, 43)
}

// The guest overwrites more than the host has space for. Its writes succeed, and the backup fails.
func TestQEMU_FullScratchFailsOnlyTheBackup(t *testing.T) {
	b := newBench(t, withEphemeral)
	b.start()
	b.guestIO(virt.DiskEphemeral, "write -P 1 0 32M")
	dir := b.place().dir // Only this process sees the mount, because libvirtd has its own namespace.
	b.must("mount", syscall.Mount("scratch", dir, "tmpfs", 0, "size=8m"))
	t.Cleanup(func() { b.must("unmount", syscall.Unmount(dir, syscall.MNT_DETACH)) })
	backup := b.openBackup(backupOf(virt.DiskEphemeral))
	b.guestIO(virt.DiskEphemeral, "write -P 2 0 32M")
	b.expectInterrupted(backup, "disk is almost full")
	b.eventually("the backup is gone", b.backupIsGone)
	b.must("close", backup.Close())
	var fs syscall.Statfs_t
	if err := syscall.Statfs(dir, &fs); err != nil || fs.Bfree != fs.Blocks {
		t.Errorf("%d of %d blocks are free: %v", fs.Bfree, fs.Blocks, err)
	}
	b.expectPattern(b.openBackup(backupOf(virt.DiskEphemeral)).Disks[0], 31*mib, 2)
}

// The scratch connection is lost, as when the daemon dies. The guest writes on, and the snapshot
// can no longer be read, not even where it has not changed.
func TestQEMU_BrokenSnapshotIsAnError(t *testing.T) {
	b := newBench(t, withEphemeral)
	b.start()
	backup := b.openBackup(backupOf(virt.DiskEphemeral))
	b.driver.backups.session(b.id).scratch[0]()
	b.guestIO(virt.DiskEphemeral, "write -P 2 8M 1M")
	b.expectInterrupted(backup, "could not save")
	b.must("close", backup.Close())
	b.expectPattern(b.openBackup(backupOf(virt.DiskEphemeral)).Disks[0], 8*mib, 2)
}

// The daemon, and then libvirtd, dies while the guest is paused with its filters in place.
func TestQEMU_GuestResumesAfterACrashDuringABackup(t *testing.T) {
	b := newBench(t, withEphemeral)
	b.start()
	request := backupOf(virt.DiskRoot, virt.DiskEphemeral)
	request.AtMoment = func(context.Context) error {
		b.driver.rpc.close()
		return nil
	}
	if _, err := b.driver.OpenBackup(b.ctx, b.id, request); err == nil {
		t.Fatal("the backup was opened without libvirt")
	}
	if _, err := os.Stat(b.place().paused()); err != nil {
		t.Fatalf("the guest was not left paused: %v", err)
	}
	b.driver = b.reopen(t).(*Driver)
	b.eventually("the next daemon cleans up", b.backupIsGone)

	request.AtMoment = func(context.Context) error {
		shared.get(t).kill(t)
		return errors.New("libvirtd was killed")
	}
	if _, err := b.driver.OpenBackup(b.ctx, b.id, request); err == nil {
		t.Fatal("the callback's error was lost")
	}
	b.eventually("the same daemon cleans up", b.backupIsGone)

	b.guestIO(virt.DiskEphemeral, "write -P 1 8M 1M")
	backup := b.openBackup(backupOf(virt.DiskEphemeral))
	shared.restart(t)
	b.guestIO(virt.DiskEphemeral, "write -P 2 8M 1M")
	b.expectPattern(backup.Disks[0], 8*mib, 1)
	b.must("close", backup.Close())
	n, _ := b.count()
	b.counted(n + 1)
}

// A detach interrupts only a backup of that disk. A volume that another guest can write to is refused.
func TestQEMU_BackupOfVolumesThatComeAndGo(t *testing.T) {
	needQEMU(t)
	dir := shortDir(t)
	first, second, multi := rawVolume(t, dir, "scsi"), rawVolume(t, dir, "scsi"), rawVolume(t, dir, "virtio")
	multi.Shared = true
	b := newBench(t, func(g *virt.Guest) { g.Disks = []virt.Disk{first, second, multi} })
	b.start()
	backup := b.openBackup(backupOf(first.ID, multi.ID))
	b.must("detach another disk", b.driver.DetachDisk(b.ctx, b.id, second.ID))
	b.expectPattern(backup.Disks[0], 0, 0)
	b.must("detach", b.driver.DetachDisk(b.ctx, b.id, first.ID))
	b.expectInterrupted(backup, "was detached")

	newBench(t, func(g *virt.Guest) { g.Disks = []virt.Disk{multi} }).start()
	_, err := b.driver.OpenBackup(b.ctx, b.id, backupOf(virt.DiskRoot, multi.ID))
	if err == nil || !strings.Contains(err.Error(), "another server can write") || !b.backupIsGone() {
		t.Errorf("the backup of a volume with two writers returned %v, or left something", err)
	}
}

func TestQEMU_BackupFreezesAGuestWithAnAgent(t *testing.T) {
	b := newAgentBench(t, agentScript)
	request := backupOf(virt.DiskRoot)
	request.RequireQuiesce = true
	request.AtMoment = func(context.Context) error {
		b.eventually("the guest is frozen", func() bool { return strings.Contains(b.console(), "AGENT froze") })
		if strings.Contains(b.console(), "AGENT thawed") {
			t.Error("the guest was thawed before the moment")
		}
		return nil
	}
	if backup := b.openBackup(request); !backup.Quiesced || backup.Paused != 0 {
		t.Errorf("quiesced: %v, paused for %v", backup.Quiesced, backup.Paused)
	}
	b.eventually("the guest is thawed", func() bool { return strings.Contains(b.console(), "AGENT thawed") })
}

func TestStaleBitmaps_KeepsTheParentAndTheNewestOfOtherSeries(t *testing.T) {
	bitmaps := []dirtyBitmap{{Name: ""}, {Name: "kilonova/a/failed"}, {Name: "libvirt's"}}
	for i := range maxBitmaps - 1 {
		bitmaps = append(bitmaps, dirtyBitmap{Name: fmt.Sprintf("kilonova/a%d/x", i)})
	}
	bitmaps = append(bitmaps, dirtyBitmap{Name: "kilonova/a/parent"})
	want := []string{"kilonova/a/failed", "kilonova/a14/x"}
	if got := staleBitmaps(bitmaps, "a", "new", "parent"); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
