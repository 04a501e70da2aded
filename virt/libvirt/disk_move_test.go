package libvirt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/e2e/smallguest"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// checkingWriter appends a random sector to vdb and vdc, and then reads all earlier ones back past its
// cache. Another process keeps writes in flight.
const checkingWriter = `#!/bin/sh
check() {
	n=0
	while :; do
		dd if=/dev/urandom of=/want count=1 seek=$n
		for d in vdb vdc; do
			dd if=/want of=/dev/$d count=1 skip=$n seek=$n oflag=direct &&
				dd if=/dev/$d bs=$((n*512+512)) count=1 iflag=direct | cmp - /want || echo "LOST $d"
		done
		n=$((n+1))
		echo CHECKED
	done
}
check >/dev/console 2>/dev/null &
while :; do dd if=/dev/urandom of=/dev/vdb bs=4k seek=2048 count=2048 oflag=direct; done >/dev/null 2>&1 &
`

// moveBench is a guest that runs checkingWriter on an ephemeral disk and an encrypted volume.
type moveBench struct {
	*bench
	encrypted virt.Disk
}

func newMoveBench(t *testing.T) *moveBench {
	small, err := smallguest.Build(t)
	if err != nil {
		t.Fatal(err)
	}
	host, dir := strict.get(t), shortDir(t)
	b := &moveBench{encrypted: virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: dir + "/luks", Format: "raw", Secret: []byte("secret")}}
	if err := disk.CreateLUKS(t.Context(), b.encrypted.Path, 128*mib, b.encrypted.Secret); err != nil {
		t.Fatal(err)
	}
	own := func(path string) string { // libvirt changes the owners of these files.
		run(t, "cp", "--sparse=always", path, dir)
		return filepath.Join(dir, filepath.Base(path))
	}
	b.bench = newBenchOn(t, host, func(g *virt.Guest) {
		g.MemoryMiB, g.Root = 128, virt.RootDisk{Base: own(small.RootDisk), BaseFormat: "raw", SizeGiB: 1}
		g.Kernel = virt.Kernel{Path: own(small.Kernel), Ramdisk: own(small.Ramdisk), Cmdline: smallguest.CommandLine}
		g.Disks = []virt.Disk{{ID: virt.DiskEphemeral, Make: virt.MadeDisk{SizeMiB: 64, Use: useEphemeral}}, b.encrypted}
		shareable, readOnly := rawVolume(t, dir, "virtio"), rawVolume(t, dir, "scsi")
		shareable.Shared, readOnly.ReadOnly = true, true
		g.Disks = append(g.Disks, shareable, readOnly)
		g.ConfigDrive = map[string][]byte{"openstack/latest/meta_data.json": []byte("{}"), "openstack/latest/user_data": []byte(checkingWriter)}
	})
	run(t, "qemu-io", "-f", "raw", "-c", "write -P 5 16M 24M", b.place().disk(4, virt.DiskEphemeral))
	b.must("start", b.driver.Start(b.ctx, b.id))
	b.writes()
	return b
}

// writes waits until the guest has checked all its writes once more.
func (b *moveBench) writes() {
	b.Helper()
	before := strings.Count(b.console(), "CHECKED")
	b.eventually("the guest writes", func() bool { return strings.Count(b.console(), "CHECKED") >= before+2 })
	if text := b.console(); strings.Contains(text, "LOST") || strings.Contains(text, "FOREIGN") {
		b.Fatalf("the guest has lost a write:\n%s", text)
	}
}

func (b *moveBench) plan(id virt.DiskID, dir string) virt.DiskMove {
	to := virt.Disk{ID: id, Format: "raw", Path: filepath.Join(dir, uuid.NewString())}
	if madePattern.MatchString(string(id)) {
		to.ID = virt.DiskID(uuid.NewString())
	} else if id == b.encrypted.ID {
		to.Secret = b.encrypted.Secret
	}
	return virt.DiskMove{ID: uuid.NewString(), Disk: id, To: to, Bytes: gib, Progress: func(_, _ int64) {},
		Create: func(ctx context.Context, bytes int64) error {
			if os.Remove(to.Path); to.Secret != nil {
				return disk.CreateLUKS(ctx, to.Path, bytes, to.Secret)
			}
			return disk.CreateRaw(to.Path, bytes)
		}}
}

