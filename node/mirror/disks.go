package mirror

import (
	"context"
	"fmt"
	"path/filepath"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

// Volumes are the files of volumes on this node.
type Volumes interface {
	// MakeCopy makes the file of a volume's copy anew, without data.
	MakeCopy(ctx context.Context, v *cluster.Volume, c cluster.ReplicaVolume) error

	// CopyPath is where that file is.
	CopyPath(v *cluster.Volume, c cluster.ReplicaVolume) (string, error)
}

// mostOwn is how many disks a replica has besides its volumes, at most: the root disk, the swap space and the ephemeral disks.
const mostOwn = 2 + cluster.MaxEphemeral

// disksOf lists the disks that an instance's replica is a copy of, always in the same order: its own before its volumes.
func disksOf(in *cluster.Instance) []virt.DiskID {
	var disks []virt.DiskID
	if !in.Spec.Boot.Volume {
		disks = append(disks, virt.DiskRoot)
	}
	if in.Replica.Whole {
		for _, d := range reconcile.OwnDisks(in) {
			disks = append(disks, d.ID)
		}
	}
	for _, c := range in.Replica.Volumes {
		disks = append(disks, virt.DiskID(c.ID))
	}
	return disks
}

// socket is where the hypervisor finds the mirror of one disk.
type socket struct {
	disk  virt.DiskID
	path  string
	place uint64 // of a volume's copy
}

// sockets are where the hypervisor finds the mirrors of a guest's disks.
func (k *Sender) sockets(in *cluster.Instance) []socket {
	var all []socket
	disks := disksOf(in)
	own := len(disks) - len(in.Replica.Volumes)
	for i, disk := range disks[:own] {
		all = append(all, socket{disk: disk, path: k.path(in.ID, i)})
	}
	for i, c := range in.Replica.Volumes {
		all = append(all, socket{virt.DiskID(c.ID), k.path(in.ID, own+in.Replica.SlotOf(i)-1), c.Place})
	}
	return all
}

// everySocket gives all paths at which a hypervisor may look for a mirror of a guest, whichever disks it was of. Some may be too long to be one.
func (k *Sender) everySocket(in *cluster.Instance) []string {
	volumes := cluster.MaxVolumesPerInstance
	if in.Spec.Boot.Layout != nil {
		volumes = cluster.MaxVolumes
	}
	var all []string
	for i := range mostOwn + volumes {
		if path := k.path(in.ID, i); len(path) <= virt.MaxSocketPath {
			all = append(all, path)
		}
	}
	return all
}

// path is that of the socket for a disk by its place among the others: the path of a socket has no room for a volume's ID. AppArmor lets guests use sockets of
// such names; see virt/libvirt.
func (k *Sender) path(id cluster.InstanceID, i int) string {
	name := "replica"
	if i > 0 {
		name = fmt.Sprintf("replica-%d", i)
	}
	return filepath.Join(k.Dir, name+".tunnelmigrate.dest.instance-"+filepath.Base(string(id)))
}
