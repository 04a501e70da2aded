package cluster

import "slices"

// GroupID names a server group: a UUID in lower-case canonical form.
type GroupID string

// ServerGroup is a placement policy for a set of instances. An instance joins one when it is
// created (Scheduling.Group), and leaves it when it is deleted.
type ServerGroup struct {
	ID         GroupID     `json:"id"`
	Number     int64       `json:"number"` // counts all; their order in lists
	Revision   uint64      `json:"revision"`
	Project    ProjectID   `json:"project"`
	User       UserID      `json:"user"`
	Name       string      `json:"name"`
	Policy     GroupPolicy `json:"policy"`
	MaxPerHost int64       `json:"max_per_host,omitempty"` // with anti-affinity: members that one node may have; 0: one, not said
	Created    Time        `json:"created"`
}

// GroupPolicy is the placement policy of a server group.
type GroupPolicy string

// The policies. Apply refuses a new placement that violates a hard one, and an affinity group is
// split only while it leaves a dead or draining node. The soft ones only influence the choice of a
// node.
const (
	Affinity         GroupPolicy = "affinity"      // all members on one node
	AntiAffinity     GroupPolicy = "anti-affinity" // at most MaxPerHost members on each node
	SoftAffinity     GroupPolicy = "soft-affinity"
	SoftAntiAffinity GroupPolicy = "soft-anti-affinity"
)

// Most returns the maximum number of members per node, or 0 if the policy sets none.
func (g *ServerGroup) Most() int {
	if g.Policy != AntiAffinity {
		return 0
	}
	return int(max(1, g.MaxPerHost))
}

// CreateServerGroup makes a server group. OverQuota past the project's or the user's limit.
type CreateServerGroup struct {
	Group ServerGroup `json:"group"`
}

// DeleteServerGroup deletes a server group. Its members stay on their nodes and belong to no group.
type DeleteServerGroup struct {
	ID GroupID `json:"id"`
}

// Kind implements Op.
func (*CreateServerGroup) Kind() Kind { return 80 }
func (*DeleteServerGroup) Kind() Kind { return 81 }

// Members describes where the members of a server group are, for placing one instance.
type Members struct {
	At map[NodeID]int // how many each node has, at both ends of a move

	// Home lists the nodes of the members that are neither moving nor leaving a dead node, and
	// Moving reports whether other members are moving. Affinity requires a new member to join Home,
	// so that the group stays together however a move ends. A member whose node was lost or
	// evacuated ignores the members on dead nodes: it joins the live ones, or moves first.
	Home   []NodeID
	Moving bool

	Following Resources // what the others take that are about to be started elsewhere, or drained, too: the first to go chooses a node for all
	Copies    []NodeID  // that have replicas of others: those may be theirs next. Of an affinity group only where somebody will go on

	FollowingPools PoolSpace // as Following, in named pools
}

// MembersOf returns where the members of a group are, not counting asks, which may be nil. It reads
// every member.
func (v *View) MembersOf(id GroupID, asks *Instance) Members {
	if asks == nil {
		asks = &Instance{}
	}
	return tablesOf(v).membersOf(id, asks)
}

func (t *tables) membersOf(id GroupID, asks *Instance) Members {
	m := Members{At: make(map[NodeID]int)}
	g, _ := t.groups.Get(id)
	together := g != nil && g.Policy == Affinity
	for in := range resolved(&t.members, &t.instances, string(id)+sep) {
		if in.ID == asks.ID {
			continue
		}
		at := in.Places()
		for _, node := range at {
			m.At[node]++
		}
		binds, follows := t.holds(in, asks)
		if in.copyCounts() && !t.isDead(in.Replica.Node) && (!together || follows && !asks.Drained() && in.CurrentReplica() != nil) {
			m.Copies = append(m.Copies, in.Replica.Node)
		}
		switch {
		case len(at) > 1:
			m.Moving = true
		case binds:
			m.Home = append(m.Home, at...)
		case follows:
			m.Following = m.Following.Add(in.Resources())
			if asks.Drained() { // its volumes go along
				n := t.volumeNeeds(in.ID, nil)
				m.Following.DiskGiB += n.DiskGiB + n.ComeGiB
				m.FollowingPools = m.FollowingPools.Add(n.NewInPools).Add(n.ComeToPools)
			}
		}
	}
	slices.Sort(m.Home)
	m.Home = slices.Compact(m.Home)
	return m
}

