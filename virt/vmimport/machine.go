package vmimport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/kilonova/kilonova/virt"
)

// ErrChanged means that the data which was read from a machine may be inconsistent.
var ErrChanged = errors.New("started or changed at its source during the import")

// Machine describes a virtual machine at its source.
type Machine struct {
	ID   string // the same each time that this machine is read
	Name string

	VCPUs, CoresPerSocket, MemoryMiB int64

	UEFI, SecureBoot, TPM bool
	Windows               bool
	Running               bool // or suspended

	// Autostart names the setting by which the machine starts with its host. It is empty if there is
	// none, or if the source does not say.
	Autostart string

	Platform

	Disks []Disk // the boot disk is the first
	NICs  []NIC

	Refusals []string // why it cannot be imported
	Warnings []string // what it loses

	// PassedOver names the settings that its reader neither understands nor knows to be harmless.
	PassedOver []string

	// Unchanged returns ErrChanged if the machine has run or changed since it was described. It is nil
	// if the disks' readers notice that.
	Unchanged func(context.Context) error

	// Live is nil if the machine cannot be read while it runs.
	Live func(LiveOptions) Live
}

// Platform is what a guest sees of its mainboard. A field is zero if the source does not give it.
type Platform struct {
	Chipset        string // I440FX, Q35, or the name of one that QEMU does not have
	ThreadsPerCore int64
	UUID, Serial   string // of the system, in SMBIOS
	LocalClock     bool   // the hardware clock has local time

	BootDisks  int      // how many of the first disks the firmware tries, in their order
	BootsFirst []string // the other devices that it tries before any disk

	UEFIVariables, TPMState string // where the source keeps them
	firmware                firmwareFiles

	converted bool // a conversion keeps the names of its NICs and disks in the guest
}

// The chipsets of sources. The first two are values of hw_machine_type.
const (
	I440FX        = "pc"
	Q35           = "q35"
	VMwareChipset = "VMware's 440BX"
)

// Disk is a disk of a Machine.
type Disk struct {
	Name       string
	Origin     string // the file or volume that is read, for people; empty if there is none
	Controller Controller
	Bytes      int64
	Version    string // changes when the content does

	Serial, WWN                      string
	NoID                             bool  // the guest is known to see neither
	SectorBytes, PhysicalSectorBytes int64 // 0 means 512

	// Open is nil for a disk without data.
	Open func(context.Context) (*Content, error)

	// These are set if the source is a local one.
	file      file  // that holds the data
	fileBytes int64 // of that file; 0 if a VMDK descriptor stands for it
	raw       bool  // the file has no header that gives the disk's size
	inUse     bool  // a running machine has it open
}

// Blank is the Version of a disk for which its source has no data.
const Blank = "blank"

// Controller is the kind of device that a disk is connected to.
type Controller string

// The controllers that sources use. The names of those that QEMU has are values of hw_disk_bus or
// hw_scsi_model.
const (
	VirtioBlock Controller = "virtio"
	SATA        Controller = "sata"
	IDE         Controller = "ide"
	USB         Controller = "usb"
	VirtioSCSI  Controller = "virtio-scsi"
	PVSCSI      Controller = "vmpvscsi"
	LSISAS      Controller = "lsisas1068"
	MegaRAID    Controller = "lsisas1078"
	LSI895      Controller = "lsilogic"
	LSIParallel Controller = "LSI Logic Parallel" // VMware's, which is another chip than LSI895
	BusLogic    Controller = "BusLogic"
	NVMe        Controller = "NVMe"
	XenBlock    Controller = "Xen's block device"
)

// NIC is a network interface of a Machine.
type NIC struct {
	MAC      string // empty if the source does not say
	Model    string // as the source names it
	Network  string // differs for networks that differ; see SeparateNetworks
	Slot     string // its place on the PCI bus, as the source writes it
	LinkDown bool

	// NetworkID tells networks of one name apart, if the source can have such. ShortNetwork is the
	// name without its port group, VLAN or ID, and empty if it has none.
	NetworkID, ShortNetwork string

	// Name is what Linux calls it for its slot, if that is known. Some versions of the source give OtherName.
	Name, OtherName string
}

// Content is the data of a disk as its guest sees it. Its reader is safe for concurrent use.
type Content struct {
	io.ReaderAt
	Data  []virt.Extent // the ranges that may hold data, ascending
	Close func() error

	held Extents // where the target may have data; see Differing
}

// Refuse adds a reason why the machine cannot be imported.
func (m *Machine) Refuse(format string, args ...any) {
	m.Refusals = append(m.Refusals, fmt.Sprintf(format, args...))
}

const refusalRunning = "It is running or suspended. Shut it down first."

// Importable reports whether nothing is against the machine's import once it is shut down.
func (m *Machine) Importable() bool {
	return !slices.ContainsFunc(m.Refusals, func(r string) bool { return r != refusalRunning })
}

// Warn notes something that the machine loses.
func (m *Machine) Warn(format string, args ...any) {
	m.Warnings = append(m.Warnings, fmt.Sprintf(format, args...))
}

// addDisk adds a disk, or refuses the machine if it could not be found.
func (m *Machine) addDisk(name string, controller Controller, d Disk, err error) {
	if err != nil {
		m.Refuse("Disk %s cannot be read: %v.", name, err)
	}
	// Disks from different folders or storages can have the same name, by which their copies are found.
	if i := slices.IndexFunc(m.Disks, func(other Disk) bool { return other.file.same(d.file) }); i >= 0 && d.file.path != "" {
		m.Refuse("Disks %s and %s are both found in %s. Give each a file of its own, and name that in the descriptor.", m.Disks[i].Name, name, d.Origin)
	}
	m.Running = m.Running || d.inUse
	d.Name, d.Controller = name, controller
	m.Disks = append(m.Disks, d)
}
