package libvirt

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

func xenGuest() virt.Guest {
	return virt.Guest{
		Stamp: virt.Stamp{Cluster: "c", Instance: "0b1f6f4e-4d0c-4b53-9a55-0d1c7e0c2a11", Generation: 1, Epoch: 1},
		VCPUs: 1, MemoryMiB: 128, DiskEpoch: 1, ConfigDrive: map[string][]byte{},
		Properties: map[string]string{"hw_vm_mode": "xen"},
		Disks:      []virt.Disk{{ID: "v", Path: "/volumes/v", Format: "raw"}},
		NICs:       []virt.NIC{{Port: "6f0c5d0e-1111-4b53-9a55-0d1c7e0c2a11", MAC: "fa:16:3e:00:00:01", Tap: "knt1"}},
		Layout: &virt.Layout{DiskBus: cluster.BusXen, Disks: []cluster.GuestDisk{
			{ID: "root", Device: "/dev/xvda"}, {ID: "v", Device: "/dev/xvdc"},
		}},
	}
}

// The driver finds its disks and its stamp again in a definition, which has no aliases. A PVH guest
// has GRUB as its kernel, and never a boot loader that runs on the host.
func TestXenDomain_IsReadBack(t *testing.T) {
	g := xenGuest()
	dom, err := xenDomain(g, place{dir: "/i"}, "/script")
	if err != nil {
		t.Fatal(err)
	}
	text, _ := dom.Marshal()
	v, err := parseView(text)
	var seen virt.Domain
	v.fill(&seen)
	volume, _ := v.disk("v")
	if err != nil || seen.Disks != "v" || volume.Target.Dev != "xvdc" || v.stamp(g.Stamp.Instance) != g.Stamp || !v.paravirtual() ||
		dom.OS.Kernel != xenGRUB || dom.Bootloader != "" {
		t.Errorf("read %+v (%v) from %s", seen, err, text)
	}
}

// Nothing is silently left out of a guest, least of all the filter of a NIC.
func TestXenDomain_RefusesWhatXenLacks(t *testing.T) {
	for words, change := range map[string]func(*virt.Guest){
		"encrypted":        func(g *virt.Guest) { g.Disks[0].Secret = []byte("s") },
		"SAN":              func(g *virt.Guest) { g.Disks[0].Block = true },
		"created for QEMU": func(g *virt.Guest) { g.Layout.DiskBus = cluster.BusVirtio },
		"hw_vm_mode":       func(g *virt.Guest) { g.Properties["hw_vm_mode"] = "exe" },
	} {
		g := xenGuest()
		change(&g)
		if _, err := xenDomain(g, place{dir: "/i"}, "/script"); !errors.Is(err, virt.ErrUnsupported) || !strings.Contains(err.Error(), words) {
			t.Errorf("%s: %v", words, err)
		}
	}
}

// A migrating guest keeps its device names, and gets the destination's paths.
func TestXenLanded_KeepsTheRunningDevices(t *testing.T) {
	live, _ := xenDomain(xenGuest(), place{dir: "/here"}, "/here/script")
	g := xenGuest()
	g.Layout.Disks[1].Device, g.Disks[0].Path = "/dev/xvdb", "/there/v"
	there, _ := xenDomain(g, place{dir: "/there"}, "/there/script")
	definition, _ := there.Marshal()
	text, err := xenLanded(live, definition)
	if err != nil || strings.Contains(text, "/here") || !strings.Contains(text, "/there/v") || !strings.Contains(text, "xvdc") {
		t.Errorf("%v: %s", err, text)
	}
}

func TestShowsSuspended_ReadsTheStateOfXL(t *testing.T) {
	for state, want := range map[string]bool{"---ss-": true, "--pss-": true, "-b----": false, "---sr-": false, "--p---": false} {
		if got := showsSuspended("Name ID Mem VCPUs\tState\tTime(s)\ninstance-a 3 128 1 " + state + " 4.2"); got != want {
			t.Errorf("%s: %t", state, got)
		}
	}
}

func TestCheckNICNumbers_RefusesAGap(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	for numbers, refused := range map[string]bool{"": false, "0 1": false, "1": true, "0 2": true} {
		script := "#!/bin/sh\necho \"$2/vbd/51712 = \"\nfor n in " + numbers + "; do echo \"$2/vif/$n = \"; echo \"$2/vif/$n/mac = \"; done\n"
		if err := os.WriteFile(dir+"/xenstore-ls", []byte(script), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := checkNICNumbers(t.Context(), "5"); errors.Is(err, virt.ErrUnsupported) != refused || !refused && err != nil {
			t.Errorf("NICs %q: %v", numbers, err)
		}
	}
}

func TestAwaitBackend_WaitsForTheGuestsQEMU(t *testing.T) {
	id := cluster.InstanceID(uuid.NewString())
	qemu := exec.Command("sh", "-c", "echo; read line", "qemu", "-name", namePrefix+string(id))
	input, _ := qemu.StdinPipe()
	output, _ := qemu.StdoutPipe()
	if err := qemu.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = output.Read(make([]byte, 1)) // Its arguments are visible only now.
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if own, other := awaitBackend(ended, id), awaitBackend(ended, "another"); !errors.Is(own, virt.ErrUnavailable) || other != nil {
		t.Errorf("while it runs: %v; for another guest: %v", own, other)
	}
	input.Close()
	if err := awaitBackend(t.Context(), id); err != nil {
		t.Error(err)
	}
	_ = qemu.Wait()
}
