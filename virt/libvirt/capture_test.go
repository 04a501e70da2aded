package libvirt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// captured checks a capture: it stands alone, is sound, and shows what the guest's disk shows. mayDiffer is for a
// guest that wrote meanwhile.
func (b *bench) captured(path string) {
	b.Helper()
	info := run(b.T, "qemu-img", "info", "-f", "qcow2", path)
	if strings.Contains(info, "backing") {
		b.Errorf("the capture does not stand alone: %s", info)
	}
	run(b.T, "qemu-img", "check", "-q", "-f", "qcow2", path)
	root := b.place().disk(4, virt.DiskRoot)
	if out, err := exec.Command("qemu-img", "compare", "-U", "-f", "qcow2", "-F", "qcow2", path, root).CombinedOutput(); err != nil {
		b.Errorf("the capture differs: %v: %s", err, out)
	}
}

// fill makes a base image with so much data behind the boot sector.
func fill(t *testing.T, g *virt.Guest, megabytes string) {
	path := g.Root.Base + ".large"
	content, err := os.ReadFile(g.Root.Base)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, "qemu-img", "resize", "-q", "-f", "raw", path, "1G")
	run(t, "qemu-io", "-f", "raw", "-c", "write -q -P 5 1M "+megabytes, path)
	g.Root.Base = path
}

// A guest is captured while it runs. It goes on counting, the capture is whole, and so is one of it when it is off.
func TestQEMU_CaptureIsTheWholeDiskOfAMoment(t *testing.T) {
	b := newBench(t, func(g *virt.Guest) { fill(t, g, "200M") })
	path := filepath.Join(b.config.DataDir, "capture.qcow2")
	b.must("write something else there", os.WriteFile(path, []byte("old"), 0o600))
	b.start()
	before, _ := b.count()
	began := time.Now()
	var told []int
	b.must("capture", b.driver.Capture(b.ctx, b.id, []virt.Copy{{Disk: virt.DiskRoot, Path: path}}, true, func(p int) { told = append(told, p) }))
	t.Logf("capturing 200 MiB of a running guest took %v", time.Since(began))
	b.captured(path)
	b.counted(before + 1)
	if len(told) == 0 || told[len(told)-1] != 100 {
		t.Errorf("progress was %v", told)
	}
	b.must("pause", b.driver.Pause(b.ctx, b.id))
	b.must("capture a paused one", b.driver.Capture(b.ctx, b.id, []virt.Copy{{Disk: virt.DiskRoot, Path: path}}, false, nil))
	b.captured(path)
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	b.must("capture one that is off", b.driver.Capture(b.ctx, b.id, []virt.Copy{{Disk: virt.DiskRoot, Path: path}}, true, nil))
	b.captured(path)
	b.is("capture what is not there", b.driver.Capture(b.ctx, b.id, []virt.Copy{{Disk: virt.DiskSwap, Path: path}}, false, nil), virt.ErrNotFound)
	b.noBackupNodes()
}

// A guest is switched on while a volume of it is being copied for a snapshot. QEMU does not open the volume, which says nothing about the guest: it starts when
// the copy is made.
func TestQEMU_AGuestWhoseDiskIsBeingCopiedCanBeStartedLater(t *testing.T) {
	b := newBench(t, nil)
	volume := virt.Disk{ID: "11111111-0000-4000-8000-000000000001", Path: filepath.Join(b.config.DataDir, "volume"), Format: "raw"}
	run(t, "dd", "status=none", "if=/dev/urandom", "of="+volume.Path, "bs=1M", "count=32")
	b.must("attach", b.driver.AttachDisk(b.ctx, b.id, volume))
	copying := exec.Command("qemu-img", "convert", "-r", "1M", "-f", "raw", "-O", "raw", volume.Path, volume.Path+".copy")
	b.must("copy", copying.Start())
	b.eventually("the copy has begun", func() bool { there, _ := exists(volume.Path + ".copy"); return there })
	if err := b.driver.Start(b.ctx, b.id); cluster.CodeOf(err) != cluster.Unavailable || errors.Is(err, virt.ErrUnavailable) {
		t.Errorf("started while its disk was copied: %v", err)
	}
	b.must("end the copy", copying.Process.Kill())
	_ = copying.Wait()
	b.start()
}

