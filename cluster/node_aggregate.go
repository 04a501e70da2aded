package cluster

import (
	"cmp"
	"iter"
	"maps"
	"slices"
)

// ZoneKey is the metadata of an aggregate that makes its nodes an availability zone.
const ZoneKey = "availability_zone"

// Aggregate is a named set of nodes that flavors can select. A node may be in many aggregates, but
// in only one availability zone.
type Aggregate struct {
	Number   int64             `json:"number"` // its ID in Nova's API; never reused
	ID       string            `json:"id"`     // UUID
	Revision uint64            `json:"revision"`
	Name     string            `json:"name"`            // unique
	Hosts    []NodeID          `json:"hosts,omitempty"` // in the order in which they were added
	Metadata map[string]string `json:"metadata,omitempty"`
	Created  Time              `json:"created"`
	Updated  Time              `json:"updated,omitempty"` // never: it is as it was made
}

// Zone returns the availability zone that the aggregate defines, or "".
func (a *Aggregate) Zone() string { return a.Metadata[ZoneKey] }

// Clone returns a copy that may be changed.
func (a *Aggregate) Clone() *Aggregate {
	c := *a
	c.Hosts, c.Metadata = slices.Clone(a.Hosts), maps.Clone(a.Metadata)
	return &c
}

// PutAggregate creates an aggregate if Number is 0. Otherwise it replaces one, and is refused with
// Stale unless Revision is the current one. It is refused with Conflict if the name is taken, or if
// a node would be in two availability zones or leave the zone that its instances requested.
type PutAggregate struct {
	Aggregate Aggregate `json:"aggregate"`
}

// DeleteAggregate removes an aggregate. Conflict while it has hosts.
type DeleteAggregate struct {
	Number int64 `json:"number"`
}

// Kind implements Op.
func (*PutAggregate) Kind() Kind    { return 82 }
func (*DeleteAggregate) Kind() Kind { return 83 }

// Aggregate finds an aggregate by its number.
func (v *View) Aggregate(number int64) (*Aggregate, bool) {
	return tablesOf(v).aggregates.Get(sortable(uint64(number)))
}

// Aggregates yields every aggregate, oldest first.
func (v *View) Aggregates() iter.Seq[*Aggregate] { return values(&tablesOf(v).aggregates) }

// AggregatesOf yields the aggregates that a node is in, oldest first.
func (v *View) AggregatesOf(id NodeID) iter.Seq[*Aggregate] {
	return resolved(&tablesOf(v).aggregatesOf, &tablesOf(v).aggregates, string(id)+sep)
}

// AggregateNamed finds an aggregate by its name.
func (v *View) AggregateNamed(name string) (*Aggregate, bool) {
	return named(&tablesOf(v).aggregateByName, &tablesOf(v).aggregates, name)
}

// AggregatesChanged is the log index at which an aggregate changed last; 0: never.
func (v *View) AggregatesChanged() uint64 { return tablesOf(v).meta.AggregateIndex }

// ZoneOf returns a node's availability zone: that of its aggregates, or else the one it was
// enrolled with, or else Nova's default.
func (v *View) ZoneOf(n *Node) string { return tablesOf(v).zoneOf(n) }

// ZoneOfVolume is the zone that a volume is shown in: that of its node, or the one that was asked for.
func (v *View) ZoneOfVolume(vol *Volume) string {
	if n, ok := v.Node(vol.File.Node); ok && !vol.Backend().ClusterWide() {
		return v.ZoneOf(n)
	}
	return cmp.Or(vol.Traits.Zone, defaultZone)
}

func (t *tables) zoneOf(n *Node) string {
	for a := range resolved(&t.aggregatesOf, &t.aggregates, string(n.ID)+sep) {
		if zone := a.Zone(); zone != "" {
			return zone
		}
	}
	if n.Zone == "" {
		return defaultZone
	}
	return n.Zone
}

// ZoneConflict returns Nova's reason why the given aggregate would violate the rules for
// availability zones, or nil if it would not.
func (v *View) ZoneConflict(a *Aggregate) *Error { return tablesOf(v).zoneConflict(a) }

func (t *tables) zoneConflict(a *Aggregate) *Error {
	zone, set := a.Metadata[ZoneKey]
	if set && zone == "" {
		return Errorf(Conflict, "Aggregate %s does not support empty named availability zone", a.Name).Plainly("The zone needs a name.")
	}
	old, _ := t.aggregates.Get(sortable(uint64(a.Number)))
	for _, id := range a.Hosts {
		n, ok := t.nodes.Get(id)
		if !ok {
			continue // refused for that
		}
		if other := t.otherZone(a, id); zone != "" && other != "" && other != zone {
			return Errorf(Conflict, "Hosts already in availability zone(s): ['%s']", other).
				Plainly("The host %s is already in the zone “%s”.", n.Name, other)
		}
		if t.pinned(n, t.zoneWith(a, n)) {
			return zonePinned(n)
		}
	}
	if old == nil {
		return nil
	}
	for _, id := range old.Hosts {
		n, ok := t.nodes.Get(id)
		if ok && !slices.Contains(a.Hosts, id) && t.pinned(n, t.zoneWith(a, n)) {
			return zonePinned(n)
		}
	}
	return nil
}

func zonePinned(n *Node) *Error {
	return Errorf(Conflict, "One or more hosts contain instances in this zone").
		Plainly("The zone of host %s would change while it has servers.", n.Name)
}

// otherZone is the zone that a node has through aggregates other than a; "": none.
func (t *tables) otherZone(a *Aggregate, id NodeID) string {
	for o := range resolved(&t.aggregatesOf, &t.aggregates, string(id)+sep) {
		if o.Number != a.Number && o.Zone() != "" {
			return o.Zone()
		}
	}
	return ""
}

// zoneWith is the zone that a node would have if an aggregate were as given.
func (t *tables) zoneWith(a *Aggregate, n *Node) string {
	if zone := a.Zone(); zone != "" && slices.Contains(a.Hosts, n.ID) {
		return zone
	}
	if zone := t.otherZone(a, n.ID); zone != "" {
		return zone
	}
	if n.Zone != "" {
		return n.Zone
	}
	return defaultZone
}

// pinned tells whether a node that gets another zone has instances that asked for the one that it has.
func (t *tables) pinned(n *Node, zone string) bool {
	if t.zoneOf(n) == zone {
		return false
	}
	for in := range t.instancesOn(n.ID) {
		if want := in.Spec.Scheduling.Zone; want != "" && want != zone && in.Wanted != WantDeleted {
			return true
		}
	}
	return false
}
