package clusterapi

import (
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/usertext"
)

// KeyGenerator generates the keys for a rotation.
type KeyGenerator interface {
	// NewKeys makes the command that begins to replace a keyset of a cluster. Its errors hold no secrets.
	NewKeys(which cluster.Keyset, clusterID string) (*cluster.BeginRotation, error)
}

// Rotation is how far the change of a keyset is.
type Rotation struct {
	Keys      cluster.Keyset  `json:"keys"`
	Step      cluster.KeyStep `json:"step"` // added, used, done; "": never changed
	Begun     *time.Time      `json:"begun,omitempty"`
	Ended     *time.Time      `json:"ended,omitempty"`
	KeepUntil *time.Time      `json:"keep_until,omitempty"` // the old one is taken until then at least
	Nodes     int             `json:"nodes"`
	Confirmed int             `json:"confirmed"` // nodes that have done the present step
	Waiting   []Awaited       `json:"waiting"`   // for whom the present step waits
	Skipped   int             `json:"skipped"`   // nodes that are not waited for
}

// Awaited is a node that has not confirmed a step.
type Awaited struct {
	Node  string `json:"node"`
	State string `json:"state"` // up, down
}

// RotateRequest begins a rotation, or with Force goes on without the nodes that have not confirmed.
type RotateRequest struct {
	Keep  string `json:"keep"` // such as 24h; "": as short as possible
	Force bool   `json:"force"`
}

var ListKeys = route("GET /keys", forAdmins, classRead, (*call).listKeys,
	spec{reply: "keys", summary: "Show the key rotations", doc: "#keys"})

func (c *call) listKeys() ([]Rotation, error) {
	return c.rotations(c.view), nil
}

func (s *server) rotations(view *cluster.View) []Rotation {
	return []Rotation{s.rotation(view, cluster.KeysGossip), s.rotation(view, cluster.KeysAuthority)}
}

func (s *server) rotation(view *cluster.View, which cluster.Keyset) Rotation {
	out := Rotation{Keys: which, Waiting: []Awaited{}}
	for range view.Nodes() {
		out.Nodes++
	}
	r, ok := view.Rotation(which)
	if !ok {
		return out
	}
	begun := r.Begun.Std()
	out.Step, out.Begun, out.Confirmed, out.Skipped = r.Step, &begun, len(r.Confirmed), len(r.Without)
	if !r.UnderWay() {
		ended := r.Ended.Std()
		out.Ended, out.Confirmed = &ended, out.Nodes
		return out
	}
	if r.Keep > 0 {
		until := r.Begun.Add(r.Keep).Std()
		out.KeepUntil = &until
	}
	members := s.Members.Members()
	for n := range view.Awaited(r) {
		if len(out.Waiting) == maxNamed {
			break
		}
		state := "down"
		if n.ID == s.Self || members[n.ID].Up {
			state = "up"
		}
		out.Waiting = append(out.Waiting, Awaited{Node: n.Name, State: state})
	}
	return out
}

var RotateKeys = bodyRoute("POST /keys/{keys}/rotate", forAdmins, classWrite, (*call).rotateKeys,
	spec{noBarrier: true, summary: "Start or force a rotation", doc: "#keys"})

// rotateKeys begins a rotation, or forces the one that is under way. It answers at once; listKeys tells how far it is.
func (c *call) rotateKeys(req RotateRequest) (_ Rotation, err error) {
	var keep time.Duration
	if req.Keep != "" {
		if keep, err = usertext.Duration(req.Keep); err != nil {
			return Rotation{}, badSetting("keep", "%q", "a duration such as 24h", req.Keep)
		}
	}
	which := cluster.Keyset(chi.URLParam(c.r, "keys"))
	_, err = rest.Update(c.r, c.Backend, func(v *cluster.View) (cluster.Op, error) {
		old, ok := v.Rotation(which)
		switch under := ok && old.UnderWay(); {
		case req.Force && !under:
			return nil, cluster.Errorf(cluster.Conflict, "No rotation of the %.80s key is in progress", string(which))
		case req.Force:
			return &cluster.AdvanceRotation{Keys: which, Since: old.Since, Force: true}, nil
		case v.Authority() == nil:
			return nil, cluster.Errorf(cluster.Unavailable, "this node has not caught up with the cluster yet: try again")
		}
		op, err := c.Keysmith.NewKeys(which, v.Authority().ClusterID)
		if err == nil {
			op.Keep = keep
		}
		return op, err
	})
	if err != nil {
		return Rotation{}, err
	}
	return c.rotation(c.Backend.Local(), which), nil
}
