package libvirt

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/smallguest"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// volume makes a volume with a pattern in it.
func (b *bench) volume(format string) string {
	b.Helper()
	path := filepath.Join(b.config.DataDir, "volume-"+uuid.NewString())
	run(b.T, "qemu-img", "create", "-q", "-f", format, path, "8M")
	run(b.T, "qemu-io", "-f", format, "-c", "write -P 9 0 1M", path)
	return path
}

// virtualSize is how large QEMU takes a disk for.
func (b *bench) virtualSize(path string) int64 {
	b.Helper()
	var blocks []struct {
		Inserted struct {
			Image struct {
				Filename string `json:"filename"`
				Size     int64  `json:"virtual-size"`
			} `json:"image"`
		} `json:"inserted"`
	}
	b.must("ask QEMU for its disks", b.driver.qmp(b.ctx, b.dom(), "query-block", nil, &blocks))
	for _, block := range blocks {
		if block.Inserted.Image.Filename == path {
			return block.Inserted.Image.Size
		}
	}
	return -1
}

// Volumes come and go while the guest is off, and come while it runs; its own disk stays the first.
func TestQEMU_DisksAreAttachedOffAndOn(t *testing.T) {
	b := newBench(t, nil)
	first := virt.Disk{ID: "11111111-0000-4000-8000-000000000001", Path: b.volume("raw"), Format: "raw", Device: "vda", Serial: "11111111-0000-4000-8000-000000000001"}
	for range 2 {
		b.must("attach while off", b.driver.AttachDisk(b.ctx, b.id, first))
	}
	if d := b.seen(); d.Disks != string(first.ID) {
		t.Errorf("disks are %q", d.Disks)
	}
	b.start() // from its root, though the volume wished for vda
	second := virt.Disk{ID: "22222222-0000-4000-8000-000000000002", Path: b.volume("qcow2"), Format: "qcow2", Device: "vdf"}
	third := virt.Disk{ID: "33333333-0000-4000-8000-000000000003", Path: b.volume("raw"), Format: "raw", Bus: "scsi", ReadOnly: true}
	for range 2 {
		b.must("attach while on", b.driver.AttachDisk(b.ctx, b.id, second))
		b.must("attach to SCSI", b.driver.AttachDisk(b.ctx, b.id, third))
	}
	if d := b.seen(); d.Disks != string(first.ID+","+second.ID+","+third.ID) {
		t.Errorf("disks are %q", d.Disks)
	}
	b.must("grow", b.driver.ResizeDisk(b.ctx, b.id, second.ID, 16<<20))
	b.must("grow again", b.driver.ResizeDisk(b.ctx, b.id, second.ID, 16<<20))
	if err := b.driver.ResizeDisk(b.ctx, b.id, second.ID, 4<<20); err == nil {
		t.Error("a volume shrank")
	}
	b.must("grow the file, as another node does", os.Truncate(first.Path, 24<<20))
	b.must("tell the guest", b.driver.ResizeDisk(b.ctx, b.id, first.ID, 24<<20))
	if size := b.virtualSize(first.Path); size != 24<<20 {
		t.Errorf("the guest sees %d bytes", size)
	}
	b.is("grow what is not there", b.driver.ResizeDisk(b.ctx, b.id, "none", 4<<20), virt.ErrNotFound)
	b.must("detach what is not there", b.driver.DetachDisk(b.ctx, b.id, "none"))

	// The boot sector does not know how to let go.
	b.keeps(7*time.Second, func(ctx context.Context) error { return b.driver.DetachDisk(ctx, b.id, second.ID) })
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	for range 2 {
		b.must("detach", b.driver.DetachDisk(b.ctx, b.id, first.ID))
	}
	if d := b.seen(); d.Disks != string(third.ID) {
		t.Errorf("disks are %q", d.Disks)
	}
	b.start()
}

// keeps takes a device from a guest that does not let go of it. It is given more time where libvirt has not even answered within a limit.
func (b *bench) keeps(limit time.Duration, detach func(context.Context) error) {
	b.Helper()
	for {
		soon, cancel := context.WithTimeout(b.ctx, limit)
		err := detach(soon)
		cancel()
		if !errors.Is(err, virt.ErrUnavailable) || b.ctx.Err() != nil {
			b.is("detach from a guest that does not let go", err, virt.ErrUnsupported)
			return
		}
		limit *= 2
	}
}

