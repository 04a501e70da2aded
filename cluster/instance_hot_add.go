package cluster

import "cmp"

// KeyHotAdd is the flavor extra spec or server metadata key that says whether a new instance can get
// more vCPUs and memory while it runs. The server's metadata overrides the flavor.
const KeyHotAdd = "kilonova:hot_add"

const (
	// hotAddMemoryMiB is the memory from which KeyHotAdd is on by default. Linux reserves 64 MiB for
	// bounce buffers as soon as memory can appear above 4 GiB, which is much for a smaller guest.
	hotAddMemoryMiB = 2048

	// hotAddStepMiB is the smallest amount of memory that every version of Linux's virtio-mem driver takes.
	hotAddStepMiB = 4

	// Guests above these sizes get no maximum: it could exceed the limits of the host or the machine type.
	hotAddMostVCPUs     = 128
	hotAddMostMemoryMiB = 512 << 10
)

// GuestSize is the number of vCPUs and the memory of a guest.
type GuestSize struct {
	VCPUs     int64 `json:"vcpus"`
	MemoryMiB int64 `json:"memory_mib"`
}

// OriginalSize returns the size that an instance got with its creation or its last cold resize.
// Devices that depend on the size follow this one, so that a live resize does not change them.
func (f *Flavor) OriginalSize() GuestSize {
	return cmp.Or(f.GrownFrom, GuestSize{f.VCPUs, f.MemoryMiB})
}

// hotAddLimit returns the value of Hardware.HotAdd.
func (s *Spec) hotAddLimit() GuestSize {
	size := s.Flavor.OriginalSize()
	on, given := ParseBool(s.asks(KeyHotAdd))
	if s.Boot.Hardware < HardwareV1 || given && !on || !given && size.MemoryMiB < hotAddMemoryMiB || s.HardwareNeeds() != nil {
		return GuestSize{}
	}
	var limit GuestSize
	if ImageArchitecture(s.Boot.Properties) == ArchArm64 { // The driver gives maximums only to PCs.
		return limit
	}
	if size.VCPUs < hotAddMostVCPUs && !s.hasTopology() {
		limit.VCPUs = min(max(4*size.VCPUs, 8), hotAddMostVCPUs)
	}
	if size.MemoryMiB < hotAddMostMemoryMiB {
		limit.MemoryMiB = min(max(4*size.MemoryMiB, 8<<10), hotAddMostMemoryMiB)
	}
	return limit
}

// hasTopology reports whether the image or the flavor says how the vCPUs are laid out. Such a layout
// is for one number of vCPUs.
func (s *Spec) hasTopology() bool {
	for _, name := range []string{"sockets", "cores", "threads", "max_sockets", "max_cores", "max_threads"} {
		if s.Boot.Properties["hw_cpu_"+name] != "" || s.Flavor.ExtraSpecs["hw:cpu_"+name] != "" {
			return true
		}
	}
	return false
}
