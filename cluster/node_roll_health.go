package cluster

import "slices"

// ExpectedAway reports whether a roll has the node's host down for a reboot, so that its silence is
// no cause for an alarm. That ends when the roll stops at the node.
func (n *Node) ExpectedAway() bool {
	r := n.Roll
	return r != nil && r.Reboot && r.Fault == "" && (r.Step == RollRunning || r.Step == RollReturning)
}

func (t *tables) expectedAway(id NodeID) bool {
	n, ok := t.nodes.Get(id)
	return ok && n.ExpectedAway()
}

// HostProblems returns a phrase for each pool, link and network that does not work on a node.
func (v *View) HostProblems(n *Node) (problems []string) {
	for _, pool := range v.Pools() {
		status, reported := v.PoolStatus(pool, n.ID)
		if (pool.BuiltIn() || v.HasPool(n, pool)) && (!n.ReachesBackend(pool) || reported && status.Problem != "") {
			problems = append(problems, "the pool "+pool.name+" is not usable")
		}
	}
	links := v.LinksOf(n.ID)
	if len(links.Management.Unreached) > 0 {
		problems = append(problems, "the management link does not reach all nodes")
	}
	if len(links.Data.Unreached) > 0 {
		problems = append(problems, "the data link does not reach all nodes")
	}
	return append(problems, n.Host.Network.Problems...)
}

// NewProblems returns the HostProblems that a node did not have before its turn in a roll.
func (v *View) NewProblems(n *Node) []string {
	if n.Roll == nil || !n.Roll.Restores {
		return nil
	}
	return slices.DeleteFunc(v.HostProblems(n), func(p string) bool { return slices.Contains(n.Roll.Outcome.Problems, p) })
}
