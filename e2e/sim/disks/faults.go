package disks

import (
	"slices"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/sim"
)

// faults lists what goes wrong, and the repairs that end it.
func faults() []*action {
	onHost := func(do func(*host) bool) func(*step) bool {
		return func(s *step) bool { return do(s.host()) }
	}
	onPool := func(do func(*pool)) func(*step) bool {
		return onHost(func(h *host) bool {
			if h.gone || !h.pool.healthy() {
				return false
			}
			do(h.pool)
			return true
		})
	}
	return []*action{
		{line: "fault power-cut {host}", do: onHost((*host).cutPower)},
		{line: "fault blackout", do: blackout},
		{line: "fault blackout for {hours}", deletes: disksInRecycleBin, do: blackout},
		{line: "fault kill-daemon {host}", do: onHost((*host).killDaemon)},
		{line: "fault kill-guest {server}", states: running, do: killGuest},
		{line: "fault isolate {host}", weight: 2, do: onHost(isolateHost)},
		{line: "fault cut-link {host} {other}", do: cutLink},
		{line: "fault destroy-host {host}", when: mayLoseHost, weight: 2, do: onHost((*host).destroy)},
		{line: "fault unplug-pool {host}", when: poolIsUsed, do: onPool((*pool).unplug)},
		{line: "fault kill-pool {host}", when: mayKillPool, weight: 3, do: onPool((*pool).kill)},
		{line: "fault rewind-pool {host}", when: poolIsUsed, do: func(s *step) bool { return s.host().pool.canRewind() && onPool((*pool).rewind)(s) }},
		{line: "fault fill-pool {host}", when: poolIsUsed, do: onPool((*pool).fill)},
		{line: "fault hang-pool {host}", when: func(c *choice) bool { return !c.host.off && poolIsUsed(c) }, do: onPool((*pool).hang)},
		{line: "fault slow-hypervisors", do: slowHypervisors},
		{line: "fault slow-copies", do: slowCopies},
		{line: "fault unplug-shared-pool", when: sharedPoolIsUsed, do: func(s *step) bool { return s.w.unplug(sharedDir, &s.w.sharedUnplugged) }},
		{line: "fault hang-shared-pool", when: sharedPoolIsUsed, weight: 2, do: hangSharedPool},
		{line: "fault hang-shared-pool on {host}", when: sharedPoolIsUsed, weight: 2, do: hangSharedPool},
		{line: "fault fill-shared-pool", when: sharedPoolIsUsed, weight: 2, do: fillSharedPool},
		{line: "fault unplug-target", when: hasBackups, do: func(s *step) bool { return s.w.unplug(backupDir, &s.w.targetUnplugged) }},
		{line: "fault damage-newest-chunk", when: hasBackups, do: damageChunk},
		{line: "fault rewind-target", when: hasBackups, do: rewindTarget},
		{line: "fault flip-byte {host} {disk}", do: func(s *step) bool { return !s.host().gone && s.w.flipByte(s.host(), s.args["disk"]) }},
		{line: "fault flip-copy {role} of {server}", states: atRest, when: hasReplica, weight: 2, do: flipCopy},
		{line: "fault restart-replica-host {server}", states: atRest, when: hasReplica, do: restartReplicaHost},
		{line: "fault kill-second-site during backup {new} of {server}", when: hasStandby, do: interruptUpdate((*host).killDaemon, false)},
		{line: "fault power-cut-second-site during backup {new} of {server}", when: hasStandby, do: interruptUpdate((*host).cutPower, false)},
		{line: "fault lose-staged-update during backup {new} of {server}", when: hasStandby, do: interruptUpdate((*host).cutPower, true)},
		{line: "fault unplug-second-target", when: hasStandby, do: unplugTarget},

		{line: "repair second-target", when: hasStandby, do: plugTarget},
		{line: "repair start {host}", when: func(c *choice) bool { return !c.host.gone && c.host.stopDaemon == nil }, do: onHost((*host).start)},
		{line: "repair pool {host}", when: mayRepairPool, do: func(s *step) bool { return s.host().pool.repair() }},
		{line: "repair storage-server", when: func(c *choice) bool { return c.w.storageServerFails() }, do: func(s *step) bool { return s.w.plugIn() }},
		{line: "repair network", when: func(c *choice) bool { return c.w.net.hasFaults() }, do: func(s *step) bool { s.w.net.heal(); return true }},
	}
}

// blackout cuts the power of all hosts and of the backup target. It returns at once, or after some hours.
func blackout(s *step) bool {
	w, hosts := s.w, slices.Clone(s.w.hosts)
	if site := w.second.Load(); w.secondBegun.Load() && s.args["hours"] != "" { // Its idle days would take minutes.
		if site == nil {
			return false // The site is still being set up, and cannot be switched off yet.
		}
		hosts = append(hosts, site.host)
	}
	for _, h := range hosts {
		w.net.update(func() { w.net.silent[h] = true })
	}
	for _, h := range hosts {
		h.cutPower()
	}
	w.dropUnsynced(backupFiles)
	if s.args["hours"] != "" {
		lasts, err := time.ParseDuration(s.args["hours"])
		w.must(err)
		w.skip(lasts)
	}
	for _, h := range hosts {
		h.start()
	}
	return true
}

// slowHypervisors makes guests take seconds to be built, started and removed, as real ones do.
func slowHypervisors(s *step) bool {
	for _, h := range s.w.hosts {
		h.slowDown(2 * time.Second)
	}
	return true
}

func killGuest(s *step) (killed bool) {
	s.w.eachGuest(func(_ *host, driver *sim.Driver, id cluster.InstanceID) {
		if in := s.server(); in != nil && in.ID == id {
			_, err := driver.SignalGuests([]cluster.InstanceID{id}, syscall.SIGKILL)
			killed = err == nil
		}
	})
	return killed
}

func isolateHost(h *host) bool {
	h.w.net.update(func() { h.w.net.isolated[h] = true })
	return !h.gone
}

// cutLink separates two daemons. Their gossip still arrives, as it does through the other hosts.
func cutLink(s *step) bool {
	a, b := s.host(), s.w.hostNamed(s.args["other"])
	s.w.net.update(func() { s.w.net.cut[[2]*host{a, b}] = true })
	return a != b
}

func (n *network) heal() {
	n.update(func() {
		clear(n.isolated)
		clear(n.cut)
	})
}
