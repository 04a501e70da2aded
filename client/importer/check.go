package importer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// importBuses has the controller for each value of --disk-bus.
var importBuses = map[string]vmimport.Controller{
	"": "", "virtio": vmimport.VirtioBlock, "scsi": vmimport.VirtioSCSI, "sata": vmimport.SATA, "ide": vmimport.IDE,
}

// device returns the block device mapping of a disk that is in a volume.
func (p *importPlan) device(i int, volumeID string) attributes {
	d := attributes{"source_type": "volume", "destination_type": "volume", "uuid": volumeID, "disk_bus": p.Buses[i], "boot_index": -1}
	if i < max(p.BootDisks, 1) {
		d["boot_index"] = i
	}
	return d
}

// serverRequest returns the request for a machine's server, for both the dry run and the real one.
func (b *Batch) serverRequest(p *importPlan, nics, devices []attributes) attributes {
	metadata := map[string]string{}
	maps.Copy(metadata, p.settings.metadata)
	metadata[importKey] = p.key
	maps.Copy(metadata, b.options.Metadata)
	server := attributes{"name": p.name, "flavorRef": p.flavor, "imageRef": "", "networks": nics, "block_device_mapping_v2": devices, "metadata": metadata}
	if len(nics) == 0 {
		server["networks"] = "none"
	}
	if b.options.NoStart {
		server["kilonova:stopped"] = true
	}
	if b.options.HA != nil {
		server["kilonova:ha"] = *b.options.HA
	}
	if b.options.KeyName != "" {
		server["key_name"] = b.options.KeyName
	}
	request := attributes{"server": server}
	p.settings.addTo(request)
	return request
}

// dryRequest has blank volumes and new ports in place of those that do not exist yet.
func (b *Batch) dryRequest(p *importPlan) attributes {
	var nics, devices []attributes
	for i, n := range p.nics {
		nic := attributes{"uuid": n.networkID}
		if len(n.addresses) > 0 {
			nic["fixed_ip"] = n.addresses[0]
		}
		for _, port := range p.ports {
			if port.Description == p.portDescription(i) && port.Network == n.networkID && port.Device == "" {
				nic = attributes{"port": port.ID}
			}
		}
		nics = append(nics, nic)
	}
	for i, disk := range p.Disks {
		d := p.device(i, "")
		if left := slices.IndexFunc(p.volumes, func(v volumes.Volume) bool { return v.Metadata[importKey] == p.tag(i) }); left >= 0 {
			d["uuid"] = p.volumes[left].ID
		} else {
			d["source_type"], d["volume_size"], d["volume_type"] = "blank", diskGiB(disk), cmp.Or(b.options.VolumeType, cluster.DefaultVolumeType)
		}
		devices = append(devices, d)
	}
	return b.serverRequest(p, nics, devices)
}

// takesRoom reports whether a machine counts against quotas and capacity. A run skips one that still runs.
func (b *Batch) takesRoom(p *importPlan) bool {
	return len(p.Refusals) == 0 || b.options.Purpose == ToShow && p.Importable()
}

// checkNIC tells what a network means for a guest that keeps its own settings.
func (b *Batch) checkNIC(p *importPlan, number int, n neutronNetwork, address string) {
	switch {
	case n.Unmanaged && address != "":
		p.Refuse("NIC %d is on the unmanaged network %s, where the guest keeps its own address. Leave out --ip.", number, n.Name)
	case !n.Unmanaged && address == "" && !b.options.NoPortSecurity:
		p.Warn("NIC %d gets a new IP address, and can use no other. If the guest has a static one, give --ip or --no-port-security.", number)
	case !n.Unmanaged && address == "":
		p.Warn("NIC %d is listed with a new IP address, also if the guest keeps a static one. An unmanaged network shows the real one.", number)
	}
	if n.MTU > 0 && n.MTU < 1500 {
		p.Warn("The network of NIC %d has the MTU %d. Set it in the guest, or large UDP packets may be lost.", number, n.MTU)
	}
}

