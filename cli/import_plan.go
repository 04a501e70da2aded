package cli

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// importKey is the metadata key by which a second run finds the server and the volumes of the first.
const importKey = "imported_from"

// importBatch is the machines of one command, with what the cloud already has of them.
type importBatch struct {
	*cloud
	flags    *importFlags
	plans    []*importPlan
	groups   []string
	metadata map[string]string
	claimed  map[string]bool // network IDs, each with an address that a NIC keeps
	planOnly bool
	reports  *importReporter
}

// importPlan is what becomes of one machine.
type importPlan struct {
	*vmimport.Machine
	vmimport.Hardware
	key, name, flavor string

	server  *servers.Server  // that an earlier run has created
	volumes []volumes.Volume // that earlier runs have left
	ports   []importPort     // the same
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

type importPort struct {
	ID, Description string
	MAC             string `json:"mac_address"`
	Network         string `json:"network_id"`
	Device          string `json:"device_id"`
	Model           string `json:"kilonova:nic_model"`
	Enabled         bool   `json:"admin_state_up"`
	Addresses       []struct {
		Address string `json:"ip_address"`
	} `json:"fixed_ips"`
}

// tag identifies the volume or the port with an index.
func (p *importPlan) tag(i int) string { return fmt.Sprintf("%s/%d", p.key, i) }

func (p *importPlan) portDescription(i int) string { return importKey + "=" + p.tag(i) }

func shortHash(parts ...string) string {
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(strings.Join(parts, "\x00"))))
}

// planImport decides everything about a batch without changing anything.
func (c *cloud) planImport(ctx context.Context, q *importFlags, machines []*vmimport.Machine, planOnly bool) (*importBatch, error) {
	if q.name != "" && len(machines) > 1 {
		return nil, usagef("--name is for one machine, and %d are selected", len(machines))
	}
	controller, known := importBuses[strings.ToLower(q.diskBus)]
	if !known {
		return nil, usagef("--disk-bus must be virtio, scsi, sata or ide")
	}
	if err := nameNICs(machines, q.nics.names); err != nil {
		return nil, err
	}
	b := &importBatch{cloud: c, flags: q, planOnly: planOnly, claimed: map[string]bool{}}
	for _, m := range machines {
		m.LimitFirmware(c.isAdmin())
		name := cmp.Or(q.name, m.Name)
		b.plans = append(b.plans, &importPlan{Machine: m, Hardware: b.translate(m, controller), name: name, key: shortHash(m.ID, name), settings: q.settings[m.ID]})
	}
	for _, step := range []func(context.Context) error{b.readOptions, b.findEarlierRuns, b.planWarm, b.planConversions, b.chooseFlavors, b.chooseNetworks, b.planSettings, b.noteNetworkOptions, b.checkAutostart, b.checkQuotas} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return b, nil
}

func (b *importBatch) readOptions(ctx context.Context) (err error) {
	for _, name := range b.flags.groups {
		g, err := securityGroupResource.find(ctx, b.cloud, name)
		if err != nil {
			return err
		}
		b.groups = append(b.groups, g.ID)
	}
	if b.flags.pool != "" {
		if b.flags.volumeType, err = b.poolVolumeType(ctx, b.flags.pool); err != nil {
			return err
		}
	}
	if name := b.flags.volumeType; name != "" {
		var types []struct{ ID, Name string }
		if err := service(b.volume).call(ctx, http.MethodGet, "types", nil, "volume_types", &types); err != nil {
			return doing("list the volume types", err)
		}
		if !slices.ContainsFunc(types, func(t struct{ ID, Name string }) bool { return t.Name == name }) {
			return fmt.Errorf("there is no volume type named %q", name)
		}
	}
	b.metadata, err = b.properties("server", b.flags.properties)
	return err
}

func (b *importBatch) findEarlierRuns(ctx context.Context) error {
	allServers, err := serverResource.list(ctx, b.cloud, url.Values{})
	if err != nil {
		return err
	}
	allVolumes, err := volumeResource.list(ctx, b.cloud, url.Values{})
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
			ports, err := b.listPorts(ctx, url.Values{"description": {p.portDescription(i)}, "project_id": {b.projectID()}})
			if err != nil {
				return err
			}
			p.ports = append(p.ports, ports...)
		}
	}
	return nil
}

func (b *importBatch) listPorts(ctx context.Context, filter url.Values) (ports []importPort, err error) {
	err = service(b.cloud.network).call(ctx, http.MethodGet, "ports?"+filter.Encode(), nil, "ports", &ports)
	return ports, doing("list the ports", err)
}

// pending returns the plans that have no server yet and nothing against them. A machine that still
// runs is among them, so that it is checked before its downtime.
func (b *importBatch) pending() []*importPlan {
	return slices.DeleteFunc(slices.Clone(b.plans), func(p *importPlan) bool { return p.server != nil || !p.Importable() })
}

// checkAutostart keeps a copy from starting while a reboot of the source's host would start the original too.
func (b *importBatch) checkAutostart(context.Context) error {
	for _, p := range b.plans {
		switch {
		case p.server != nil || p.Autostart == "":
		case b.flags.noStart:
			p.Warn("It starts with its present host (%s). Turn that off before you start the server, or it can run twice.", p.Autostart)
		default:
			p.Refuse("It starts with its present host (%s), so it could run twice. Turn that off, or import it stopped (--no-start).", p.Autostart)
		}
	}
	return nil
}

