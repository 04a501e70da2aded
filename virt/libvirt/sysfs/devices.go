package sysfs

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

const (
	pciDevices = "sys/bus/pci/devices"
	usbDevices = "sys/bus/usb/devices"

	// These begin the class codes of the PCI specification.
	classStorage = "01"
	classNetwork = "02"
	classDisplay = "03"
	classBridge  = "0604"
	classUSB     = "0c03"

	maxText = 120
)

// classNames name the base classes that a guest can have. The others belong to the chipset and the CPUs.
var classNames = map[string]string{
	"00": "Device", classStorage: "Storage controller", classNetwork: "Network controller", classDisplay: "Display controller",
	"04": "Multimedia controller", "05": "Memory controller", "07": "Communication controller", "09": "Input controller",
	"0b": "Processor", "0c": "Serial bus controller", "0d": "Wireless controller", "10": "Encryption controller",
	"11": "Signal processor", "12": "Accelerator", "40": "Coprocessor", "ff": "Device",
}

// function is a PCI function.
type function struct {
	cluster.HostDevice
	class string
	unit  string // is the same for the functions that go to a guest together

	bootDisplay bool
}

func (f *function) listed() bool { return f.className() != "" }

func (f *function) className() string {
	if f.isNVSwitch() {
		return "NVSwitch"
	}
	return classNames[f.class[:2]]
}

func (h Host) devices() []cluster.HostDevice {
	users := h.users()
	all := append(h.pci(users), h.usb(users)...)
	slices.SortFunc(all, func(a, b cluster.HostDevice) int { return cmp.Compare(a.Address, b.Address) })
	return all[:min(len(all), cluster.MaxHostDevices)]
}

func (h Host) pci(users []user) (all []cluster.HostDevice) {
	var functions []*function
	for _, dir := range h.glob(pciDevices, "*") {
		if f := h.function(dir, users); len(f.class) == 6 && !strings.HasPrefix(f.class, classBridge) { // VFIO allows bridges in a group.
			functions = append(functions, f)
		}
	}
	joinGPUFunctions(functions)
	h.addVGPUTypes(functions)
	h.addGPUProblems(functions)
	for _, f := range functions {
		if !f.listed() {
			continue
		}
		d := f.HostDevice
		d.Storage = strings.HasPrefix(f.class, classStorage) || strings.HasPrefix(f.class, classUSB) // Disks may be plugged into it.
		for _, other := range functions {
			if other.unit != f.unit || other == f {
				continue
			}
			d.Storage = d.Storage || strings.HasPrefix(other.class, classStorage)
			if d.Companions = append(d.Companions, other.Address); d.Problem == "" && other.Problem != "" {
				d.Problem = fmt.Sprintf("it cannot be separated from %s, and %s", other.Address, other.Problem)
			}
		}
		if slices.ContainsFunc(functions, func(other *function) bool { return other.bootDisplay && other.unit == f.unit }) {
			d.Problem = cmp.Or(d.Problem, cluster.ProblemBootDisplay)
		}
		all = append(all, d)
	}
	return all
}

func (h Host) function(dir string, users []user) *function {
	hex := func(name string) string { return strings.TrimPrefix(read(dir, name), "0x") }
	f := &function{class: hex("class"), HostDevice: cluster.HostDevice{
		Address: filepath.Base(dir), ID: hex("vendor") + ":" + hex("device"), Parent: linked(dir, "physfn"),
		Cell: number(read(dir, "numa_node"), -1), Group: number(linked(dir, "iommu_group"), -1),
	}}
	if len(f.class) != 6 {
		return f
	}
	f.Name, f.Network = cmp.Or(h.databaseName(f.Address), f.className()), strings.HasPrefix(f.class, classNetwork)
	f.unit, f.Types = strconv.Itoa(f.Group), mediatedTypes(dir)
	switch {
	case f.Group < 0:
		f.unit, f.Problem = f.Address, "the host has no IOMMU: turn on VT-d or AMD-Vi in its firmware, and boot with intel_iommu=on"
	case !f.listed():
		f.Problem = "that is part of the chipset"
	default:
		f.Problem = inUse(dir, users)
	}
	if f.Problem == "" && number(read(dir, "sriov_numvfs"), 0) > 0 {
		f.Problem = "the function is divided into virtual functions"
	}
	if nics, _ := filepath.Glob(filepath.Join(dir, "physfn/net/*")); f.Problem == "" && len(nics) == 1 && !isUp(nics[0]) {
		f.Problem = "the network interface " + filepath.Base(nics[0]) + " of its physical function is down" // libvirt refuses that.
	}
	return f
}

// joinGPUFunctions puts the functions of a display controller's slot, and their groups, into one unit.
func joinGPUFunctions(functions []*function) {
	for _, gpu := range functions {
		if !strings.HasPrefix(gpu.class, classDisplay) || gpu.Parent != "" {
			continue
		}
		slot := gpu.Address[:len(gpu.Address)-1]
		for _, f := range functions {
			if unit := f.unit; strings.HasPrefix(f.Address, slot) && f.Parent == "" && f.listed() && unit != gpu.unit {
				for _, member := range functions {
					if member.unit == unit {
						member.unit = gpu.unit
					}
				}
			}
		}
	}
}