// checkMemberPort refuses what createPorts would ask for a NIC, and the network API denies to a member.
// --ip needs no check of its own, because it is given only for a NIC that keeps its MAC address.
func (p *importPlan) checkMemberPort(i int, n neutronNetwork, owner, unfiltered bool) {
	if !owner && p.MACs[i] != "" {
		p.Refuse("NIC %d keeps its MAC address, which only the owner of the network %s may choose. "+
			"Give --new-macs, use a network of your project, or have an administrator run the import.", i+1, n.Name)
	}
	if unfiltered && (!owner || n.Unmanaged && n.filtered()) {
		p.Refuse("You may not turn port security off for NIC %d on the network %s. "+
			"Leave out --no-port-security, or have an administrator run the import.", i+1, n.Name)
	}
}

// askCluster refuses the machines whose servers the cluster would not create after those before them.
func (b *Batch) askCluster(ctx context.Context) error {
	var asked []*importPlan
	var checks []attributes
	for _, p := range b.pending() {
		if !b.takesRoom(p) {
			continue
		}
		if slices.ContainsFunc(p.volumes, func(v volumes.Volume) bool { return v.Status != "available" }) {
			p.Warn("The cluster cannot check its server again while a volume is unfinished.")
			continue
		}
		asked, checks = append(asked, p), append(checks, attributes{"request": b.dryRequest(p), "volume_image_metadata": p.Properties})
	}
	if len(asked) == 0 || b.options.Purpose == ToDiscard {
		return nil
	}
	var answers []struct{ Refusal string }
	err := b.Compute().Call(ctx, http.MethodPost, "server-checks", attributes{"server_checks": checks}, "server_checks", &answers)
	if client.HasStatus(err, http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusForbidden) {
		for _, p := range asked {
			p.Warn("The cluster has not checked its server. That needs the role member.")
		}
		return nil
	} else if err == nil && len(answers) != len(asked) {
		err = fmt.Errorf("there are %d answers for %d servers", len(answers), len(asked))
	}
	if err != nil {
		return client.Doing("check the servers", err)
	}
	for i, p := range asked {
		if answers[i].Refusal != "" {
			p.Refuse("The cluster would not create its server: %s", answers[i].Refusal)
		}
	}
	return nil
}

// noteNetworkOptions names the entries of --network-map that match nothing, and the default firewall.
// One map may serve many batches, so an unused entry matters only to a NIC that has none.
func (b *Batch) noteNetworkOptions(context.Context) error {
	mapped := b.options.NetworkMap
	unused := maps.Clone(mapped)
	for _, p := range b.plans {
		for _, n := range p.NICs {
			for _, name := range p.NetworkNames(n) {
				delete(unused, name)
			}
		}
	}
	for _, p := range b.plans {
		for i, n := range p.NICs {
			if len(unused) > 0 && mappedNetwork(mapped, p.NetworkNames(n)) == "" {
				p.Warn("--network-map has no entry for %q of NIC %d, but has %q, which no selected machine uses.", n.Network, i+1, slices.Sorted(maps.Keys(unused)))
			}
		}
		if len(p.NICs) > 0 && len(b.groups) == 0 && !b.options.NoPortSecurity && !b.keepsGroups(p) {
			p.Warn("On networks with port security it gets the security group default, which may admit only its members. See --security-group.")
		}
	}
	return nil
}

// keptFacts describes what the server keeps besides its size, firmware, disks and NICs.
func (p *importPlan) keptFacts() (lines []string) {
	lines = p.KeptFirmware()
	if chipset := p.Properties["hw_machine_type"]; chipset != "" {
		lines = append(lines, fmt.Sprintf("Its machine type is %s.", chipset))
	}
	if cores := p.Properties["hw_cpu_cores"]; cores != "" {
		lines = append(lines, fmt.Sprintf("Its CPU topology is kept (cores per socket: %s, threads per core: %d).", cores, max(p.ThreadsPerCore, 1)))
	}
	if len(p.Disks) > 1 {
		order := p.Disks[0].Name
		for _, d := range p.Disks[1:min(max(p.BootDisks, 1), len(p.Disks))] {
			order += ", then " + d.Name
		}
		lines = append(lines, "It boots from "+order+".")
	}
	for i, n := range p.NICs {
		if n.LinkDown {
			lines = append(lines, fmt.Sprintf("NIC %d is disconnected at the source, so its port is disabled. `kilonova port set PORT --enable` connects it.", i+1))
		}
	}
	return lines
}
