package health

import "github.com/kilonova/kilonova/cluster"

// FailoverState says whether a server would restart by itself if its host died now.
type FailoverState string

// The states of failover.
const (
	Off         FailoverState = "off"
	Protected   FailoverState = "protected"
	Pending     FailoverState = "pending" // until its replica is built and its host has confirmed that
	Unprotected FailoverState = "unprotected"
)

// Obstacle is what keeps an HA server from failing over.
type Obstacle int

// The obstacles. Each counts only if none of the earlier ones does.
const (
	NoObstacle  Obstacle = iota
	NoHost               // it is on none
	Pinned               // see View.Stays
	Paused               // failover is, for all hosts
	Held                 // failover waits for its host
	NoCapacity           // no other host could take it
	BadDisk              // it would continue on data that is wrong or out of reach
	Unconfirmed          // by its host
	HandedOver           // see Instance.HandedOver
)

// Failover is the forecast for one server.
type Failover struct {
	State        FailoverState
	Obstacle     Obstacle
	LosesQuorum  bool // with the server's host; not set if it could not leave that host anyway
	NeedsReplica bool // it has local disks, and asks for no replica
}

// Failover says whether a server would fail over.
func (j *Judge) Failover(in *cluster.Instance) Failover {
	if !in.HA() {
		return Failover{State: Off}
	}
	f := Failover{State: Unprotected, Obstacle: j.obstacle(in)}
	f.LosesQuorum = (f.Obstacle == NoObstacle || f.Obstacle > Held) && !j.KeepsQuorum(in.Node)
	switch {
	case f.LosesQuorum:
	case f.Obstacle == NoObstacle:
		return Failover{State: Protected}
	case f.Obstacle >= Unconfirmed, f.Obstacle == Pinned && j.awaitsReplica(in), f.Obstacle == NoHost && in.Status.VM == cluster.VMBuilding:
		f.State = Pending
	}
	withReplica := *in
	withReplica.Spec.Metadata = map[string]string{cluster.KeyReplicas: "2"}
	f.NeedsReplica = !j.View.AsksReplica(in) && j.View.AsksReplica(&withReplica)
	return f
}

// Why says, as a clause, what keeps a server from failing over, or returns "". Only administrators
// learn the names of hosts.
func (f Failover) Why(view *cluster.View, in *cluster.Instance, admin bool) string {
	host := "its host"
	if n, ok := view.Node(in.Node); ok && admin {
		host = n.Name
	}
	if f.LosesQuorum {
		return "the cluster would lose its quorum with " + host
	}
	switch f.Obstacle {
	case NoHost:
		return "it is not on a host"
	case Pinned:
		shown := *in
		if !admin && in.CurrentReplica() == nil { // The details of a stale replica are not for members.
			shown.Replica = nil
		}
		return view.ReplaceHosts(view.Stays(&shown), "")
	case Paused:
		return "failover is paused"
	case Held:
		return "failover waits for " + host + " after a shutdown or a cold start"
	case NoCapacity:
		return "no other host could take it"
	case BadDisk:
		return "no other host has a good copy of its disks"
	case Unconfirmed:
		return host + " has not confirmed the protection yet"
	case HandedOver:
		return "its live migration is completing"
	}
	return ""
}

func (j *Judge) obstacle(in *cluster.Instance) Obstacle {
	switch _, placed := j.View.Node(in.Node); {
	case !placed:
		return NoHost
	case j.View.Stays(in) != "":
		return Pinned
	case j.View.FailoverPaused():
		return Paused
	case j.View.FailoverHeld(in.Node):
		return Held
	case j.Fates(in.Node)[in.ID] == "":
		return NoCapacity
	case j.hasBadDisk(in):
		return BadDisk
	case !in.Protected():
		return Unconfirmed
	case in.HandedOver():
		return HandedOver
	}
	return NoObstacle
}

// Fates is Placer.WithoutNode, which it asks once for each host.
func (j *Judge) Fates(node cluster.NodeID) map[cluster.InstanceID]cluster.NodeID {
	if j.fates == nil {
		j.fates = map[cluster.NodeID]map[cluster.InstanceID]cluster.NodeID{}
	}
	if _, known := j.fates[node]; !known {
		j.fates[node] = j.Placer.WithoutNode(node)
	}
	return j.fates[node]
}

// hasBadDisk reports whether a server that can leave its host would find no good data elsewhere.
func (j *Judge) hasBadDisk(in *cluster.Instance) bool {
	for v := range j.View.VolumesOf(in.ID) {
		if v.Backend().ClusterWide() && j.View.Primary(v).Wrong() {
			return true
		}
	}
	c := j.usableReplica(in).Condition
	return in.CurrentReplica() != nil && c != cluster.CopyGood && c != cluster.CopyDisputed
}

// awaitsReplica reports whether an instance's replica is being built, or is about to be.
func (j *Judge) awaitsReplica(in *cluster.Instance) bool {
	if r := in.Replica; r != nil && r.Of == in.Epoch && r.State != cluster.ReplicaStale {
		return r.State == cluster.ReplicaBuilding
	}
	starts := in.Status.VM == cluster.VMBuilding && j.View.AsksReplica(in)
	return (starts || j.View.MayPlaceReplica(in)) && j.Placer.NoPlaceForCopy(in) == ""
}