// A guest writes a qcow2 header into its raw disk, which names a file of the host as what lies below. Its QEMU goes on taking that for data, and so does whoever
// copies the disk, of a guest that runs or is off.
func TestQEMU_AHeaderThatTheGuestWroteIsData(t *testing.T) {
	b := newBench(t, nil)
	secret := filepath.Join(b.config.DataDir, "secret")
	b.must("write the secret", os.WriteFile(secret, bytes.Repeat([]byte("the host's own "), 1<<15), 0o600))
	lie := filepath.Join(b.config.DataDir, "lie")
	run(t, "qemu-img", "create", "-q", "-f", "qcow2", "-b", secret, "-F", "raw", lie, "8M")
	header, err := os.ReadFile(lie)
	b.must("read the header", err)
	volume := virt.Disk{ID: "11111111-0000-4000-8000-000000000001", Path: b.volume("raw"), Format: "raw"}
	run(t, "dd", "status=none", "conv=notrunc", "if="+lie, "of="+volume.Path) // as a guest does that is root
	b.must("attach", b.driver.AttachDisk(b.ctx, b.id, volume))
	b.start()
	var nodes []struct {
		Drv, File string
	}
	b.must("ask QEMU for its nodes", b.driver.qmp(b.ctx, b.dom(), "query-named-block-nodes", map[string]any{"flat": true}, &nodes))
	opened := false
	for _, n := range nodes {
		opened = opened || n.File == volume.Path
		if n.File == volume.Path && n.Drv != "raw" && n.Drv != "file" || strings.Contains(n.File, secret) {
			t.Errorf("QEMU opened %q as %s", n.File, n.Drv)
		}
	}
	if !opened {
		t.Errorf("QEMU has opened %+v, and not the volume", nodes)
	}
	for _, power := range []string{"running", "off"} {
		copied := filepath.Join(b.config.DataDir, "copy-"+power)
		if power == "off" {
			b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
		}
		b.must("capture", b.driver.Capture(b.ctx, b.id, []virt.Copy{{Disk: volume.ID, Path: copied}}, false, nil))
		run(t, "qemu-img", "convert", "-f", "qcow2", "-O", "raw", copied, copied+".raw")
		content, err := os.ReadFile(copied + ".raw")
		b.must("read the copy", err)
		if !bytes.HasPrefix(content, header) || bytes.Contains(content, []byte("the host's own ")) {
			t.Errorf("the copy of the guest's disk, which is %s, is not what the guest wrote: it begins %.64q", power, content)
		}
	}
}

// A guest has an encrypted volume besides its disk, and both are captured. Who has the copy of the volume reads nothing without its passphrase, whether the
// guest ran or was off.
func TestQEMU_CaptureOfAnEncryptedDiskStaysEncrypted(t *testing.T) {
	b := newBench(t, nil)
	at := func(name string) string { return filepath.Join(b.config.DataDir, name) }
	secret := []byte("correct horse battery staple")
	b.must("write what is to be hidden", os.WriteFile(at("plain"), bytes.Repeat([]byte("x"), 2*mib), 0o600))
	b.must("encrypt it", disk.Copy(b.ctx, disk.Source{Location: at("plain"), Format: string(disk.Raw)},
		disk.Target{Location: at("luks"), Bytes: 64 * mib, Secret: secret}))
	b.must("write the passphrase", os.WriteFile(at("phrase"), secret, 0o600))
	volume := virt.Disk{ID: "55555555-0000-4000-8000-000000000005", Path: at("luks"), Format: "raw", Secret: secret}
	b.must("attach", b.driver.AttachDisk(b.ctx, b.id, volume))
	b.start()
	for _, power := range []string{"running", "off"} {
		if power == "off" {
			b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
		}
		copied := at("copy-" + power)
		b.must("capture", b.driver.Capture(b.ctx, b.id, []virt.Copy{{Disk: volume.ID, Path: copied, Secret: secret}, {Disk: virt.DiskRoot, Path: at("root")}}, true, nil))
		b.captured(at("root"))
		run(t, "qemu-io", "--object", "secret,id=s,file="+at("phrase"), "--image-opts", "driver=luks,key-secret=s,file.filename="+copied,
			"-c", "read -P 120 0 2M")
		content, err := os.ReadFile(copied)
		b.must("read the copy", err)
		if !bytes.HasPrefix(content, []byte("LUKS")) || bytes.Contains(content, bytes.Repeat([]byte("x"), 512)) {
			t.Errorf("the copy of a guest's disk, which is %s, is not encrypted", power)
		}
		original, err := os.ReadFile(at("luks"))
		b.must("read the disk", err)
		if power == "running" {
			var st unix.Stat_t
			b.must("stat the copy", unix.Stat(copied, &st))
			if same := bytes.Equal(content, original); !same || st.Blocks*512 > 8*mib {
				t.Errorf("the copy of a thin container allocates %d bytes, and equals it: %t", st.Blocks*512, same)
			}
		}
		if was, is := iterations(original), iterations(content); is > 20*was {
			t.Errorf("the key of the copy takes %d rounds, that of the disk %d: a guest that has it stands still while they are counted", is, was)
		}
	}
}