// move moves a disk, and calls paused between the pivot and the end.
func (b *moveBench) move(m virt.DiskMove, paused func()) {
	b.Helper()
	b.must("copy", b.driver.CopyDisk(b.ctx, b.id, m))
	began := time.Now()
	b.must("pivot", b.driver.PivotDisk(b.ctx, b.id))
	took := time.Since(began)
	paused()
	b.must("end", b.driver.EndDiskMove(b.ctx, b.id, true))
	var st syscall.Stat_t
	b.must("stat", syscall.Stat(m.To.Path, &st))
	if b.Logf("%s: the pivot took %v, and the target takes %d KiB", m.Disk, took, st.Blocks/2); st.Blocks*512 > st.Size/4 {
		b.Error("the target is not thin")
	}
}

// Each kind of disk moves under a guest that checks its writes, and moves fail in each way.
func TestQEMU_DisksMoveWhileTheGuestWrites(t *testing.T) {
	b := newMoveBench(t)
	dir := b.config.DataDir
	b.failedMovesKeepTheSource()

	ephemeral, old := b.plan(virt.DiskEphemeral, dir), b.place().disk(4, virt.DiskEphemeral)
	if b.driver.RemoveMovedDisk(b.ctx, b.id, 4, virt.DiskEphemeral) == nil {
		t.Fatal("a disk in use was removed")
	}
	b.move(ephemeral, func() {
		b.onlyTheMoveResumes(ephemeral)
		run(t, "qemu-img", "compare", "-U", "-f", "raw", "-F", "raw", old, ephemeral.To.Path)
	})
	b.must("remove", b.driver.RemoveMovedDisk(b.ctx, b.id, 4, virt.DiskEphemeral))
	if there, _ := exists(old); there || fileSize(ephemeral.To.Path) != gib {
		t.Errorf("the old file exists: %v, and the volume has %d bytes", there, fileSize(ephemeral.To.Path))
	}
	b.writes()

	root := b.plan(virt.DiskRoot, dir)
	root.To.SharedStorage = true
	b.move(root, func() { run(t, "qemu-img", "compare", "-U", b.place().disk(4, virt.DiskRoot), root.To.Path) })
	for _, volume := range b.guest.Disks[1:] {
		b.move(b.plan(volume.ID, dir), func() {})
	}
	b.writes()

	b.must("save", b.driver.Save(b.ctx, b.id))
	b.must("restore", b.driver.Start(b.ctx, b.id))
	attached, err := b.driver.AttachedVolumes(b.ctx, b.id)
	if err != nil || len(attached) != 5 || !strings.Contains(b.seen().Disks, string(root.To.ID)) {
		t.Errorf("the volumes are %v and %s: %v", attached, b.seen().Disks, err)
	}
	b.must("pause", b.driver.Pause(b.ctx, b.id))
	if b.move(b.plan(root.To.ID, dir), func() {}); b.seen().Power != virt.PowerPaused {
		t.Error("a paused guest was resumed")
	}
	b.must("unpause", b.driver.Unpause(b.ctx, b.id))
	b.synchronousMove(ephemeral.To.ID)

	// The cluster refuses the new location. The definition names it already.
	b.must("copy", b.driver.CopyDisk(b.ctx, b.id, b.plan(root.To.ID, dir)))
	b.must("pivot", b.driver.PivotDisk(b.ctx, b.id))
	b.must("end", b.driver.EndDiskMove(b.ctx, b.id, false))
	if d := b.seen(); d.Power != virt.PowerOff || d.Stamp.Generation != 0 {
		t.Errorf("after a refused switch the domain is %+v", d)
	}
	b.is("start", b.driver.Start(b.ctx, b.id), virt.ErrUnavailable)
	root.To.Boot = true
	b.guest.Disks = []virt.Disk{root.To}
	b.must("build", b.driver.Build(b.ctx, b.guest))
	b.must("start", b.driver.Start(b.ctx, b.id))
}

