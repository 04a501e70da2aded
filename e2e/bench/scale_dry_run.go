package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	maxDryRunGrowth = 1.5

	// Dry runs are repeated for this long, because the kernel counts CPU time in ticks.
	dryRunDuration = 2 * time.Second
)

// measureDryRunGrowth measures the CPU time of a dry run of one server beside 1,000 others on its
// network, and beside ten times as many. The two clusters take turns, because the machine's speed changes.
func measureDryRunGrowth(ctx context.Context, b *bench) error {
	b.close()
	defer b.close()
	small, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	o := b.options
	o.loopback = ""
	large, err := newTestCluster(ctx, o)
	if err != nil {
		return err
	}
	defer large.close()
	clients := map[*testCluster]*client{}
	for t, servers := range map[*testCluster]int{small: fewServers, large: manyServers} {
		if clients[t], err = t.fill(ctx, "checked", servers); err != nil {
			return err
		}
		defer clients[t].close()
	}
	if err := sleep(ctx, settleTime); err != nil {
		return err
	}
	w, err := startWatch(b.dir, slices.Concat(small.pids(), large.pids()))
	if err != nil {
		return err
	}
	costs := map[*testCluster][]float64{}
	for run := 0; run < b.runs && err == nil; run++ {
		for _, t := range []*testCluster{small, large} {
			cost, costErr := t.dryRunCost(ctx, clients[t])
			costs[t], err = append(costs[t], cost), errors.Join(err, costErr)
		}
	}
	during := w.stop()
	if err != nil {
		return err
	}
	b.addDuring(during,
		figure{Name: "a dry run, CPU time with 10,000 servers", Unit: "ms", Values: costs[large]},
		figure{Name: "a dry run, ratio to a tenth of the servers", Unit: "times", Values: ratios(costs[large], costs[small]), Limit: maxDryRunGrowth})
	return nil
}

// dryRunCost returns the first node's CPU time for one dry run that finds a host, in milliseconds.
func (t *testCluster) dryRunCost(ctx context.Context, c *client) (float64, error) {
	body, requests := map[string]any{"server_checks": []any{map[string]any{"request": t.resources.server("dry", 1)}}}, 0
	used, err := t.cpuDuring(func() error {
		for start := time.Now(); time.Since(start) < dryRunDuration; requests++ {
			var answer struct {
				Checks []struct{ Refusal string } `json:"server_checks"`
			}
			if err := c.post(ctx, "/compute/v2.1/server-checks", body, &answer); err != nil {
				return err
			}
			if len(answer.Checks) != 1 || answer.Checks[0].Refusal != "" {
				return fmt.Errorf("the dry run answered %+v", answer.Checks)
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return millis(used[0]) / float64(requests), nil
}
