package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"
)

const (
	minShareOfEtcd  = 0.33
	maxLatencyRatio = 3

	// Each run makes this many puts for each create, so that both take about equally long.
	putsPerCreate = 3
)

// measureAgainstEtcd compares creates with puts into three etcd members, in alternating runs.
func measureAgainstEtcd(ctx context.Context, b *bench) error {
	b.close()
	defer b.close()
	t, err := b.ensureCluster(ctx)
	if err != nil {
		return err
	}
	s, err := t.prepareResources(ctx)
	if err != nil {
		return err
	}
	e, err := startEtcd(ctx, t)
	if err != nil {
		return err
	}
	defer e.close()
	w, err := startWatch(b.dir, slices.Concat(t.pids(), e.pids()))
	if err != nil {
		return err
	}
	figures, err := b.compareLatency(ctx, t, s, e)
	if err == nil {
		var rates []figure
		rates, err = b.compareRates(ctx, t, s, e)
		figures = append(figures, rates...)
	}
	b.addDuring(w.stop(), figures...)
	return err
}

// compareRates has 64 clients use all nodes, and then all members, in turn.
func (b *bench) compareRates(ctx context.Context, t *testCluster, s *resources, e *etcdCluster) ([]figure, error) {
	load := newLoad(t.admin, t.urls())
	defer load.close()
	if _, err := load.run(ctx, s, creators*len(t.Nodes)); err != nil { // opens the connections
		return nil, err
	}
	defer b.profile(ctx, t)()
	var creates, built, cpu, puts []float64
	for run := range b.runs {
		var took time.Duration
		start := time.Now()
		used, err := t.cpuDuring(func() (err error) {
			if took, err = load.run(ctx, s, b.creates); err != nil {
				return err
			}
			return t.awaitNone(ctx, t.admin, "status=BUILD", activePoll/10)
		})
		if err != nil {
			return nil, err
		}
		creates = append(creates, float64(b.creates)/took.Seconds())
		built = append(built, float64(b.creates)/time.Since(start).Seconds())
		var all time.Duration
		for _, u := range used {
			all += u
		}
		cpu = append(cpu, millis(all)/float64(b.creates))
		took, err = concurrently(ctx, putsPerCreate*b.creates, func(ctx context.Context, _, turn, number int) error {
			return e.put(ctx, e.urls[turn%len(e.urls)], fmt.Sprintf("many-%d-%d", run, number))
		})
		if err != nil {
			return nil, err
		}
		puts = append(puts, float64(putsPerCreate*b.creates)/took.Seconds())
	}
	return []figure{
		{Name: "64 clients, creates", Unit: "/s", Values: creates},
		{Name: "64 clients, creates until all are active", Unit: "/s", Values: built},
		{Name: "64 clients, CPU time of three nodes per active server", Unit: "ms", Values: cpu},
		{Name: "64 clients, puts into etcd", Unit: "/s", Values: puts},
		{Name: "64 clients, ratio of creates to puts", Values: ratios(creates, puts), Limit: minShareOfEtcd, AtLeast: true},
	}, nil
}

// compareLatency has one client use the leader of each.
func (b *bench) compareLatency(ctx context.Context, t *testCluster, s *resources, e *etcdCluster) ([]figure, error) {
	leader, err := t.leader(ctx)
	if err != nil {
		return nil, err
	}
	c := t.admin.at(leader.URL())
	defer c.close()
	member, err := e.leader(ctx)
	if err != nil {
		return nil, err
	}
	var creates, puts []float64
	for run := range b.runs {
		name := "single-" + strconv.Itoa(run)
		create, err := medianLatency(func() error { return c.post(ctx, "/compute/v2.1/servers", s.server(name, 1), nil) })
		if err == nil {
			err = t.waitActive(ctx)
		}
		if err != nil {
			return nil, err
		}
		put, err := medianLatency(func() error { return e.put(ctx, member, name) })
		if err != nil {
			return nil, err
		}
		creates, puts = append(creates, create), append(puts, put)
	}
	return []figure{
		{Name: "one client, create, p50", Unit: "ms", Values: creates},
		{Name: "one client, put into etcd, p50", Unit: "ms", Values: puts},
		{Name: "one client, ratio of create to put", Unit: "times", Values: ratios(creates, puts), Limit: maxLatencyRatio},
	}, nil
}

// medianLatency makes one request after the other, and returns their median time in milliseconds.
func medianLatency(request func() error) (float64, error) {
	var took []float64
	for range 3 * singles {
		start := time.Now()
		if err := request(); err != nil {
			return 0, err
		}
		took = append(took, millis(time.Since(start)))
	}
	return median(took), nil
}

// addDuring adds figures that were measured under the same conditions.
func (b *bench) addDuring(during machine, figures ...figure) {
	for _, f := range figures {
		f.During = during
		b.add(f)
	}
}
