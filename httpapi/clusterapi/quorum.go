package clusterapi

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// QuorumWatcher knows whether this node reaches a quorum.
type QuorumWatcher interface {
	// LostSince returns since when it has not, or the zero time if it does.
	LostSince() time.Time
}

// Quorum says which hosts the node that answers can reach.
type Quorum struct {
	Node      string       `json:"node"` // a name
	LostSince time.Time    `json:"lost_since,omitzero"`
	Needed    int          `json:"needed"` // voters
	Hosts     []QuorumHost `json:"hosts"`
}

// QuorumHost is a host as it was last known, and whether it answers now.
type QuorumHost struct {
	ID      cluster.NodeID `json:"id"`
	Name    string         `json:"name"`
	Address string         `json:"address"`
	Voter   bool           `json:"voter"`
	Answers bool           `json:"answers"`
}

// QuorumOf lists the hosts of a view by name. It leaves LostSince zero.
func QuorumOf(view *cluster.View, self cluster.NodeID, members map[cluster.NodeID]Member) Quorum {
	q, voters := Quorum{Hosts: []QuorumHost{}}, 0
	for n := range view.Nodes() {
		if view.WasRemoved(n.ID) {
			continue
		}
		m := members[n.ID]
		q.Hosts = append(q.Hosts, QuorumHost{ID: n.ID, Name: n.Name, Address: n.Address, Voter: m.Voter, Answers: m.Up})
		if n.ID == self {
			q.Node = n.Name
		}
		if m.Voter {
			voters++
		}
	}
	q.Needed = voters/2 + 1
	slices.SortFunc(q.Hosts, func(a, b QuorumHost) int { return strings.Compare(a.Name, b.Name) })
	return q
}

// lastKnown reads this node's own state while there is no quorum. That state may lack the revocation
// of a token, so only showQuorum uses it.
type lastKnown struct {
	rest.Backend
	quorum QuorumWatcher // may be nil
}

func (b lastKnown) lostSince() time.Time {
	if b.quorum == nil {
		return time.Time{}
	}
	return b.quorum.LostSince()
}

// Read implements rest.Backend.
func (b lastKnown) Read(ctx context.Context) (*cluster.View, error) {
	if !b.lostSince().IsZero() {
		return b.Local(), nil
	}
	return b.Backend.Read(ctx)
}

// authenticate checks tokens against the latest state, except for the route of showQuorum.
func (s *server) authenticate(next http.Handler) http.Handler {
	latest := rest.Authenticate(s.Backend, s.Verifier, rest.NovaErrors)(next)
	known := rest.Authenticate(lastKnown{s.Backend, s.Quorum}, s.Verifier, rest.NovaErrors)(next)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet && r.URL.EscapedPath() == Path+"/quorum" {
			known.ServeHTTP(w, r)
		} else {
			latest.ServeHTTP(w, r)
		}
	})
}

var ShowQuorum = route("GET /quorum", forAdmins, classRead, (*call).showQuorum,
	spec{noBarrier: true, summary: "List the hosts that this node reaches, even without a quorum"})

func (c *call) showQuorum() (Quorum, error) {
	backend := lastKnown{c.Backend, c.Quorum}
	view, err := rest.View(c.r, backend)
	if err != nil {
		return Quorum{}, err
	}
	q := QuorumOf(view, c.Self, c.probedMembers(c.r.Context()))
	q.LostSince = backend.lostSince().UTC()
	return q, nil
}
