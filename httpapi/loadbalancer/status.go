package loadbalancer

import (
	"cmp"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// The operating statuses.
const (
	online    = "ONLINE"
	offline   = "OFFLINE"
	degraded  = "DEGRADED"
	failed    = "ERROR"
	draining  = "DRAINING"
	noMonitor = "NO_MONITOR"
)

// active is the provisioning status of everything but a load balancer with a fault.
const active = "ACTIVE"

// tree renders a load balancer and its parts.
type tree struct {
	*cluster.LoadBalancer
	view *cluster.View
}

// common renders the attributes that every resource has, and adds the given ones.
func (t tree) common(id string, a cluster.BalancerAttributes, status string, own object) object {
	const layout = "2006-01-02T15:04:05"
	own["id"], own["name"], own["admin_state_up"], own["tags"] = id, a.Name, !a.Down, append([]string{}, a.Tags...)
	own["project_id"], own["tenant_id"] = t.Project, t.Project
	own["created_at"], own["updated_at"] = a.Created.Std().Format(layout), a.Updated.Std().Format(layout)
	own["provisioning_status"], own["operating_status"] = active, status
	return own
}

// orNull turns the zero value into JSON's null.
func orNull[T comparable](value T) any {
	var zero T
	if value == zero {
		return nil
	}
	return value
}

func (t tree) status() string {
	switch {
	case t.Down:
		return offline
	case t.Node == "":
		return failed
	}
	var statuses []string
	for _, l := range t.Listeners {
		statuses = append(statuses, t.listenerStatus(l))
	}
	return combined(statuses)
}

func (t tree) listenerStatus(l cluster.BalancerListener) string {
	if t.Down || l.Down || t.Node == "" {
		return offline
	}
	var statuses []string
	for _, id := range t.PoolsOf(l) {
		statuses = append(statuses, t.poolStatus(first(t.Pool(id))))
	}
	return combined(statuses)
}

func (t tree) poolStatus(p cluster.BalancerPool) string {
	used := slices.ContainsFunc(t.Listeners, func(l cluster.BalancerListener) bool { return l.Pool == p.ID }) ||
		slices.ContainsFunc(t.Policies, func(x cluster.BalancerPolicy) bool { return x.Pool == p.ID })
	if t.Down || p.Down || t.Node == "" || !used {
		return offline
	}
	var statuses []string
	for m := range t.MembersOf(p.ID) {
		statuses = append(statuses, t.memberStatus(m))
	}
	return combined(statuses)
}

// combined returns the status of something that is up, from those of its parts.
func combined(statuses []string) string {
	statuses = slices.DeleteFunc(statuses, func(s string) bool { return s == offline })
	switch {
	case !slices.Contains(statuses, failed) && !slices.Contains(statuses, degraded):
		return online
	case slices.ContainsFunc(statuses, func(s string) bool { return s != failed }):
		return degraded
	}
	return failed
}

func (t tree) memberStatus(m cluster.BalancerMember) string {
	monitor, monitored := t.MonitorOf(m.Pool)
	switch {
	case t.Down || m.Down || t.Node == "" || first(t.Pool(m.Pool)).Down:
		return offline
	case t.HasFailed(m.ID):
		return failed
	case m.Weight == 0:
		return draining
	case !monitored || monitor.Down:
		return noMonitor
	}
	return online
}

// plainStatus returns the status of a monitor, a policy or a rule.
func (t tree) plainStatus(p cluster.BalancerPart) string {
	if t.Down || p.Down || t.Node == "" {
		return offline
	}
	return online
}

func showStatuses(c *call) (object, error) {
	b, err := balancers.find(c, c.param("id"))
	if err != nil {
		return nil, err
	}
	t := tree{b, c.view}
	root := t.withFault(statusNode(string(b.ID), b.Name, t.status()))
	root["listeners"] = renderAll(b.Listeners, func(l cluster.BalancerListener) object {
		node := statusNode(l.ID, l.Name, t.listenerStatus(l))
		node["pools"] = renderAll(b.PoolsOf(l), func(id string) object { return t.poolStatuses(first(b.Pool(id))) })
		node["l7policies"] = renderAll(slices.Collect(b.PoliciesOf(l.ID)), t.policyStatuses)
		return node
	})
	return object{"statuses": object{"loadbalancer": root}}, nil
}

func (t tree) poolStatuses(p cluster.BalancerPool) object {
	node := statusNode(p.ID, p.Name, t.poolStatus(p))
	node["members"] = renderAll(slices.Collect(t.MembersOf(p.ID)), func(m cluster.BalancerMember) object {
		member := statusNode(m.ID, m.Name, t.memberStatus(m))
		member["address"], member["protocol_port"] = cmp.Or(m.WrittenAddress, m.Address), m.Port
		return member
	})
	if m, ok := t.MonitorOf(p.ID); ok {
		monitor := statusNode(m.ID, m.Name, t.plainStatus(m.BalancerPart))
		monitor["type"] = m.Type
		node["health_monitor"], node["healthmonitor"] = monitor, monitor // clients read one or the other
	}
	return node
}

func statusNode(id, name, status string) object {
	return object{"id": id, "name": name, "provisioning_status": active, "operating_status": status}
}
