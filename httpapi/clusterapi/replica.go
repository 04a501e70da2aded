package clusterapi

import (
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
)

// Replica is the copy of an instance's disks on another node.
type Replica struct {
	Node    string               `json:"node"`
	State   cluster.ReplicaState `json:"state"` // building, current, stale; the instance is started only from a current one
	Since   time.Time            `json:"since"`
	Why     string               `json:"why,omitempty"` // it is stale
	DiskGiB int64                `json:"disk_gib"`      // the room that it holds
	Volumes []cluster.VolumeID   `json:"volumes"`       // that it has, too

	Build *ReplicaBuild `json:"build,omitempty"`
}

// Copies is what there is of an instance's disks besides the disks themselves.
type Copies struct {
	Instance cluster.InstanceID `json:"instance"`
	Asked    bool               `json:"asked"` // the server, its flavor or one of its volumes asks for a copy
	Replica  *Replica           `json:"replica"`
	Copyable bool               `json:"copyable"`      // it runs or is stopped, and nothing else is done to it: a copy that is missing is made
	Why      string             `json:"why,omitempty"` // no copy can be made now

	AskedThird bool     `json:"asked_third,omitempty"` // the server or its flavor asks for three copies
	Third      *Replica `json:"third,omitempty"`       // the third copy, or the copy that is to replace the replica

	Damage     string `json:"damage,omitempty"`      // what is wrong with the server's own disks
	KeptCopies int    `json:"kept_copies,omitempty"` // see DiskCopies
}

var ShowReplica = route("GET /instances/{instance}/replica", forAdmins, classRead, (*call).replica,
	spec{summary: "Show a server's replica", doc: "#servers"})

func (c *call) replica() (Copies, error) {
	id := cluster.InstanceID(chi.URLParam(c.r, "instance"))
	in, ok := c.view.Instance(id)
	if !ok {
		return Copies{}, cluster.Errorf(cluster.NotFound, "Instance %s could not be found.", id)
	}
	out := Copies{Instance: id, Asked: c.view.AsksReplica(in), Copyable: c.view.MayPlaceReplica(in) || c.view.MayMoveReplica(in)}
	out.KeptCopies = len(in.Copies.Kept)
	if primary := c.view.Primary(in); primary.Wrong() {
		out.Damage = c.view.ReplaceHosts(primary.Note, "")
	}
	if out.Asked && !out.Copyable {
		out.Why = c.view.Uncopied(in)
	}
	if replica := in.Replica; replica != nil {
		out.Replica = c.replicaOf(c.view, in)
		if replica.Of != in.Epoch {
			out.Replica.State = cluster.ReplicaStale
		}
	}
	out.AskedThird = c.view.AsksThird(in)
	if in.Third != nil {
		out.Third = c.replicaOf(c.view, in.WithThirdAsReplica())
		out.Third.State = thirdState(in)
	}
	return out, nil
}

func (s *server) replicaOf(view *cluster.View, in *cluster.Instance) *Replica {
	c := in.Replica
	out := &Replica{Node: string(c.Node), State: c.State, Since: c.Since.Std(), Why: view.ReplaceHosts(c.Note, ""), DiskGiB: c.RoomGiB(),
		Volumes: []cluster.VolumeID{}, Build: replicaBuildOf(&s.builds, view, in)}
	for _, v := range c.Volumes {
		out.Volumes = append(out.Volumes, v.ID)
	}
	if n, ok := view.Node(c.Node); ok {
		out.Node = n.Name
	}
	return out
}

// thirdState returns the state of an instance's third copy, which also depends on its replica.
func thirdState(in *cluster.Instance) cluster.ReplicaState {
	switch {
	case in.CurrentThird() != nil:
		return cluster.ReplicaCurrent
	case in.UsableThird() != nil:
		return cluster.ReplicaBuilding
	}
	return cluster.ReplicaStale
}