// iterations is how often the passphrase of a LUKS 1 disk is hashed to open it (LUKS On-Disk Format Specification 1.2.3, the first key slot).
func iterations(header []byte) uint32 { return binary.BigEndian.Uint32(header[212:]) }

// The pause that a capture puts the guest through is shorter than what its user would notice.
func TestQEMU_CaptureHardlyPausesItsGuest(t *testing.T) {
	b := newBench(t, func(g *virt.Guest) { fill(t, g, "100M") })
	b.start()
	halted := b.longestHalt(func() {
		b.must("capture", b.driver.Capture(b.ctx, b.id, []virt.Copy{{Disk: virt.DiskRoot, Path: filepath.Join(b.config.DataDir, "c")}}, false, nil))
	})
	t.Logf("the guest's processors were halted for %v at most", halted)
	if halted > 200*time.Millisecond {
		t.Errorf("halted for %v, want 200 ms at most", halted)
	}
}

// longestHalt watches the domain's state during act and gives the longest time in which it surely did not run, however slow the answers are.
func (b *bench) longestHalt(act func()) time.Duration {
	b.Helper()
	dom, ctx, stop := b.dom(), b.ctx, make(chan struct{})
	result := make(chan time.Duration)
	go func() {
		var longest time.Duration
		var since time.Time // when it was first seen halted; zero: it runs
		for {
			select {
			case <-stop:
				result <- longest
				return
			case <-time.After(5 * time.Millisecond):
			}
			asked := time.Now()
			switch p, err := b.driver.power(ctx, dom); {
			case err != nil: // which says nothing of the guest
			case p == virt.PowerRunning:
				since = time.Time{}
			case since.IsZero():
				since = time.Now()
			default:
				longest = max(longest, asked.Sub(since))
			}
		}
	}()
	act()
	close(stop)
	return <-result
}

// libvirtd is killed just when it has begun an older daemon's copy, and knows nothing of it afterwards. It is said what helps, a migration that cannot begin can be given up, and a power
// cycle helps indeed.
func TestQEMU_LibvirtForgetsACopyThatItBegan(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	d := libvirtd(t)
	status := filepath.Join(filepath.Dir(d.socket), "qemu", b.dom().Name+".xml")
	text, err := os.ReadFile(status)
	b.must("read libvirt's record", err)
	head, tail, _ := strings.Cut(string(text), "<domain ")
	b.must("write it", os.WriteFile(status, []byte(head+"<job type='none' async='backup' phase='none'/>\n<domain "+tail), 0o600))
	d.restart(t)
	copies := []virt.Copy{{Disk: virt.DiskRoot, Path: filepath.Join(b.config.DataDir, "c")}}
	for err = virt.ErrUnavailable; errors.Is(err, virt.ErrUnavailable) && b.ctx.Err() == nil; {
		err = b.driver.Capture(b.ctx, b.id, copies, false, nil)
	}
	b.is("capture", err, errLostBackup)
	b.must("failed to abort migration, it may continue", b.driver.AbortMigrate(b.ctx, b.id))
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	b.start()
	b.must("capture", b.driver.Capture(b.ctx, b.id, copies, false, nil))
}

