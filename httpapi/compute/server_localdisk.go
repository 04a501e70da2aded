package compute

import (
	"cmp"

	"github.com/kilonova/kilonova/cluster"
)

// swapFormat is what the mapping calls swap space; every other blank local disk is an ephemeral one.
const swapFormat = "swap"

// ephemeralFormat is the only file system that ephemeral disks are made with.
const ephemeralFormat = "ext4"

// chooseLocalDisks takes over the sizes of blank local disks, within what the flavor gives. A server has those of its flavor in any case, so a request that
// names them makes them smaller, or several, or only says again what follows from the flavor.
func (o *order) chooseLocalDisks(f *cluster.Flavor) error {
	locals := map[string]*blockDevice{}
	var ephemeral []int64
	var swap []*blockDevice
	var total int64
	for _, d := range o.blanks {
		if d.Guest == swapFormat {
			swap, locals[cluster.SwapDiskID] = append(swap, d), d
			continue
		}
		if d.Guest != "" && d.Guest != ephemeralFormat {
			return wrongDevice("ephemeral disks support only the file system %s, not %s.", ephemeralFormat, d.Guest)
		}
		if size := cmp.Or(int64(d.Size), f.Ephemeral); size > 0 { // as in Nova, a disk without a size is none where the flavor gives none
			locals[cluster.EphemeralDiskID(len(ephemeral))] = d
			ephemeral, total = append(ephemeral, size), total+size
		}
	}
	switch {
	case len(swap) > 1:
		return wrongDevice("More than one swap drive requested.")
	case total > f.Ephemeral:
		return bad("Ephemeral disks requested are larger than the instance type allows. If no size is given in one block device mapping, " +
			"flavor ephemeral size will be used.")
	case len(swap) > 0 && int64(swap[0].Size) > f.SwapMiB:
		return bad("Swap drive requested is larger than instance type allows.")
	case len(ephemeral) > cluster.MaxEphemeral:
		return wrongDevice("a server can have at most %d ephemeral disks.", cluster.MaxEphemeral)
	}
	if len(ephemeral) > 1 || total < f.Ephemeral {
		o.spec.Boot.EphemeralGiB = ephemeral
	}
	if len(swap) > 0 && int64(swap[0].Size) < f.SwapMiB {
		o.spec.Boot.SwapMiB = int64(swap[0].Size) // 0: the flavor's
	}
	return o.chooseLayout(locals)
}