// databaseName returns the name that udev has found in its hardware database, or "".
func (h Host) databaseName(address string) string {
	var vendor, model string
	for line := range strings.Lines(read(h.path("run/udev/data"), "+pci:"+address)) {
		if name, ok := strings.CutPrefix(line, "E:ID_VENDOR_FROM_DATABASE="); ok {
			vendor = name
		} else if name, ok := strings.CutPrefix(line, "E:ID_MODEL_FROM_DATABASE="); ok {
			model = name
		}
	}
	if model == "" {
		return ""
	}
	return printable(vendor + " " + model)
}

// printable makes one short line of a text that a device chooses.
func printable(text string) string {
	words := strings.FieldsFunc(strings.ToValidUTF8(text, ""), func(r rune) bool { return !unicode.IsPrint(r) || r == ' ' })
	runes := []rune(strings.Join(words, " "))
	return string(runes[:min(len(runes), maxText)])
}

func (h Host) usb(users []user) (all []cluster.HostDevice) {
	const hub = "09"
	for _, dir := range h.glob(usbDevices, "[0-9]*-*") {
		if vendor := read(dir, "idVendor"); vendor != "" && read(dir, "bDeviceClass") != hub { // An interface has no vendor.
			all = append(all, cluster.HostDevice{
				Address: cluster.USBPrefix + filepath.Base(dir), ID: vendor + ":" + read(dir, "idProduct"), Cell: -1, Group: -1,
				Name: cmp.Or(printable(read(dir, "manufacturer")+" "+read(dir, "product")), "USB device"), Problem: inUse(dir, users),
				Controller: controllerOf(dir), Storage: isUSBStorage(dir),
			})
		}
	}
	return all
}

// isUSBStorage reports whether a USB device has an interface of the mass storage class.
func isUSBStorage(dir string) bool {
	const massStorage = "08"
	interfaces, _ := filepath.Glob(filepath.Join(dir, "*:*"))
	return slices.ContainsFunc(interfaces, func(path string) bool { return read(path, "bInterfaceClass") == massStorage })
}

// controllerOf returns the name of the device that has the root hub above a USB device.
func controllerOf(dir string) string {
	path, _ := filepath.EvalSymlinks(dir)
	if m := rootHub.FindStringSubmatch(path); m != nil {
		return m[1]
	}
	return ""
}

var rootHub = lazyregexp.New(`/([^/]+)/usb\d+/`)

// USBNumbers returns the bus and the number of the device in a USB port. The number changes whenever
// the device is plugged in.
func (h Host) USBNumbers(address string) (bus, device uint) {
	dir := h.path(usbDevices, strings.TrimPrefix(address, cluster.USBPrefix))
	return uint(number(read(dir, "busnum"), 0)), uint(number(read(dir, "devnum"), 0))
}

// Driver returns the name of the driver of a PCI function, or "".
func (h Host) Driver(address string) string { return linked(h.path(pciDevices, address), "driver") }

// MemoryBytes returns the total size of a PCI function's memory regions (BARs).
func (h Host) MemoryBytes(address string) (sum uint64) {
	const bars, memory = 6, 0x200 // IORESOURCE_MEM
	lines := strings.Split(read(h.path(pciDevices, address), "resource"), "\n")
	for _, line := range lines[:min(len(lines), bars)] {
		var start, end, flags uint64
		if n, _ := fmt.Sscanf(line, "0x%x 0x%x 0x%x", &start, &end, &flags); n == 3 && flags&memory != 0 {
			sum += end - start + 1
		}
	}
	return sum
}

func mediatedTypes(device string) (types []cluster.MediatedType) {
	all, _ := os.ReadDir(filepath.Join(device, "mdev_supported_types"))
	for _, t := range all {
		dir := filepath.Join(device, "mdev_supported_types", t.Name())
		existing, _ := os.ReadDir(filepath.Join(dir, "devices"))
		types = append(types, cluster.MediatedType{
			Name: t.Name(), Count: len(existing) + number(read(dir, "available_instances"), 0),
			Profile: printable(read(dir, "name")), PerCard: match(maxInstance, read(dir, "description")),
		})
	}
	return types
}

// CreateMediated creates a mediated device on a PCI function, unless one with that UUID exists.
func (h Host) CreateMediated(address, kind, uuid string) error {
	if h.IsVGPUFunction(address) {
		return h.createVGPU(address, kind, uuid)
	}
	if _, err := os.Lstat(h.path("sys/bus/mdev/devices", uuid)); err == nil {
		return nil
	}
	return os.WriteFile(h.path(pciDevices, address, "mdev_supported_types", kind, "create"), []byte(uuid), 0o200)
}

// Mediated returns the UUIDs of all mediated devices.
func (h Host) Mediated() (uuids []string) {
	for _, dir := range h.glob("sys/bus/mdev/devices/*") {
		uuids = append(uuids, filepath.Base(dir))
	}
	return slices.AppendSeq(uuids, maps.Values(h.vgpus()))
}

// RemoveMediated removes a mediated device that no guest has open.
func (h Host) RemoveMediated(uuid string) error {
	for address, has := range h.vgpus() {
		if has == uuid {
			return h.clearVGPU(address)
		}
	}
	return os.WriteFile(h.path("sys/bus/mdev/devices", uuid, "remove"), []byte("1"), 0o200)
}
