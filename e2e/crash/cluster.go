package crash

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/node/failpoint"
)

const (
	readyPoll = 20 * time.Millisecond
	tailEvery = 20 * time.Millisecond
)

// testCluster is a cluster of local processes that are restarted whenever they die.
type testCluster struct {
	local *localcluster.Cluster
	dir   string
	peers []*peer
	api   *apiClient

	runHistory *audit.RunHistory
	stop       context.CancelFunc
	readers    sync.WaitGroup

	mu         sync.Mutex
	violations []string // what must not happen and did, outside of any one case
}

// newTestCluster makes a cluster and waits until every node votes and accepts servers.
func newTestCluster(ctx context.Context, binary, dir, loopback string) (_ *testCluster, err error) {
	t := &testCluster{dir: dir, runHistory: audit.NewRunHistory()}
	if err := os.MkdirAll(t.shared(), 0o755); err != nil {
		return nil, err
	}
	t.local, err = localcluster.New(localcluster.Options{Binary: binary, Dir: dir, Name: "crash", Loopback: loopback, Flags: []string{
		"--bridge", "lan=br0", "--sim-vcpus", "1000", "--sim-memory-mib", "1000000", "--sim-disk-gib", "100000",
		"--sim-boot-delay", "100ms", "--deferred-delete", "1h", "--token-life", "72h", "--shared-dir", t.shared(),
		"--sim-cells", "2", "--sim-gpus", strconv.Itoa(hostGPUs), "--sim-huge-pages", strconv.Itoa(cellHugeMiB / 2), "--cpu-dedicated-set", dedicatedCPUs,
		"--hooks-dir", t.hooks(),
	}})
	if err != nil {
		return nil, err
	}
	tailing, stop := context.WithCancel(context.Background())
	t.stop, t.api = stop, newClient(t)
	defer func() {
		if err != nil {
			err = t.local.WithLogs(err)
			t.close()
		}
	}()
	for _, n := range t.local.Nodes {
		p := &peer{Node: n, cluster: t, armed: map[string]string{}, records: audit.Tail{Path: filepath.Join(n.Dir, "sim.json")}}
		n.Env = []string{failpoint.Variable + "=@" + p.points(), "GOTRACEBACK=all"}
		if err := p.write(); err != nil {
			return nil, err
		}
		t.peers = append(t.peers, p)
		t.readers.Go(func() { t.follow(tailing, p) })
	}
	if err := t.local.Form(ctx); err != nil {
		return nil, err
	}
	for _, p := range t.peers {
		p.supervise(p.Process())
	}
	if err := t.poll(ctx, func() error { return t.api.logIn(ctx, t.local.CloudsFile()) }); err != nil {
		return nil, err
	}
	return t, t.complete(ctx)
}

// follow reads what a host writes down.
func (t *testCluster) follow(ctx context.Context, p *peer) {
	for pause(ctx, tailEvery) {
		t.catchUp(p)
	}
	p.reading.Lock()
	defer p.reading.Unlock()
	p.records.Close()
}

// catchUp takes in all that hosts have written until now.
func (t *testCluster) catchUp(peers ...*peer) {
	for _, p := range peers {
		p.reading.Lock()
		err := p.records.Read(func(e audit.Entry) {
			t.runHistory.Take(p.Name, e)
			t.checkOverlap(p.Name, e)
		})
		p.reading.Unlock()
		if err != nil {
			t.violation("%v", err)
		}
	}
}

// shared is the directory that all nodes share.
func (t *testCluster) shared() string { return filepath.Join(t.dir, "shared") }

// violation records a violated guarantee.
func (t *testCluster) violation(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.violations = append(t.violations, fmt.Sprintf(format, args...))
}

// taken gives the violations since it was called last.
func (t *testCluster) taken() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := t.violations
	t.violations = nil
	return all
}

// poll tries until it works or takes too long.
func (t *testCluster) poll(ctx context.Context, try func() error) error {
	return localcluster.Poll(ctx, try)
}

// complete waits until every node votes and takes instances, and each knows that of all others.
func (t *testCluster) complete(ctx context.Context) error {
	return t.poll(ctx, func() error {
		for _, at := range t.peers {
			nodes, err := t.api.nodesAt(ctx, at)
			if err != nil {
				return err
			}
			ready := 0
			for _, n := range nodes {
				if (n.Raft == "leader" || n.Raft == "voter") && n.Status == "enabled" && n.State == "up" {
					ready++
				}
			}
			if ready < localcluster.Size {
				return fmt.Errorf("%d of %d nodes vote and take instances, as %s sees it: %+v", ready, localcluster.Size, at.Name, nodes)
			}
		}
		return nil
	})
}

// leader finds the node that leads.
func (t *testCluster) leader(ctx context.Context) (*peer, error) {
	nodes, err := t.api.nodes(ctx)
	if err != nil {
		return nil, err
	}
	for _, n := range nodes {
		if n.Raft == "leader" {
			return t.named(n.Name), nil
		}
	}
	return nil, errors.New("no node leads")
}

func (t *testCluster) named(name string) *peer {
	for _, p := range t.peers {
		if p.Name == name {
			return p
		}
	}
	return nil
}

// close ends the nodes.
func (t *testCluster) close() {
	for _, p := range t.peers {
		p.end()
	}
	t.stop()
	t.readers.Wait()
	t.api.close()
	_ = t.local.Close() // The nodes are dead; this releases their addresses.
}

// pause waits, or returns false when ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