// As many disks and cards as promised fit into a running guest.
func TestQEMU_SparePortsAreThere(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	for i := range sparePorts {
		if i%2 == 0 {
			n := virt.NIC{Port: cluster.PortID(uuid.NewString()), MAC: "fa:16:3e:00:01:" + strconv.FormatInt(int64(0x10+i), 16), Tap: freeTap()}
			b.must("attach card", b.driver.AttachNIC(b.ctx, b.id, n))
			continue
		}
		b.must("attach disk", b.driver.AttachDisk(b.ctx, b.id, virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: b.volume("raw"), Format: "raw"}))
	}
	if d := b.seen(); strings.Count(d.NICs, ",") != sparePorts/2-1 || strings.Count(d.Disks, ",") != sparePorts/2-1 {
		t.Errorf("%+v", d)
	}
}

// A card comes to a running guest, and its link is taken down; while off it is taken away.
func TestQEMU_CardsAreAttachedChangedAndDetached(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	n := virt.NIC{Port: cluster.PortID(uuid.NewString()), MAC: ownMAC, Tap: freeTap()}
	for _, n.Down = range []bool{false, false, true} {
		b.must("attach", b.driver.AttachNIC(b.ctx, b.id, n))
		for _, flag := range []string{"", "--inactive"} {
			argv := []string{"virsh", "-c", "qemu+unix:///system?socket=" + b.config.Socket, "dumpxml", "instance-" + string(b.id)}
			if flag != "" {
				argv = append(argv, flag)
			}
			if text := run(t, argv...); strings.Contains(text, "<link state='down'/>") != n.Down || strings.Count(text, ownMAC) != 1 {
				t.Errorf("%s: the link should be down: %t", flag, n.Down)
			}
		}
	}
	if d := b.seen(); d.NICs != ownMAC {
		t.Errorf("cards are %q", d.NICs)
	}
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	for range 2 {
		b.must("detach", b.driver.DetachNIC(b.ctx, b.id, strings.ToUpper(ownMAC)))
	}
	if d := b.seen(); d.NICs != "" {
		t.Errorf("cards are %q", d.NICs)
	}
	n.Tap = "../knt0"
	if err := b.driver.AttachNIC(b.ctx, b.id, n); err == nil {
		t.Error("a tap device of that name was taken")
	}
}

// A guest without an operating system never lets go of a card. Its port may be another's by then, so nothing passes the card any more, unless the guest is
// to have it again.
func TestQEMU_ACardThatAGuestKeepsHasNoLink(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	n := virt.NIC{Port: cluster.PortID(uuid.NewString()), MAC: ownMAC, Tap: freeTap()}
	link := func() string {
		return run(t, "virsh", "-c", "qemu+unix:///system?socket="+b.config.Socket, "domif-getlink", "instance-"+string(b.id), ownMAC)
	}
	b.must("attach", b.driver.AttachNIC(b.ctx, b.id, n))
	b.keeps(2*time.Second, func(ctx context.Context) error { return b.driver.DetachNIC(ctx, b.id, n.MAC) })
	if got := link(); !strings.Contains(got, "down") {
		t.Errorf("the link of a card that was taken away: %s", got)
	}
	b.must("attach again", b.driver.AttachNIC(b.ctx, b.id, n))
	if got := link(); !strings.Contains(got, "up") {
		t.Errorf("the link of a card that is wanted again: %s", got)
	}
	n.Down = true
	b.must("switch its port off", b.driver.AttachNIC(b.ctx, b.id, n))
	if got := link(); !strings.Contains(got, "down") {
		t.Errorf("the link of a card whose port is off: %s", got)
	}
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	b.start()
	if got := link(); !strings.Contains(got, "down") {
		t.Errorf("the link of a card whose port is off, after a start: %s", got)
	}
}

// An encrypted volume opens with its passphrase, which nobody can read back, and which is forgotten with the volume.
func TestQEMU_EncryptedVolumeOpensAndItsPassphraseIsForgotten(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	secret := []byte("correct horse battery staple")
	path := filepath.Join(b.config.DataDir, "luks")
	b.must("create an encrypted disk", disk.CreateLUKS(b.ctx, path, 4<<20, secret))
	d := virt.Disk{ID: "44444444-0000-4000-8000-000000000004", Path: path, Format: "raw", Secret: []byte("kangaroo")}
	err := b.driver.AttachDisk(b.ctx, b.id, d)
	if err == nil || strings.Contains(err.Error(), "kangaroo") {
		t.Errorf("with a wrong passphrase: %v", err)
	}
	d.Secret = secret
	b.must("attach", b.driver.AttachDisk(b.ctx, b.id, d))
	virsh := []string{"virsh", "-c", "qemu+unix:///system?socket=" + b.config.Socket}
	if out := run(t, append(virsh, "secret-list")...); !strings.Contains(out, secretID(d.ID)) {
		t.Errorf("libvirt does not know the secret: %s", out)
	}
	if out, err := exec.Command(virsh[0], append(virsh[1:], "secret-get-value", secretID(d.ID))...).CombinedOutput(); err == nil {
		t.Errorf("it gives the passphrase away: %s", out)
	}
	// libvirtd is restarted, and knows no passphrases. A guest that is off has to be built anew, and its stamp says so.
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	if g := b.seen().Stamp.Generation; g != 1 {
		t.Errorf("generation %d before", g)
	}
	libvirtd(t).restart(t)
	b.eventually("libvirtd is back", func() bool { _, err := b.driver.Domains(b.ctx); return err == nil })
	if g := b.seen().Stamp.Generation; g != 0 {
		t.Errorf("generation %d without a passphrase", g)
	}
	b.guest.Disks = []virt.Disk{d}
	b.must("build", b.driver.Build(b.ctx, b.guest))
	if g := b.seen().Stamp.Generation; g != 1 {
		t.Errorf("generation %d after", g)
	}
	b.start()
	b.must("remove", b.driver.Remove(b.ctx, b.id))
	if out := run(t, append(virsh, "secret-list")...); strings.Contains(out, secretID(d.ID)) {
		t.Errorf("libvirt still knows the secret: %s", out)
	}
}

