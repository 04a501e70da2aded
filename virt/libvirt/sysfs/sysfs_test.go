package sysfs

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// tree returns a host with files given as "path=content", and links given as "path>target".
func tree(t *testing.T, entries ...string) Host {
	t.Helper()
	h := Host{Root: t.TempDir(), VGPUDir: t.TempDir()}
	for _, entry := range entries {
		i := strings.IndexAny(entry, "=>")
		path, rest := h.path(entry[:i]), entry[i+1:]
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if err == nil && entry[i] == '=' {
			err = os.WriteFile(path, []byte(rest+"\n"), 0o644)
		} else if err == nil {
			err = os.Symlink(h.path(rest), path)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return h
}

// pciFunction describes a function in an IOMMU group, or with -1 in none. more are entries below it.
func pciFunction(address, class string, group int, more ...string) []string {
	dir := pciDevices + "/" + address + "/"
	entries := []string{dir + "class=0x" + class, dir + "vendor=0x10de", dir + "device=0x2236", dir + "numa_node=1"}
	if group >= 0 {
		entries = append(entries, fmt.Sprint(dir, "iommu_group>sys/kernel/iommu_groups/", group))
	}
	for _, entry := range more {
		entries = append(entries, dir+entry)
	}
	return entries
}

func TestInventory_GroupsDevicesAndSaysWhyNot(t *testing.T) {
	var entries []string
	for _, f := range [][]string{
		pciFunction("0000:01:00.0", "030000", 1), pciFunction("0000:01:00.1", "040300", 2), pciFunction("0000:00:01.0", "060400", 1),
		pciFunction("0000:02:00.0", "020000", 3, "net/uplink0/master>sys/class/net/br0"), pciFunction("0000:02:00.1", "020000", 3),
		pciFunction("0000:03:00.0", "010802", 4, "nvme/nvme0c0n1/size=1"),
		pciFunction("0000:04:00.0", "120000", -1),
		pciFunction("0000:05:00.0", "020000", 5, "sriov_numvfs=1", "net/pf0/flags=0x1002"), pciFunction("0000:05:10.0", "020000", 6, "physfn>"+pciDevices+"/0000:05:00.0"),
		pciFunction("0000:07:00.0", "020000", 8, "net/routed0/flags=0x1003"),
		pciFunction("0000:06:00.0", "0c0330", 7), pciFunction("0000:06:00.1", "060100", 7),
	} {
		entries = append(entries, f...)
	}
	h := tree(t, append(entries, "sys/class/net/uplink0>"+pciDevices+"/0000:02:00.0/net/uplink0", "sys/block/nvme0c0n1>"+pciDevices+"/0000:03:00.0/nvme/nvme0c0n1",
		"sys/class/net/routed0>"+pciDevices+"/0000:07:00.0/net/routed0",
		usbDevices+"/1-2/idVendor=046d", usbDevices+"/1-2/idProduct=c52b", usbDevices+"/1-2/product=Key\x1b[2J\nboard",
		usbDevices+"/1-1/idVendor=1d6b", usbDevices+"/1-1/bDeviceClass=09")...)
	var got strings.Builder
	for _, d := range h.Inventory().Devices {
		fmt.Fprintln(&got, strings.TrimSpace(fmt.Sprint(d.Address, " ", d.Name, " ", d.Companions, d.Parent, " ", d.Problem)))
	}
	const want = `0000:01:00.0 Display controller [0000:01:00.1]
0000:01:00.1 Multimedia controller [0000:01:00.0]
0000:02:00.0 Network controller [0000:02:00.1] the host uses the network interface uplink0
0000:02:00.1 Network controller [0000:02:00.0] it cannot be separated from 0000:02:00.0, and the host uses the network interface uplink0
0000:03:00.0 Storage controller [] the host may use the disk nvme0n1, which cannot be examined
0000:04:00.0 Accelerator [] the host has no IOMMU: turn on VT-d or AMD-Vi in its firmware, and boot with intel_iommu=on
0000:05:00.0 Network controller [] the function is divided into virtual functions
0000:05:10.0 Network controller []0000:05:00.0 the network interface pf0 of its physical function is down
0000:06:00.0 Serial bus controller [0000:06:00.1] it cannot be separated from 0000:06:00.1, and that is part of the chipset
0000:07:00.0 Network controller [] the host may use the network interface routed0, which is up
usb-1-2 Key [2J board []
`
	if got.String() != want {
		t.Errorf("the devices are:\n%s\nwant:\n%s", &got, want)
	}
}

func TestInventory_KnowsWhichDevicesKeepData(t *testing.T) {
	h := tree(t, slices.Concat(
		pciFunction("0000:01:00.0", "030000", 1), pciFunction("0000:01:00.2", "0c0330", 1), // a GPU with a USB-C port
		pciFunction("0000:02:00.0", "010802", 2), pciFunction("0000:02:00.1", "020000", 2),
		[]string{
			usbDevices + "/1-1/idVendor=0781", usbDevices + "/1-1/1-1:1.0/bInterfaceClass=08",
			usbDevices + "/1-2/idVendor=046d", usbDevices + "/1-2/1-2:1.0/bInterfaceClass=03",
		})...)
	var got []string
	for _, d := range h.Inventory().Devices {
		if d.Storage {
			got = append(got, d.Address)
		}
	}
	if want := []string{"0000:01:00.2", "0000:02:00.0", "0000:02:00.1", "usb-1-1"}; !slices.Equal(got, want) {
		t.Errorf("the storage devices are %v, want %v", got, want)
	}
}

func TestInventory_ReadsCells(t *testing.T) {
	const cpu, node = "sys/devices/system/cpu/", "sys/devices/system/node/"
	h := tree(t, cpu+"online=0-4", cpu+"cpu0/topology/thread_siblings_list=0,2", cpu+"cpu1/topology/thread_siblings_list=1,3",
		cpu+"cpu4/topology/physical_package_id=1", node+"node2/cpulist=0-3", node+"node10/cpulist=4-5",
		node+"node2/meminfo=Node 2 MemTotal:  4194304 kB",
		node+"node2/hugepages/hugepages-2048kB/nr_hugepages=520", node+"node2/hugepages/hugepages-2048kB/surplus_hugepages=8",
		node+"node2/hugepages/hugepages-1048576kB/nr_hugepages=0")
	const want = "[{2 0 3072  [{0,2 false} {1,3 false}] [{2048 512}]} {10 1 0  [{4 false}] []}]"
	if got := fmt.Sprint(h.Inventory().Cells); got != want {
		t.Errorf("the cells are %s, want %s", got, want)
	}
}

func TestMediated_CountsExistingAndAvailableDevices(t *testing.T) {
	const kind = "mdev_supported_types/nvidia-222/"
	h := tree(t, append(pciFunction("0000:01:00.0", "030200", 1, kind+"available_instances=3", kind+"devices/old=", kind+"create="),
		"sys/bus/mdev/devices/old/remove=")...)
	if got := fmt.Sprint(h.Inventory().Devices[0].Types, h.Mediated()); got != "[{nvidia-222 4  0 false}] [old]" {
		t.Errorf("the types and devices are %s", got)
	}
	for uuid, want := range map[string]bool{"old": false, "new": true} {
		err := h.CreateMediated("0000:01:00.0", "nvidia-222", uuid)
		if asked := read(h.path(pciDevices, "0000:01:00.0", kind), "create") == uuid; err != nil || asked != want {
			t.Errorf("the kernel was asked to create %s: %t (%v)", uuid, asked, err)
		}
	}
}
