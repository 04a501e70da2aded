package cluster

// This file has the one rule of Settings.SurviveZone: a copy belongs in another zone than the data in use.

// ZoneToAvoid returns the zone in which a further copy of a node's data would not survive that zone's loss. It
// returns "" if copies ignore zones, or the node is unknown.
func (v *View) ZoneToAvoid(node NodeID) string { return tablesOf(v).zoneToAvoid(node) }

func (t *tables) zoneToAvoid(node NodeID) string {
	if n, ok := t.nodes.Get(node); ok && t.settings != nil && t.settings.SurviveZone {
		return t.zoneOf(n)
	}
	return ""
}

func (t *tables) sharesZone(a, b NodeID) bool {
	zone := t.zoneToAvoid(a)
	return zone != "" && zone == t.zoneToAvoid(b)
}
