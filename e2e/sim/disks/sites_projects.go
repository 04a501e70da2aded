package disks

import "cmp"

// This file moves servers between the project shop, which has the standby, and a project named other, of which
// each site has its own. A move at one site changes nothing at the other.

// projectAt returns the name of the project in which a site has the server.
func (v *siteServer) projectAt(s *site) string { return cmp.Or(v.projects[s], "shop") }

// moveProject moves a server, and creates the other project when the site first needs it.
func (c siteCommand) moveProject() (string, error) {
	_, _ = c.at.client.run("project create other") // If this fails and there is no such project, the move fails too.
	out, err := c.send()
	if err == nil {
		c.ledger.update(func() { c.ledger.serverNamed(c.words[2]).projects[c.at] = c.words[3] })
	}
	return out, err
}

// leavesOut reports whether a command must leave a server as it is, because that is in another project. An
// activation without a handover may start any server, as the standby may not know of the move.
func (c siteCommand) leavesOut(v *siteServer) bool {
	switch from := c.at.other; {
	case c.is("standby switch"), c.is("activate the handover"):
		return v.home == from && v.projectAt(from) != "shop"
	case c.is("standby reclaim"), c.is("standby create"):
		return v.projectAt(c.at) != c.words[2]
	}
	return false
}

// moveProject moves a server out of shop or back, mostly where it runs. The standby often has no time to learn of that.
func (g *siteGenerator) moveProject() {
	v, away, _ := g.choose()
	at, to := away.other, "other"
	if v.projectAt(at) == to {
		to = "shop"
	}
	g.at(at, "server move-project %s %s", v.name, to)
	if g.oneIn(3) {
		g.at(away, "standby activate shop --yes")
	}
}
