package libvirt

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
)

// halfAttach does the first steps of what libvirt does to attach a disk, as one that died then, and whose answer never came.
func (b *bench) halfAttach(d virt.Disk, steps int) {
	b.Helper()
	stem := "libvirt-99-"
	commands := []struct {
		name string
		with map[string]any
	}{
		{"blockdev-add", map[string]any{"driver": "file", "filename": d.Path, "node-name": stem + "storage"}},
		{"object-add", map[string]any{"qom-type": "secret", "id": stem + "format-encryption-secret0", "data": "x"}},
		{"blockdev-add", map[string]any{"driver": "raw", "file": stem + "storage", "node-name": stem + "format"}},
		{"device_add", map[string]any{"driver": "scsi-hd", "bus": scsiAlias + ".0", "drive": stem + "format", "id": diskAlias(d)}},
	}
	b.is("attach", b.driver.plugIn(b.id, plug{diskAlias(d), d.Path}, func() error {
		for _, c := range commands[:steps] {
			b.must(c.name, b.driver.qmp(b.ctx, b.dom(), c.name, c.with, nil))
		}
		return virt.ErrUnavailable
	}), virt.ErrUnavailable)
}

// insist tries again what the driver could not do yet, as a node does.
func (b *bench) insist(act string, do func() error) {
	b.Helper()
	err := do()
	for ; errors.Is(err, virt.ErrUnavailable) && b.ctx.Err() == nil; err = do() {
		time.Sleep(detachPoll)
	}
	b.must(act, err)
}

// opened counts how often the guest's QEMU has a file open.
func (b *bench) opened(path string) int {
	b.Helper()
	nodes, err := b.driver.namedNodes(b.ctx, b.dom())
	b.must("ask QEMU for its files", err)
	return len(slices.DeleteFunc(nodes, func(n blockNode) bool { return n.File != path || !strings.HasSuffix(n.Name, "-storage") }))
}

// libvirtd dies after each of the steps by which it attaches a volume. If the volume is wanted no more, neither a stamp nor a detachment succeeds before QEMU has closed
// it. If it is, the next attempt succeeds.
func TestQEMU_WhatIsHalfAttachedIsTakenOut(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	scsi := func() virt.Disk {
		return virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: b.volume("raw"), Format: "raw", Bus: "scsi"} // goes without the guest's consent
	}
	kept := scsi()
	b.must("attach", b.driver.AttachDisk(b.ctx, b.id, kept))
	for steps := range 5 {
		d := scsi()
		b.halfAttach(d, steps)
		if steps%2 == 0 {
			b.insist("stamp", func() error { return b.driver.Stamp(b.ctx, b.guest.Stamp) })
		} else {
			b.insist("detach", func() error { return b.driver.DetachDisk(b.ctx, b.id, d.ID) })
		}
		if b.opened(d.Path) != 0 {
			t.Errorf("after %d steps QEMU has the volume open", steps)
		}
		b.halfAttach(d, steps)
		b.insist("attach again", func() error { return b.driver.AttachDisk(b.ctx, b.id, d) })
		if n := b.opened(d.Path); n != 1 {
			t.Errorf("after %d steps and another attempt QEMU has the volume open %d times", steps, n)
		}
		b.must("detach", b.driver.DetachDisk(b.ctx, b.id, d.ID))
	}
	b.halfAttach(kept, 0) // all was done, and only the answer lost
	b.must("stamp", b.driver.Stamp(b.ctx, b.guest.Stamp))
	if b.opened(kept.Path) != 1 {
		t.Error("a volume that libvirt knows was taken out")
	}
}

// libvirtd is really killed while it attaches volumes and cards to a Linux, each time a little later. Each is there in the end, once.
func TestQEMU_LibvirtDiesWhileItAttaches(t *testing.T) {
	testenv.OnlyLong(t)
	d := needQEMU(t)
	b := newLinux(t)
	for round := range 24 {
		volume := virt.Disk{ID: virt.DiskID(uuid.NewString()), Path: b.volume("raw"), Format: "raw"}
		card := virt.NIC{Port: cluster.PortID(uuid.NewString()), MAC: ownMAC, Tap: freeTap()}
		attach := func() error { return b.driver.AttachDisk(b.ctx, b.id, volume) }
		if round%2 == 1 {
			attach = func() error { return b.driver.AttachNIC(b.ctx, b.id, card) }
		}
		answer := make(chan error)
		go func() { answer <- attach() }()
		b.awaitPlugging()
		time.Sleep(time.Duration(round*round) * time.Millisecond / 4)
		d.restart(t)
		if err := <-answer; !errors.Is(err, virt.ErrUnavailable) {
			b.must("attach", err)
		}
		b.insist("attach in the end", attach)
		if seen := b.seen(); round%2 == 0 && b.opened(volume.Path) != 1 || (seen.Disks == "") == (seen.NICs == "") {
			t.Fatalf("round %d: %+v, and QEMU has the volume open %d times", round, seen, b.opened(volume.Path))
		}
		b.must("detach", errors.Join(b.driver.DetachDisk(b.ctx, b.id, volume.ID), b.driver.DetachNIC(b.ctx, b.id, card.MAC)))
	}
}

// awaitPlugging returns when libvirt is asked to attach something, or after a second, if that was missed.
func (b *bench) awaitPlugging() {
	at, err := b.driver.store.at(b.id)
	b.must("find the guest's files", err)
	for until := time.Now().Add(time.Second); time.Now().Before(until); time.Sleep(100 * time.Microsecond) {
		if _, err := os.Stat(at.plugging()); err == nil {
			return
		}
	}
}
