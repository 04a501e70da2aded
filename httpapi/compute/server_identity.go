package compute

import (
	"cmp"
	"maps"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestid"
)

// refuseBadIdentity refuses identifiers that a server with these image properties could not get.
func (c *call) refuseBadIdentity(properties map[string]string) error {
	if !guestid.Used(properties) {
		return nil
	}
	if err := guestid.Check(properties); err != nil {
		return bad("The image property %v.", err)
	}
	layout, err := cluster.NewDiskLayout(properties)
	if err != nil {
		return err
	}
	names := properties[guestid.NICNames]
	if _, err := guestid.PlaceNICs(names, !layout.IDE); err != nil {
		return bad("The image property %s cannot be applied: %v.", guestid.NICNames, err)
	}
	if names != "" && cluster.ImageArchitecture(properties) == cluster.ArchArm64 {
		return bad("The image property %s needs an x86 server.", guestid.NICNames)
	}
	return nil
}

// keepIdentity gives a rebuilt server the SMBIOS identity that it has, since it stays the same machine.
func keepIdentity(op *cluster.RebuildInstance, in *cluster.Instance) {
	for name, value := range in.Spec.Boot.Properties {
		if guestid.OfOneMachine(name) {
			all := map[string]string{}
			maps.Copy(all, op.Boot.Properties)
			all[name], op.Boot.Properties = value, all
		}
	}
}

// refuseBadSectors refuses a disk with these image properties on a bus that lacks its sector size.
func refuseBadSectors(properties map[string]string, bus string) error {
	if err := guestid.CheckSectors(properties[guestid.LogicalSector], bus); err != nil {
		return bad("A disk cannot be connected: %v.", err)
	}
	return nil
}

// checkSectors is refuseBadSectors for all disks of new servers.
func (o *order) checkSectors(l *cluster.DiskLayout) (err error) {
	if !o.spec.Boot.Volume {
		err = refuseBadSectors(o.spec.Boot.Properties, cmp.Or(l.Find(cluster.RootDiskID).Bus, l.DiskBus))
	}
	for _, d := range o.devices {
		if d.Kind != cdromKind {
			err = cmp.Or(err, refuseBadSectors(o.imageMetadata(d), cmp.Or(d.Bus, l.DiskBus)))
		}
	}
	return err
}
