package cluster

import "slices"

// This file checks that the parts of a manifest agree with each other. Another cluster may have written it.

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
	disks := slices.Concat(p.Servers, p.Volumes)
	return firstOf(
		checkDistinct("server or volume", disks, func(r SavedReference) string { return r.ID }),
		checkDistinct("network", p.Networks, func(n *Network) string { return string(n.ID) }),
		checkDistinct("subnet", p.Subnets, func(s *Subnet) string { return string(s.ID) }),
		checkDistinct("port", p.Ports, func(port SavedPort) string { return string(port.ID) }),
		checkDistinct("router", p.Routers, func(r SavedRouter) string { return string(r.Router.ID) }),
		checkDistinct("floating IP", p.FloatingIPs, func(f *FloatingIP) string { return string(f.ID) }),
		checkDistinct("security group", p.Groups, func(g *SecurityGroup) string { return string(g.ID) }),
		checkDistinct("address group", p.AddressGroups, func(g *AddressGroup) string { return string(g.ID) }),
	)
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
