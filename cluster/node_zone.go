package cluster

// This file has the one rule for zones: a copy belongs in another zone than the data in use.

// SpreadsCopies reports whether copies prefer another zone than the data in use.
func (v *View) SpreadsCopies() bool { return tablesOf(v).spreadsCopies() }

func (t *tables) spreadsCopies() bool {
	s := t.chosen()
	return s.SurviveZone || !s.SurviveHost && t.mayHaveZones() && t.allKnow(commandSet19)
}

// mayHaveZones reports whether the hosts can be in several zones, without a look at each of them.
// It spares a cluster with one zone the search for another.
func (t *tables) mayHaveZones() bool {
	_, first, _ := t.hostsByZone.Min()
	if _, last, _ := t.hostsByZone.Max(); first != last {
		return true
	}
	for a := range values(&t.aggregates) {
		if a.Zone() != "" && len(a.Hosts) > 0 {
			return true
		}
	}
	return false
}

// ZoneToAvoid returns the zone in which a further copy of a node's data would not survive that zone's loss. It
// returns "" if copies ignore zones, or the node is unknown.
func (v *View) ZoneToAvoid(node NodeID) string { return tablesOf(v).zoneToAvoid(node) }

func (t *tables) zoneToAvoid(node NodeID) string {
	if n, ok := t.nodes.Get(node); ok && t.spreadsCopies() {
		return t.zoneOf(n)
	}
	return ""
}

func (t *tables) sharesZone(a, b NodeID) bool {
	zone := t.zoneToAvoid(a)
	return zone != "" && zone == t.zoneToAvoid(b)
}