// libvirtd is restarted while the memory of a guest with an encrypted volume is on disk. The guest goes on from there once libvirtd was told the passphrase again.
func TestQEMU_SavedGuestGoesOnWithItsEncryptedVolume(t *testing.T) {
	b := newBench(t, nil)
	d := virt.Disk{ID: "44444444-0000-4000-8000-000000000004", Path: filepath.Join(b.config.DataDir, "luks"), Format: "raw", Secret: []byte("open sesame")}
	b.must("create an encrypted disk", disk.CreateLUKS(b.ctx, d.Path, 4<<20, d.Secret))
	b.must("attach", b.driver.AttachDisk(b.ctx, b.id, d))
	b.start()
	b.must("save", b.driver.Save(b.ctx, b.id))
	libvirtd(t).restart(t)
	b.eventually("libvirtd is back", func() bool { _, err := b.driver.Domains(b.ctx); return err == nil })
	if g := b.seen().Stamp.Generation; g != 0 {
		t.Errorf("generation %d without a passphrase", g)
	}
	b.must("attach again", b.driver.AttachDisk(b.ctx, b.id, d))
	if s := b.seen(); s.Stamp.Generation != 1 || !s.Saved {
		t.Errorf("with it: %+v", s)
	}
	b.must("start", b.driver.Start(b.ctx, b.id))
	b.counted(3)
	if _, restarted := b.count(); restarted {
		t.Error("the guest began anew")
	}
}

// A guest does not let go of a volume, which its definition has lost by then, and its memory is saved. It will go on with the volume, so it is listed with it.
func TestQEMU_ASavedGuestHasTheVolumeThatItKept(t *testing.T) {
	b := newBench(t, nil)
	d := virt.Disk{ID: "55555555-0000-4000-8000-000000000005", Path: b.volume("raw"), Format: "raw"}
	b.must("attach", b.driver.AttachDisk(b.ctx, b.id, d))
	b.start()
	b.keeps(2*time.Second, func(ctx context.Context) error { return b.driver.DetachDisk(ctx, b.id, d.ID) })
	b.must("save", b.driver.Save(b.ctx, b.id))
	if s := b.seen(); !s.Saved || s.Disks != string(d.ID) {
		t.Errorf("saved, it is %+v", s)
	}
	b.must("start", b.driver.Start(b.ctx, b.id))
	if s := b.seen(); s.Disks != string(d.ID) {
		t.Errorf("going on, it is %+v", s)
	}
}

// newLinux starts a guest with an operating system that knows hot-plugging.
func newLinux(t *testing.T) *bench {
	needQEMU(t)
	small, err := smallguest.Build(t)
	if err != nil {
		testenv.Missing(t, "the small guest cannot be built here: %v", err)
	}
	b := newBench(t, func(g *virt.Guest) {
		g.MemoryMiB, g.ConfigDrive = 128, nil
		g.Root = virt.RootDisk{Base: small.RootDisk, BaseFormat: "raw"}
		g.Kernel = virt.Kernel{Path: small.Kernel, Ramdisk: small.Ramdisk, Cmdline: smallguest.CommandLine}
	})
	b.must("start", b.driver.Start(b.ctx, b.id))
	return b
}

