package clusterapi

import (
	"cmp"
	"iter"

	"github.com/kilonova/kilonova/cluster"
)

// searchable is what a search knows of an object.
type searchable struct {
	id, name string
	project  cluster.ProjectID // "": only administrators see the object, unless it is shared
	shared   bool              // the caller may use it, whoever owns it
	server   bool
	address  string
	ports    []cluster.PortID // their addresses count as the object's
}

// searchType is one type of object, under the name that it has in events.
type searchType struct {
	name string
	get  func(id string) (searchable, bool)
	all  iter.Seq[searchable] // yields nothing for a type that is found only by its whole ID
}

func typeOf[K ~string, T any](name string, get func(K) (*T, bool), all iter.Seq[*T], describe func(*T) searchable) searchType {
	return searchType{
		name: name,
		get: func(id string) (searchable, bool) {
			if record, ok := get(K(id)); ok {
				return describe(record), true
			}
			return searchable{}, false
		},
		all: func(yield func(searchable) bool) {
			if all != nil {
				all(func(record *T) bool { return yield(describe(record)) })
			}
		},
	}
}

func describeInstance(in *cluster.Instance) searchable {
	return searchable{id: string(in.ID), name: in.Spec.Name, project: in.Project, server: true, ports: in.Ports}
}

// searchTypes returns the types in the order of equally good results.
func (c *call) searchTypes() []searchType {
	v, project := c.view, c.visibleProject()
	shared := func(n *cluster.Network) bool { return v.MayUseNetwork(c.project, n) || v.IsExternalFor(c.project, n) }
	return []searchType{
		typeOf("server", v.Instance, v.InstancesOf(project, nil), describeInstance),
		typeOf("node", v.Node, v.Nodes(), func(n *cluster.Node) searchable {
			return searchable{id: string(n.ID), name: n.Name, address: n.Address}
		}),
		typeOf("project", v.Project, v.Projects(), func(p *cluster.Project) searchable {
			return searchable{id: string(p.ID), name: p.Name}
		}),
		typeOf("volume", v.Volume, v.VolumesIn(project), func(o *cluster.Volume) searchable {
			return searchable{id: string(o.ID), name: o.Name, project: o.Project}
		}),
		typeOf("image", v.Image, v.Images(), func(i *cluster.Image) searchable {
			return searchable{id: string(i.ID), name: i.Name, project: i.Owner, shared: i.Visibility == cluster.Public && !i.Hidden}
		}),
		typeOf("network", v.Network, v.Networks(), func(n *cluster.Network) searchable {
			return searchable{id: string(n.ID), name: n.Name, project: n.Project, shared: shared(n)}
		}),
		typeOf("router", v.Router, v.Routers(), func(o *cluster.Router) searchable {
			return searchable{id: string(o.ID), name: o.Name, project: o.Project}
		}),
		typeOf("floating_ip", v.FloatingIP, v.FloatingIPs(), func(f *cluster.FloatingIP) searchable {
			return searchable{id: string(f.ID), name: f.Address, project: f.Project}
		}),
		typeOf("load_balancer", v.LoadBalancer, v.LoadBalancers(), func(b *cluster.LoadBalancer) searchable {
			return searchable{id: string(b.ID), name: b.Name, project: b.Project, ports: []cluster.PortID{b.Port}}
		}),
		typeOf("security_group", v.SecurityGroup, v.SecurityGroupsFrom(""), func(g *cluster.SecurityGroup) searchable {
			return searchable{id: string(g.ID), name: g.Name, project: g.Project}
		}),
		typeOf("user", v.User, v.Users(), func(u *cluster.User) searchable { return searchable{id: string(u.ID), name: u.Name} }),
		typeOf("subnet", v.Subnet, nil, func(s *cluster.Subnet) searchable {
			return searchable{id: string(s.ID), name: cmp.Or(s.Name, s.CIDR), project: s.Project}
		}),
		typeOf("port", v.Port, nil, func(p *cluster.Port) searchable {
			return searchable{id: string(p.ID), name: cmp.Or(p.Name, cmp.Or(addressesOf(v, []cluster.PortID{p.ID}, true)...)), project: p.Project}
		}),
		typeOf("volume_snapshot", v.Snapshot, nil, func(s *cluster.VolumeSnapshot) searchable {
			return searchable{id: string(s.ID), name: s.Name, project: s.Project}
		}),
		typeOf("server_snapshot", v.ServerSnapshot, nil, func(s *cluster.ServerSnapshot) searchable {
			return searchable{id: s.ID, name: s.Name, project: s.Project}
		}),
		typeOf("backup_target", v.BackupTarget, nil, func(t *cluster.BackupTarget) searchable {
			return searchable{id: t.ID, name: t.Name, shared: true}
		}),
		typeOf("backup_schedule", v.BackupSchedule, nil, func(s *cluster.BackupSchedule) searchable {
			return searchable{id: s.ID, name: s.Name, project: s.Project}
		}),
		typeOf("backup", v.Backup, nil, func(b *cluster.Backup) searchable {
			return searchable{id: string(b.ID), name: b.Name, project: b.Project}
		}),
	}
}
