package compute

import (
	"cmp"
	"encoding/json"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// Nova's proxies of floating IPs. A pool is an external network.

var floatingIPRoutes = []route{
	{get, "/os-floating-ips", "os-floating-ips:list", reader, 0, 35, (*call).listFloatingIPs},
	{post, "/os-floating-ips", "os-floating-ips:create", member, 0, 35, (*call).createFloatingIP},
	{get, "/os-floating-ips/{floating}", "os-floating-ips:show", reader, 0, 35, (*call).showFloatingIP},
	{del, "/os-floating-ips/{floating}", "os-floating-ips:delete", member, 0, 35, (*call).deleteFloatingIP},
	{get, "/os-floating-ip-pools", "os-floating-ip-pools", anyone, 0, 35, (*call).listFloatingIPPools},
}

var floatingIPActions = map[string]serverAction{
	"addFloatingIp": {rule: "os-floating-ips:add", who: member, guards: despiteLock, until: 43, do: addFloatingIP, body: schema.Record(map[string]*schema.Schema{
		"address": schema.Text(0, 0).Formatted(formatIP), "fixed_address": schema.Text(0, 0).Formatted(formatIP)}, "address")},
	"removeFloatingIp": {rule: "os-floating-ips:remove", who: member, guards: despiteLock, until: 43, do: removeFloatingIP, body: removeAddressSchema},
}

func poolName(n *cluster.Network) string { return cmp.Or(n.Name, string(n.ID)) }

func (c *call) pools(yield func(*cluster.Network) bool) {
	for n := range c.View.Networks() {
		if (c.View.IsExternalFor(c.Caller.ProjectID(), n) || n.External && c.Caller.Admin()) && !yield(n) {
			return
		}
	}
}

func (c *call) listFloatingIPPools() error {
	return sendPage(c, "floating_ip_pools", c.pools, func(j *writer, n *cluster.Network) { j.open('{').field("name", poolName(n)).close('}') })
}

func (c *call) writeFloatingIP(j *writer, f *cluster.FloatingIP) {
	server := ""
	if p, ok := c.View.Port(f.Target); ok {
		if _, ok := c.View.Instance(cluster.InstanceID(p.Device)); ok {
			server = p.Device
		}
	}
	n, _ := c.View.Network(f.Network)
	j.open('{').field("id", string(f.ID)).field("ip", f.Address).field("pool", poolName(n))
	j.fieldOrNull("fixed_ip", f.FixedAddress).fieldOrNull("instance_id", server).close('}')
}

func (c *call) listFloatingIPs() error {
	own := func(yield func(*cluster.FloatingIP) bool) {
		for f := range c.View.FloatingIPs() {
			if f.Project == c.Caller.ProjectID() && !yield(f) {
				return
			}
		}
	}
	return sendPage(c, "floating_ips", own, c.writeFloatingIP)
}

func (c *call) floatingIP(id string) (*cluster.FloatingIP, error) {
	f, ok := c.View.FloatingIP(cluster.FloatingIPID(id))
	if !ok || !c.Caller.Sees(f.Project) {
		return nil, notFound("Floating IP not found for ID %.64s", id)
	}
	return f, nil
}

func (c *call) showFloatingIP() error { return c.sendFloatingIP(c.Param("floating")) }

func (c *call) sendFloatingIP(id string) error {
	f, err := c.floatingIP(id)
	if err != nil {
		return err
	}
	return sendOne(c, "floating_ip", f, c.writeFloatingIP)
}

var createFloatingIPSchema = schema.Loose(map[string]*schema.Schema{"pool": schema.Text(0, 255).OrNull()})

// findPool finds an external network by ID or name, or the default one if ref is empty.
func (c *call) findPool(ref string) (*cluster.Network, error) {
	if n, ok := c.View.DefaultExternalNetwork(c.Caller.ProjectID()); ok && ref == "" {
		return n, nil
	}
	var found *cluster.Network
	for n := range c.pools {
		if ref != string(n.ID) && ref != poolName(n) {
			continue
		}
		if found != nil {
			return nil, conflict("Multiple floating IP pools matches found for name '%s'", ref)
		}
		found = n
	}
	if found == nil {
		return nil, notFound("Floating IP pool not found.")
	}
	return found, nil
}

func (c *call) createFloatingIP() error {
	var body struct {
		Pool string `json:"pool"`
	}
	if c.R.ContentLength != 0 {
		raw, err := osapi.Decode[json.RawMessage](c.R, createFloatingIPSchema)
		if err != nil {
			return err
		}
		if err := json.Unmarshal(raw, &body); err != nil {
			return bad("Malformed request body")
		}
	}
	pool, err := c.findPool(body.Pool)
	if err != nil {
		return err
	}
	res, err := c.Change(&cluster.PutFloatingIP{MAC: osapi.RandomMAC(), FloatingIP: cluster.FloatingIP{
		ID: cluster.FloatingIPID(rest.NewUUID()), Project: c.Caller.ProjectID(), Network: pool.ID, Port: cluster.PortID(rest.NewUUID()),
	}})
	if cluster.CodeOf(err) == cluster.NoRoom {
		return notFound("No more floating IPs in pool %s.", poolName(pool))
	}
	if err != nil {
		return err
	}
	return c.sendFloatingIP(res.IDs[0])
}

func (c *call) deleteFloatingIP() error {
	err := c.Update(func(v *cluster.View) (cluster.Op, error) {
		c.View = v
		f, err := c.floatingIP(c.Param("floating"))
		if err != nil {
			return nil, err
		}
		return f.DeleteCommand()
	})
	if err != nil && c.unlessRepeated(err) != nil {
		return err
	}
	return c.done(http.StatusAccepted)
}

// floatingIPRequest is the value of addFloatingIp and removeFloatingIp.
type floatingIPRequest struct {
	Address string `json:"address"`
	Fixed   string `json:"fixed_address"`
}

// changeFloatingIP stores what change makes of the floating IP that an action names by its address.
func (c *call) changeFloatingIP(raw json.RawMessage, change func(f *cluster.FloatingIP, fixed string) error) error {
	var body floatingIPRequest
	if err := json.Unmarshal(raw, &body); err != nil {
		return bad("Malformed request body")
	}
	var refusal error
	err := c.Update(func(v *cluster.View) (cluster.Op, error) {
		c.View = v
		var f *cluster.FloatingIP
		if f, refusal = c.floatingIPAt(canonicalIP(body.Address)); refusal != nil {
			return nil, nil
		}
		put := &cluster.PutFloatingIP{FloatingIP: *f.Clone()}
		if refusal = change(&put.FloatingIP, canonicalIP(body.Fixed)); refusal != nil {
			return nil, nil
		}
		return put, nil
	})
	switch code := cluster.CodeOf(err); {
	case code == cluster.NotFound, code == cluster.Conflict: // Nova passes Neutron's refusals on as 400
		return bad("%s", err)
	case err != nil:
		return err
	case refusal != nil && c.first():
		return refusal
	}
	return c.done(http.StatusAccepted)
}

func (c *call) floatingIPAt(address string) (found *cluster.FloatingIP, err error) {
	for f := range c.View.FloatingIPs() {
		if f.Address != address || !c.Caller.Sees(f.Project) {
			continue
		}
		if found != nil {
			return nil, conflict("Multiple floating IPs are found for address %s.", address)
		}
		found = f
	}
	if found == nil {
		return nil, notFound("floating IP not found")
	}
	return found, nil
}

// routedFirst reorders ports so that those whose network has a router to an external network come first.
func (c *call) routedFirst(ports []cluster.PortID, external cluster.NetworkID) []cluster.PortID {
	var routed, others []cluster.PortID
	for _, id := range ports {
		p, ok := c.View.Port(id)
		leadsOut := func(r *cluster.Router) bool { return r.Gateway.Network == external }
		if ok && slices.ContainsFunc(slices.Collect(c.View.RoutersOn(p.Network)), leadsOut) {
			routed = append(routed, id)
		} else {
			others = append(others, id)
		}
	}
	return append(routed, others...)
}

func addFloatingIP(c *call, in *cluster.Instance, raw json.RawMessage) error {
	return c.changeFloatingIP(raw, func(f *cluster.FloatingIP, fixed string) error {
		for _, id := range c.routedFirst(in.Ports, f.Network) {
			p, ok := c.View.Port(id)
			if !ok || !c.Caller.Sees(p.Project) {
				continue
			}
			for _, ip := range p.FixedIPs {
				if ip.Address == fixed || fixed == "" && ipVersion(ip.Address) == 4 {
					f.Target, f.FixedAddress = id, ip.Address
					return nil
				}
			}
		}
		if fixed != "" {
			return bad("Specified fixed address not assigned to instance")
		}
		return bad("Instance %s has no fixed IPv4 addresses to associate.", in.ID)
	})
}

func removeFloatingIP(c *call, in *cluster.Instance, raw json.RawMessage) error {
	return c.changeFloatingIP(raw, func(f *cluster.FloatingIP, _ string) error {
		if p, ok := c.View.Port(f.Target); !ok || p.Device != string(in.ID) {
			return conflict("Floating IP %s is not associated with instance %s.", f.Address, in.ID)
		}
		f.Target, f.FixedAddress = "", ""
		return nil
	})
}
