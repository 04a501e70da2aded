package importer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// importKey is the metadata key by which a second run finds the server and the volumes of the first.
const importKey = "imported_from"

// Batch is the plans of a source's machines, with what the cloud already has of them.
type Batch struct {
	*client.Cloud
	options Options
	source  Source
	opened  selection
	plans   []*importPlan
	groups  []string        // the IDs of options.SecurityGroups
	claimed map[string]bool // network IDs, each with an address that a NIC keeps
	reports *importReporter
}

// importPlan is what becomes of one machine.
type importPlan struct {
	*vmimport.Machine
	vmimport.Hardware
	key, name, flavor string

	server  *servers.Server  // that an earlier run has created
	volumes []volumes.Volume // that earlier runs have left
	ports   []neutronPort    // the same
	nics    []importNIC
	warm    *warmImport

	conversion importConversion
	settings   serverSettings
}

type importNIC struct {
	networkID, networkName string
	addresses              []string

	// These are for a NIC that keeps the security groups of its port in another cloud.
	filtered  bool
	ownFilter bool // filtered differs from the network's default
	groups    []string
}

// tag identifies the volume or the port with an index.
func (p *importPlan) tag(i int) string { return fmt.Sprintf("%s/%d", p.key, i) }

func (p *importPlan) portDescription(i int) string { return importKey + "=" + p.tag(i) }

func shortHash(parts ...string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(strings.Join(parts, "\x00"))))
}

// Plan decides everything about a source's machines, and changes nothing. The caller closes the batch.
func Plan(ctx context.Context, c *client.Cloud, s Source, o Options) (*Batch, error) {
	opened, err := s.open(ctx)
	if err != nil {
		return nil, err
	}
	b := &Batch{Cloud: c, options: o, source: s, opened: opened, claimed: map[string]bool{}}
	for _, step := range []func(context.Context) error{
		b.translateMachines, b.readOptions, b.findEarlierRuns, b.planWarm, b.planConversions, b.chooseFlavors, b.chooseNetworks,
		b.planSettings, b.noteNetworkOptions, b.checkAutostart, b.checkQuotas, b.askCluster,
	} {
		if err := step(ctx); err != nil {
			b.Close()
			return nil, err
		}
	}
	return b, nil
}

// Machines returns the machines that were selected.
func (b *Batch) Machines() []*vmimport.Machine { return b.opened.machines }

// Close closes the source.
func (b *Batch) Close() { b.opened.close() }

func (b *Batch) translateMachines(context.Context) error {
	o, machines := b.options, b.opened.machines
	if o.Name != "" && len(machines) > 1 {
		return wrongOption("--name is for one machine, and %d are selected", len(machines))
	}
	controller, known := importBuses[strings.ToLower(o.DiskBus)]
	if !known {
		return wrongOption("--disk-bus must be virtio, scsi, sata or ide")
	}
	if err := nameNICs(machines, o.NICNames); err != nil {
		return err
	}
	for _, m := range machines {
		if o.ResetFirmware {
			m.ResetFirmware()
		}
		m.LimitFirmware(b.IsAdmin())
		name := cmp.Or(o.Name, m.Name)
		b.plans = append(b.plans, &importPlan{
			Machine: m, Hardware: b.translate(m, controller), name: name, key: shortHash(m.ID, name), settings: b.opened.settings[m.ID],
		})
	}
	return nil
}

func (b *Batch) readOptions(ctx context.Context) (err error) {
	for _, name := range b.options.SecurityGroups {
		id, err := b.options.Find(ctx, SecurityGroup, name)
		if err != nil {
			return err
		}
		b.groups = append(b.groups, id)
	}
	if b.options.Pool != "" {
		if b.options.VolumeType, err = b.PoolVolumeType(ctx, b.options.Pool); err != nil {
			return err
		}
	}
	if name := b.options.VolumeType; name != "" {
		var types []struct{ ID, Name string }
		if err := b.Volume().Get(ctx, "types", "volume_types", &types); err != nil {
			return client.Doing("list the volume types", err)
		}
		if !slices.ContainsFunc(types, func(t struct{ ID, Name string }) bool { return t.Name == name }) {
			return fmt.Errorf("there is no volume type named %q", name)
		}
	}
	return nil
}

