package restore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
)

// This file gives a standby, and any restore from a read-only target, the rights of a member of its project. It has
// an owner's rights only on the project's own
// networks, and on those that the operator has mapped. Apply limits its flavors, CPU features and images.

func onReadOnlyTarget(view *cluster.View, b *cluster.Backup) bool {
	target, ok := view.BackupTarget(b.Target)
	return ok && target.ReadOnly
}

// limitIfForeign gives the planner a standby's rights if another cluster writes to its backup's target.
func (p *Planner) limitIfForeign() {
	if onReadOnlyTarget(p.View, p.Backup) {
		p.limits = &projectRestore{builder: builder{view: p.View, project: p.Project, limited: true}}
	}
}

// withhold notes something that the project has at the first site, and may not have here.
func (b *builder) withhold(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(b.withheld, text) {
		b.withheld = append(b.withheld, text)
		b.note("%s", text)
	}
}

// controls reports whether a standby has an owner's rights on a network.
func (r *projectRestore) controls(n *cluster.Network) bool {
	return n.Project == r.project || slices.Contains(slices.Collect(maps.Values(r.networks)), n.ID)
}

func (r *projectRestore) withholdOn(n *cluster.Network, what string) {
	r.withhold("%s on the network %s. To allow that, map the network (--network).", what, cmp.Or(n.Name, string(n.ID)))
}

// standbyPort returns a new port for a saved one that was remapped.
func (r *projectRestore) standbyPort(saved cluster.SavedPort) (*cluster.Port, error) {
	made, err := r.limitedPort(saved, nil)
	if err == nil && made.New == nil {
		err = cluster.Errorf(cluster.Conflict, "Its port %s is in use in this cluster.", saved.ID)
	}
	return made.New, err
}

// limitedPort is Planner.port with a standby's rights.
func (r *projectRestore) limitedPort(saved cluster.SavedPort, groups []string) (none cluster.NewPort, _ error) {
	planner := &Planner{View: r.view, Backup: &cluster.Backup{}, Project: r.project, Admin: true}
	n, ok := r.view.Network(cluster.NetworkID(saved.Network.ID))
	if !ok || !r.controls(n) {
		var err error
		if n, err = planner.network("", saved.Network); cluster.CodeOf(err) == cluster.Invalid {
			return none, cluster.Errorf(cluster.Invalid, "This cluster has no usable network for %.64q. Name one", cmp.Or(saved.Network.Name, saved.Network.ID)).
				WithHint(" with networks (--network).")
		} else if err != nil {
			return none, err
		}
	}
	saved.Network.ID, planner.Backup.Project, planner.Admin = string(n.ID), r.project, r.controls(n)
	if !planner.Admin && !strings.HasPrefix(saved.MAC, "fa:") { // No cluster gave it out, so it may be that of the gateway.
		r.withholdOn(n, fmt.Sprintf("The port %s does not keep its MAC address", saved.ID))
		saved.MAC = osapi.RandomMAC()
	}
	made, err := planner.port(NIC{}, &saved, groups)
	if err != nil || made.New == nil {
		return made, err
	}
	if policy, ok := r.view.QoSPolicy(made.New.QoSPolicy); ok && policy.Project != r.project && !policy.Shared {
		made.New.QoSPolicy = ""
	}
	r.takeFilters(made.New, &saved)
	return made, nil
}

// takeFilters gives a port the saved port security and address pairs, where the standby may choose them.
func (r *projectRestore) takeFilters(port *cluster.Port, saved *cluster.SavedPort) {
	switch n, _ := r.view.Network(port.Network); {
	case !r.limited || r.controls(n):
		port.PortSecurity, port.AddressPairs = saved.PortSecurity, saved.AddressPairs
	case port.PortSecurity != saved.PortSecurity || !slices.Equal(port.AddressPairs, saved.AddressPairs):
		r.withholdOn(n, fmt.Sprintf("The port %s does not get its saved port security and address pairs", saved.ID))
	}
}

// snat reports whether the gateway of a saved router translates addresses on an external network.
func (r *projectRestore) snat(saved *cluster.Router, external *cluster.Network) bool {
	if saved.Gateway.SNAT || !r.limited || r.controls(external) || r.external != nil && r.external.ID == external.ID {
		return saved.Gateway.SNAT
	}
	r.withholdOn(external, fmt.Sprintf("The router %s cannot turn SNAT off", cmp.Or(saved.Name, string(saved.ID))))
	return true
}

// defaultGroups returns the IDs of all default security groups, most of which have no record.
func defaultGroups(view *cluster.View) map[cluster.SecurityGroupID]bool {
	ids := map[cluster.SecurityGroupID]bool{}
	for p := range view.Projects() {
		ids[p.DefaultGroupID()] = true
	}
	return ids
}

// noteGrants notes what a member and its volumes did not get, because this cluster does not grant it.
func (p *standbyPass) noteGrants(m *cluster.StandbyMember) {
	for _, saved := range m.Saved.Volumes {
		v, exists := p.view.Volume(saved.ID)
		t, ok := p.view.VolumeType(cmp.Or(saved.Type.Name, saved.Type.ID))
		if exists && ok && v.Type != t.ID && !t.OpenTo(p.project) {
			p.withhold("The volume %s has another type than %s, which the project may not use here.", cmp.Or(saved.Name, string(saved.ID)), t.Name)
		}
	}
	in, ok := p.view.Instance(cluster.InstanceID(m.ID))
	if !ok || m.Kind != cluster.BackupOfServer {
		return
	}
	saved := &m.Saved.Server.Spec
	p.noteSpecs(m.Name, saved.Flavor.ExtraSpecs, in.Spec.Flavor.ExtraSpecs)
	if lost := saved.Boot.GrantedCPUFlags.Without(in.Spec.Hardware().CPU.Required); lost != "" {
		p.withhold("The server %s lacks these CPU features, which an administrator of this cluster must add: %.200s.", m.Name, lost)
	}
}

// noteSpecs notes the saved extra specs that a server did not get.
func (b *builder) noteSpecs(server string, saved, got map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(saved)) {
		if _, has := got[key]; !has {
			b.withhold("The server %s lacks the extra spec %.64s. To allow it, give the project a flavor with the same value.", server, key)
		}
	}
}

// takeQuota gives the project the saved limits for which this cluster has none.
func (b *builder) takeQuota(savedLimits map[cluster.QuotaName]int64) {
	quota := cluster.Quota{Project: b.project}
	if present, ok := b.view.Quota(b.project); ok {
		quota = *present
	}
	limits := map[cluster.QuotaName]int64{}
	maps.Copy(limits, quota.Limits)
	for _, name := range slices.Sorted(maps.Keys(cluster.DefaultQuota)) {
		switch saved, ok := savedLimits[name]; {
		case !ok || saved == b.view.Limit(b.project, name):
		case b.view.Limit(b.project, name) == cluster.Unlimited:
			limits[name] = saved
		default:
			b.note("The project keeps this cluster's limit of %d for %s. The saved one is %d.", b.view.Limit(b.project, name), name, saved)
		}
	}
	if maps.Equal(limits, quota.Limits) {
		return
	}
	quota.Limits = limits
	if err := b.do(&cluster.PutQuota{Quota: quota}); err != nil {
		b.note("The project did not get its quota. %v", err)
	}
}
