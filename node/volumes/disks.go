package volumes

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

// maxSerial is how long a disk's serial number may be on virtio (OASIS virtio, block device): Nova cuts the volume's ID, too.
const maxSerial = 20

// Disks implements reconcile.Volumes.
func (l *Loop) Disks(view *cluster.View, in *cluster.Instance, node cluster.NodeID) ([]virt.Disk, error) {
	var disks []virt.Disk
	identities := reconcile.DiskIdentities(view, in)
	waiting := false // A guest names volumes in the order in which it gets them, so later ones wait too.
	for v, a := range view.VolumesOf(in.ID) {
		place, overlaid := overlaidPlace(view, in, v)
		if a.State == cluster.Detaching || view.LeftOut(v, a) && !overlaid {
			continue
		}
		ref, here := refOnNode(view, v, in, node)
		if overlaid {
			ref = refAt(v, place)
		} else if (!here || waiting || v.AwaitsCopy()) && a.State == cluster.Attaching && !a.Boot && in.Status.VM != cluster.VMBuilding {
			waiting = in.Spec.Boot.Layout != nil
			continue // it gets it when the file has come, and is none the worse for it until then
		}
		switch {
		case overlaid: // The guest does not need the volume's present data.
		case view.Primary(v).Condition == cluster.CopyOutdated:
			return nil, fmt.Errorf("boot volume %s is out of date: %s", v.ID, v.Fault)
		case v.Status == cluster.VolumeError && v.File.SizeGiB == 0:
			return nil, fmt.Errorf("boot volume %s could not be created: %s", v.ID, v.Fault)
		case !here || v.File.SizeGiB == 0 || a.State == cluster.Attaching && (view.VolumeCopied(v.ID) || view.VolumeAwaitsGroupSnapshot(v.ID)):
			return nil, cluster.Errorf(cluster.Unavailable, "volume %s is not ready on this node yet", v.ID)
		case v.File.Unchecked.Through != 0:
			return nil, cluster.Errorf(cluster.Unavailable, "the pool of volume %s has not been checked for newer data yet", v.ID)
		case awaitsExtension(v, a, in):
			return nil, cluster.Errorf(cluster.Unavailable, "root volume %s is still being extended", v.ID)
		}
		d, err := l.disk(v, ref)
		if errors.Is(err, ErrBackendUnavailable) {
			return nil, cluster.Errorf(cluster.Unavailable, "volume %s is not accessible: %v", v.ID, err)
		}
		if err != nil {
			return nil, err
		}
		d.ID, d.Serial = virt.DiskID(v.ID), string(v.ID)[:min(len(v.ID), maxSerial)]
		d.Device, d.Bus, d.CDROM, d.Boot = strings.TrimPrefix(a.Device, "/dev/"), a.Bus, a.CDROM, a.Boot
		d.ReadOnly, d.Shared, d.Secret = v.Traits.ReadOnly, v.Traits.Multiattach, v.Secret
		d.Bounds, d.Identity = view.VolumeTuning(v), identities[string(v.ID)]
		d.AlignDiscards = in.Spec.Hardware().Defaults.AlignDiscards
		if a.Replaces != "" { // It keeps the serial number and the limits that it had as the server's own disk.
			flavor, _ := cluster.ReadTuning(in.Spec.Flavor.ExtraSpecs)
			d.Serial, d.Bounds = virt.LocalSerial(in.ID, virt.DiskID(a.Replaces)), cmp.Or(d.Bounds, flavor.Disk)
		}
		disks = append(disks, d)
	}
	return disks, nil
}

// awaitsExtension reports whether a resized guest must not boot yet, because its root volume is
// still being extended. Guests grow their root file system when they boot.
func awaitsExtension(v *cluster.Volume, a *cluster.Attachment, in *cluster.Instance) bool {
	return (a.FlavorRoot || a.Replaces != "") && v.Status == cluster.VolumeExtending &&
		in.Status.Task == cluster.TaskResizeFinish && in.Status.VM != cluster.VMStopped
}

// disk asks the volume's backend where the hypervisor finds one copy of it.
func (l *Loop) disk(vol *cluster.Volume, ref Ref) (virt.Disk, error) {
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return virt.Disk{}, err
	}
	return b.Disk(ref)
}

// refOnNode returns the copy of a volume that an instance uses on a node, and whether it is there.
// For a guest that is migrating to the node, it is the copy that the migration fills.
func refOnNode(view *cluster.View, v *cluster.Volume, in *cluster.Instance, node cluster.NodeID) (Ref, bool) {
	if v.Backend().ClusterWide() || v.File.Node == node {
		return refOf(v), true
	}
	now, ok := view.Instance(in.ID)
	arrives := ok && now.Op != nil && now.Op.Step == cluster.StepMigrating && view.VolumeLeaves(v, now) && v.File.Next.Node == node
	return refAt(v, v.File.Next.Place), arrives
}
