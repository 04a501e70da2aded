package restore

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
)

// This file makes a project equal to its description, for restores, activations and imports.

// scope is how much of a project its description decides. Each does what those before it do.
type scope int

const (
	createsMissing  scope = iota // for a drill, and where the project's settings are newer than the description
	changesSettings              // for a restore, which keeps and lists what was added since
	removesParts                 // such as rules and routes; for an import, and a description of an earlier time or of a part of the project
	removesResources
)

// comparison is the state of equalize.
type comparison struct {
	scope  scope
	origin string // where the description is from, as in "It does not exist at the other site."

	started  []cluster.InstanceID    // by earlier passes of the same activation
	attached map[cluster.PortID]bool // the ports of the saved servers

	// used has the IDs of all that the project's other servers depend on. Somebody may have changed those on purpose, so
	// they stay as they are, and each difference is a failed item.
	used map[string]bool

	allocated map[cluster.FloatingIPID]bool // by this call
	unequal   map[string]bool               // the IDs of what has a failed item for a difference
	refused   bool                          // a change was tried, and failed
	final     bool                          // the servers have their ports, so what stays now stays for good
}

var errStillOpen = errors.New("the project's networking here could be more open than its description")

// equalize makes the project equal to its description. It first closes what the description lacks, and then creates
// the networking. servers then creates or starts servers and volumes, and reports whether none is left for a later call.
// It deletes no data. Whatever is then missing or differs is a failed item, or a note if a documented limit explains it.
func (r *projectRestore) equalize(servers func() (all bool)) error {
	r.allocated = map[cluster.FloatingIPID]bool{}
	r.used, r.unequal, r.refused, r.final = map[string]bool{}, map[string]bool{}, false, false
	for _, in := range r.view.SiteOf(r.project).Here {
		if !slices.Contains(r.started, in.ID) {
			r.scope = min(r.scope, removesParts)
			r.markUsed(r.view.PortsWithSubports(in)...)
		}
	}
	for b := range r.view.LoadBalancersOf(r.project) { // Those of a standby or an import serve only once all servers are here.
		if port, ok := r.view.Port(b.Port); ok && r.used[string(b.Network)] && !r.keepsIDs {
			r.used[string(b.ID)] = true
			r.markUsed(port)
		}
	}
	r.changeNetworking()
	if !r.staysOpen() {
		if err := r.ensureNetworking(); err != nil {
			return err
		}
	}
	if r.staysOpen() {
		return errStillOpen
	} else if !servers() {
		return nil
	}
	r.final = true
	r.ensurePorts()
	r.ensureBalancers()
	r.changeNetworking()
	for _, x := range r.saved.Trunks {
		r.ensureTrunk(x)
	}
	for _, f := range r.saved.FloatingIPs {
		if !r.isolated {
			r.fail("floating IP", f.Address, r.ensureFloatingIP(f))
		}
	}
	if kinds := r.saved.Omitted; len(kinds) > 0 {
		r.note("The project's %.200s are not part of a backup.", strings.Join(kinds, ", "))
	}
	return nil
}

func (r *projectRestore) isImport() bool { return r.gateways != nil }

func (r *projectRestore) staysOpen() bool { return r.refused && r.scope >= removesParts }

func (r *projectRestore) markUsed(ports ...*cluster.Port) {
	for _, port := range ports {
		r.used[string(port.ID)], r.used[string(port.Network)] = true, true
		if trunk, ok := r.view.TrunkOf(port.ID); ok {
			r.used[string(trunk.ID)] = true
		}
		for f := range r.view.FloatingIPsTo(port.ID) {
			r.used[string(f.ID)] = true
		}
		for s := range r.view.SubnetsOf(port.Network) {
			r.used[string(s.ID)] = true
		}
		for router := range r.view.RoutersOn(port.Network) {
			r.used[string(router.ID)] = true
		}
		for _, g := range r.view.PortGroups(port) {
			r.used[string(g.ID)] = true
			for _, rule := range r.view.SecurityGroupRules(g) {
				r.used[string(rule.RemoteAddressGroup)] = true
			}
		}
	}
}

// resource names something that the project has here.
type resource struct{ kind, name, id string }

func named[ID ~string](kind, name string, id ID) resource {
	return resource{kind, cmp.Or(name, string(id)), string(id)}
}

