package clusterapi

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/health"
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

	// Recovering is true while a replica, a third copy or a copy in another zone that the server lacks is about to be ready.
	Recovering bool `json:"recovering,omitempty"`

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

var ShowProtection = route("GET /instances/{instance}/protection", forGrantees, classRead, (*call).showProtection,
	spec{summary: "Show whether a server would fail over", doc: "#servers"})

func (c *call) showProtection() (Protection, error) {
	in, err := c.visibleInstance()
	if err != nil {
		return Protection{}, err
	}
	p := c.protectionOf(c.judge(c.view), in, c.admin)
	p.Recovering, _ = c.recovers(in)
	return p, nil
}

func (s *server) protectionOf(j *health.Judge, in *cluster.Instance, admin bool) Protection {
	view, f := j.View, j.Failover(in)
	p := Protection{Instance: in.ID, HA: string(f.State), Replica: "off", DiskDamaged: view.Primary(in).Wrong(), KeptCopies: len(in.Copies.Kept)}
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
	if p.Reason, p.NeedsReplica = f.Why(view, in, admin), f.NeedsReplica; f.State == health.Pending {
		p.HA, p.Pending = string(health.Unprotected), true
	}
	return p
}

// quorumWithout returns a function that reports whether a quorum would be left without some nodes.
func quorumWithout(members map[cluster.NodeID]Member) func(...cluster.NodeID) bool {
	voters, up := 0, []cluster.NodeID(nil)
	for id, m := range members {
		if m.Voter {
			if voters++; m.Up {
				up = append(up, id)
			}
		}
	}
	return func(lost ...cluster.NodeID) bool {
		left := len(up)
		for _, id := range up {
			if slices.Contains(lost, id) {
				left--
			}
		}
		return left > voters/2
	}
}