func (b *Batch) findEarlierRuns(ctx context.Context) error {
	allServers, err := readList[servers.Server](ctx, b.Compute(), "servers/detail", "servers", nil)
	if err != nil {
		return err
	}
	allVolumes, err := readList[volumes.Volume](ctx, b.Volume(), "volumes/detail", "volumes", nil)
	if err != nil {
		return err
	}
	for _, p := range b.plans {
		for _, s := range allServers {
			if s.Metadata[importKey] == p.key && s.TaskState != "deleting" {
				p.server = &s
			}
		}
		for _, v := range allVolumes {
			if strings.HasPrefix(v.Metadata[importKey], p.key+"/") && v.Status != "deleting" {
				p.volumes = append(p.volumes, v)
			}
		}
		for i := range p.NICs {
			ports, err := b.listPorts(ctx, url.Values{"description": {p.portDescription(i)}, "project_id": {b.ProjectID()}})
			if err != nil {
				return err
			}
			p.ports = append(p.ports, ports...)
		}
	}
	return nil
}

func (b *Batch) listPorts(ctx context.Context, filter url.Values) ([]neutronPort, error) {
	return readList[neutronPort](ctx, b.Network(), "ports", "ports", filter)
}

// pending returns the plans that have no server yet and nothing against them. A machine that still
// runs is among them, so that it is checked before its downtime.
func (b *Batch) pending() []*importPlan {
	return slices.DeleteFunc(slices.Clone(b.plans), func(p *importPlan) bool { return p.server != nil || !p.Importable() })
}

// checkAutostart keeps a copy from starting while a reboot of the source's host would start the original too.
func (b *Batch) checkAutostart(context.Context) error {
	for _, p := range b.plans {
		switch {
		case p.server != nil || p.Autostart == "":
		case b.options.NoStart:
			p.Warn("It starts with its present host (%s). Turn that off before you start the server, or it can run twice.", p.Autostart)
		default:
			p.Refuse("It starts with its present host (%s), so it could run twice. Turn that off, or import it stopped (--no-start).", p.Autostart)
		}
	}
	return nil
}

type novaFlavor struct {
	ID         string
	VCPUs, RAM int64
}

func (b *Batch) findFlavor(ctx context.Context) (f novaFlavor, err error) {
	id, err := b.options.Find(ctx, Flavor, b.options.Flavor)
	if err == nil {
		err = client.Doing("read flavor "+id, b.Compute().Get(ctx, "flavors/"+url.PathEscape(id), "flavor", &f))
	}
	return f, err
}

func (b *Batch) findNetwork(ctx context.Context, name string) (neutronNetwork, error) {
	id, err := b.options.Find(ctx, Network, name)
	if err != nil {
		return neutronNetwork{}, err
	}
	return readNetwork(ctx, b.Cloud, id)
}

func (b *Batch) chooseFlavors(ctx context.Context) error {
	for _, p := range b.pending() {
		if b.options.Flavor != "" {
			f, err := b.findFlavor(ctx)
			if err != nil {
				return err
			}
			p.flavor, p.VCPUs, p.MemoryMiB = f.ID, f.VCPUs, f.RAM
			if p.Properties["hw_cpu_cores"] != "" {
				p.Warn("Its CPU topology becomes that of the flavor.")
			}
			delete(p.Properties, "hw_cpu_cores")
			delete(p.Properties, "hw_cpu_threads")
			continue
		}
		p.flavor = string(cluster.CustomSize{VCPUs: p.VCPUs, MemoryMiB: p.MemoryMiB}.ID())
		if err := b.Compute().Get(ctx, "flavors/"+p.flavor, "", nil); err != nil {
			p.Refuse("Its size is not available (%v). Give --flavor.", err)
		}
	}
	return nil
}

