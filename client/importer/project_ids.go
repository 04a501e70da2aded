package importer

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// This file gives a project other IDs here than it has at the source. That is for a rehearsal and for
// a second copy, because the ID of a server cannot be used twice in a cluster.

func (m *Move) isRehearsal() bool { return m.options.Rehearse != "" }

func (m *Move) nameHere() string { return cmp.Or(m.options.Rehearse, m.options.As) }

func derivedID(parts ...string) string {
	return uuid.NewSHA1(uuid.NameSpaceOID, []byte(strings.Join(parts, " "))).String()
}

// idHere returns the ID that one of the project's own objects gets. Every run derives the same one.
func (m *Move) idHere(id string) string {
	purpose := "move to"
	if m.isRehearsal() {
		purpose = "rehearsal in"
	}
	switch {
	case !m.isRehearsal() && !m.options.NewIDs:
		return id
	case id == m.project.ID:
		return strings.ReplaceAll(derivedID(purpose, m.nameHere(), id), "-", "")
	case id == string(cluster.DefaultSecurityGroupID(cluster.ProjectID(m.project.ID))):
		return string(cluster.DefaultSecurityGroupID(cluster.ProjectID(m.idHere(m.project.ID))))
	}
	return derivedID(purpose, m.nameHere(), id)
}

// copyOf returns how far the data of a volume or an image has been copied.
func (m *Move) copyOf(id string) clusterapi.VolumeImport { return m.state.Copies[m.idHere(id)] }

// encode returns the description that the cluster gets.
func (m *Move) encode(p *sourceProject) ([]byte, error) {
	text, err := json.Marshal(p.SourceProject)
	if err != nil || m.idHere(m.project.ID) == m.project.ID {
		return text, err
	}
	var pairs []string
	for _, id := range p.ownIDs() {
		if id != "" {
			pairs = append(pairs, `"`+id+`"`, `"`+m.idHere(id)+`"`)
		}
	}
	return []byte(strings.NewReplacer(pairs...).Replace(string(text))), nil
}

// ownIDs returns the IDs of all that the move creates for the project.
func (p *sourceProject) ownIDs() []string {
	saved := &p.Project
	ids := []string{string(saved.ID), string(saved.DefaultGroup)}
	ids = appendIDs(ids, saved.Groups, func(g *cluster.SecurityGroup) cluster.SecurityGroupID { return g.ID })
	ids = appendIDs(ids, saved.Rules, func(r *cluster.SecurityGroupRule) cluster.SecurityGroupRuleID { return r.ID })
	ids = appendIDs(ids, saved.AddressGroups, func(g *cluster.AddressGroup) cluster.AddressGroupID { return g.ID })
	ids = appendIDs(ids, saved.Subnets, func(s *cluster.Subnet) cluster.SubnetID { return s.ID })
	ids = appendIDs(ids, saved.Catalog.ServerGroups, func(g cluster.ServerGroup) cluster.GroupID { return g.ID })
	ids = appendIDs(ids, p.Volumes, func(v cluster.SavedVolume) cluster.VolumeID { return v.ID })
	ids = appendIDs(ids, p.Images, func(i cluster.Image) cluster.ImageID { return i.ID })
	ports := slices.Clone(saved.Ports)
	for _, n := range saved.Networks {
		if n.Type == cluster.NetworkVXLAN {
			ids = append(ids, string(n.ID))
		}
	}
	for _, r := range saved.Routers {
		ids = appendIDs(append(ids, string(r.Router.ID)), r.Router.Interfaces, func(i cluster.RouterInterface) cluster.PortID { return i.Port })
	}
	for _, f := range saved.FloatingIPs {
		ids = appendIDs(append(ids, string(f.ID)), f.Forwardings, func(x cluster.PortForwarding) string { return x.ID })
	}
	for _, b := range saved.Balancers {
		ids, ports = append(ids, string(b.Balancer.ID)), append(ports, b.Port)
		for _, part := range b.Balancer.All() {
			ids = append(ids, part.ID)
		}
	}
	for _, s := range p.Servers {
		ids, ports = append(ids, string(s.ID)), append(ports, s.Ports...)
	}
	return appendIDs(ids, ports, func(port cluster.SavedPort) cluster.PortID { return port.ID })
}

func appendIDs[T any, ID ~string](ids []string, all []T, of func(T) ID) []string {
	for _, x := range all {
		ids = append(ids, string(of(x)))
	}
	return ids
}
