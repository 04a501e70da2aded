package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

const (
	minRateWhenFull    = 0.9
	maxKiBAtRest       = 5
	maxKiBUnderLoad    = 8
	maxRestartSeconds  = 5
	maxSnapshotStallMS = 100

	// Each temporary host gets serversPerHost servers, and hostsAtOnce of them run at a time.
	serversPerHost = maxTogether
	hostsAtOnce    = 2

	// restDuration is long enough for an idle node to take a snapshot and return free memory to the system.
	restDuration = time.Minute
)

// measureManyServers compares a cluster that holds very many servers with an empty one, in
// alternating runs. The servers are on hosts that joined, built them and were then stopped, because
// one machine has no room for that many copies of the state. The three measured nodes host only the
// servers of the runs.
func measureManyServers(ctx context.Context, b *bench) error {
	b.close()
	defer b.close()
	empty, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	o := b.options
	o.loopback = ""
	full, err := newTestCluster(ctx, o)
	if err != nil {
		return err
	}
	defer full.close()
	base, err := full.largestRSS()
	if err != nil {
		return err
	}
	if err := b.fillOtherHosts(ctx, full); err != nil {
		return full.WithLogs(err)
	}
	w, err := startWatch(b.dir, slices.Concat(empty.pids(), full.pids()[:1]))
	if err != nil {
		return err
	}
	var figures []figure
	for _, step := range []func() ([]figure, error){
		func() ([]figure, error) { return b.ratesAndMemory(ctx, empty, full, base) },
		func() ([]figure, error) { return b.snapshotStall(ctx, full) },
		func() ([]figure, error) { return b.restarts(ctx, full) },
	} {
		var more []figure
		if more, err = step(); err != nil {
			break
		}
		figures = append(figures, more...)
	}
	for i := range figures {
		figures[i].Name = fmt.Sprintf("%d servers, %s", b.servers, figures[i].Name)
	}
	during := w.stop()
	during.Others = 0 // The watch cannot follow processes that restart, and would count them as others.
	b.addDuring(during, figures...)
	return err
}

// fillOtherHosts adds the servers, a few temporary hosts at a time.
func (b *bench) fillOtherHosts(ctx context.Context, t *testCluster) error {
	s, err := t.prepareResources(ctx)
	if err != nil {
		return err
	}
	for _, n := range t.Nodes {
		if err := t.setEnabled(ctx, n, false); err != nil {
			return err
		}
	}
	for made := 0; made < b.servers; {
		servers := min(b.servers-made, hostsAtOnce*serversPerHost)
		if err := t.fillHosts(ctx, s, servers); err != nil {
			return err
		}
		made += servers
		b.note("%d servers on %d hosts", made, len(t.Nodes)-localcluster.Size)
	}
	t.Nodes = t.Nodes[:localcluster.Size]
	for _, n := range t.Nodes {
		if err := t.setEnabled(ctx, n, true); err != nil {
			return err
		}
	}
	return t.waitComplete(ctx)
}

// fillHosts has new hosts join and build the servers, and then stops them.
func (t *testCluster) fillHosts(ctx context.Context, s *resources, servers int) error {
	first := len(t.Nodes)
	for range (servers + serversPerHost - 1) / serversPerHost {
		// Stopping hosts that had become voters would end the quorum.
		if _, err := t.Grow(ctx, "--voter=never"); err != nil {
			return err
		}
	}
	hosts := t.Nodes[first:]
	for _, host := range hosts {
		if err := t.waitJoined(ctx, host); err != nil {
			return err
		}
	}
	for _, host := range hosts {
		body := s.server("fill", min(servers, serversPerHost))
		body["server"].(map[string]any)["host"] = host.Name
		if err := t.admin.post(ctx, "/compute/v2.1/servers", body, nil); err != nil {
			return err
		}
		servers -= serversPerHost
	}
	err := t.waitActive(ctx)
	for _, host := range hosts {
		err = errors.Join(err, t.setEnabled(ctx, host, false), host.Stop())
	}
	return err
}

// setEnabled lets a node take new servers, or keeps them from it.
func (t *testCluster) setEnabled(ctx context.Context, n *localcluster.Node, enabled bool) error {
	var found struct{ Services []struct{ ID string } }
	if err := t.admin.get(ctx, "/compute/v2.1/os-services?binary=nova-compute&host="+n.Name, &found); err != nil {
		return err
	}
	if len(found.Services) != 1 {
		return fmt.Errorf("node %s has %d compute services", n.Name, len(found.Services))
	}
	status := map[bool]string{true: "enabled", false: "disabled"}[enabled]
	return t.admin.put(ctx, "/compute/v2.1/os-services/"+found.Services[0].ID, map[string]any{"status": status})
}

// waitJoined waits until a node that is joining accepts servers.
func (t *testCluster) waitJoined(ctx context.Context, n *localcluster.Node) error {
	err := poll(ctx, n, func() error {
		var found struct{ Node member }
		if err := t.admin.get(ctx, "/cluster/v1/nodes/"+n.Name, &found); err != nil || found.Node.Status == "enabled" {
			return err
		}
		return errors.Join(sleep(ctx, activePoll), fmt.Errorf("node %s is %s", n.Name, found.Node.Status))
	})
	if err != nil {
		return err
	}
	return t.leaseInMemory(n)
}

