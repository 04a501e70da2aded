package libvirt

import (
	"encoding/xml"
	"strings"
	"testing"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// testTuning asks for something of everything.
func testTuning() cluster.Tuning {
	return cluster.Tuning{
		Sockets: 1, Cores: 2, Threads: 2, CPU: cluster.CPUTuning{Shares: 512, Period: 20000, Quota: 10000},
		Disk: cluster.DiskTuning{ReadBytes: 1 << 20, WriteBytes: 2 << 20, TotalOps: 300},
		In:   cluster.Rate{Average: 100, Peak: 200, Burst: 300}, Out: cluster.Rate{Average: 400},
		Watchdog: "reset", Random: cluster.RandomTuning{Bytes: 64, Period: 500},
	}
}

// A volume has the bounds of its type, and no others.
func TestDomainXML_HasTheBoundsOfVolumes(t *testing.T) {
	g := testGuest()
	g.Disks = []virt.Disk{{ID: "free", Path: "/v", Format: "raw"}, {ID: "slow", Path: "/w", Format: "raw", Bounds: cluster.DiskTuning{ReadOps: 7}}}
	text, err := domainXML(g, testPlatforms["kvm"], testPlace)
	if err != nil {
		t.Fatal(err)
	}
	if strings.Count(text, "<iotune>") != 1 || !strings.Contains(text, "<read_iops_sec>7</read_iops_sec>") {
		t.Errorf("the disks are bounded otherwise: %s", text)
	}
}

// What an operator bounds in a flavor is bounded in the guest: its processors and its own disks. A volume is not the flavor's.
func TestDomainXML_HasTheBoundsOfTheFlavor(t *testing.T) {
	g := testGuest()
	g.Tuning = testTuning()
	g.Disks = []virt.Disk{
		{ID: virt.DiskSwap, Make: virt.MadeDisk{SizeMiB: 1, Use: useSwap}}, {ID: "volume", Path: "/v", Format: "raw"},
	}
	text, err := domainXML(g, testPlatforms["kvm"], testPlace)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`<shares>512</shares>`, `<period>20000</period>`, `<quota>10000</quota>`, `<topology sockets="1" cores="2" threads="2">`,
		`<watchdog model="i6300esb" action="reset">`, `<rate bytes="64" period="500">`,
	} {
		if !strings.Contains(text, want) {
			t.Errorf("there is no %s", want)
		}
	}
	var d libvirtxml.Domain
	if err := xml.Unmarshal([]byte(text), &d); err != nil {
		t.Fatal(err)
	}
	for _, disk := range d.Devices.Disks {
		own := strings.HasPrefix(disk.Alias.Name, madePrefix)
		if bound := disk.IOTune != nil; bound != own || bound && (disk.IOTune.ReadBytesSec != 1<<20 || disk.IOTune.TotalIopsSec != 300) {
			t.Errorf("disk %s has the bounds %+v", disk.Alias.Name, disk.IOTune)
		}
	}
	g.Tuning.Random.Off = true
	if text, err = domainXML(g, testPlatforms["kvm"], testPlace); err != nil || strings.Contains(text, "<rng") {
		t.Errorf("it has a source of random numbers that its flavor forbids (%v)", err)
	}
}

// A flavor prefers a layout of processors; their number decides. What the image says comes first.
func TestPreferTopology_ComesAsNearAsItCan(t *testing.T) {
	for _, c := range []struct {
		vcpus                   int
		asked                   cluster.Tuning
		sockets, cores, threads int
	}{
		{4, cluster.Tuning{}, 0, 0, 0},
		{4, cluster.Tuning{Cores: 4}, 1, 4, 1},
		{4, cluster.Tuning{Sockets: 1}, 1, 4, 1},
		{4, cluster.Tuning{Threads: 2}, 2, 1, 2},
		{8, cluster.Tuning{Sockets: 2, Cores: 2, Threads: 2}, 2, 2, 2},
		{4, cluster.Tuning{Sockets: 3}, 4, 1, 1}, // three do not make four
		{6, cluster.Tuning{Cores: 4, Threads: 3}, 2, 1, 3},
	} {
		g := testGuest()
		g.VCPUs, g.Tuning = c.vcpus, c.asked
		h, err := readProperties(g)
		if err != nil || h.sockets != c.sockets || h.cores != c.cores || h.threads != c.threads {
			t.Errorf("%d as %+v: %d x %d x %d (%v)", c.vcpus, c.asked, h.sockets, h.cores, h.threads, err)
		}
	}
	g := testGuest()
	g.Tuning, g.Properties = testTuning(), map[string]string{propSockets: "4", propWatchdog: "pause"}
	if h, err := readProperties(g); err != nil || h.sockets != 4 || h.watchdog != "pause" {
		t.Errorf("the image's wishes give way to the flavor's: %+v (%v)", h, err)
	}
}
