package cluster

import (
	"slices"
	"strings"
)

// This file checks that the parts of a manifest agree with each other and with this cluster.
// Another cluster may have written it.

// checkConsistent refuses a backup whose contents are not those of its source, or have an ID twice.
func (b *Backup) checkConsistent() *Error {
	var ids []string
	if server := b.Saved.Server; server != nil {
		ids = append(ids, string(server.ID))
	}
	for _, v := range b.Saved.Volumes {
		ids = append(ids, string(v.ID))
	}
	if (b.Kind == BackupOfCluster) != (len(ids) == 0) || len(ids) > 0 && ids[0] != b.Source.ID {
		return invalidBackup("Its contents are not those of the %s %.64s.", b.Kind, b.Source.ID)
	}
	return checkDistinct("server or volume", ids, func(id string) string { return id })
}

// checkConsistent refuses a description with an ID that is missing or stands for two things. It must have no empty entry.
func (p *SavedProject) checkConsistent() *Error {
	disks := slices.Concat(p.Servers, p.Volumes, p.Outliving)
	return firstOf(
		checkDistinct("server or volume", disks, func(r SavedReference) string { return r.ID }),
		checkDistinct("network", p.Networks, func(n *Network) string { return string(n.ID) }),
		checkDistinct("subnet", p.Subnets, func(s *Subnet) string { return string(s.ID) }),
		checkDistinct("port", p.Ports, func(port SavedPort) string { return string(port.ID) }),
		checkDistinct("router", p.Routers, func(r SavedRouter) string { return string(r.Router.ID) }),
		checkDistinct("floating IP", p.FloatingIPs, func(f *FloatingIP) string { return string(f.ID) }),
		checkDistinct("load balancer", p.Balancers, func(b SavedBalancer) string { return string(b.Balancer.ID) }),
		checkDistinct("trunk", p.Trunks, func(x *Trunk) string { return string(x.ID) }),
		checkDistinct("security group", p.Groups, func(g *SecurityGroup) string { return string(g.ID) }),
		checkDistinct("address group", p.AddressGroups, func(g *AddressGroup) string { return string(g.ID) }),
	)
}

// IDIsTaken reports whether a server, a volume or another device of ports has an ID. Ports and the members of
// standbys name these by an ID alone, so a saved one must not be used for a second kind.
func (v *View) IDIsTaken(id string) bool { return tablesOf(v).idIsTaken(id, "") }

// idIsTaken is IDIsTaken without one kind.
func (t *tables) idIsTaken(id string, except BackupKind) bool {
	_, server := t.instances.Get(InstanceID(id))
	_, volume := t.volumes.Get(VolumeID(id))
	_, router := t.routers.Get(RouterID(id))
	_, floating := t.floatingIPs.Get(FloatingIPID(id))
	_, trunk := t.trunks.Get(TrunkID(id))
	return server && except != BackupOfServer || volume && except != BackupOfVolume || router || floating || trunk ||
		strings.HasPrefix(id, balancerDevicePrefix)
}

func checkDistinct[T any](what string, all []T, idOf func(T) string) *Error {
	seen := make(map[string]bool, len(all))
	for _, one := range all {
		id := idOf(one)
		if id == "" {
			return invalidBackup("It describes a %s without an ID.", what)
		} else if seen[id] {
			return invalidBackup("It describes more than one %s with the ID %.64q.", what, id)
		}
		seen[id] = true
	}
	return nil
}
