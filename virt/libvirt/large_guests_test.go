package libvirt

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

func TestLargeGuest_GetsWiderAddressesAndInterrupts(t *testing.T) {
	for _, c := range []struct {
		gib, vcpus  int
		machine     string
		bits        uint
		iommu, fail bool
	}{
		{gib: 960, vcpus: 255, machine: "q35"},
		{gib: 992, vcpus: 8, machine: "q35", bits: 42},
		{gib: 4096, vcpus: 256, machine: "q35", bits: 43, iommu: true},
		{gib: 8, vcpus: 256, machine: "pc", fail: true},
	} {
		dom := libvirtxml.Domain{
			VCPU: &libvirtxml.DomainVCPU{Value: uint(c.vcpus)}, OS: &libvirtxml.DomainOS{Type: &libvirtxml.DomainOSType{Machine: c.machine}},
			CPU: &libvirtxml.DomainCPU{}, Features: &libvirtxml.DomainFeatureList{}, Devices: &libvirtxml.DomainDeviceList{},
		}
		err := addLargeGuest(&dom, virt.Guest{MemoryMiB: int64(c.gib) << 10}, platform{arch: "x86_64", domainType: string(KVM), hostBits: 46})
		var bits uint
		if dom.CPU.MaxPhysAddr != nil {
			bits = dom.CPU.MaxPhysAddr.Bits
		}
		if bits != c.bits || (dom.Devices.IOMMUs != nil) != c.iommu || (err != nil) != c.fail {
			t.Errorf("%+v: got %d bits, the IOMMU %v and %v", c, bits, dom.Devices.IOMMUs, err)
		}
	}
}

func TestAIOLimit_IsRaisedButNeverLowered(t *testing.T) {
	file := filepath.Join(t.TempDir(), "aio-max-nr")
	for before, want := range map[string]string{"65536\n": "4194304", "99999999\n": "99999999"} {
		if err := os.WriteFile(file, []byte(before), 0o644); err != nil {
			t.Fatal(err)
		}
		err := raiseAIOLimit(file)
		if after, _ := os.ReadFile(file); err != nil || strings.TrimSpace(string(after)) != want {
			t.Errorf("%q became %q: %v", before, after, err)
		}
	}
}

// QEMU ignores an emulated width if the guest has the host's whole CPU.
func TestAddressBits_AreALimitWithTheHostsCPU(t *testing.T) {
	for _, c := range []struct {
		mode    string
		libvirt uint64
		want    libvirtxml.DomainCPUMaxPhysAddr
		option  bool
	}{
		{"host-model", 9_000_000, libvirtxml.DomainCPUMaxPhysAddr{Mode: "emulate", Bits: 39}, false},
		{"host-passthrough", 11_003_000, libvirtxml.DomainCPUMaxPhysAddr{Mode: "passthrough", Limit: 39}, false},
		{"maximum", 11_003_000, libvirtxml.DomainCPUMaxPhysAddr{Mode: "passthrough", Limit: 39}, false},
		{"host-passthrough", 9_000_000, libvirtxml.DomainCPUMaxPhysAddr{Mode: "passthrough"}, true},
	} {
		dom := libvirtxml.Domain{CPU: &libvirtxml.DomainCPU{Mode: c.mode}, OS: &libvirtxml.DomainOS{Firmware: "efi"}}
		addressSpace{windowMiB: 64 << 10, bits: 39}.addTo(&dom, platform{arch: "x86_64", domainType: string(KVM), libvirt: c.libvirt})
		text, _ := dom.Marshal()
		if *dom.CPU.MaxPhysAddr != c.want || strings.Contains(text, "host-phys-bits-limit=39") != c.option || !strings.Contains(text, "X-PciMmio64Mb") {
			t.Errorf("%+v: got %s", c, text)
		}
	}
}
