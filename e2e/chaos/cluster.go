package chaos

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/node/failpoint"
)

const (
	tryTimeout   = 8 * time.Second // a node answers within 5 seconds, unless it has a fault
	microversion = "compute 2.90, volume 3.59"
)

// testCluster is a cluster with all that is seen of it.
type testCluster struct {
	*cloud.Cloud
	peers     []*peer
	dir       string // what is kept after a failure
	sim       bool   // hypervisors are simulated
	gentle    bool   // no node is to be taken for dead
	token     string
	project   string
	resources resourceIDs
	tenancy   *tenancy // nil: the run has no private networks
	pace      pace     // of the clients
	history   *History
	said      *journal

	losses
	runHistory *audit.RunHistory
	realGuests
	watch   sync.WaitGroup
	unwatch context.CancelFunc

	mu      sync.Mutex
	unheard silences
	findings
}

// realGuests is what is seen of the guests of hypervisors that are real.
type realGuests struct {
	told      guestLogs
	takeovers takeovers
}

// losses records the data that faults were allowed to destroy.
type losses struct {
	wiped    atomic.Bool // a host was, so volumes may have gone with it
	outdated sync.Map    // the IDs of the servers that then had only an outdated copy
}

// findings are the violations that were seen during a run.
type findings struct {
	violations []string
	known      map[string]bool // their texts, without the time
}

// resourceIDs holds the IDs that are needed to create a server.
type resourceIDs struct{ image, flavor, wide, network string }

// diskFor is the disk of each host, in MiB. Simulated hypervisors say themselves what they have; on real ones, each server and each volume needs a GiB of it.
func diskFor(driver string) int {
	if driver == simulated {
		return 1024
	}
	return 16 << 10
}

// openTestCluster makes a cluster and what clients need.
func openTestCluster(ctx context.Context, p plan, binary, dir string) (_ *testCluster, err error) {
	shared := filepath.Join(dir, "shared")
	if err := os.MkdirAll(shared, 0o755); err != nil {
		return nil, err
	}
	flags := []string{"--shared-dir", shared, "--token-life", "72h"}
	if p.driver == simulated {
		flags = append(flags, "--sim-boot-delay", "50ms", "--sim-vcpus", "64", "--sim-memory-mib", fmt.Sprint(hostMemoryMiB), "--sim-disk-gib", "1000")
	}
	if p.networks {
		flags = append(flags, "--bridge", externalLabel+"=br0")
	}
	if p.networks && p.driver == simulated {
		flags = append(flags, "--sim-networks")
	}
	env := func(node string) []string {
		_ = os.WriteFile(pointsFile(dir, node), nil, 0o600) // Without the file, the daemon fails and says why.
		return []string{failpoint.Variable + "=@" + pointsFile(dir, node)}
	}
	c, err := cloud.Up(ctx, cloud.Options{Binary: binary, Nodes: p.nodes, Driver: p.driver, DiskMiB: diskFor(p.driver), Flags: flags, Outside: p.networks,
		Prepare: p.installFormer, Env: env})
	if err != nil {
		return nil, err
	}
	t := &testCluster{Cloud: c, dir: dir, sim: p.driver == simulated, gentle: isMild(p.only), runHistory: audit.NewRunHistory(), findings: findings{known: map[string]bool{}},
		pace: paceFor(p.driver)}
	for _, n := range c.Nodes {
		t.peers = append(t.peers, &peer{Node: n, cluster: t})
	}
	if err := t.prepare(ctx, p); err != nil {
		return nil, errors.Join(err, t.close())
	}
	return t, nil
}

// prepare makes files and objects, and begins to watch.
func (t *testCluster) prepare(ctx context.Context, p plan) error {
	out, err := os.Create(filepath.Join(t.dir, "history.jsonl"))
	if err != nil {
		return err
	}
	t.history = newHistory(out)
	if t.said, err = newJournal(filepath.Join(t.dir, "nemesis.log"), t.history.begun); err != nil {
		return err
	}
	if err := t.WaitVoters(ctx, min((p.nodes-1)|1, 5)); err != nil { // Their number is odd.
		return err
	}
	if t.token, err = t.Login(ctx, t.Nodes[0]); err != nil {
		return err
	}
	if err := t.createResources(ctx); err != nil {
		return err
	}
	if err := t.upgradeAllBut(ctx, 1); err != nil {
		return err
	}
	watching, stop := context.WithCancel(context.Background())
	t.unwatch = stop
	for _, one := range t.peers {
		t.watch.Go(func() { one.keep(watching) })
		if t.sim {
			t.watch.Go(func() { one.follow(watching) })
		}
	}
	t.watch.Go(func() { t.sample(watching) })
	t.watch.Go(func() { t.listen(watching) })
	t.watch.Go(func() { t.feel(watching) })
	if !t.sim {
		t.watch.Go(func() { t.countQEMUs(watching) })
		t.watch.Go(func() { t.hearGuests(watching) })
	}
	if p.networks {
		return t.createTenancy(ctx, watching)
	}
	return nil
}

// close ends what watches, and the cluster.
func (t *testCluster) close() error {
	if t.unwatch != nil {
		t.unwatch()
		t.watch.Wait()
	}
	if t.tenancy != nil {
		t.tenancy.outside.Close()
	}
	return errors.Join(t.Close(), t.said.close())
}

// violation records a violated guarantee, once.
func (t *testCluster) violation(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.known[text] {
		return
	}
	t.known[text] = true
	if t.said != nil { // A run that times out prints no report.
		t.said.say("violation: %s", text)
	}
	t.violations = append(t.violations, fmt.Sprintf("at %s: %s", t.history.now().Round(time.Millisecond), text))
}

func (t *testCluster) found() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(t.violations)
}

// send asks one node once.
func (t *testCluster) send(ctx context.Context, via *peer, r cloud.Request) (cloud.Answer, error) {
	if r.Header == nil {
		r.Header = map[string]string{}
	}
	r.Header["OpenStack-API-Version"], r.Token = microversion, t.token
	if r.Timeout == 0 {
		r.Timeout = tryTimeout
	}
	return t.Ask(ctx, via.Node, r)
}

// ask asks one node after the other under one key until one knows, and decodes what it says.
func (t *testCluster) ask(ctx context.Context, r cloud.Request, into any, status ...int) error {
	var err error
	for i := range 3 * len(t.peers) {
		var a cloud.Answer
		a, err = t.send(ctx, t.peers[i%len(t.peers)], r)
		if err == nil && !undecided(a.Status) {
			if err := a.Want(status...); err != nil || into == nil {
				return err
			}
			return a.Into(into)
		}
		if err == nil {
			err = a.Want(status...)
		}
		if !pause(ctx, 200*time.Millisecond) {
			break
		}
	}
	return err
}

// get reads something through any node.
func (t *testCluster) get(ctx context.Context, path string, into any) error {
	return t.ask(ctx, cloud.Request{Path: path}, into, http.StatusOK)
}

// undecided tells whether an answer leaves open what was done, or says to ask again.
func undecided(status int) bool {
	switch status {
	case http.StatusServiceUnavailable, http.StatusGatewayTimeout, http.StatusBadGateway, http.StatusTooManyRequests:
		return true
	}
	return false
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
