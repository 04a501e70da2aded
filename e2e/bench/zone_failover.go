package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	maxZoneFailoverSeconds = 15
	maxZonePaceRatio       = 1.3
)

// measureZoneFailover cuts the power of a zone of two hosts. For comparison, it cuts that of one host with as
// many guests, which restart on the same two hosts. Each cut has a new cluster.
func measureZoneFailover(ctx context.Context, b *bench) error {
	zones := []string{"east", "east", "west", "west", "office"}
	o := cloud.Options{Nodes: len(zones), Flags: fullHostFlags, Prepare: func(_ context.Context, c *cloud.Cloud) error {
		for i, n := range c.Nodes {
			n.Flags, n.Witness = []string{"--zone", zones[i]}, zones[i] == "office"
		}
		return nil
	}}
	first := figure{Name: fmt.Sprintf("a zone with %d guests loses power, until the first runs in the other", b.guests), Unit: "s", Limit: maxZoneFailoverSeconds}
	rest := figure{Name: "from the first guest to the last", Unit: "s"}
	pace := figure{Name: "that time, relative to the failover of one host with as many guests", Unit: "times", Limit: maxZonePaceRatio}
	return b.watched(func() (_ []figure, err error) {
		for run := range b.runs {
			var untilFirst, untilLast [2]time.Duration // by the number of lost hosts, less one
			for turn := range 2 {
				i := (run + turn) % 2 // Neither is always first.
				err = b.withLabOptions(ctx, o, func(t *labCluster) (err error) {
					untilFirst[i], untilLast[i], err = (&fullHost{labCluster: t, bench: b}).loseInZone(ctx, t.cloud.Nodes[:i+1])
					b.note("%d of the zone's hosts lost: the first guest runs after %v, the last %v later", i+1, untilFirst[i].Round(time.Second/10), untilLast[i].Round(time.Second/10))
					return err
				})
				if err != nil || untilLast[i] == 0 { // It was skipped.
					return nil, err
				}
			}
			first.Values, rest.Values = append(first.Values, untilFirst[1].Seconds()), append(rest.Values, untilLast[1].Seconds())
			pace.Values = append(pace.Values, untilLast[1].Seconds()/untilLast[0].Seconds())
		}
		return []figure{first, rest, pace}, nil
	})
}

// loseInZone fills some hosts of the first zone, and cuts their power. The first of them has made the cluster, and leads.
func (h *fullHost) loseInZone(ctx context.Context, hosts []*cloud.Node) (first, rest time.Duration, err error) {
	survivor := h.cloud.Nodes[2]
	h.admin = h.admin.at(survivor.URL())
	defer h.admin.close()
	if err := h.cloud.WaitVoters(ctx, len(h.cloud.Nodes)); err != nil {
		return 0, 0, err
	}
	if _, err := survivor.Kilonova(ctx, "cluster", "settings", "--survive", "zone"); err != nil {
		return 0, 0, err
	}
	if err := h.boot(ctx, hosts...); err != nil {
		return 0, 0, err
	}
	err = h.await(ctx, "all servers would survive the loss of their zone", func() (bool, error) {
		var got struct{ Status clusterapi.Status }
		err := h.admin.get(ctx, "/cluster/v1/status", &got)
		unsafe := func(s clusterapi.ServerStatus) bool { return s.ZoneLoss.Outcome != "failover" }
		return len(got.Status.Servers) == h.guests && !slices.ContainsFunc(got.Status.Servers, unsafe), err
	})
	if err != nil {
		return 0, 0, err
	}
	return h.cutPower(ctx, hosts...)
}
