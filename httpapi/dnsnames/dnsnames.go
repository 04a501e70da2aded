// Package dnsnames decides which names and addresses the cluster's DNS zone publishes.
//
// A name is LABEL.PROJECT, relative to the zone. A server, a load balancer or a project whose label
// is taken, or whose name yields none, has its ID as its label. Members choose only the first label,
// so none of them can take a name of another project.
//
// The functions are pure, and safe for concurrent use.
package dnsnames

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// NodesLabel is the label below which the name servers are. No project gets it.
const NodesLabel = "ns"

const maxLabel = 63

// A Record is one address of a name.
type Record struct {
	Name    string
	Address netip.Addr

	// Reverse is false if a guest or a member may have chosen the address, which could then be anyone's.
	Reverse bool
}

// Label returns a name in lower case, with a hyphen for each run of other characters than ASCII
// letters, digits and hyphens. It is empty if nothing is left.
func Label(name string) string {
	name = strings.ToLower(name)
	invalid := func(c rune) bool { return (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' }
	if strings.ContainsFunc(name, invalid) {
		name = strings.Join(strings.FieldsFunc(name, invalid), "-")
	}
	return strings.Trim(name[:min(len(name), maxLabel)], "-")
}

// ProjectLabel gives a label to the project of the default domain that has exactly that name, or
// else to the only one whose name yields it.
func ProjectLabel(view *cluster.View, id cluster.ProjectID) string {
	p, ok := view.Project(id)
	if !ok {
		return Label(string(id))
	}
	label := Label(p.Name)
	_, isID := view.Project(cluster.ProjectID(label))
	exact, found := view.ProjectNamed(label)
	taken := found && exact.ID != id
	if !found {
		for other := range view.Projects() {
			taken = taken || other.ID != id && Label(other.Name) == label
		}
	}
	if taken || isID || label == "" || label == NodesLabel {
		return Label(string(id))
	}
	return label
}

// published leaves out the servers that are deleted, those that only stand for another, and those
// whose place another has taken, here or at another site.
func published(view *cluster.View, in *cluster.Instance) bool {
	if in.Wanted == cluster.WantDeleted || in.InRecycleBin() || in.IsStandby() {
		return false
	}
	return in.Mode.TakenOver == "" && !view.HasSuccessor(in) && !view.IsTrialProject(in.Project)
}

// standbyProjects returns the projects that run only at another site. After a switch, they still
// have their floating IPs and load balancers here.
func standbyProjects(view *cluster.View) map[cluster.ProjectID]bool {
	all := map[cluster.ProjectID]bool{}
	for sb := range view.Standbys() {
		servers := slices.Collect(view.InstancesOf(sb.Project, nil))
		runs := slices.ContainsFunc(servers, func(in *cluster.Instance) bool { return published(view, in) })
		all[sb.Project] = sb.Activated == 0 && !runs
	}
	return all
}

// byAge is the order in which servers get a label that several of them want.
func byAge(a, b *cluster.Instance) int {
	return cmp.Or(cmp.Compare(a.Times.Created, b.Times.Created), cmp.Compare(a.ID, b.ID))
}

// OfServer returns a server's name, and its records. The name is empty if it is never published.
func OfServer(view *cluster.View, in *cluster.Instance) (name string, records []Record) {
	if !published(view, in) {
		return "", nil
	}
	label := Label(in.Spec.Name)
	for name, id := range view.InstanceNames(in.Project, "") {
		if id == in.ID || !mayYield(name, label) || Label(name) != label {
			continue
		}
		if other, ok := view.Instance(id); ok && published(view, other) && byAge(other, in) < 0 {
			label = ""
			break
		}
	}
	name = cmp.Or(label, Label(string(in.ID))) + "." + ProjectLabel(view, in.Project)
	return name, recordsOf(view, name, in.Ports...)
}

// mayYield rules most names out faster than Label can, by a last digit that the label lacks.
func mayYield(name, label string) bool {
	if name == "" || label == "" {
		return false
	}
	last := name[len(name)-1]
	return len(name) > maxLabel || last < '0' || last > '9' || last == label[len(label)-1]
}

// All returns the records of the zone, in the order in which they get an address's reverse record.
func All(view *cluster.View) (all []Record) {
	projects, taken := map[cluster.ProjectID]string{}, map[string]bool{}
	nameIn := func(project cluster.ProjectID, label string) string {
		if projects[project] == "" {
			projects[project] = ProjectLabel(view, project)
		}
		return label + "." + projects[project]
	}
	claim := func(project cluster.ProjectID, wanted, id string) string {
		name := nameIn(project, Label(wanted))
		if taken[name] || name[0] == '.' {
			return nameIn(project, Label(id))
		}
		taken[name] = true
		return name
	}
	standbys := standbyProjects(view)
	serves := func(project cluster.ProjectID) bool { return !standbys[project] && !view.IsTrialProject(project) }
	for f := range view.FloatingIPs() {
		if a, err := netip.ParseAddr(f.Address); err == nil && f.DNSName != "" && serves(f.Project) {
			all = append(all, Record{nameIn(f.Project, f.DNSName), a, hasReverse(view, f.Network)})
		}
	}
	for _, in := range slices.SortedFunc(view.Instances(), byAge) {
		if published(view, in) {
			all = append(all, recordsOf(view, claim(in.Project, in.Spec.Name, string(in.ID)), in.Ports...)...)
		}
	}
	olderFirst := func(a, b *cluster.LoadBalancer) int { return cmp.Compare(a.Created, b.Created) }
	for _, b := range slices.SortedStableFunc(view.LoadBalancers(), olderFirst) {
		if serves(b.Project) {
			all = append(all, recordsOf(view, claim(b.Project, b.Name, string(b.ID)), b.Port)...)
		}
	}
	return all
}

// recordsOf returns the addresses of ports that can be reached from outside the cluster.
func recordsOf(view *cluster.View, name string, ports ...cluster.PortID) (records []Record) {
	add := func(address string, reverse bool) {
		if a, err := netip.ParseAddr(address); err == nil {
			records = append(records, Record{name, a, reverse})
		}
	}
	for _, id := range ports {
		for f := range view.FloatingIPsTo(id) {
			if f.Target == id { // Otherwise it only forwards some ports.
				add(f.Address, hasReverse(view, f.Network))
			}
		}
		p, ok := view.Port(id)
		if !ok || !isProvider(view, p.Network) {
			continue
		}
		for _, ip := range p.FixedIPs {
			add(ip.Address, hasReverse(view, p.Network))
		}
		for _, address := range view.ObservedAddresses(id) {
			add(address, false)
		}
	}
	return records
}

func isProvider(view *cluster.View, id cluster.NetworkID) bool {
	n, ok := view.Network(id)
	return ok && n.Type != cluster.NetworkVXLAN
}

// hasReverse reports whether an administrator stands behind the ranges of a provider network.
// Members choose those of their own networks, and can make these external by a policy.
func hasReverse(view *cluster.View, id cluster.NetworkID) bool {
	if !isProvider(view, id) {
		return false
	}
	n, _ := view.Network(id)
	admin, ok := view.ProjectNamed("admin")
	return n.Shared || n.External && !n.ExternalByPolicy || ok && n.Project == admin.ID
}

// Subnets returns the ranges whose reverse queries are answered.
func Subnets(view *cluster.View) (all []netip.Prefix) {
	for s := range view.Subnets() {
		if p, err := netip.ParsePrefix(s.CIDR); err == nil && hasReverse(view, s.Network) {
			all = append(all, p)
		}
	}
	return all
}
