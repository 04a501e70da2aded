package cluster

import "cmp"

// SharesZone reports whether a copy on a node would have to move, because it is in the zone of its instance.
// The copies of an instance that names a zone stay there, as the instance does.
func (v *View) SharesZone(in *Instance, node NodeID) bool {
	return in.Spec.Scheduling.Zone == "" && tablesOf(v).sharesZone(in.Node, node)
}

// homeZoneAfter returns an instance's Mode.HomeZone after a move. A move within its present zone keeps that, and
// any move between zones other than a failover is somebody's choice, which ends it.
func (t *tables) homeZoneAfter(in *Instance, m *Move) string {
	if !t.chosen().SurviveZone {
		return ""
	}
	from, to := t.zoneToAvoid(m.From), t.zoneToAvoid(m.To)
	if home := cmp.Or(in.Mode.HomeZone, from); to != "" && home != to && (m.Auto || from == to) {
		return home
	}
	return ""
}
