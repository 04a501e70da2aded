package cluster

import "cmp"

// flavorGrowth is a volume that stands for a disk of a flavor, and the larger size of that disk.
type flavorGrowth struct {
	volume  *Volume
	sizeGiB int64
}

// volumesToExtend returns an instance's flavor root and its moved ephemeral and swap disks, if they are
// smaller than a flavor's. See Attachment.FlavorRoot and Attachment.Replaces.
func (t *tables) volumesToExtend(in *Instance, f *Flavor) (all []flavorGrowth) {
	for v := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		a, _ := v.AttachmentTo(in.ID)
		if a.FlavorRoot && v.SizeGiB < f.DiskGiB {
			all = append(all, flavorGrowth{v, f.DiskGiB})
		}
		for _, d := range in.Spec.flavorDisks(f)[1:] {
			if a.Replaces == d.id && v.SizeGiB < d.sizeGiB {
				all = append(all, flavorGrowth{v, d.sizeGiB})
			}
		}
	}
	return all
}

// GrowthSpace returns the space that an instance's volumes need to grow to the disks of a flavor.
func (v *View) GrowthSpace(in *Instance, f *Flavor) (all Space) {
	for _, g := range tablesOf(v).volumesToExtend(in, f) {
		all = all.Add(SpaceIn(g.volume.Backend(), g.sizeGiB-g.volume.SizeGiB))
	}
	return all
}

// checkRootExtension refuses a resize if such a volume cannot be extended. to is the destination,
// or "" if there is none yet.
func (s instanceState) checkRootExtension(in *Instance, f *Flavor, to NodeID) *Error {
	more := map[VolumeBackend]int64{}
	var charges []charge
	for _, g := range s.t.volumesToExtend(in, f) {
		v := g.volume
		if v.Status != VolumeInUse {
			return invalidVolume("The %s volume %s must be in-use to be extended, but it is %s.", cmp.Or(v.Replaces(), RootDiskID), v.ID, v.Status)
		}
		more[v.Backend()] += g.sizeGiB - v.SizeGiB
		charges = append(charges, charge{v.Type, Usage{GiB: g.sizeGiB - v.SizeGiB}})
		if n, ok := s.t.nodes.Get(to); ok {
			if err := s.t.checkPoolSpace(v.Backend(), n, more[v.Backend()]); err != nil {
				return err
			}
		}
		if err := s.volume().checkExtension(v, g.sizeGiB); err != nil {
			return err
		}
	}
	return s.quota().checkStorage(in.Project, charges...)
}

// extendRoot extends those volumes of an instance that a resize has brought to its destination.
// A volume cannot shrink, so this waits until nothing can refuse the resize.
func (s instanceState) extendRoot(in *Instance) {
	for _, g := range s.t.volumesToExtend(in, &in.Spec.Flavor) {
		s.volume().growVolume(g.volume, g.sizeGiB)
	}
}