// leave records a difference of something that servers use. how continues the sentence "It ...".
func (r *projectRestore) leave(it resource, how string) {
	if r.scope == createsMissing {
		r.note("The %s %s %s. It stays as it is.", it.kind, it.name, how)
		return
	}
	r.unequal[it.id] = true
	r.fail(it.kind, it.name, bad("It %s. It stays as it is, because servers that run here use it.", how))
}

func (r *projectRestore) refuseChange(it resource, err error) {
	r.refused, r.unequal[it.id] = true, true
	r.fail(it.kind, it.name, bad("It does not get the settings that it has %s. %v", r.origin, err))
}

// change commits an op that gives a record its saved settings, unless it has them. next is the record that op
// stores, or nil if only a trial can tell.
func change[ID ~string, T any](r *projectRestore, it resource, find func(*cluster.View, ID) (*T, bool), next *T, op cluster.Op) {
	present, _ := find(r.view, ID(it.id))
	if r.scope < changesSettings || reflect.DeepEqual(present, next) {
		return
	}
	trial := dryrun.New(r.view, nil)
	if err := trial.Try(op); err != nil {
		r.refuseChange(it, err)
		return
	}
	next, _ = find(trial.Local(), ID(it.id))
	if fields := differences(present, next); fields == "" {
		return
	} else if r.used[it.id] {
		r.leave(it, "has other settings "+r.origin+": "+fields)
	} else if err := r.do(op); err != nil {
		r.refuseChange(it, err)
	} else {
		r.note("The %s %s gets the settings that it has %s: %s.", it.kind, it.name, r.origin, fields)
	}
}

// removes reports whether to remove a part that the description lacks, such as "the route to 10.0.0.0/8".
func (r *projectRestore) removes(it resource, part string) bool {
	switch {
	case r.scope <= changesSettings:
		r.note("The %s %s keeps %s, which does not exist %s.", it.kind, it.name, part, r.origin)
	case r.used[it.id]:
		r.leave(it, "has "+part+", which does not exist "+r.origin)
	default:
		return true
	}
	return false
}

// remove commits an op that removes a part which the description lacks, if the scope allows that.
func (r *projectRestore) remove(it resource, part string, op cluster.Op) {
	if !r.removes(it, part) {
		return
	} else if err := r.do(op); err != nil {
		r.refuseChange(it, err)
	} else {
		r.note("The %s %s loses %s, which does not exist %s.", it.kind, it.name, part, r.origin)
	}
}

// keeps reports whether a resource that the description lacks stays untouched, and then lists it.
func (r *projectRestore) keeps(it resource) bool {
	if r.scope < removesResources && r.final {
		r.note("The %s %s stays, although it does not exist %s.", it.kind, it.name, r.origin)
	}
	return r.scope < removesResources
}

// drop deletes a resource that the description lacks. It stays while something uses it, such as the copy of a
// deleted server, so it must open no path by itself.
func (r *projectRestore) drop(it resource, op cluster.Op) {
	if r.keeps(it) {
		return
	}
	switch err := r.do(op); {
	case err == nil:
		r.note("The %s %s is deleted, because it does not exist %s.", it.kind, it.name, r.origin)
	case cluster.CodeOf(err) != cluster.Conflict:
		r.refuseChange(it, err)
	case r.final:
		r.note("The %s %s stays, although it does not exist %s. %v", it.kind, it.name, r.origin, err)
	}
}

// differences lists the fields in which the settings of two records differ.
func differences(a, b any) string {
	one, other := settingsOf(a), settingsOf(b)
	all := map[string]any{}
	maps.Copy(all, one)
	maps.Copy(all, other)
	maps.DeleteFunc(all, func(field string, _ any) bool { return reflect.DeepEqual(one[field], other[field]) })
	return strings.Join(slices.Sorted(maps.Keys(all)), ", ")
}

// settingsOf returns the fields of a record and its parts, without those that every change sets.
func settingsOf(record any) (fields map[string]any) {
	text, _ := json.Marshal(record) // Every record of the state is valid JSON.
	_ = json.Unmarshal(text, &fields)
	var strip func(any)
	strip = func(value any) {
		switch v := value.(type) {
		case []any:
			for _, part := range v {
				strip(part)
			}
		case map[string]any:
			for _, field := range []string{"revision", "created", "updated", "fault"} {
				delete(v, field)
			}
			strip(slices.Collect(maps.Values(v)))
		}
	}
	strip(fields)
	return fields
}
