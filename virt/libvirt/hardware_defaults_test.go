package libvirt

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// newWindowsGuest returns a Windows guest with the defaults of cluster.HardwareV1.
func newWindowsGuest() virt.Guest {
	g := testGuest()
	g.Hardware = cluster.Hardware{HyperV: true, Defaults: cluster.HardwareDefaults{SyntheticTimers: true, CPUWeight: true}}
	g.Platform.GenerationID, g.Root.Subclusters = "0f1e2d3c-4b5a-6978-8796-a5b4c3d2e1f0", true
	g.NICs[0].Queues, g.NICs[0].ReceiveRing = 4, 1024
	return g
}

// Each default appears only where QEMU starts with it.
func TestDomainXML_HasTheDefaultsThatThePlatformSupports(t *testing.T) {
	for _, c := range []struct{ platform, machine, want string }{
		{"kvm", "q35", "<stimer <genid> rx_queue_size <metadata_cache>"},
		{"qemu", "pc-i440fx-2.10", "<genid> rx_queue_size <metadata_cache>"},
		{"qemu", "pc-i440fx-2.4", "rx_queue_size <metadata_cache>"},
		{"arm", "virt", "rx_queue_size <metadata_cache>"},
	} {
		g := newWindowsGuest()
		g.Properties = map[string]string{propMachineType: c.machine}
		text, err := domainXML(g, testPlatforms[c.platform], testPlace)
		for _, part := range []string{"<stimer", "<genid>", "rx_queue_size", "<metadata_cache>", "<shares>"} {
			if want := strings.Contains(c.want, part); err != nil || strings.Contains(text, part) != want {
				t.Errorf("%+v: want %s: %v; error: %v", c, part, want, err)
			}
		}
	}
}

// A migrating guest leaves its host's default weight behind, but takes that of its flavor along.
func TestDropDefaultWeight_KeepsTheFlavorsShares(t *testing.T) {
	for _, flavors := range []int64{0, 50} {
		g := newWindowsGuest()
		g.Tuning.CPU.Shares = flavors
		text, err := domainXML(g, testPlatforms["kvm"], testPlace)
		var dom libvirtxml.Domain
		if err == nil {
			err = dom.Unmarshal(text)
		}
		if err == nil {
			dom.Metadata.XML, err = restampWhole(dom.Metadata.XML, g.Stamp)
		}
		if err != nil {
			t.Fatal(err)
		}
		dom.CPUTune = cpuTune(cluster.CPUTuning{Shares: 50})
		if dropDefaultWeight(&dom); (dom.CPUTune.Shares != nil) != (flavors != 0) {
			t.Errorf("with quota:cpu_shares=%d the shares are %v", flavors, dom.CPUTune.Shares)
		}
	}
}

func TestCPUWeight_StaysWithinTheKernelsLimits(t *testing.T) {
	if got := fmt.Sprint(cpuWeight(4, false), cpuWeight(128, false), cpuWeight(4, true), cpuWeight(288, true)); got != "400 10000 4096 262144" {
		t.Errorf("the weights are %s", got)
	}
}

// The program that writes a replica may fill a root disk with subclusters completely.
func TestJail_HasRoomForAFullDiskWithSubclusters(t *testing.T) {
	testenv.NeedPrograms(t, "qemu-img")
	base := filepath.Join(t.TempDir(), "base")
	if err := disk.CreateRaw(base, mib); err != nil {
		t.Fatal(err)
	}
	for _, size := range []int64{gib, disk.MaxSize} {
		path := fmt.Sprint(base, size)
		if err := disk.CreateSubclusterOverlay(t.Context(), path, base, disk.Raw, size); err != nil {
			t.Fatal(err)
		}
		j, err := jail{uid: -1}.forFile(t.Context(), path, disk.QCOW2)
		if err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command("qemu-img", "measure", "-O", "qcow2", "-o", "extended_l2=on,cluster_size=128k", "--size", fmt.Sprint(size)).Output()
		var required, full int64
		if err == nil {
			_, err = fmt.Sscanf(string(out), "required size: %d\nfully allocated size: %d", &required, &full)
		}
		if err != nil || full > j.most {
			t.Errorf("a full file has %d bytes, and the limit is %d: %v", full, j.most, err)
		}
	}
}
