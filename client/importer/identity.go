package importer

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestid"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// nameNICs applies --nic-name.
func nameNICs(machines []*vmimport.Machine, given map[string]string) error {
	for key, name := range given {
		if _, err := guestid.PlaceNICs(name, true); err != nil || strings.Contains(name, ",") {
			return wrongOption("--nic-name %s=%s needs one name such as ens18 or enp1s0", key, name)
		}
		wanted, _ := net.ParseMAC(key)
		found := false
		for _, m := range machines {
			for i, n := range m.NICs {
				if mac, err := net.ParseMAC(n.MAC); err == nil && slices.Equal(mac, wanted) {
					m.NICs[i].Name, m.NICs[i].OtherName, found = name, "", true
				}
			}
		}
		if !found {
			return wrongOption("--nic-name %s=%s needs the MAC address of a selected machine", key, name)
		}
	}
	return nil
}

// identified gives a disk of another cloud what its image properties have chosen there.
func identified(d vmimport.Disk, properties map[string]string) vmimport.Disk {
	d.Serial, d.WWN = properties[guestid.DiskSerial], properties[guestid.DiskWWN]
	d.SectorBytes, _ = cluster.ParseNumber(properties[guestid.LogicalSector])
	d.PhysicalSectorBytes, _ = cluster.ParseNumber(properties[guestid.PhysicalSector])
	return d
}

// identifyVolumes gives the volumes the serial numbers and sector sizes of their disks. It first
// removes the image properties of an earlier run, whose plan may have been another.
func (b *Batch) identifyVolumes(ctx context.Context, p *importPlan) error {
	for i, v := range p.volumes {
		var actions []attributes
		for key := range v.VolumeImageMetadata {
			actions = append(actions, attributes{"os-unset_image_metadata": attributes{"key": key}})
		}
		if len(p.DiskProperties[i]) > 0 {
			actions = append(actions, attributes{"os-set_image_metadata": attributes{"metadata": p.DiskProperties[i]}})
		}
		for _, body := range actions {
			if err := b.Volume().Call(ctx, http.MethodPost, "volumes/"+v.ID+"/action", body, "", nil); err != nil {
				return client.Doing("prepare volume "+v.Name, err)
			}
		}
	}
	return nil
}
