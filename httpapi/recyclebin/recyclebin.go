// Package recyclebin says which servers in the recycle bin stand behind a refusal.
//
// Lists of servers leave them out, so a refusal that they cause looks false. There is one rule: a
// server is named if it holds something that the refusal names. That is decided when the refusal is
// shown, so Apply and placement need not know of it, and stored messages do not change.
//
// Find is pure, and costs as much as the recycle bin has servers.
package recyclebin

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"unicode"

	"github.com/kilonova/kilonova/cluster"
)

// maxNamed is how many servers a note names.
const maxNamed = 3

// A Refusal is why a request or a placement failed.
type Refusal struct {
	Code    cluster.Code
	Cause   cluster.Cause
	Placed  *cluster.Explanation // of a placement that has found no host
	Message string               // only the IDs and addresses in it count
	Subject string               // further IDs that it is about, such as the path of the request
	Deletes bool                 // the request was to delete its subject
	Project cluster.ProjectID    // whose quota or addresses it is about
}

// Holders are the servers behind a refusal. They are empty if there are none.
type Holders struct {
	Text    string // says what they hold and what helps, without the last full stop
	Remedy  cluster.Remedy
	Servers []string // the IDs of those that Text names
}

// After returns sentences to append to a message, with a command, or "".
func (h Holders) After(message string) string {
	if h.Text == "" {
		return ""
	}
	verb := "erase"
	if h.Remedy == cluster.RemedyRestoreDeleted {
		verb = "restore"
	}
	note := fmt.Sprintf(" %s: `kilonova recycle-bin %s %s`", h.Text, verb, strings.Join(h.Servers, " "))
	if !strings.HasSuffix(message, ".") {
		return "." + note
	}
	return note
}

// Note returns the sentences that the holders append to the refusal's message.
func Note(view *cluster.View, r Refusal, visible func(*cluster.Instance) bool) string {
	return Find(view, r, visible).After(r.Message)
}

// Find returns the servers behind a refusal, out of those that visible accepts.
func Find(view *cluster.View, r Refusal, visible func(*cluster.Instance) bool) Holders {
	if !r.mayBeHeld() {
		return Holders{}
	}
	var q *question
	var holders []*cluster.Instance
	var what string
	for _, state := range []cluster.VMState{cluster.VMSoftDeleted, cluster.VMError, cluster.VMStopped} {
		for id := range view.InactiveInstances(state) {
			in, ok := view.Instance(id)
			if !ok || !in.InRecycleBin() || !visible(in) {
				continue
			}
			if q == nil {
				q = newQuestion(view, r)
			}
			if held := q.heldBy(in); held != "" && (what == "" || held == what) {
				holders, what = append(holders, in), held
			}
		}
	}
	if len(holders) == 0 {
		return Holders{}
	}
	return describe(holders, what)
}

// mayBeHeld leaves out the refusals that are about the request itself.
func (r Refusal) mayBeHeld() bool {
	if r.Code == cluster.Invalid {
		return r.Deletes || r.Cause != "" // OpenStack reports some conflicts as bad requests.
	}
	return r.Code == cluster.Conflict || r.Code == cluster.NoRoom || r.Code == cluster.OverQuota
}

// removedBy reports whether a filter of placement has removed hosts.
func (r Refusal) removedBy(filter string) bool {
	return r.Placed != nil && slices.ContainsFunc(r.Placed.Removed, func(c cluster.FilterCount) bool { return c.Filter == filter })
}

// itself is what a server holds if the refusal names the server.
const itself = "itself"

// A question is a refusal with the IDs and addresses that it names.
type question struct {
	Refusal
	view         *cluster.View
	names        map[string]bool
	namesNetwork bool
}

func newQuestion(view *cluster.View, r Refusal) *question {
	q := &question{Refusal: r, view: view, names: map[string]bool{}}
	separates := func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("-_.:", c)
	}
	for word := range strings.FieldsFuncSeq(r.Message+" "+r.Subject, separates) {
		if _, err := netip.ParseAddr(word); err != nil {
			word = strings.TrimRight(word, ".:")
		}
		q.names[word] = true
		if in, ok := view.Instance(cluster.InstanceID(word)); ok && in.Spec.Scheduling.Group != "" {
			q.names[string(in.Spec.Scheduling.Group)] = true
		}
		_, isNetwork := view.Network(cluster.NetworkID(word))
		q.namesNetwork = q.namesNetwork || isNetwork
	}
	return q
}