// fixedAddresses returns the addresses of --ip by MAC address.
func (b *Batch) fixedAddresses() (map[string]string, error) {
	all := map[string]string{}
	for key, value := range b.options.Addresses {
		mac, macErr := net.ParseMAC(key)
		address, addressErr := netip.ParseAddr(value)
		if macErr != nil || addressErr != nil || !slices.ContainsFunc(b.plans, func(p *importPlan) bool { return slices.Contains(p.MACs, mac.String()) }) {
			return nil, wrongOption("--ip %s=%s needs the MAC address of a selected machine, and an IP address", key, value)
		}
		all[mac.String()] = address.String()
	}
	return all, nil
}

// mappedNetwork returns the entry of --network-map for the first of a network's names that has one.
func mappedNetwork(mapped map[string]string, names []string) (network string) {
	for _, name := range names {
		network = cmp.Or(network, mapped[name])
	}
	return network
}

// defaultNetwork returns the network with the name that a NIC's had at the source, or the only one.
// Anyone can choose a name, so the project's own networks come first, and others must be shared.
func defaultNetwork(all []neutronNetwork, names []string, project string) (_ neutronNetwork, found bool) {
	name := names[0]
	if !slices.ContainsFunc(all, func(n neutronNetwork) bool { return n.Name == name }) {
		name = names[len(names)-1]
	}
	for _, matches := range []func(neutronNetwork) bool{
		func(n neutronNetwork) bool { return n.Name == name && n.Project == project },
		func(n neutronNetwork) bool { return n.Name == name && n.Shared },
		func(n neutronNetwork) bool { return len(all) == 1 && (n.Project == project || n.Shared) },
	} {
		if i := slices.IndexFunc(all, matches); i >= 0 {
			return all[i], !slices.ContainsFunc(all[i+1:], matches)
		}
	}
	return neutronNetwork{}, false
}

func (b *Batch) chooseNetworks(ctx context.Context) error {
	mapped := b.options.NetworkMap
	addresses, err := b.fixedAddresses()
	if err != nil {
		return err
	}
	all, err := readList[neutronNetwork](ctx, b.Network(), "networks", "networks", nil)
	if err != nil {
		return err
	}
	owners := map[string]string{} // of the MAC addresses on each network
	first := map[string]string{}  // by network, the source network of the first NIC that gets it
	for _, p := range b.pending() {
		for i, nic := range p.NICs {
			given := cmp.Or(mappedNetwork(mapped, p.NetworkNames(nic)), b.options.Network)
			n, found := defaultNetwork(all, p.NetworkNames(nic), b.ProjectID())
			switch {
			case given != "":
				if n, err = b.findNetwork(ctx, given); err != nil {
					return err
				}
			case found && n.Project != b.ProjectID():
				p.Warn("The network %s of NIC %d belongs to project %s. Give --network-map if you mean another.", n.Name, i+1, n.Project)
			case !found:
				p.Refuse("NIC %d is on the network %q. Choose one for it with --network-map or --network.", i+1, nic.Network)
				continue
			}
			first[n.ID] = cmp.Or(first[n.ID], nic.Network)
			switch other := first[n.ID]; {
			case other != nic.Network && given == "":
				p.Refuse("NIC %d was on %q, and would join the machines of %q on %s. Choose a network for each with --network-map.", i+1, nic.Network, other, n.Name)
			case other != nic.Network:
				p.Warn("NIC %d was on %q, and gets %s like the NICs of %q. Give --network-map to keep them apart.", i+1, nic.Network, n.Name, other)
			}
			if mapped[nic.Network] == "" && len(p.NetworkNames(nic)) > 1 && (mapped[nic.ShortNetwork] != "" || given == "" && n.Name == nic.ShortNetwork) {
				p.Warn("NIC %d was on %q, and gets %s like all networks of %q. Map their full names to keep them apart.", i+1, nic.Network, n.Name, nic.ShortNetwork)
			}
			mac := p.MACs[i]
			if err := b.planNIC(ctx, p, i, n, addresses[mac]); err != nil {
				return err
			}
			if b.options.NewMACs && mac != "" {
				p.Warn("NIC %d does not keep the MAC address %s. DHCP reservations and guest settings that name it no longer apply.", i+1, mac)
				p.MACs[i] = ""
			}
			if !b.IsAdmin() {
				p.checkMemberPort(i, n, n.Project == b.ProjectID(), b.options.NoPortSecurity)
			}
			if err := b.claimMAC(ctx, p, i, n.ID, owners); err != nil {
				return err
			}
		}
	}
	return nil
}

