package cluster

import (
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// The limits of a node's inventory.
const (
	MaxHostCells   = 64
	MaxHostDevices = 1024
)

// HostInventory is the hardware that a node can dedicate to single instances.
// Copies of a node share its slices: replace them, never write into them.
type HostInventory struct {
	Cells   []HostCell   `json:"cells,omitempty"`
	Devices []HostDevice `json:"devices,omitempty"` // sorted by address
}

// HostCell is one NUMA node of a host.
type HostCell struct {
	ID        int        `json:"id"`
	Socket    int        `json:"socket,omitempty"`
	MemoryMiB int64      `json:"memory_mib"`       // that guests can have in ordinary pages
	Shared    CPUSet     `json:"shared,omitempty"` // the CPUs of guests without dedicated ones
	Cores     []HostCore `json:"cores,omitempty"`  // the CPUs that can be dedicated
	Pages     []PagePool `json:"pages,omitempty"`  // sorted by size
}

// HostCore is the CPUs of one physical core that can be dedicated.
type HostCore struct {
	CPUs    CPUSet `json:"cpus"`
	Partial bool   `json:"partial,omitempty"` // the core has other threads, too
}

// PagePool is the huge pages of one size in a cell.
type PagePool struct {
	SizeKiB int64 `json:"size_kib"`
	Count   int64 `json:"count"`
}

// USBPrefix begins the address of a USB device, which is that of its port: usb-1-2.3.
const USBPrefix = "usb-"

// HostDevice is a PCI function or a USB device of a host.
type HostDevice struct {
	Address string `json:"address"` // 0000:41:00.0, or see USBPrefix
	ID      string `json:"id"`      // vendor and product: 10de:2236
	Name    string `json:"name,omitempty"`
	Cell    int    `json:"cell"`             // -1: unknown
	Group   int    `json:"group"`            // its IOMMU group; -1: none
	Parent  string `json:"parent,omitempty"` // the physical function of a virtual function
	Network bool   `json:"network,omitempty"`

	// Storage means that the device or one of its companions can keep a guest's data. See DeviceData.
	Storage bool `json:"storage,omitempty"`

	Controller string `json:"controller,omitempty"` // the PCI function that a USB device is connected to

	// Companions go to the same guest: the rest of its IOMMU group, and a GPU's other functions.
	Companions []string `json:"companions,omitempty"`

	Types   []MediatedType `json:"types,omitempty"`
	Problem string         `json:"problem,omitempty"` // why it cannot be passed through; "": it can
}

// MediatedType is a kind of mediated device, such as a virtual GPU, that a device can be split into.
type MediatedType struct {
	Name  string `json:"name"`
	Count int    `json:"count"` // those that exist, and those that can be added

	Profile  string `json:"profile,omitempty"`  // the vendor's name, such as NVIDIA L40S-4Q
	PerCard  int    `json:"per_card,omitempty"` // the most on all functions of the card; 0: unknown
	Function bool   `json:"function,omitempty"` // the virtual function itself becomes the vGPU
}

// Device finds a device by its address.
func (h *HostInventory) Device(address string) (*HostDevice, bool) {
	i, ok := slices.BinarySearchFunc(h.Devices, address, func(d HostDevice, a string) int { return strings.Compare(d.Address, a) })
	if !ok {
		return nil, false
	}
	return &h.Devices[i], true
}

// Cell finds a cell by its ID.
func (h *HostInventory) Cell(id int) (*HostCell, bool) {
	i := slices.IndexFunc(h.Cells, func(c HostCell) bool { return c.ID == id })
	if i < 0 {
		return nil, false
	}
	return &h.Cells[i], true
}

// SharedCPUs returns the CPUs of guests without dedicated ones.
func (h *HostInventory) SharedCPUs() (all CPUSet) {
	for i := range h.Cells {
		all = append(all, h.Cells[i].Shared...)
	}
	slices.Sort(all)
	return all
}

// DedicatedCPUs returns the CPUs of a cell that can be dedicated.
func (c *HostCell) DedicatedCPUs() (all CPUSet) {
	for _, core := range c.Cores {
		all = append(all, core.CPUs...)
	}
	slices.Sort(all)
	return all
}

// HugeMiB returns the memory in a cell's huge pages.
func (c *HostCell) HugeMiB() (sum int64) {
	for _, p := range c.Pages {
		sum += p.SizeKiB * p.Count >> 10
	}
	return sum
}

// mediatedCount returns how many mediated devices of a type the device can have.
func (d *HostDevice) mediatedCount(name string) int { return d.mediatedType(name).Count }

var deviceAddressSyntax = lazyregexp.New(`^([0-9a-f]{4,8}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]|` + USBPrefix + `[0-9]{1,3}-[0-9.]{1,30})$`)

func (h *HostInventory) check() *Error {
	if err := firstOf(
		checkAmount("The number of the node's NUMA cells", int64(len(h.Cells)), 0, MaxHostCells),
		checkAmount("The number of the node's devices", int64(len(h.Devices)), 0, MaxHostDevices),
	); err != nil {
		return err
	}
	for i := range h.Cells {
		for _, p := range h.Cells[i].Pages {
			if err := firstOf(checkAmount("The size of a huge page", p.SizeKiB, 1, maxAmount),
				checkAmount("The number of huge pages", p.Count, 0, maxAmount)); err != nil {
				return err
			}
		}
	}
	for i := range h.Devices {
		d := &h.Devices[i]
		if !deviceAddressSyntax.MatchString(d.Address) || i > 0 && h.Devices[i-1].Address >= d.Address {
			return Errorf(Invalid, "The device address %.64q is malformed or out of order", d.Address)
		}
		if err := firstOf(checkText("A device's ID", d.ID), checkText("A device's name", d.Name), checkText("A device's problem", d.Problem)); err != nil {
			return err
		}
	}
	return nil
}
