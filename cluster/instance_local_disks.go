package cluster

import "slices"

// MaxEphemeral is how many ephemeral disks an instance may have.
const MaxEphemeral = 8

// LocalDisks are an instance's ephemeral and swap disks, which exist as long as it is on its node.
type LocalDisks struct {
	EphemeralGiB []int64 // the size of each ephemeral disk, in the order that the guest sees them
	SwapMiB      int64   // 0: it has no swap space
}

// LocalDisks returns the local disks that an instance has with a flavor: the requested ones, if the
// flavor provides that kind of disk. The default is one ephemeral disk and swap space of the
// flavor's sizes. A requested size never removes a disk that the flavor provides. The result includes
// the disks that have become volumes; see BootSource.IsMoved.
func (p *Spec) LocalDisks(f *Flavor) LocalDisks {
	d := LocalDisks{EphemeralGiB: p.Boot.EphemeralGiB, SwapMiB: f.SwapMiB}
	if p.Boot.SwapMiB > 0 {
		d.SwapMiB = min(p.Boot.SwapMiB, f.SwapMiB)
	}
	switch {
	case f.Ephemeral == 0:
		d.EphemeralGiB = nil
	case len(d.EphemeralGiB) == 0:
		d.EphemeralGiB = []int64{f.Ephemeral}
	}
	return d
}

// EphemeralGiB returns the total size of the instance's ephemeral disks.
func (p *Spec) EphemeralGiB() (sum int64) {
	for _, size := range p.LocalDisks(&p.Flavor).EphemeralGiB {
		sum += size
	}
	return sum
}

// checkLocalDisks refuses sizes that the flavor does not give. It is for new instances: another flavor may give less swap space later.
func checkLocalDisks(p *Spec) *Error {
	least := int64(1)
	for _, size := range p.Boot.EphemeralGiB {
		least = min(least, size)
	}
	return firstOf(
		checkAmount("The number of ephemeral disks", int64(len(p.Boot.EphemeralGiB)), 0, MaxEphemeral),
		checkAmount("The size of an ephemeral disk", least, 1, maxAmount),
		checkAmount("The size of the ephemeral disks", p.EphemeralGiB(), 0, p.Flavor.Ephemeral),
		checkAmount("The size of the swap space", p.Boot.SwapMiB, 0, p.Flavor.SwapMiB),
	)
}

// flavorDisk is a root, ephemeral or swap disk, with the size that it has as a volume.
type flavorDisk struct {
	id      string
	sizeGiB int64
}

// flavorDisks returns the disks that a flavor gives an instance, whether or not they are volumes.
func (p *Spec) flavorDisks(f *Flavor) []flavorDisk {
	all, local := []flavorDisk{{RootDiskID, max(1, p.rootGiB(f))}}, p.LocalDisks(f)
	for i, size := range local.EphemeralGiB {
		all = append(all, flavorDisk{EphemeralDiskID(i), size})
	}
	if local.SwapMiB > 0 {
		all = append(all, flavorDisk{SwapDiskID, giBFor(local.SwapMiB << 20)})
	}
	return all
}

// ownDisksGiB returns the total size of the root, ephemeral and swap disks that are not volumes. It
// is less than Size().DiskGiB if the instance has asked for smaller disks than its flavor allows.
func (p *Spec) ownDisksGiB() (sum int64) {
	for _, d := range p.flavorDisks(&p.Flavor) {
		if !p.Boot.IsMoved(d.id) {
			sum += d.sizeGiB
		}
	}
	return sum
}

// IsMoved reports whether a volume takes the place of the root, ephemeral or swap disk with an ID.
func (b *BootSource) IsMoved(id string) bool {
	return id == RootDiskID && b.Volume || slices.Contains(b.Moved, id)
}

func (b *BootSource) markMoved(id string) {
	if id == RootDiskID {
		b.Volume, b.MinDiskGiB = true, 0
	} else {
		b.Moved = append(slices.Clip(b.Moved), id)
	}
}

// HasOwnEphemeral reports whether the instance has an ephemeral disk that is not a volume.
func (p *Spec) HasOwnEphemeral() bool {
	for i := range p.LocalDisks(&p.Flavor).EphemeralGiB {
		if !p.Boot.IsMoved(EphemeralDiskID(i)) {
			return true
		}
	}
	return false
}