// heldBy says what a server holds of the things that the refusal names, or returns "".
func (q *question) heldBy(in *cluster.Instance) string {
	switch {
	case q.Code == cluster.OverQuota:
		return q.quotaHeldBy(in)
	case q.names[string(in.ID)]:
		return itself
	case q.removedBy("server_group") && q.names[string(in.Spec.Scheduling.Group)]:
		return "a place in the server group"
	case in.Node != "" && q.takesCapacity(in):
		return "capacity on a host"
	case q.Cause == cluster.CauseProjectNotEmpty && q.names[string(in.Project)]:
		return "resources of the project"
	}
	for v := range q.view.VolumesOf(in.ID) {
		if q.names[string(v.ID)] || q.Deletes && q.names[v.Type] {
			return "the volume"
		}
	}
	for _, p := range q.view.PortsWithSubports(in) {
		if held := q.portHolds(p); held != "" {
			return held
		}
	}
	return ""
}

// takesCapacity reports whether a server has some of what the hosts lack.
func (q *question) takesCapacity(in *cluster.Instance) bool {
	return q.Cause == cluster.CauseHostCapacity || q.removedBy("capacity") || q.removedBy("dedicated_hardware") && in.Held.Devices ||
		(q.Cause == cluster.CausePoolSpace || q.removedBy("pool_space")) && q.hasVolume(in)
}

func (q *question) hasVolume(in *cluster.Instance) bool {
	for range q.view.VolumesOf(in.ID) {
		return true
	}
	return false
}

func (q *question) portHolds(p *cluster.Port) string {
	// Other ports share a network or a security group, so one port is in the way only if that is to go or is full.
	whole := q.Deletes || q.Code == cluster.NoRoom
	onNetwork := q.names[string(p.Network)]
	if q.names[p.MAC] || slices.ContainsFunc(p.FixedIPs, func(ip cluster.FixedIP) bool {
		return q.names[ip.Address] && (onNetwork || !q.namesNetwork && p.Project == q.Project) || whole && q.names[string(ip.Subnet)]
	}) {
		return "the address"
	}
	if q.names[string(p.ID)] || whole && onNetwork ||
		q.Deletes && slices.ContainsFunc(p.SecurityGroups(), func(id cluster.SecurityGroupID) bool { return q.names[string(id)] }) {
		return "a port"
	}
	return ""
}

func (q *question) quotaHeldBy(in *cluster.Instance) string {
	holds := map[cluster.Cause]bool{
		cluster.CauseComputeQuota: true, cluster.CauseDeviceQuota: in.Held.Devices, cluster.CausePortQuota: len(in.Ports) > 0,
		cluster.CauseVolumeQuota: q.hasVolume(in), cluster.CauseGroupQuota: in.Spec.Scheduling.Group != "",
	}
	if project, ok := q.view.Project(in.Project); ok && in.Project == q.Project && holds[q.Cause] {
		return fmt.Sprintf("quota of the project %q", project.Name)
	}
	return ""
}

func describe(holders []*cluster.Instance, what string) Holders {
	slices.SortStableFunc(holders, func(a, b *cluster.Instance) int { return strings.Compare(a.Spec.Name, b.Spec.Name) })
	var names, ids []string
	for _, in := range holders[:min(len(holders), maxNamed)] {
		names, ids = append(names, fmt.Sprintf("%q", in.Spec.Name)), append(ids, string(in.ID))
	}
	list := strings.Join(names, ", ")
	if more := len(holders) - maxNamed; more > 0 {
		list += fmt.Sprintf(" and %d more", more)
	}
	text := fmt.Sprintf("The servers %s in the recycle bin each still hold %s. Erase them there", list, what)
	switch {
	case what == itself:
		text = fmt.Sprintf("The server %s is in the recycle bin. Restore or erase it there", names[0])
		return Holders{text, cluster.RemedyRestoreDeleted, ids[:1]}
	case len(holders) == 1:
		text = fmt.Sprintf("The server %s in the recycle bin still holds %s. Erase it there", list, what)
	}
	return Holders{text, cluster.RemedyEraseDeleted, ids}
}
