package clusterapi

import (
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// Protection says whether a server would fail over if its host died now.
type Protection struct {
	Instance cluster.InstanceID `json:"instance"`

	// HA is "off" if the server does not ask for high availability, and otherwise "protected" or
	// "unprotected".
	HA string `json:"ha"`

	// Reason says why the server is unprotected. Only administrators see the names of hosts in it.
	Reason string `json:"reason,omitempty"`

	// Pending is true if the server is unprotected only until its replica is built and its host has confirmed that.
	Pending bool `json:"pending,omitempty"`

	// Disposable is true if the server is marked as needing no protection.
	Disposable bool `json:"disposable,omitempty"`

	// Replica is "off", "missing" if one is asked for, or the replica's state.
	Replica string `json:"replica"`

	Build *ReplicaBuild `json:"build,omitempty"`

	// Third is the same for the third copy, and absent unless the server asks for three copies.
	Third      string        `json:"third,omitempty"`
	ThirdBuild *ReplicaBuild `json:"third_build,omitempty"`

	// NeedsReplica is true if the server is unprotected because it has local disks and asks for no
	// replica.
	NeedsReplica bool `json:"needs_replica"`

	// DiskDamaged is true if a local disk of the server is damaged, or was changed while it was off.
	DiskDamaged bool `json:"disk_damaged,omitempty"`

	// KeptCopies counts the outdated copies of its disks from which an administrator can recover it.
	KeptCopies int `json:"kept_copies,omitempty"`

	// SetAsideCopies counts the copies that were released in the last day, and can still be recovered.
	SetAsideCopies int `json:"set_aside_copies,omitempty"`

	// CopiesDiffer is true from a scrub that finds no majority for its disks until an administrator chooses.
	CopiesDiffer bool `json:"copies_differ,omitempty"`

	// PoolFailed is true while its host cannot use the pool of one of its local volumes.
	PoolFailed bool `json:"pool_failed,omitempty"`
}

func (s *server) protection(r *http.Request) (any, error) {
	view, in, admin, err := s.visibleInstance(r)
	if err != nil {
		return nil, err
	}
	return s.protectionOf(view, in, admin), nil
}

func (s *server) protectionOf(view *cluster.View, in *cluster.Instance, admin bool) Protection {
	p := Protection{Instance: in.ID, HA: "off", Replica: "off", DiskDamaged: view.Primary(in).Wrong(), KeptCopies: len(in.Copies.Kept)}
	p.CopiesDiffer, p.Disposable = in.CopiesDiffer(), in.Spec.Disposable()
	_, p.PoolFailed = view.FailedPool(in)
	for range view.SetAsideOf(string(in.ID)) {
		p.SetAsideCopies++
	}
	switch c := in.Replica; {
	case c != nil && c.Of != in.Epoch:
		p.Replica = string(cluster.ReplicaStale)
	case c != nil:
		p.Replica, p.Build = string(c.State), replicaBuildOf(&s.builds, view, in)
	case view.AsksReplica(in):
		p.Replica = "missing"
	}
	if view.AsksThird(in) {
		if p.Third = "missing"; in.Third != nil {
			p.Third, p.ThirdBuild = string(thirdState(in)), replicaBuildOf(&s.builds, view, in.WithThirdAsReplica())
		}
	}
	s.newFailoverCheck(view, admin).describe(in, &p)
	return p
}

// failoverCheck tells whether servers would fail over. It asks the placer once for each host.
type failoverCheck struct {
	placer      Placer
	view        *cluster.View
	admin       bool
	keepsQuorum func(cluster.NodeID) bool
	fates       map[cluster.NodeID]map[cluster.InstanceID]cluster.NodeID
}

func (s *server) newFailoverCheck(view *cluster.View, admin bool) *failoverCheck {
	return &failoverCheck{s.Placer, view, admin, quorumWithout(s.Members.Members()), map[cluster.NodeID]map[cluster.InstanceID]cluster.NodeID{}}
}

// describe sets the fields HA, Reason, Pending and NeedsReplica.
func (c *failoverCheck) describe(in *cluster.Instance, p *Protection) {
	if p.HA = "off"; !in.HA() {
		return
	}
	p.HA = "protected"
	if p.Reason, p.Pending = c.whyUnprotected(in); p.Reason != "" {
		withReplica := *in
		withReplica.Spec.Metadata = map[string]string{cluster.KeyReplicas: "2"}
		p.HA, p.NeedsReplica = "unprotected", !c.view.AsksReplica(in) && c.view.AsksReplica(&withReplica)
	}
}

// whyUnprotected returns what keeps an instance from failing over, or "", and whether that ends by itself.
func (c *failoverCheck) whyUnprotected(in *cluster.Instance) (why string, pending bool) {
	node, placed := c.view.Node(in.Node)
	if !placed {
		return "it is not on a host", in.Status.VM == cluster.VMBuilding
	}
	host, why := node.Name, c.view.Stays(in)
	if !c.admin {
		host = "its host"
		why, _, _ = strings.Cut(why, " (") // The details name the replica's host.
	}
	switch {
	case why != "":
		return strings.Replace(why, "only on its node", "only on "+host, 1), c.awaitsReplica(in)
	case c.view.FailoverPaused():
		return failoverIsPaused, false
	case c.view.FailoverHeld(node.ID):
		return "failover waits for " + host + " after a shutdown or a cold start", false
	case !c.keepsQuorum(node.ID):
		return "the cluster would lose its quorum with " + host, false
	case c.fate(in) == "":
		return "no other host could take it", false
	case !in.Protected():
		return host + " has not confirmed the protection yet", true
	}
	return "", false
}

func (c *failoverCheck) fate(in *cluster.Instance) cluster.NodeID {
	if _, known := c.fates[in.Node]; !known {
		c.fates[in.Node] = c.placer.WithoutNode(in.Node)
	}
	return c.fates[in.Node][in.ID]
}

// awaitsReplica reports whether an instance's replica is being built, or is about to be.
func (c *failoverCheck) awaitsReplica(in *cluster.Instance) bool {
	if r := in.Replica; r != nil && r.Of == in.Epoch && r.State != cluster.ReplicaStale {
		return r.State == cluster.ReplicaBuilding
	}
	starts := in.Status.VM == cluster.VMBuilding && c.view.AsksReplica(in)
	return (starts || c.view.MayPlaceReplica(in)) && c.placer.NoPlaceForCopy(in) == ""
}

// quorumWithout returns a function that reports whether a quorum would be left without a node.
func quorumWithout(members map[cluster.NodeID]Member) func(cluster.NodeID) bool {
	voters, up := 0, 0
	for _, m := range members {
		if m.Voter {
			voters++
			if m.Up {
				up++
			}
		}
	}
	return func(node cluster.NodeID) bool {
		if m := members[node]; m.Voter && m.Up {
			return up-1 > voters/2
		}
		return up > voters/2
	}
}
