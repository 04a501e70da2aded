package sysfs

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
)

// vgpuFunction has the files of NVIDIA's vendor-specific VFIO framework.
func vgpuFunction(card, current, creatable string, n int) []string {
	return pciFunction(fmt.Sprint(card, n), "030200", n, "physfn>"+pciDevices+"/"+card+"0", "driver>sys/bus/pci/drivers/nvidia",
		currentType+"="+current, creatableTypes+"=ID    : vGPU Name\n"+creatable)
}

// The cards are empty, full, in MIG mode, and one with mediated devices.
func TestInventory_ListsVGPUTypesWithTheirLimits(t *testing.T) {
	const kind = "mdev_supported_types/nvidia-525/"
	h := tree(t, slices.Concat(
		vgpuFunction("0000:01:00.", "0", "944   : NVIDIA RTX6000-Ada-4Q\n950   : NVIDIA RTX6000-Ada-48Q", 4),
		vgpuFunction("0000:02:00.", "950", "", 5), vgpuFunction("0000:02:00.", "0", "", 6),
		vgpuFunction("0000:03:00.", "0", "474   : GRID A100-1-5C", 7),
		pciFunction("0000:04:00.4", "030200", 8, "physfn>"+pciDevices+"/0000:04:00.0", kind+"available_instances=1", kind+"name=NVIDIA RTXA6000-2Q",
			kind+"description=num_heads=4, frl_config=60, framebuffer=2048M, max_resolution=7680x4320, max_instance=24"))...)
	devices := h.Inventory().Devices
	for i, want := range []string{
		"[{nvidia-944 1 NVIDIA RTX6000-Ada-4Q 12 true} {nvidia-950 1 NVIDIA RTX6000-Ada-48Q 1 true}]",
		"[{nvidia-950 1  0 true}]", "[{nvidia-950 1  0 true}]", "[{nvidia-474 1 GRID A100-1-5C 0 true}]", "[{nvidia-525 1 NVIDIA RTXA6000-2Q 24 false}]",
	} {
		if d := devices[i]; fmt.Sprint(d.Types) != want || !strings.Contains(d.Problem, "only as a vGPU") {
			t.Errorf("%+v lacks %s, or can be taken from its driver", d, want)
		}
	}
}

// A function that still has a former owner's type gets the new one, and only the new owner frees it.
func TestMediated_SetsAndClearsTheTypeOfAFunction(t *testing.T) {
	const address = "0000:01:00.4"
	h := tree(t, vgpuFunction("0000:01:00.", "0", "", 4)...)
	check := func(err error, want string) {
		t.Helper()
		if got := fmt.Sprint(read(h.path(pciDevices, address), currentType), h.Mediated()); err != nil || got != want {
			t.Fatalf("it has %s, want %s: %v", got, want, err)
		}
	}
	check(h.CreateMediated(address, "nvidia-950", "old"), "950[old]")
	check(h.CreateMediated(address, "nvidia-944", "new"), "944[new]")
	check(h.RemoveMediated("new"), "0[]")
}

func TestInventory_RefusesGPUsThatTheHostUses(t *testing.T) {
	h := tree(t, slices.Concat(
		pciFunction("0000:01:00.0", "030000", 1, "boot_vga=1"), pciFunction("0000:01:00.1", "040300", 1),
		pciFunction("0000:02:00.0", "030000", 2, "boot_vga=1", "driver>sys/bus/pci/drivers/vfio-pci"),
		pciFunction("0000:03:00.0", "030200", 3, "mdev_supported_types/nvidia-222/devices/a="),
		pciFunction("0000:04:00.0", "030200", 4), pciFunction("0000:05:00.0", "030200", 5),
		pciFunction("0000:06:00.0", "030000", 6, "drm/renderD128/dev=226:128"),
		pciFunction("0000:07:00.0", "068000", 7), pciFunction("0000:08:00.0", "068000", 8, "driver>sys/bus/pci/drivers/nvidia-nvswitch"),
		pciFunction("0000:09:00.0", "068000", 9, "vendor=0x8086"),
		[]string{"proc/7/comm=trainer", "proc/7/fd/9=", "proc/driver/nvidia/gpus/0000:04:00.0/information=Device Minor: \t 10",
			"proc/driver/nvidia/gpus/0000:05:00.0/information=Device Minor: \t 1"})...)
	for fd, file := range []string{"/dev/nvidia10", "/dev/dri/renderD128", "/dev/nvidia-nvswitch0"} {
		if err := os.Symlink(file, h.path("proc/7/fd", fmt.Sprint(fd))); err != nil {
			t.Fatal(err)
		}
	}
	want := []string{"boot display", "boot display", "", "vGPUs", "trainer has /dev/nvidia10 open", "", "renderD128", "", "nvswitch"}
	devices := h.Inventory().Devices
	if len(devices) != len(want) || devices[7].Name != "NVSwitch" {
		t.Fatalf("the devices are %+v", devices)
	}
	for i, d := range devices {
		if !strings.Contains(d.Problem, want[i]) || want[i] == "" && d.Problem != "" {
			t.Errorf("%s has the problem %q, want %q", d.Address, d.Problem, want[i])
		}
	}
}