// holds tells whether a member holds another one where it is itself, and whether it will follow it else. What died with its node holds nobody who leaves that, and what was deleted there nobody at all.
// On a node that is drained only a member that cannot leave holds the others.
func (t *tables) holds(in, asks *Instance) (binds, follows bool) {
	switch {
	case in.displaced():
		return !asks.displaced() && !t.isDead(in.Node), true
	case in.Wanted == WantDeleted:
		return !t.isDead(in.Node), false
	case asks.displaced() && (in.Node == asks.Node || t.isDead(in.Node)):
		return false, t.restartable(in)
	case asks.Drained() && t.isDrained(in.Node):
		way, _ := t.wayOut(in)
		stays := way == "" || t.volumeNeeds(in.ID, nil).Bound
		return stays, !stays
	}
	return true, false
}

// displaced tells whether the instance's node was lost or given up, and the next one is looked for.
func (i *Instance) displaced() bool {
	return i.Op != nil && i.Op.Kind == OpEvacuate && i.Op.Step == StepPlacing
}

// CopiesBeside returns the node on which the instance's replica should be placed: the one with the
// replica of another member of its affinity group that runs on the same node. It returns "" if
// there is none.
func (v *View) CopiesBeside(in *Instance) NodeID {
	if g, ok := v.GroupOf(in); ok && g.Policy == Affinity {
		return tablesOf(v).copiesBeside(g, in, "")
	}
	return ""
}

// copiesBeside is CopiesBeside, as far as members before a certain one say so; "": all do.
func (t *tables) copiesBeside(g *ServerGroup, in *Instance, before InstanceID) NodeID {
	for other := range resolved(&t.members, &t.instances, string(g.ID)+sep) {
		if other.ID == before {
			break
		}
		if other.ID != in.ID && other.Node == in.Node && other.copyCounts() && !t.leftByCopies(other.Replica.Node) {
			return other.Replica.Node
		}
	}
	return ""
}

// ReplicaStrays returns why the instance's server group would forbid a failover to its replica, if
// that were on the given node. It returns "" if the group allows it.
func (v *View) ReplicaStrays(in *Instance, node NodeID) string {
	if in.Replica == nil || in.Spec.Scheduling.Group == "" {
		return ""
	}
	there := *in
	r := *in.Replica
	r.Node, there.Replica = node, &r
	return tablesOf(v).strays(&there)
}

// strays is ReplicaStrays for the replica that there is. Of an affinity group the first member's decides.
func (t *tables) strays(in *Instance) string {
	g, ok := t.groups.Get(in.Spec.Scheduling.Group)
	switch {
	case !ok || !in.copyCounts():
	case g.Policy == AntiAffinity && !t.admits(g, in, in.Replica.Node):
		return "the replica's node has other members of the server group"
	case g.Policy == Affinity:
		if first := t.copiesBeside(g, in, in.ID); first != "" && first != in.Replica.Node {
			return "other members of the server group have their replicas on another node"
		}
	}
	return ""
}

// leftByCopies tells whether replicas go away from a node, or cannot be there.
func (t *tables) leftByCopies(id NodeID) bool {
	n, ok := t.nodes.Get(id)
	return !ok || n.Emptied() || t.isDead(id)
}

// Admit reports whether the group's policy allows another member on a node. Soft policies always
// do.
func (m *Members) Admit(g *ServerGroup, node NodeID) bool {
	switch g.Policy {
	case AntiAffinity:
		return m.At[node] < g.Most()
	case Affinity:
		if len(m.Home) == 0 {
			return !m.Moving
		}
		return slices.Contains(m.Home, node)
	}
	return true
}

// Places returns the nodes that an instance occupies: normally one, two during a move, and none
// while it is unplaced.
func (i *Instance) Places() []NodeID {
	var at []NodeID
	if i.Node != "" {
		at = append(at, i.Node)
	}
	if other, _ := i.held(); other != "" && other != i.Node {
		at = append(at, other)
	}
	return at
}

// ServerGroup finds a server group by ID.
func (v *View) ServerGroup(id GroupID) (*ServerGroup, bool) { return tablesOf(v).groups.Get(id) }

// ServerGroups yields the server groups of a project, oldest first; those of all projects when it is empty.
func (v *View) ServerGroups(p ProjectID) func(yield func(*ServerGroup) bool) {
	return resolved(&tablesOf(v).groupsOf, &tablesOf(v).groups, string(p)+sep)
}

// GroupMembers yields the instances of a server group, by ID.
func (v *View) GroupMembers(id GroupID) func(yield func(*Instance) bool) {
	return resolved(&tablesOf(v).members, &tablesOf(v).instances, string(id)+sep)
}

// GroupOf finds the server group of an instance; false when it is in none, or the group was deleted.
func (v *View) GroupOf(in *Instance) (*ServerGroup, bool) {
	if in.Spec.Scheduling.Group == "" {
		return nil, false
	}
	return tablesOf(v).groups.Get(in.Spec.Scheduling.Group)
}
