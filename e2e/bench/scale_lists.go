package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	maxListGrowth     = 2 // at ten times the records
	maxPortPageMillis = 3

	// Each list is requested for this long, so that the garbage collection for it counts.
	listDuration = 700 * time.Millisecond
)

// listCase is one request whose cost should not follow the number of records.
type listCase struct {
	name, path string
	limit      float64
}

func listCases() []listCase {
	const servers, neutron = "/compute/v2.1/servers/detail?limit=100", "/network/v2.0/"
	return []listCase{
		{"a page of ports", neutron + "ports?limit=100", maxPageGrowth},
		{"servers by a common status", servers + "&status=ACTIVE", maxListGrowth},
		{"servers by a rare status", servers + "&status=ERROR", maxListGrowth},
		{"servers by exact name", servers + "&name=%5Ebench-500%24", maxListGrowth},
		{"servers sorted by name", servers + "&sort_key=display_name&sort_dir=asc", maxListGrowth},
		{"hypervisors", "/compute/v2.1/os-hypervisors/detail", maxListGrowth},
		{"compute services", "/compute/v2.1/os-services", maxListGrowth},
		{"nodes", "/cluster/v1/nodes", maxListGrowth},
		{"the cluster's overview", "/cluster/v1", maxListGrowth},
		{"a page of events", "/cluster/v1/events?limit=100", maxListGrowth},
		{"a page of volumes", "/volume/v3/volumes/detail?limit=100", maxListGrowth},
		{"a page of images", "/image/v2/images?limit=100", maxListGrowth},
		{"a page of networks", neutron + "networks?limit=100", maxListGrowth},
		{"a page of routers", neutron + "routers?limit=100", maxListGrowth},
		{"a page of floating IPs", neutron + "floatingips?limit=100", maxListGrowth},
	}
}

// measureListGrowth measures the CPU time of lists in a cluster with 1,000 servers, ports and volumes
// and 200 of each other kind of record, and in one with ten times as many. The two take turns, because
// the machine's speed changes.
func measureListGrowth(ctx context.Context, b *bench) error {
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
	if err := errors.Join(fillLists(ctx, small, fewServers), fillLists(ctx, large, manyServers), sleep(ctx, settleTime)); err != nil {
		return err
	}
	w, err := startWatch(b.dir, slices.Concat(small.pids(), large.pids()))
	if err != nil {
		return err
	}
	wait := b.profile(ctx, large)
	figures, err := b.listFigures(ctx, small, large)
	wait()
	b.addDuring(w.stop(), figures...)
	return err
}

func (b *bench) listFigures(ctx context.Context, small, large *testCluster) (figures []figure, err error) {
	for i, c := range listCases() {
		costs := map[*testCluster][]float64{}
		for range b.runs {
			for _, t := range []*testCluster{small, large} {
				cost, err := t.requestCost(ctx, c.path)
				if err != nil {
					return nil, err
				}
				costs[t] = append(costs[t], cost)
			}
		}
		cost := figure{Name: c.name + ", CPU time with 10,000 servers", Unit: "ms", Values: costs[large]}
		if i == 0 {
			cost.Limit = maxPortPageMillis
		}
		figures = append(figures, cost,
			figure{Name: c.name + ", ratio to a tenth of the records", Unit: "times", Values: ratios(costs[large], costs[small]), Limit: c.limit})
	}
	return figures, nil
}

// requestCost returns the first node's CPU time for one GET, in milliseconds.
func (t *testCluster) requestCost(ctx context.Context, path string) (float64, error) {
	requests := 0
	used, err := t.cpuDuring(func() error {
		for start := time.Now(); time.Since(start) < listDuration; requests++ {
			if err := t.admin.get(ctx, path, nil); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return millis(used[0]) / float64(requests), nil
}

// fillLists creates n servers and the other records.
func fillLists(ctx context.Context, t *testCluster, n int) error {
	f, err := newListFiller(ctx, t)
	if err != nil {
		return err
	}
	defer f.load.close()
	return f.add(ctx, n)
}

// listFiller creates the records that the lists show.
type listFiller struct {
	t        *testCluster
	load     *load
	external string // the network of the floating IPs
}

func newListFiller(ctx context.Context, t *testCluster) (*listFiller, error) {
	s, err := t.prepareResources(ctx)
	if err != nil {
		return nil, err
	}
	project := t.admin.where
	for path, body := range map[string]any{
		"/network/v2.0/quotas/" + project:     map[string]any{"quota": map[string]any{"network": -1, "router": -1, "floatingip": -1}},
		"/volume/v3/os-quota-sets/" + project: map[string]any{"quota_set": map[string]any{"volumes": -1, "gigabytes": -1}},
		"/network/v2.0/networks/" + s.network: map[string]any{"network": map[string]any{"router:external": true}},
	} {
		if err := t.admin.put(ctx, path, body); err != nil {
			return nil, err
		}
	}
	return &listFiller{t: t, load: newLoad(t.admin, t.urls()), external: s.network}, nil
}

// add creates n servers and volumes, and a fifth as many of the other records.
func (f *listFiller) add(ctx context.Context, n int) error {
	if _, err := f.load.run(ctx, f.t.resources, n); err != nil {
		return err
	}
	for _, kind := range []struct {
		path  string
		count int
		body  map[string]any
	}{
		{"/volume/v3/volumes", n, map[string]any{"volume": map[string]any{"size": 1}}},
		{"/image/v2/images", n / 5, map[string]any{"name": "bench"}},
		{"/network/v2.0/networks", n / 5, map[string]any{"network": map[string]any{}}},
		{"/network/v2.0/routers", n / 5, map[string]any{"router": map[string]any{}}},
		{"/network/v2.0/floatingips", n / 5, map[string]any{"floatingip": map[string]any{"floating_network_id": f.external}}},
	} {
		_, err := concurrently(ctx, kind.count, func(ctx context.Context, client, _, _ int) error {
			return f.load.clients[client][0].create(ctx, kind.path, kind.body)
		})
		if err != nil {
			return fmt.Errorf("create %d records: %w", kind.count, err)
		}
	}
	return f.t.waitActive(ctx)
}
