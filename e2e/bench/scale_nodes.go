package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/raftfsm"
)

const (
	maxLeaderPercent   = 10
	maxLargeFailoverMS = 2000

	// Every node hears of each join, through gossip and the log. Here they all share one machine, so
	// the joins are spaced by the time that this takes.
	joiningAtOnce    = 3
	joinPausePerNode = 15 * time.Millisecond

	// downPoll is how often the idle cluster is asked for nodes that are down.
	downPoll = 5 * time.Second
)

// measureManyNodes starts very many real nodes, watches the idle cluster, and then takes its leader
// away.
func measureManyNodes(ctx context.Context, b *bench) (err error) {
	b.close()
	defer b.close()
	if err := setTimerSlack(crowdedTimerSlack); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, setTimerSlack(defaultTimerSlack)) }()
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	for len(t.Nodes) < b.nodes {
		first := len(t.Nodes)
		for range min(joiningAtOnce, b.nodes-first) {
			if _, err := t.Grow(ctx); err != nil {
				return err
			}
		}
		for i, n := range t.Nodes[first:] {
			if err := t.waitJoined(ctx, n); err != nil {
				return fmt.Errorf("%w\n%s", err, n.LogTail(10))
			}
			if number := first + i + 1; number > raftfsm.MaxMembers && number < b.nodes {
				if err := lowerPriority(n); err != nil {
					return err
				}
			}
		}
		b.note("%d nodes", len(t.Nodes))
		if err := sleep(ctx, time.Duration(len(t.Nodes))*joinPausePerNode); err != nil {
			return err
		}
	}
	if err := sleep(ctx, 3*settleTime); err != nil {
		return err
	}
	w, err := startWatch(b.dir, t.pids())
	if err != nil {
		return err
	}
	figures, err := b.watchIdle(ctx, t)
	during := w.stop()
	if err == nil {
		var more []figure
		more, err = b.largeFailovers(ctx, t)
		figures = append(figures, more...)
	}
	for i := range figures {
		figures[i].Name = fmt.Sprintf("%d nodes, %s", len(t.Nodes), figures[i].Name)
	}
	b.addDuring(during, figures...)
	return err
}

func (b *bench) watchIdle(ctx context.Context, t *testCluster) ([]figure, error) {
	leader, err := t.leader(ctx)
	if err != nil {
		return nil, err
	}
	c := t.admin.at(t.Nodes[len(t.Nodes)-1].URL()) // A node that does not lead bears the cost of asking.
	defer c.close()
	down := map[string]bool{}
	start := time.Now()
	defer b.profileNodes(ctx, leader, t.Nodes[len(t.Nodes)/2])()
	used, err := t.cpuDuring(func() error {
		for time.Since(start) < b.idle {
			if err := sleep(ctx, downPoll); err != nil {
				return err
			}
			if err := c.noteDown(ctx, down); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var percent []float64
	for _, u := range used {
		percent = append(percent, 100*u.Seconds()/time.Since(start).Seconds())
	}
	rss, err := t.largestRSS()
	return []figure{
		{Name: "idle leader, CPU", Unit: "% of a core", Values: []float64{percent[slices.Index(t.Nodes, leader)]}, Limit: maxLeaderPercent},
		{Name: "idle node, median CPU", Unit: "% of a core", Values: []float64{median(percent)}},
		{Name: "largest memory (RSS)", Unit: "MiB", Values: []float64{float64(rss) / (1 << 20)}},
		{Name: "nodes taken for down or dead in " + b.idle.String(), Values: []float64{float64(len(down))}, Zero: true},
	}, err
}

// noteDown adds the nodes that are shown as down, or that were ever declared dead, to down.
func (c *nodeClient) noteDown(ctx context.Context, down map[string]bool) error {
	var list struct {
		Nodes []struct {
			Name, State string
			Lost        any
		}
	}
	if err := c.get(ctx, "/cluster/v1/nodes", &list); err != nil {
		return err
	}
	for _, n := range list.Nodes {
		if n.State != "up" || n.Lost != nil {
			down[n.Name] = true
		}
	}
	return nil
}

// largeFailovers measures the next write, through the last node, after the leader is killed and
// after it stops responding.
func (b *bench) largeFailovers(ctx context.Context, t *testCluster) (figures []figure, err error) {
	for _, fault := range []struct {
		name string
		take func(*localcluster.Node) (func() error, error)
	}{{"is killed", t.killed}, {"stops responding", t.silenced}} {
		var took []float64
		for range b.runs {
			if err := sleep(ctx, settleTime); err != nil {
				return figures, err
			}
			if took, err = t.without(ctx, took, fault.take); err != nil {
				return figures, err
			}
		}
		figures = append(figures, figure{Name: "next write after the leader " + fault.name, Unit: "ms", Values: took, Limit: maxLargeFailoverMS})
	}
	return figures, nil
}