func (b *importBatch) chooseFlavors(ctx context.Context) error {
	for _, p := range b.pending() {
		if b.flags.flavor != "" {
			f, err := flavorResource.find(ctx, b.cloud, b.flags.flavor)
			if err != nil {
				return err
			}
			p.flavor, p.VCPUs, p.MemoryMiB = f.ID, int64(f.VCPUs), int64(f.RAM)
			if p.Properties["hw_cpu_cores"] != "" {
				p.Warn("Its CPU topology becomes that of the flavor.")
			}
			delete(p.Properties, "hw_cpu_cores")
			delete(p.Properties, "hw_cpu_threads")
			continue
		}
		p.flavor = string(cluster.CustomSize{VCPUs: p.VCPUs, MemoryMiB: p.MemoryMiB}.ID())
		if err := service(b.compute).call(ctx, http.MethodGet, "flavors/"+p.flavor, nil, "", nil); err != nil {
			p.Refuse("Its size is not available (%v). Give --flavor.", explain(err))
		}
	}
	return nil
}

// flagPairs reads the values of a flag such as "VM Network=lan".
func flagPairs(flag string, values []string) (map[string]string, error) {
	all := map[string]string{}
	for _, value := range values {
		i := strings.LastIndexByte(value, '=')
		if i < 0 || i == len(value)-1 {
			return nil, usagef("--%s %q needs two values with = between them", flag, value)
		}
		all[strings.TrimSpace(value[:i])] = strings.TrimSpace(value[i+1:])
	}
	return all, nil
}

// fixedAddresses returns the addresses of --ip by MAC address.
func (b *importBatch) fixedAddresses() (map[string]string, error) {
	given, err := flagPairs("ip", b.flags.addresses)
	all := map[string]string{}
	for key, value := range given {
		mac, macErr := net.ParseMAC(key)
		address, addressErr := netip.ParseAddr(value)
		if macErr != nil || addressErr != nil || !slices.ContainsFunc(b.plans, func(p *importPlan) bool { return slices.Contains(p.MACs, mac.String()) }) {
			return nil, usagef("--ip %s=%s needs the MAC address of a selected machine, and an IP address", key, value)
		}
		all[mac.String()] = address.String()
	}
	return all, err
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
func defaultNetwork(all []cloudNetwork, names []string, project string) (_ cloudNetwork, found bool) {
	name := names[0]
	if !slices.ContainsFunc(all, func(n cloudNetwork) bool { return n.Name == name }) {
		name = names[len(names)-1]
	}
	for _, matches := range []func(cloudNetwork) bool{
		func(n cloudNetwork) bool { return n.Name == name && n.ProjectID == project },
		func(n cloudNetwork) bool { return n.Name == name && n.Shared },
		func(n cloudNetwork) bool { return len(all) == 1 && (n.ProjectID == project || n.Shared) },
	} {
		if i := slices.IndexFunc(all, matches); i >= 0 {
			return all[i], !slices.ContainsFunc(all[i+1:], matches)
		}
	}
	return cloudNetwork{}, false
}

func (b *importBatch) chooseNetworks(ctx context.Context) error {
	mapped, err := flagPairs("network-map", b.flags.networkMap)
	if err != nil {
		return err
	}
	addresses, err := b.fixedAddresses()
	if err != nil {
		return err
	}
	all, err := networkResource.list(ctx, b.cloud, url.Values{})
	if err != nil {
		return err
	}
	owners := map[string]string{} // of the MAC addresses on each network
	first := map[string]string{}  // by network, the source network of the first NIC that gets it
	for _, p := range b.pending() {
		for i, nic := range p.NICs {
			given := cmp.Or(mappedNetwork(mapped, p.NetworkNames(nic)), b.flags.network)
			n, found := defaultNetwork(all, p.NetworkNames(nic), b.projectID())
			switch {
			case given != "":
				if n, err = networkResource.find(ctx, b.cloud, given); err != nil {
					return err
				}
			case found && n.ProjectID != b.projectID():
				p.Warn("The network %s of NIC %d belongs to project %s. Give --network-map if you mean another.", n.Name, i+1, n.ProjectID)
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
			if b.flags.nics.newMACs && mac != "" {
				p.Warn("NIC %d does not keep the MAC address %s. DHCP reservations and guest settings that name it no longer apply.", i+1, mac)
				p.MACs[i] = ""
			}
			if !b.isAdmin() {
				p.checkMemberPort(i, n, n.ProjectID == b.projectID(), b.flags.noPortSecurity)
			}
			if err := b.claimMAC(ctx, p, i, n.ID, owners); err != nil {
				return err
			}
		}
	}
	return nil
}

// claimMAC refuses a machine if the MAC address of its NIC has an owner on a network.
func (b *importBatch) claimMAC(ctx context.Context, p *importPlan, i int, network string, owners map[string]string) error {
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
func (b *importBatch) planNIC(ctx context.Context, p *importPlan, i int, n cloudNetwork, address string) error {
	nic := importNIC{networkID: n.ID, networkName: n.Name, addresses: strings.Fields(address)}
	err := b.keepPort(ctx, p, i, n, &nic)
	p.nics = append(p.nics, nic)
	b.checkNIC(p, i+1, n, strings.Join(nic.addresses, " "))
	return err
}

// checkQuotas refuses the machines for which the project's quotas have no room after those before them.
func (b *importBatch) checkQuotas(ctx context.Context) error {
	limits := map[string]int64{}
	for _, of := range []service{b.compute, b.volume} {
		var got struct{ Absolute map[string]int64 }
		if err := of.call(ctx, http.MethodGet, "limits", nil, "limits", &got); err != nil {
			return doing("read the quotas", err)
		}
		maps.Copy(limits, got.Absolute)
	}
	for _, p := range b.pending() {
		count, gib := int64(len(p.Disks)-len(p.volumes)), machineGiB(p.Machine)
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