// An instance moves, off, to another place: its disks arrive, on the base image that is there, and large enough.
func TestQEMU_DisksAreExportedAndImported(t *testing.T) {
	b := newBench(t, func(g *virt.Guest) {
		g.Disks = []virt.Disk{{ID: virt.DiskEphemeral, Make: virt.MadeDisk{SizeMiB: 16, Use: "ephemeral"}}}
	})
	b.start()
	if _, err := b.driver.Export(b.ctx, b.id, 4); err == nil {
		t.Error("the disks of a running guest were exported")
	}
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	run(t, "qemu-io", "-f", "qcow2", "-c", "write -P 6 700k 64k", b.place().disk(4, virt.DiskRoot))
	base := virt.RootDisk{Base: filepath.Join(b.config.DataDir, "other-base"), BaseFormat: "raw"}
	run(t, "cp", b.guest.Root.Base, base.Base)
	for range 2 { // the second overwrites the first
		list, err := b.driver.Export(b.ctx, b.id, 4)
		b.must("export", err)
		if len(list) != 2 || list[0].ID != virt.DiskEphemeral || list[1].ID != virt.DiskRoot || !list[1].Overlay || list[1].Format != "qcow2" {
			t.Fatalf("%+v", list)
		}
		for _, e := range list {
			b.must("import", b.driver.Import(b.ctx, b.id, 6, e, base, 20*mib))
			b.must("close", e.Close())
		}
	}
	at := b.place()
	info := run(t, "qemu-img", "info", "-f", "qcow2", at.disk(6, virt.DiskRoot))
	if !strings.Contains(info, base.Base) || !strings.Contains(info, "20 MiB") {
		t.Errorf("the imported root is %s", info)
	}
	run(t, "qemu-io", "-f", "qcow2", "-c", "read -P 6 700k 64k", at.disk(6, virt.DiskRoot))
	run(t, "e2fsck", "-fn", at.disk(6, "ephemeral"))
	if size := run(t, "stat", "-c", "%s", at.disk(6, "ephemeral")); !strings.HasPrefix(size, "20971520") {
		t.Errorf("the second disk has %s bytes", size)
	}
	b.guest.DiskEpoch, b.guest.Stamp.Epoch = 6, 6
	b.guest.Root.Base = base.Base
	b.must("build on them", b.driver.Build(b.ctx, b.guest))
	b.start()
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	list, err := b.driver.Export(b.ctx, b.id, 9)
	b.is("export of an epoch that it never had", err, virt.ErrNotFound)
	if len(list) != 0 {
		t.Errorf("%+v", list)
	}
}

// Another node sends an image that would read a file of this one, or is not what it says.
func TestQEMU_ImportRefusesImagesThatLie(t *testing.T) {
	b := newBench(t, nil)
	dir := t.TempDir()
	alone, evil := filepath.Join(dir, "alone"), filepath.Join(dir, "evil")
	run(t, "qemu-img", "create", "-q", "-f", "qcow2", alone, "1M")
	run(t, "qemu-img", "create", "-q", "-f", "qcow2", "-o", "data_file="+filepath.Join(dir, "elsewhere"), evil, "1M")
	backed := filepath.Join(dir, "backed")
	run(t, "qemu-img", "create", "-q", "-f", "qcow2", "-F", "raw", "-b", "/etc/passwd", backed, "1M")
	for name, c := range map[string]struct {
		file    string
		overlay bool
		format  string
		id      virt.DiskID
	}{
		"a backing file that is not named": {backed, false, "qcow2", virt.DiskRoot},
		"a data file":                      {evil, true, "qcow2", virt.DiskRoot},
		"no overlay":                       {alone, true, "qcow2", virt.DiskRoot},
		"another format":                   {alone, false, "raw", virt.DiskRoot},
		"a path":                           {alone, false, "qcow2", "../root"},
	} {
		f, err := os.Open(c.file)
		b.must("open", err)
		defer f.Close()
		info, err := f.Stat()
		b.must("stat", err)
		e := virt.ExportedDisk{ID: c.id, Format: c.format, Overlay: c.overlay, Bytes: info.Size(), File: f,
			Extents: []virt.Extent{{Offset: 0, Length: info.Size()}}}
		if err := b.driver.Import(b.ctx, b.id, 7, e, virt.RootDisk{Base: b.guest.Root.Base, BaseFormat: "raw"}, 0); err == nil {
			t.Errorf("%s: was imported", name)
		}
	}
	if entries, _ := os.ReadDir(b.place().disks(7)); len(entries) != 0 {
		t.Errorf("left behind: %v", entries)
	}
}
