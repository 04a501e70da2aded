package main

import (
	"context"
	"fmt"
	"time"
)

const (
	maxSearchMillis = 300
	searchRequests  = 20

	// searchPause spreads the requests over more than one survey of the guests' loads.
	searchPause = 100 * time.Millisecond
)

// listedServers is the part of /cluster/v1/instances and /cluster/v1/search that is checked.
type listedServers struct {
	Instances, Results []struct {
		Addresses []string
		Load      struct{ CPU *float64 }
	}
}

// measureSearch times an administrator's searches and sorted lists among many servers.
func measureSearch(ctx context.Context, b *bench) error {
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	c, err := t.fill(ctx, "sought", manyServers)
	if err != nil {
		return err
	}
	defer c.close()

	// Servers without a sample come last, so all have one when the last has.
	const list = "/cluster/v1/instances?sort=cpu&descending=true"
	var last listedServers
	err = poll(ctx, t.Nodes[0], func() error {
		err := c.get(ctx, fmt.Sprint(list, "&offset=", manyServers-1), &last)
		if err == nil && (len(last.Instances) != 1 || last.Instances[0].Load.CPU == nil || len(last.Instances[0].Addresses) == 0) {
			err = fmt.Errorf("the last server has no load or no address: %+v", last.Instances)
		}
		return err
	})
	if err != nil {
		return err
	}
	for _, m := range []struct{ name, path string }{
		{"search for a name that all match", "/cluster/v1/search?q=sought"},
		{"search for an address", "/cluster/v1/search?q=" + last.Instances[0].Addresses[0]},
		{"a page sorted by CPU load", list + "&all_projects=true"},
		{"a page sorted by name", "/cluster/v1/instances?all_projects=true"},
	} {
		w, err := startWatch(b.dir, t.pids())
		if err != nil {
			return err
		}
		slowest := make([]float64, b.runs)
		for run := 0; run < b.runs && err == nil; run++ {
			slowest[run], err = slowestAnswer(ctx, c, m.path)
		}
		during := w.stop()
		if err != nil {
			return err
		}
		name := fmt.Sprintf("%s, 10,000 servers, slowest of %d", m.name, searchRequests)
		b.add(figure{Name: name, Unit: "ms", Values: slowest, Limit: maxSearchMillis, During: during})
	}
	return nil
}

// slowestAnswer repeats a request that must find something, and returns its longest time in milliseconds.
func slowestAnswer(ctx context.Context, c *client, path string) (float64, error) {
	var slowest time.Duration
	for range searchRequests {
		var found listedServers
		start := time.Now()
		if err := c.get(ctx, path, &found); err != nil {
			return 0, err
		}
		slowest = max(slowest, time.Since(start))
		if len(found.Instances)+len(found.Results) == 0 {
			return 0, fmt.Errorf("GET %s found nothing", path)
		}
		if err := sleep(ctx, searchPause); err != nil {
			return 0, err
		}
	}
	return 1000 * slowest.Seconds(), nil
}
