package libvirt

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
)

// guestWithClaim has two pinned cells, huge pages, a GPU with its audio, a virtual GPU and a USB device.
func guestWithClaim() virt.Guest {
	g := testGuest()
	g.VCPUs, g.MemoryMiB = 2, 512
	g.Claim = &cluster.HardwareClaim{PageKiB: 2048, Emulator: cluster.CPUSet{9},
		Cells: []cluster.ClaimedCell{
			{GuestCell: cluster.GuestCell{VCPUs: cluster.CPUSet{0}, MemoryMiB: 256}, Host: 1, Pins: []int{8}},
			{GuestCell: cluster.GuestCell{VCPUs: cluster.CPUSet{1}, MemoryMiB: 256}, Host: 0, Pins: []int{2}},
		},
		Devices: []cluster.ClaimedDevice{
			{Address: "0000:41:00.0", Companions: []string{"0000:41:00.1"}}, {Address: "0000:42:00.0", Type: "nvidia-222"}, {Address: "usb-1-2", ID: "046d:c52b"},
		},
	}
	g.Pinning = virt.PinningOf(g.Claim, &cluster.Node{})
	return g
}

func TestDomainXML_HasTheClaim(t *testing.T) {
	text, err := domainXML(guestWithClaim(), testPlatforms["kvm"], testPlace)
	for _, want := range []string{
		`<vcpupin vcpu="0" cpuset="8">`, `<vcpupin vcpu="1" cpuset="2">`, `<emulatorpin cpuset="9">`, `<memnode cellid="0" mode="strict" nodeset="1">`,
		`<page size="2048" unit="KiB">`, `sockets="2"`, `bus="0x41" slot="0x00" function="0x1"`, `type="mdev"`, `<vendor id="0x046d">`,
	} {
		if err != nil || !strings.Contains(text, want) {
			t.Fatalf("%s is missing (%v):\n%s", want, err, text)
		}
	}
	testenv.NeedPrograms(t, "virt-xml-validate", "xmllint")
	// libvirtxml writes a USB product before its vendor. libvirt reads either order, but its schema has only the other.
	text = regexp.MustCompile(`(<product id=.*\n)(.*<vendor id=.*\n)`).ReplaceAllString(text, "$2$1")
	file := filepath.Join(t.TempDir(), "domain.xml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command("virt-xml-validate", file, "domain").CombinedOutput(); err != nil {
		t.Errorf("libvirt's schema refuses it: %s", out)
	}
}

// A BAR must fit into the firmware's window at its own alignment, and the window into the guest's addresses.
func TestAddressSpace_HasRoomForLargeBARs(t *testing.T) {
	for _, c := range []struct {
		barsGiB  uint64
		hostBits int
		want     addressSpace
	}{{0, 46, addressSpace{}}, {1, 46, addressSpace{32 << 10, 39}}, {129, 46, addressSpace{512 << 10, 41}}, {129, 39, addressSpace{512 << 10, 39}}} {
		if got := newAddressSpace(c.barsGiB<<30, 16<<10, c.hostBits); got != c.want {
			t.Errorf("%d GiB on a host with %d bits: %+v, want %+v", c.barsGiB, c.hostBits, got, c.want)
		}
	}
}