// Such a guest lets go of what it is told to, and the definition forgets it.
func TestQEMU_LinuxLetsGoOfDisksAndCards(t *testing.T) {
	b := newLinux(t)
	// Sent while the guest's kernel is still starting: the request has to be repeated, or it is lost.
	volume := virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: b.volume("raw"), Format: "raw"}
	scsi := virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: b.volume("qcow2"), Format: "qcow2", Bus: "scsi"}
	card := virt.NIC{Port: cluster.PortID(uuid.NewString()), MAC: ownMAC, Tap: freeTap()}
	for range 2 {
		b.must("attach", b.driver.AttachDisk(b.ctx, b.id, volume))
		b.must("attach", b.driver.AttachDisk(b.ctx, b.id, scsi))
		b.must("attach", b.driver.AttachNIC(b.ctx, b.id, card))
		if d := b.seen(); d.NICs != ownMAC || !strings.Contains(d.Disks, string(volume.ID)) || !strings.Contains(d.Disks, string(scsi.ID)) {
			t.Errorf("attached: %+v", d)
		}
		began := time.Now()
		b.must("detach", b.driver.DetachDisk(b.ctx, b.id, volume.ID))
		b.must("detach", b.driver.DetachDisk(b.ctx, b.id, scsi.ID))
		b.must("detach", b.driver.DetachNIC(b.ctx, b.id, card.MAC))
		t.Logf("the guest let go of three devices in %v", time.Since(began))
		if d := b.seen(); d.NICs != "" || d.Disks != "" || d.Power != virt.PowerRunning {
			t.Errorf("detached: %+v", d)
		}
	}
	b.must("stop", b.driver.Stop(b.ctx, b.id, virt.Destroy))
	if d := b.seen(); d.NICs != "" || d.Disks != "" {
		t.Errorf("the definition still has %+v", d)
	}
}

// writes has a guest's QEMU write 4 KiB of a pattern to a volume, as the guest could.
func (b *bench) writes(id virt.DiskID, pattern, at string) {
	b.Helper()
	b.must("write", b.driver.qmp(b.ctx, b.dom(), "human-monitor-command", map[string]any{
		"command-line": "qemu-io -d /machine/peripheral/" + volumePrefix + string(id) + `/virtio-backend "write -P ` + pattern + " " + at + ` 4k"`}, nil))
}

// Two guests run with one volume, and what either writes is on it. QEMU copies it only when one of them is off: the copy would be torn otherwise. A volume that is for one
// guest only is refused to the second.
func TestQEMU_TwoGuestsHaveOneVolume(t *testing.T) {
	one, two := newBench(t, nil), newBench(t, nil)
	one.start()
	two.start()
	both := virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: one.volume("raw"), Format: "raw", Shared: true}
	one.must("attach to the one", one.driver.AttachDisk(one.ctx, one.id, both))
	two.must("attach to the other", two.driver.AttachDisk(two.ctx, two.id, both))
	one.writes(both.ID, "41", "64k")
	two.writes(both.ID, "42", "128k")
	one.writes(both.ID, "43", "132k")
	for _, written := range []string{"-P 9 0", "-P 41 64k", "-P 42 128k", "-P 43 132k"} {
		if !holds(t, both.Path, written) {
			t.Errorf("%s is not on the volume", written)
		}
	}
	copied := virt.Copy{Disk: both.ID, Path: filepath.Join(one.config.DataDir, "copy")}
	if err := one.driver.Capture(one.ctx, one.id, []virt.Copy{copied}, false, nil); err == nil {
		t.Error("it was copied while both run")
	}
	two.must("stop the other", two.driver.Stop(two.ctx, two.id, virt.Destroy))
	one.must("copy what one guest has", one.driver.Capture(one.ctx, one.id, []virt.Copy{copied}, false, nil))
	two.must("start the other", two.driver.Start(two.ctx, two.id))
	own := virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: one.volume("raw"), Format: "raw"}
	one.must("attach to the one", one.driver.AttachDisk(one.ctx, one.id, own))
	if err := two.driver.AttachDisk(two.ctx, two.id, own); err == nil || !strings.Contains(err.Error(), "lock") {
		t.Errorf("a volume of one guest is attached to another: %v", err)
	}
}

// A guest starts with a volume that is a CD-ROM to it, and QEMU opens that for reading only.
func TestQEMU_AVolumeIsACDROM(t *testing.T) {
	b := newBench(t, nil)
	disc := virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: b.volume("raw"), Format: "raw", CDROM: true}
	b.must("attach while off", b.driver.AttachDisk(b.ctx, b.id, disc))
	b.start()
	var blocks []struct {
		Device    string `json:"qdev"`
		Removable bool   `json:"removable"`
		Inserted  struct {
			ReadOnly bool `json:"ro"`
		} `json:"inserted"`
	}
	b.must("ask QEMU for its disks", b.driver.qmp(b.ctx, b.dom(), "query-block", nil, &blocks))
	for _, block := range blocks {
		if strings.Contains(block.Device, string(disc.ID)) && block.Removable && block.Inserted.ReadOnly {
			return
		}
	}
	t.Errorf("QEMU has %+v", blocks)
}
