package loadbalancer

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// memberServer is the attribute of a member that is removed with its server.
const memberServer = "kilonova:server_id"

var members = &kind{
	title: "Member", name: "member", parent: pools,
	has: func(c *call, b *cluster.LoadBalancer, id string) bool {
		m, ok := b.Member(id)
		return ok && m.Pool == c.param("pool")
	},
	render: func(t tree, id string) object { return t.member(first(t.Member(id))) },
	all: func(c *call, t tree) []entry {
		inPool := slices.Collect(t.MembersOf(c.param("pool")))
		return entriesOf(t, inPool, func(x *cluster.BalancerMember) *cluster.BalancerPart { return &x.BalancerPart })
	},
}

func (t tree) member(m cluster.BalancerMember) object {
	member := t.common(m.ID, m.BalancerAttributes, t.memberStatus(m), object{
		"address": cmp.Or(m.WrittenAddress, m.Address), "protocol_port": m.Port, "subnet_id": orNull(m.Subnet), "weight": m.Weight, "backup": m.Backup,
		"monitor_address": orNull(cmp.Or(m.WrittenMonitorAddress, m.MonitorAddress)), "monitor_port": orNull(m.MonitorPort),
	})
	if m.Server.ID != "" {
		member[memberServer] = m.Server.ID
	}
	return member
}

// readMember reads the attributes that an update can change.
func readMember(in *input, m *cluster.BalancerMember) {
	in.common(&m.BalancerAttributes)
	in.number("protocol_port", &m.Port, 0)
	in.number("weight", &m.Weight, 1)
	read(in, "backup", &m.Backup)
	if written, given := in.address("monitor_address", &m.MonitorAddress); given {
		m.WrittenMonitorAddress = written
	}
	in.number("monitor_port", &m.MonitorPort, 0)
}

func (c *call) newMember(in *input, b *cluster.LoadBalancer, pool string) cluster.BalancerMember {
	m := cluster.BalancerMember{BalancerPart: in.newPart(), Pool: pool, Weight: 1}
	in.require("address", "protocol_port")
	m.WrittenAddress, _ = in.address("address", &m.Address)
	in.refuse("request_sriov")
	readMember(in, &m)
	if read(in, "subnet_id", &m.Subnet); m.Subnet != "" {
		in.fail(c.checkMemberSubnet(b, m.Subnet))
	}
	var id cluster.InstanceID
	if read(in, memberServer, &id); id != "" {
		server, ok := c.view.Instance(id)
		if ok = ok && c.caller.Sees(server.Project); ok {
			m.Server, ok = c.view.MemberServer(id, m.Address)
		}
		if !ok {
			in.fail(invalid("There is no server %.64s with the address %.64s.", id, m.Address))
		}
	}
	return m
}

// checkMemberSubnet refuses a subnet that the load balancer cannot reach. Octavia would give it a
// port there, but here it has only the port of its virtual IP. The refusal is a conflict, which
// Terraform retries while it is still creating the router's interfaces.
func (c *call) checkMemberSubnet(b *cluster.LoadBalancer, id cluster.SubnetID) error {
	s, ok := c.usableSubnet(id)
	if id == b.Subnet {
		return nil
	} else if !ok {
		return missingReference("Subnet", id)
	}
	if n, _ := c.view.Network(s.Network); n.ID == b.Network || n.Type != cluster.NetworkVXLAN {
		return nil // routers outside the cluster may lead to a provider network
	}
	for r := range c.view.RoutersOn(s.Network) {
		if slices.ContainsFunc(r.Interfaces, func(i cluster.RouterInterface) bool { return i.Network == b.Network }) {
			return nil
		}
	}
	return cluster.Errorf(cluster.Conflict, "No router has interfaces on both subnet %s and the subnet of the virtual IP. "+
		"Add them, or omit subnet_id if the member is reachable in another way.", id)
}

func createMember(c *call) (object, error) {
	if _, err := pools.find(c, c.param("pool")); err != nil {
		return nil, err
	}
	return members.create(c, func(in *input, put *cluster.BalancerParts) (*cluster.LoadBalancer, error) {
		b, err := pools.find(c, c.param("pool"))
		if err == nil {
			put.Members = append(put.Members, c.newMember(in, b, c.param("pool")))
		}
		return b, err
	})
}

func updateMember(c *call) (object, error) {
	return members.update(c, func(in *input, b *cluster.LoadBalancer, op *cluster.ChangeLoadBalancer) {
		m, _ := b.Member(c.param("id"))
		readMember(in, &m)
		op.Put.Members = append(op.Put.Members, m)
	})
}

// replaceMembers serves the batch update. A member whose address and port are in the list keeps its
// ID, its health and its connections.
func replaceMembers(c *call) (object, error) {
	pool := c.param("pool")
	if _, err := pools.find(c, pool); err != nil {
		return nil, err
	}
	additive, err := c.flag("additive_only")
	if err != nil {
		return nil, err
	}
	list, err := body[[]attributes](c, "members")
	if err != nil {
		return nil, err
	}
	if len(list) > cluster.MaxPoolMembers {
		return nil, invalid("A pool has at most %d members.", cluster.MaxPoolMembers)
	}
	_, err = c.change(func() (cluster.Op, error) {
		b, err := pools.find(c, pool)
		if err != nil {
			return nil, err
		}
		op := &cluster.ChangeLoadBalancer{ID: b.ID, Revision: b.Revision}
		unlisted := slices.Collect(b.MembersOf(pool))
		for _, a := range list {
			in := newInput(a)
			m := c.newMember(in, b, pool)
			if err := in.done(); err != nil {
				return nil, err
			}
			var old cluster.BalancerMember
			if i := slices.IndexFunc(unlisted, func(o cluster.BalancerMember) bool { return o.Address == m.Address && o.Port == m.Port }); i >= 0 {
				old = unlisted[i]
				unlisted = slices.Delete(unlisted, i, i+1)
				m.ID, m.Revision, m.Created, m.Updated = old.ID, old.Revision, old.Created, old.Updated
				m.Server = cmp.Or(m.Server, old.Server)
			}
			if !reflect.DeepEqual(m, old) {
				op.Put.Members = append(op.Put.Members, m)
			}
		}
		for _, m := range unlisted {
			if !additive {
				op.Remove = append(op.Remove, m.ID)
			}
		}
		return op, nil
	})
	return nil, err
}
