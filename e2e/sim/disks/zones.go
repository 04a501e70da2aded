package disks

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/virt/sim"
)

// This file gives a run zones. The first two hosts share one, so that a zone is more than a host, and the loss
// of any zone leaves a quorum.

var zoneOfHost = map[string]string{"n1": "a", "n2": "a", "n3": "b", "n4": "c"}

func zoneSteps() []*action {
	return []*action{
		{line: "status and form zones", do: formZones},
		{line: "status and lose zone {zone}", when: hasZones, do: loseZone},
		{line: "status and find copies apart", do: func(s *step) bool { return s.w.copiesAreApart() }},
		{line: "fault power-cut-zone {zone}", when: hasZones, weight: 3, do: cutZonePower},
		{line: "fault cut-between-zones", when: hasZones, weight: 3, do: cutBetweenZones},
	}
}

func hasZones(c *choice) bool { return c.view.Settings().SurviveZone }

func (w *world) hostsIn(zone string) []*host {
	return slices.DeleteFunc(slices.Clone(w.hosts), func(h *host) bool { return zoneOfHost[h.name] != zone })
}

// formZones puts the hosts into aggregates, as an operator does with an existing cluster.
func formZones(s *step) bool {
	for _, zone := range []string{"a", "b", "c"} {
		var made struct{ Aggregate struct{ ID int } }
		err := s.w.client.request(http.MethodPost, "/compute/v2.1/os-aggregates", fmt.Sprintf(`{"aggregate":{"name":%q,"availability_zone":%[1]q}}`, zone), &made)
		s.w.must(err)
		for _, h := range s.w.hostsIn(zone) {
			err = s.w.client.request(http.MethodPost, fmt.Sprintf("/compute/v2.1/os-aggregates/%d/action", made.Aggregate.ID), fmt.Sprintf(`{"add_host":{"host":%q}}`, h.name), nil)
			s.w.must(err)
		}
	}
	s.w.client.insist("cluster settings --survive zone")
	time.Sleep(12 * time.Second) // The votes move to three zones.
	return true
}

func cutZonePower(s *step) (cut bool) {
	hosts := s.w.hostsIn(s.args["zone"])
	for _, h := range hosts {
		s.w.net.update(func() { s.w.net.silent[h] = true })
	}
	for _, h := range hosts {
		cut = h.cutPower() || cut
	}
	return cut
}

// cutBetweenZones separates the zones a and b. The zone c reaches both.
func cutBetweenZones(s *step) bool {
	s.w.net.update(func() {
		for _, a := range s.w.hostsIn("a") {
			for _, b := range s.w.hostsIn("b") {
				s.w.net.cut[[2]*host{a, b}] = true
			}
		}
	})
	return true
}

// loseZone cuts a zone's power after a forecast. Each server that the status has called safe must then run
// elsewhere, where the model checks what its guest reads.
func loseZone(s *step) bool {
	w, lost := s.w, s.w.hostsIn(s.args["zone"])
	w.repair(true)
	w.net.heal()
	w.plugIn()
	time.Sleep(noticeWithin)
	f, ok := w.readStatus()
	if !ok || !cutZonePower(s) {
		return false
	}
	for _, row := range f.Servers {
		in, ok := f.view.Instance(cluster.InstanceID(row.ID))
		if !ok || row.ZoneLoss.Outcome != "failover" || !slices.Contains(lost, w.hostOf(in.Node)) {
			continue
		}
		for deadline := time.Now().Add(patience); !w.hasLeft(in, lost); time.Sleep(time.Second) {
			if time.Now().After(deadline) {
				w.report(&violation{checkStatus, fmt.Sprintf("status said that %s would fail over from the zone %s, but it does not", row.Name, s.args["zone"])})
			}
		}
		w.count(countZoneFailovers, 1)
	}
	return true
}

// hasLeft reports whether a server has another host than some, and its guest runs there if it was to run.
func (w *world) hasLeft(was *cluster.Instance, lost []*host) (left bool) {
	in := serverNamed(w.view(), string(was.ID))
	if in == nil || in.Wanted != cluster.WantOn {
		return in == nil || !slices.Contains(lost, w.hostOf(in.Node))
	}
	w.eachGuest(func(on *host, _ *sim.Driver, id cluster.InstanceID) {
		left = left || id == in.ID && !slices.Contains(lost, on)
	})
	return left
}

// copiesAreApart reports whether the files of each disk with flushed writes are in two zones.
func (w *world) copiesAreApart() bool {
	for _, in := range servers(w.view()) {
		for _, d := range w.model.disksOf(w.view(), in) {
			owed := w.model.owedFor(d, clusterapi.DataLoss{Outcome: "intact"})
			var dirs []string
			for _, h := range w.hosts {
				if zoneOfHost[h.name] != zoneOfHost[w.hostOf(in.Node).name] {
					dirs = append(dirs, h.dir)
				}
			}
			if owed == nil || !slices.ContainsFunc(w.model.scan(dirs), func(f file) bool { return f.belongsTo(d) && f.has.newest().follows(owed) }) {
				return false
			}
		}
	}
	return true
}