// largestRSS returns the resident memory of the node that has most, in bytes.
func (t *testCluster) largestRSS() (most int64, err error) {
	for _, pid := range t.pids() {
		rss, err := rssOf(pid)
		if err != nil {
			return 0, err
		}
		most = max(most, rss)
	}
	return most, nil
}

// ratesAndMemory measures memory at rest, and then creates in both clusters and memory meanwhile.
// base is the memory of a node without servers.
func (b *bench) ratesAndMemory(ctx context.Context, empty, full *testCluster, base int64) ([]figure, error) {
	perServer := func(servers int) (float64, error) {
		rss, err := full.largestRSS()
		return float64(rss-base) / 1024 / float64(servers), err
	}
	if err := sleep(ctx, restDuration); err != nil {
		return nil, err
	}
	atRest, err := perServer(b.servers)
	if err != nil {
		return nil, err
	}
	defer b.profile(ctx, full)()
	rates, underLoad := map[*testCluster][]float64{}, 0.0
	for run := range b.runs {
		for _, t := range []*testCluster{empty, full} {
			rate, err := b.createRate(ctx, t)
			if err != nil {
				return nil, err
			}
			rates[t] = append(rates[t], rate)
		}
		now, err := perServer(b.servers + (run+1)*b.creates)
		if err != nil {
			return nil, err
		}
		underLoad = max(underLoad, now)
	}
	return []figure{
		{Name: "creates", Unit: "/s", Values: rates[full]},
		{Name: "ratio of creates to an empty cluster", Values: ratios(rates[full], rates[empty]), Limit: minRateWhenFull, AtLeast: true},
		{Name: "a node's memory per server at rest", Unit: "KiB", Values: []float64{atRest}, Limit: maxKiBAtRest},
		{Name: "a node's memory per server under creates", Unit: "KiB", Values: []float64{underLoad}, Limit: maxKiBUnderLoad},
	}, nil
}

// createRate returns the creates per second of one run through all nodes, and waits for the builds.
func (b *bench) createRate(ctx context.Context, t *testCluster) (float64, error) {
	s, err := t.prepareResources(ctx)
	if err != nil {
		return 0, err
	}
	load := newLoad(t.admin, t.urls())
	defer load.close()
	if _, err := load.run(ctx, s, creators*len(t.Nodes)); err != nil { // opens the connections
		return 0, err
	}
	took, err := load.run(ctx, s, b.creates)
	if err != nil {
		return 0, err
	}
	return float64(b.creates) / took.Seconds(), t.waitActive(ctx)
}

// snapshotStall writes through the leader, one request at a time, until it has completed another
// snapshot, and reports the slowest write.
func (b *bench) snapshotStall(ctx context.Context, t *testCluster) ([]figure, error) {
	leader, err := t.leader(ctx)
	if err != nil {
		return nil, err
	}
	c := t.admin.at(leader.URL())
	defer c.close()
	before, err := completeSnapshots(leader)
	var took []float64
	for now := before; err == nil && slices.Equal(now, before); now, err = completeSnapshots(leader) {
		start := time.Now()
		body := map[string]any{"network": map[string]any{"description": start.String()}}
		if err := c.put(ctx, "/network/v2.0/networks/"+t.resources.network, body); err != nil {
			return nil, err
		}
		took = append(took, millis(time.Since(start)))
	}
	if err != nil {
		return nil, err
	}
	took = took[1:] // The first write opened the connection.
	return []figure{
		{Name: "slowest write up to the end of a snapshot", Unit: "ms", Values: []float64{quantile(took, 1)}, Limit: maxSnapshotStallMS},
		{Name: "p99 of those writes", Unit: "ms", Values: []float64{quantile(took, 0.99)}},
	}, nil
}

func completeSnapshots(n *localcluster.Node) (names []string, err error) {
	entries, err := os.ReadDir(filepath.Join(n.Dir, "raft", "snapshots"))
	for _, e := range entries {
		if filepath.Ext(e.Name()) != ".tmp" {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// restarts measures how long a follower takes from its start until it lists a server.
func (b *bench) restarts(ctx context.Context, t *testCluster) ([]figure, error) {
	p, err := t.follower(ctx)
	if err != nil {
		return nil, err
	}
	var seconds []float64
	for range b.runs {
		if _, err := b.createRate(ctx, t); err != nil { // so that the log has entries after the snapshot
			return nil, err
		}
		answers, err := t.restart(ctx, p)
		if err == nil {
			err = t.waitComplete(ctx)
		}
		if err != nil {
			return nil, err
		}
		seconds = append(seconds, answers.Seconds())
	}
	return []figure{{Name: "restart of a node until it lists a server", Unit: "s", Values: seconds, Limit: maxRestartSeconds}}, nil
}

// restart returns how long a node takes from its start until it answers a request that needs a token
// and a quorum.
func (t *testCluster) restart(ctx context.Context, p *localcluster.Node) (time.Duration, error) {
	if err := p.Stop(); err != nil {
		return 0, err
	}
	start := time.Now()
	if err := restartNode(p); err != nil {
		return 0, err
	}
	c := t.admin.at(p.URL())
	defer c.close()
	err := poll(ctx, p, func() error { return c.get(ctx, "/compute/v2.1/servers?limit=1", nil) })
	return time.Since(start), err
}