// claimMAC refuses a machine if the MAC address of its NIC has an owner on a network.
func (b *Batch) claimMAC(ctx context.Context, p *importPlan, i int, network string, owners map[string]string) error {
	mac := p.MACs[i]
	if mac == "" {
		return nil
	}
	ports, err := b.listPorts(ctx, url.Values{"mac_address": {mac}})
	for _, port := range ports {
		if port.Network == network && (port.Description != p.portDescription(i) || port.Device != "") {
			owners[network+mac] = "port " + port.ID + b.ifInRecycleBin(ctx, port.Device)
		}
	}
	if owner := owners[network+mac]; owner != "" {
		p.Refuse("The MAC address %s of NIC %d is in use by %s.", mac, i+1, owner)
	}
	owners[network+mac] = "machine " + p.name
	return err
}

// planNIC puts a NIC on a network. address is that of --ip, or empty.
func (b *Batch) planNIC(ctx context.Context, p *importPlan, i int, n neutronNetwork, address string) error {
	nic := importNIC{networkID: n.ID, networkName: n.Name, addresses: strings.Fields(address)}
	err := b.keepPort(ctx, p, i, n, &nic)
	p.nics = append(p.nics, nic)
	b.checkNIC(p, i+1, n, strings.Join(nic.addresses, " "))
	return err
}

// checkQuotas refuses the machines for which the project's quotas have no room after those before them.
func (b *Batch) checkQuotas(ctx context.Context) error {
	limits := map[string]int64{}
	for _, of := range []client.Service{b.Compute(), b.Volume()} {
		var got struct{ Absolute map[string]int64 }
		if err := of.Get(ctx, "limits", "limits", &got); err != nil {
			return client.Doing("read the quotas", err)
		}
		maps.Copy(limits, got.Absolute)
	}
	for _, p := range b.pending() {
		count, gib := int64(len(p.Disks)-len(p.volumes)), GiB(p.Machine)
		for _, v := range p.volumes {
			gib -= int64(v.Size)
		}
		needs := []struct {
			what, limit, used string
			amount            int64
		}{
			{"servers", "maxTotalInstances", "totalInstancesUsed", 1}, {"vCPUs", "maxTotalCores", "totalCoresUsed", p.VCPUs},
			{"MiB of memory", "maxTotalRAMSize", "totalRAMUsed", p.MemoryMiB}, {"volumes", "maxTotalVolumes", "totalVolumesUsed", count},
			{"GiB of volumes", "maxTotalVolumeGigabytes", "totalGigabytesUsed", gib},
		}
		for _, n := range needs {
			if left := limits[n.limit] - limits[n.used]; limits[n.limit] >= 0 && n.amount > max(0, left) {
				p.Refuse("The project's quota allows %d more %s, and it needs %d.%s", max(0, left), n.what, n.amount, b.quotaInRecycleBin(ctx))
			}
		}
		for _, n := range needs {
			if b.takesRoom(p) {
				limits[n.used] += n.amount
			}
		}
	}
	return nil
}
