package cluster

import (
	"crypto/sha256"
	"fmt"
)

// HardwareVersion selects the defaults of an instance's virtual hardware. An instance gets the latest
// one when it is created and keeps it, so that an upgrade changes no guest's devices.
type HardwareVersion uint32

// HardwareV1 added the defaults in HardwareDefaults. Earlier
// instances have version 0.
const HardwareV1 HardwareVersion = 1

// HardwareV2 added HardwareDefaults.PanicDevice.
const HardwareV2 HardwareVersion = 2

// HardwareV3 added NoSleep, OneSocket and EnlightenedVMCS.
const HardwareV3 HardwareVersion = 3

// HardwareV4 added NestedHyperV and AlignDiscards. A hard reboot gives it to an instance of HardwareV3.
const HardwareV4 HardwareVersion = 4

// HardwareDefaults is the part of Hardware that follows from the HardwareVersion.
type HardwareDefaults struct {
	Subclusters     bool // a root disk over a base image is allocated in units of 4 KiB
	SyntheticTimers bool // a guest with Hyper-V's enlightenments also gets its timers
	GenerationID    bool // the guest has a device that shows Instance.GenerationID
	CPUWeight       bool // the guest's share of a busy host follows its number of vCPUs
	PanicDevice     bool // the guest, which asks for high availability, can report a kernel panic to its host
	Multifunction   bool // the functions of a host's PCI device are those of one device in the guest
	NoSleep         bool // the guest is offered neither S3 nor S4
	OneSocket       bool // its vCPUs are cores, because desktop editions of Windows use at most two sockets
	EnlightenedVMCS bool // a guest with Hyper-V's enlightenments gets this one where it can nest on Intel
	NestedHyperV    bool // it also gets those that its own Hyper-V uses, as far as its host has them
	AlignDiscards   bool // its disks name a discard granularity, without which Windows cannot trim them
	ReceiveRing     int  // the entries in each receive queue of a virtio NIC; 0: the hypervisor's default
	MaxNICQueues    int  // without Multiqueue, a virtio NIC has a pair of queues for each vCPU up to this; 0: one
}

// NewHardwareVersion returns the version for a new instance. A later one needs a version gate.
func (v *View) NewHardwareVersion() HardwareVersion {
	if v.AllKnow(CommandSet20) {
		return HardwareV4
	}
	return HardwareV3
}

func (r *hardwareReader) defaults(version HardwareVersion) HardwareDefaults {
	if version < HardwareV1 {
		return HardwareDefaults{}
	}
	d := HardwareDefaults{Subclusters: true, SyntheticTimers: true, GenerationID: true, CPUWeight: true, ReceiveRing: 1024}
	d.Multifunction = version >= HardwareV2
	if _, given := r.flag("hw_vif_multiqueue_enabled", "hw:vif_multiqueue_enabled"); !given {
		d.MaxNICQueues = 8
	}
	windows := ParseWord(r.properties["os_type"]) == "windows"
	if version >= HardwareV3 {
		d.NoSleep, d.EnlightenedVMCS, d.OneSocket = true, true, windows
	}
	if version >= HardwareV4 {
		d.NestedHyperV, d.AlignDiscards = windows, windows
	}
	return d
}

// GenerationID returns the VM generation ID that the guest sees, as a UUID, or "" if it has none. A
// new ID tells the guest that it is a copy or has gone back in time.
func (i *Instance) GenerationID() string {
	if i.Spec.Boot.Hardware < HardwareV1 {
		return ""
	}
	s := sha256.Sum256(fmt.Appendf(nil, "generation ID of %s, %d", i.ID, i.DiskResets))
	return fmt.Sprintf("%x-%x-%x-%x-%x", s[:4], s[4:6], s[6:8], s[8:10], s[10:16])
}

// renewGenerationID records that the instance's disks no longer continue from what its guest wrote.
func (i *Instance) renewGenerationID() {
	if i.Spec.Boot.Hardware >= HardwareV1 {
		i.DiskResets++
	}
}
