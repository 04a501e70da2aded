package compute

import (
	"github.com/kilonova/kilonova/cluster"
)

// Nova's proxies of the network and volume services. Clients from before those services use them; from 2.36 on they are gone.

var proxyRoutes = []route{
	{get, "/os-networks", "os-networks:list", reader, 0, 35, func(c *call) error { return c.listNetworks((*writer).oldNetwork) }},
	{get, "/os-networks/{network}", "os-networks:show", reader, 0, 35, func(c *call) error { return c.showNetwork((*writer).oldNetwork) }},
	{get, "/os-tenant-networks", "os-tenant-networks:list", reader, 0, 35, func(c *call) error { return c.listNetworks((*writer).tenantNetwork) }},
	{get, "/os-tenant-networks/{network}", "os-tenant-networks:show", reader, 0, 35, func(c *call) error { return c.showNetwork((*writer).tenantNetwork) }},
	{get, "/os-volumes", "os-volumes:list", reader, 0, 35, (*call).listOldVolumes},
	{get, "/os-volumes/detail", "os-volumes:detail", reader, 0, 35, (*call).listOldVolumes},
	{post, "/os-volumes", "os-volumes:create", member, 0, 35, (*call).createOldVolume},
	{get, "/os-volumes/{volume}", "os-volumes:show", reader, 0, 35, (*call).showOldVolume},
	{del, "/os-volumes/{volume}", "os-volumes:delete", member, 0, 35, (*call).deleteOldVolume},
	{get, "/os-snapshots", "os-volumes:snapshots:list", reader, 0, 35, (*call).listOldSnapshots},
	{get, "/os-snapshots/detail", "os-volumes:snapshots:detail", reader, 0, 35, (*call).listOldSnapshots},
	{post, "/os-snapshots", "os-volumes:snapshots:create", member, 0, 35, (*call).createOldSnapshot},
	{get, "/os-snapshots/{snapshot}", "os-volumes:snapshots:show", reader, 0, 35, (*call).showOldSnapshot},
	{del, "/os-snapshots/{snapshot}", "os-volumes:snapshots:delete", member, 0, 35, (*call).deleteOldSnapshot},
}

// networks yields those that servers of the caller can be connected to, and for administrators all.
func (c *call) networks(yield func(*cluster.Network) bool) {
	for n := range c.View.Networks() {
		if (c.Caller.Sees(n.Project) || c.sharedWithCaller(n) || c.View.IsExternalFor(c.Caller.ProjectID(), n)) && !yield(n) {
			return
		}
	}
}

func (c *call) listNetworks(write func(*writer, *cluster.Network)) error {
	return sendPage(c, "networks", c.networks, write)
}

func (c *call) showNetwork(write func(*writer, *cluster.Network)) error {
	for n := range c.networks {
		if string(n.ID) == c.Param("network") {
			return sendOne(c, "network", n, write)
		}
	}
	return notFound("Network not found")
}

// oldNetwork writes a network as the first network service of Nova had it: all but the name is null, as since then the subnets have it.
func (j *writer) oldNetwork(n *cluster.Network) {
	j.open('{').field("id", string(n.ID)).field("label", n.Name)
	for _, name := range []string{"cidr", "netmask", "gateway", "broadcast", "dns1", "dns2", "cidr_v6", "gateway_v6", "netmask_v6"} {
		j.key(name).null()
	}
	j.close('}')
}

// tenantNetwork writes a network as projects see it. "None" is what Nova says.
func (j *writer) tenantNetwork(n *cluster.Network) {
	j.open('{').field("id", string(n.ID)).field("cidr", "None").field("label", n.Name).close('}')
}
