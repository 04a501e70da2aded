package chaos

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	sampleEvery = time.Second
	countEvery  = 50 * time.Millisecond
)

// journal is a log with times since the beginning. It is safe for concurrent use.
type journal struct {
	begun time.Time
	mu    sync.Mutex
	f     *os.File
}

func newJournal(path string, begun time.Time) (*journal, error) {
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return &journal{begun: begun, f: f}, nil
}

func (j *journal) say(format string, args ...any) {
	j.mu.Lock()
	defer j.mu.Unlock()
	fmt.Fprintf(j.f, "%9.3f %s\n", time.Since(j.begun).Seconds(), fmt.Sprintf(format, args...))
}

func (j *journal) close() error {
	if j == nil {
		return nil
	}
	return j.f.Close()
}

// sample looks at what each node has in its own copy of the state, again and again.
func (t *testCluster) sample(ctx context.Context) {
	digests := map[uint64]digest{}
	for pause(ctx, sampleEvery) {
		var all sync.WaitGroup
		got := make([]*clusterapi.State, len(t.peers))
		for i, p := range t.peers {
			all.Go(func() { got[i] = t.stateAt(ctx, p) })
		}
		all.Wait()
		for i, s := range got {
			if s != nil {
				t.compare(digests, t.peers[i].Name(), s)
			}
		}
	}
}

// digest is that of the state at an index, and who told it first.
type digest struct{ hash, by string }

// compare holds a node's state against what the others said.
func (t *testCluster) compare(digests map[uint64]digest, name string, s *clusterapi.State) {
	was, known := digests[s.Index]
	if !known {
		digests[s.Index] = digest{s.Hash, name}
	} else if was.hash != s.Hash {
		t.violation("%s and %s have different states at index %d", was.by, name, s.Index)
	}
	for _, b := range s.Violations {
		t.violation("the state of %s contradicts itself: %s", name, b)
	}
}

// stateAt asks a node for its own state, and whether the nodes in it hold more than they have; nil: it does not answer.
func (t *testCluster) stateAt(ctx context.Context, p *peer) *clusterapi.State {
	var state struct{ State clusterapi.State }
	var nodes struct{ Nodes []audit.Machine }
	for path, into := range map[string]any{"/cluster/v1/state": &state, "/cluster/v1/nodes": &nodes} {
		a, err := t.send(ctx, p, cloud.Request{Path: path, Header: map[string]string{"X-Kilonova-Consistency": "stale"}, Timeout: 2 * time.Second})
		if err != nil || a.Status != http.StatusOK {
			return nil
		}
		if err := a.Into(into); err != nil {
			t.violation("%s: %v", p.Name(), err)
			return nil
		}
	}
	for _, n := range nodes.Nodes {
		if t.gentle && n.Status == "lost" {
			t.violation("%s was taken for dead, and nothing is done to it that it could not bear, as %s has it", n.Name, p.Name())
		}
		if n.Used.Beyond(n.Limit) {
			t.violation("%s is promised %+v and has %+v, as %s has it", n.Name, n.Used, n.Limit, p.Name())
		}
	}
	return &state.State
}

// countQEMUs looks for instances that have two, again and again.
func (t *testCluster) countQEMUs(ctx context.Context) {
	looks, failed := 0, 0
	for pause(ctx, countEvery) {
		looks++
		all, err := t.Lab.QEMUs()
		if err != nil {
			failed++ // a host went while it was looked at
			continue
		}
		all = slices.DeleteFunc(all, func(q lab.QEMU) bool { return q.Killed })
		for _, f := range append(doubled(all), t.takeovers.observe(all)...) {
			t.violation("%s", f)
		}
	}
	if failed > looks/2 {
		t.violation("QEMUs could not be counted %d times of %d", failed, looks)
	}
}

// doubled lists the instances that have more than one QEMU that is not frozen. While one migrates live, it has a second, which waits for its memory: that both count is for the guest to tell.
func doubled(all []lab.QEMU) []string {
	var violations []string
	first := map[string]lab.QEMU{}
	count := map[string]int{}
	for _, q := range all {
		if q.Frozen {
			continue
		}
		one, known := first[q.UUID]
		if count[q.UUID]++; !known {
			first[q.UUID] = q
			continue
		}
		if moves := one.Host != q.Host && (one.Incoming || q.Incoming); !moves || count[q.UUID] > 2 {
			violations = append(violations, fmt.Sprintf("instance %s has QEMUs on %s and %s", q.UUID, one.Host, q.Host))
		}
	}
	return violations
}
