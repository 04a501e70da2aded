package disks

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// This file checks that a command leaves no server with less protection, unless it has asked for that by name. The
// right answer is always what the server had before the command. Its copies are counted in the hosts' files.

// stepCounts tells whether a step has had the cluster to itself.
type stepCounts struct{ begun, running atomic.Int64 }

// These are the starts of the names of actions.
var (
	// namesProtection may change what its server asks for.
	namesProtection = []string{"server set {server} --property kilonova:", "server set {server} --ha", "backup restore {backup} --take-place"}

	// keepsReplica must not give up the replica of a running server at any moment.
	keepsReplica = []string{"server migrate {server} --live", "node drain {host} --cold", "node leave"}

	// restoresReplica may, but must wait until it is back.
	restoresReplica = []string{"server move-disks {server} --pool", "volume move"}
)

func (s *step) isOneOf(prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(p string) bool { return strings.HasPrefix(s.name(), p) })
}

// watchProtection notes the protection of all servers before a step. The function that it returns compares it afterwards.
func (s *step) watchProtection() func(ok bool) {
	w := s.w
	number, alone := w.steps.begun.Add(1), w.steps.running.Add(1) == 1
	isAlone := func() bool { return alone && w.steps.begun.Load() == number }
	before, had := w.view(), map[cluster.InstanceID]spread{}
	if (s.isOneOf(keepsReplica) || s.isOneOf(restoresReplica)) && w.isCalm(before) {
		for _, in := range servers(before) {
			if in.Op == nil && in.Status.Task == "" && in.CurrentReplica() != nil && slices.Contains(atRest, in.Status.VM) {
				had[in.ID] = w.spreadOf(in)
			}
		}
	}
	var ended atomic.Bool
	if len(had) > 0 && s.isOneOf(keepsReplica) {
		go func() {
			for ; !ended.Load() && isAlone(); time.Sleep(100 * time.Millisecond) {
				s.checkReplicasKept(before, had)
			}
		}()
	}
	return func(ok bool) {
		defer w.steps.running.Add(-1)
		if ended.Store(true); !isAlone() || !strings.HasPrefix(s.text, "kilonova ") {
			return
		}
		after := w.view()
		for _, was := range servers(before) {
			in, there := after.Instance(was.ID)
			if !there || in.Wanted == cluster.WantDeleted {
				continue
			}
			named := s.isOneOf(namesProtection) && (s.server() == nil || s.server().ID == in.ID)
			for _, p := range settingsOf(before, was) {
				if !named && !slices.Contains(settingsOf(after, in), p) {
					w.report(&violation{checkProtection, fmt.Sprintf("%q has ended %s of %s", s.text, p, in.Spec.Name)})
				}
			}
			if least, watched := had[in.ID]; watched && ok {
				s.checkSpread(was, in, least)
			}
		}
	}
}

// settingsOf lists the protections that a server's records ask for.
func settingsOf(view *cluster.View, in *cluster.Instance) (all []string) {
	for _, key := range []string{cluster.KeyHA, cluster.KeyReplicas} {
		if value, set := in.Spec.Metadata[key]; set {
			all = append(all, key+"="+value)
		}
	}
	if zone := in.Spec.Scheduling.Zone; zone != "" {
		all = append(all, "the zone "+zone)
	}
	for b := range view.BackupSchedules() {
		if !b.Disabled && strings.Contains(fmt.Sprint(b.Of), string(in.ID)) {
			all = append(all, "the schedule "+b.Name)
		}
	}
	return all
}

// isCalm reports whether neither a fault nor an earlier command can take a copy away by itself.
func (w *world) isCalm(view *cluster.View) bool {
	w.mu.Lock()
	latent := slices.ContainsFunc(w.script, func(line string) bool {
		return strings.HasPrefix(line, "fault ") && (strings.Contains(line, "-pool") || strings.Contains(line, "flip-byte"))
	})
	w.mu.Unlock()
	for range view.PoolDrains() {
		return false
	}
	for m := range view.DiskMoves() {
		latent = latent || m.Pending()
	}
	return !latent && w.isQuiet() && !w.net.hasFaults() && !shutDown(view) && !view.FailoverPaused() &&
		w.hostWhere(func(h *host) bool { return h.gone || isSilent(h) || drained(view, h) }) == nil
}

// spread is how many hosts and zones have the newest flushed write of each of a server's local disks.
type spread struct{ hosts, zones int }

func (w *world) spreadOf(in *cluster.Instance) spread {
	least := spread{hostCount, hostCount}
	for _, d := range w.model.disksOf(w.view(), in) {
		owed := w.model.owedFor(d, clusterapi.DataLoss{Outcome: "intact"})
		has := func(dir string) bool {
			return slices.ContainsFunc(w.model.scan([]string{dir}), func(f file) bool { return f.belongsTo(d) && f.has.newest().follows(owed) })
		}
		if owed == nil || has(sharedFiles) {
			continue
		}
		hosts, zones := 0, map[string]bool{}
		for _, h := range w.hosts {
			if !h.gone && !drained(w.view(), h) && has(h.dir) { // A drained host is about to be switched off.
				hosts, zones[zoneOfHost[h.name]] = hosts+1, true
			}
		}
		least = spread{min(least.hosts, hosts), min(least.zones, len(zones))}
	}
	return least
}

// checkSpread compares a server's copies with those before the step, as far as it has asked for them.
func (s *step) checkSpread(was, in *cluster.Instance, had spread) {
	want := spread{hosts: min(had.hosts, 2)}
	if was.Spec.Metadata[cluster.KeyReplicas] == "3" && was.CurrentThird() != nil {
		want.hosts = min(had.hosts, 3)
	}
	if s.view.Settings().SurviveZone {
		want.zones = min(had.zones, 2)
	}
	if now := s.w.spreadOf(in); now.hosts < want.hosts || now.zones < want.zones {
		s.w.report(&violation{checkProtection, fmt.Sprintf("%q has returned with the disks of %s on %+v, and they were on %+v", s.text, in.Spec.Name, now, had)})
	}
	s.w.count(countProtected, 1)
}

// checkReplicasKept fails if a running server's replica was given up. It may catch up after a swap.
func (s *step) checkReplicasKept(before *cluster.View, had map[cluster.InstanceID]spread) {
	view := s.w.view()
	for id := range had {
		was, _ := before.Instance(id)
		in, ok := view.Instance(id)
		exempt := !ok || was.Status.VM != cluster.VMActive || was.CopiesDiffer() || in.Status.Power != cluster.PowerRunning
		if !exempt && (in.Replica == nil || in.Replica.State == cluster.ReplicaStale) {
			s.w.report(&violation{checkProtection, fmt.Sprintf("%q has given up the replica of %s: %+v", s.text, in.Spec.Name, in.Replica)})
		}
	}
}
