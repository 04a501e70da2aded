package harness

import (
	"context"
	"encoding/json"
	"net/http"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// busyFactor extends a time limit while the machine is overloaded.
const busyFactor = 4

// InTime returns the limit for something that is promised within limit on an idle machine.
func InTime(limit time.Duration) time.Duration {
	if lab.IsBusy() {
		limit *= busyFactor
	}
	return limit
}

// Binary returns the absolute path of the program under test, which is valid on the hosts, too.
func (s *Cluster) Binary() string {
	s.T.Helper()
	path, err := filepath.Abs(testenv.Binary(s.T))
	s.Must(err)
	return path
}

// Node returns the node with the given name.
func (s *Cluster) Node(name string) *cloud.Node {
	s.T.Helper()
	for _, n := range s.Nodes {
		if n.Name() == name {
			return n
		}
	}
	s.T.Fatalf("there is no node %q", name)
	return nil
}

// Other returns a node other than the named one, or nil if there is none.
func (s *Cluster) Other(name string) *cloud.Node {
	for _, n := range s.Nodes {
		if n.Name() != name {
			return n
		}
	}
	return nil
}

// MemberLimit bounds the wait for a change of membership.
const MemberLimit = WaitLimit

// Kilonova runs the kilonova program on a node's host and returns its output.
func (s *Cluster) Kilonova(on *cloud.Node, args ...string) string {
	s.T.Helper()
	out, err := on.Kilonova(s.Ctx, args...)
	s.Must(err)
	return out
}

// CloneServer runs "kilonova server clone" with these arguments, and returns the new server's ID.
func (s *Cluster) CloneServer(on *cloud.Node, args ...string) string {
	s.T.Helper()
	var clone struct {
		ID string `json:"server_id"`
	}
	out := s.Kilonova(on, append([]string{"server", "clone", "-o", "json"}, args...)...)
	s.Must(json.Unmarshal([]byte(out), &clone))
	return clone.ID
}

// SetEnabled enables or disables a node's compute service.
func (s *Cluster) SetEnabled(via, n *cloud.Node, may bool) {
	s.T.Helper()
	word := map[bool]string{true: "enable", false: "disable"}[may]
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPut, Path: "/compute/v2.1/os-services/" + word,
		Body: Object{"host": n.Name(), "binary": "nova-compute"}}, nil, http.StatusOK))
}

// RestartWith restarts a daemon with the given failpoints, or with none if points is empty.
func (s *Cluster) RestartWith(n *cloud.Node, points string) {
	s.T.Helper()
	n.Env = nil
	if points != "" {
		n.Env = []string{"KILONOVA_FAILPOINTS=" + points}
	}
	s.Must(n.Daemon.Kill())
	s.Must(n.Start(s.Ctx))
	s.Must(s.WaitEnabled(s.Ctx))
}

// AwaitFaultTolerance waits until a cluster of three or more nodes has three voters.
func (s *Cluster) AwaitFaultTolerance() {
	s.T.Helper()
	if len(s.Nodes) >= 3 {
		s.Must(s.WaitVoters(s.Ctx, 3))
	}
}

// AwaitFollower returns a node that is not the leader.
func (s *Cluster) AwaitFollower() *cloud.Node {
	s.T.Helper()
	return s.elected("a node follows", s.Follower)
}

// AwaitLeader returns the leader, and waits for an election if necessary.
func (s *Cluster) AwaitLeader() *cloud.Node {
	s.T.Helper()
	return s.elected("a node leads", s.Leader)
}

// elected retries find until it returns a node.
func (s *Cluster) elected(what string, find func(context.Context) (*cloud.Node, error)) (n *cloud.Node) {
	s.T.Helper()
	s.Eventually(what, WaitLimit, func() (err error) {
		n, err = find(s.Ctx)
		return err
	})
	return n
}
