package disks

import (
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// This file checks that an activation takes the latest saved data, and never a server that was replaced.

const checkReplacedRuns check = "a server runs although another has taken its place"

// backUpAndPromise notes what the backups of the site's servers must have.
func (c siteCommand) backUpAndPromise() (string, error) {
	var flushed map[siteDisk]*record
	c.ledger.update(func() { flushed = maps.Clone(c.ledger.least) })
	out, err := c.backUp()
	c.ledger.update(func() {
		for _, v := range c.ledger.servers {
			if err == nil && v.home == c.at {
				v.saved = flushed
			}
		}
	})
	return out, err
}

// expectSaved is called before an activation. Its result is called with the lock for each server that has
// arrived, which must then have its last backup unless a fault or the operator has prevented that.
func (c siteCommand) expectSaved() func(*siteServer) {
	from, injected, saved := c.at.other, c.injected.Load(), map[*siteServer]map[siteDisk]*record{}
	if c.at.reaches(from) && c.values("--before") == nil && !slices.Contains(c.words, "--now") {
		c.ledger.update(func() {
			for _, v := range c.servers() {
				if v.home == from {
					saved[v] = v.saved
				}
			}
		})
	}
	return func(v *siteServer) {
		for _, d := range v.disks {
			at, owed := siteDisk{c.at, d}, saved[v][siteDisk{from, d}]
			if owed != nil && c.injected.Load() == injected && !c.ledger.least[at].follows(owed) {
				c.ledger.least[at] = owed
			}
		}
	}
}

// replace pauses a server, backs it up, powers it off, and restores that backup in its place. The new server has
// all its writes, so the ledger keeps the disks and changes only their IDs.
func (c siteCommand) replace() (string, error) {
	l, name := c.ledger, c.words[1]
	v := l.serverNamed(name)
	for _, line := range []string{"server pause " + name + " --wait", "back up", "server power-off " + name + " --wait"} {
		if out, err := c.commandAt(c.at, "%s", line).run(); err != nil {
			return out, err
		}
	}
	out, err := c.commandAt(c.at, "backup restore --take-place --server %s", name).run()
	if err != nil {
		return out, err
	}
	view := c.at.view()
	next := serverNamed(view, name)
	l.update(func() {
		l.replaced, l.disks[string(next.ID)] = append(l.replaced, v.id), l.disks[v.id]
		v.id, l.ids[name], v.saved = string(next.ID), string(next.ID), nil
		for vol := range view.VolumesOf(next.ID) {
			l.disks[string(vol.ID)] = l.disks[l.ids[vol.Name]]
			l.ids[vol.Name] = string(vol.ID)
		}
	})
	if !c.at.runs(v) {
		return c.commandAt(c.at, "server start %s --wait", name).run()
	}
	return out, nil
}

func (p *sitePair) checkNotReplaced(s *site, guest cluster.InstanceID) {
	var replaced bool
	if p.ledger.update(func() { replaced = slices.Contains(p.ledger.replaced, string(guest)) }); replaced {
		p.report(&violation{checkReplacedRuns, string(guest) + " runs at " + s.name})
	}
}
