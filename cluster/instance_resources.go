package cluster

// Resources returns what an instance of this spec uses on its node: the flavor's resources, without
// the root disk if it boots from a volume. If the flavor has no root disk size, the image's minimum
// disk size counts instead. Dedicated CPUs and huge pages are left out, because they are not part of
// the node's Capacity.Limit. The memory includes the guest's overhead.
func (s *Spec) Resources() Resources { return s.resourcesAs(&s.Flavor) }

// resourcesAs is Resources with another flavor.
func (s *Spec) resourcesAs(f *Flavor) Resources {
	size, r := s.sizeAs(f), s.hardwareReader(f)
	if r.dedicated() {
		size.VCPUs = 0
	}
	if r.pageKiB() != 0 {
		size.MemoryMiB = 0
	}
	size.MemoryMiB += s.Scheduling.OverheadMiB
	return size
}

// Size is Resources with dedicated CPUs and huge pages and without the overhead, as quotas count it.
func (s *Spec) Size() Resources { return s.sizeAs(&s.Flavor) }

func (s *Spec) sizeAs(f *Flavor) Resources {
	r := f.Resources()
	switch {
	case s.Boot.Volume:
		r.DiskGiB -= f.DiskGiB
	case f.DiskGiB == 0:
		r.DiskGiB += s.Boot.MinDiskGiB
	}
	if len(s.Boot.Moved) > 0 {
		for _, d := range s.flavorDisks(f)[1:] {
			if s.Boot.IsMoved(d.id) {
				r.DiskGiB -= d.sizeGiB
			}
		}
	}
	return r
}

// rootGiB is how large the root disk is with a flavor, when it is no volume.
func (s *Spec) rootGiB(f *Flavor) int64 {
	if f.DiskGiB == 0 {
		return s.Boot.MinDiskGiB
	}
	return f.DiskGiB
}

// Resources returns the resources that the instance uses on its node.
func (i *Instance) Resources() Resources { return i.Spec.Resources() }

// maxOverheadMiB is the largest Settings.GuestOverheadMiB.
const maxOverheadMiB = 16 << 10

func checkOverhead(mib int64) *Error {
	return checkAmount("The memory overhead of a guest in MiB", mib, 0, maxOverheadMiB)
}