// onlyTheMoveResumes restarts libvirtd and the driver after a pivot.
func (b *moveBench) onlyTheMoveResumes(m virt.DiskMove) {
	strict.restart(b.T)
	b.must("close", b.driver.Close())
	b.driver = b.rig.open(b.T)
	b.eventually("the pivot can be repeated", func() bool { return b.driver.PivotDisk(b.ctx, b.id) == nil })
	b.is("unpause", b.driver.Unpause(b.ctx, b.id), errDiskMoving)
	b.is("start", b.driver.Start(b.ctx, b.id), errDiskMoving)
	b.is("save", b.driver.Save(b.ctx, b.id), errDiskMoving)
	b.is("build", b.driver.Build(b.ctx, b.guest), errDiskMoving)
	moves, _ := b.driver.DiskMoves(b.ctx)
	if power, _ := b.driver.power(b.ctx, b.dom()); power != virt.PowerPaused || b.seen().Power != virt.PowerRunning || moves[b.id] != m.ID {
		b.Errorf("the guest's power is %v and is shown as %v; the moves are %v", power, b.seen().Power, moves)
	}
}

// failedMovesKeepTheSource cancels a slow move, and has a target fill and hang.
func (b *moveBench) failedMovesKeepTheSource() {
	slow := b.plan(virt.DiskEphemeral, b.config.DataDir)
	ctx, cancel := context.WithTimeout(b.ctx, 2*time.Second)
	defer cancel()
	slow.BytesPerSecond = mib
	b.is("copy 24 MiB at 1 MiB/s", b.driver.CopyDisk(ctx, b.id, slow), context.DeadlineExceeded)
	b.must("end", b.driver.EndDiskMove(b.ctx, b.id, false))
	b.writes()

	// The small file system exists only in libvirtd's mount namespace.
	dir, pid := shortDir(b.T), fmt.Sprint(strict.daemon.pid.Load())
	full := b.plan(virt.DiskEphemeral, dir)
	run(b.T, "nsenter", "-m", "-t", pid, "sh", "-c",
		`truncate -s 16M "$0/fs" && mkfs.ext4 -q "$0/fs" && mount -o loop "$0/fs" "$0" && truncate -s 64M "$1"`, dir, full.To.Path)
	if err := b.driver.CopyDisk(b.ctx, b.id, full); !errors.Is(err, errCopyEnded) {
		b.Errorf("copy to a full target: %v", err)
	}
	b.must("end", b.driver.EndDiskMove(b.ctx, b.id, false))
	b.writes()

	ctx, cancel = context.WithCancel(b.ctx)
	defer cancel()
	hang := exec.Command("nsenter", "-m", "-t", pid, "sh", "-ec", `fsfreeze -f "$0"; sleep 3; fsfreeze -u "$0"`, dir)
	full.BytesPerSecond, full.Progress = mib, func(done, _ int64) {
		if done > 0 && hang.Process == nil {
			b.must("freeze the target", hang.Start())
			time.AfterFunc(2*time.Second, cancel)
		}
	}
	b.is("copy to a target that hangs", b.driver.CopyDisk(ctx, b.id, full), context.Canceled)
	b.eventually("the move ends", func() bool { return b.driver.EndDiskMove(b.ctx, b.id, false) == nil })
	b.must("thaw the target", hang.Wait())
	b.writes()
}

// synchronousMove starts copies as for a guest that has outrun one. The first is cancelled.
func (b *moveBench) synchronousMove(id virt.DiskID) {
	m := b.plan(id, b.config.DataDir)
	b.must("record", b.place().saveMove(moveRecord{ID: m.ID, Synchronous: true}))
	b.must("copy", b.driver.CopyDisk(b.ctx, b.id, m))
	b.must("cancel", b.driver.EndDiskMove(b.ctx, b.id, false))
	b.writes()
	b.must("record", b.place().saveMove(moveRecord{ID: m.ID, Synchronous: true}))
	b.move(m, func() {})
	b.writes()
}
