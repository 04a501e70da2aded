package main

import (
	"context"
	"net/http"
	"net/netip"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
)

const (
	limitedKbps      = 100_000
	limitedTime      = 4 * time.Second
	maxLimitErrorPct = 10
)

// measureQoS sends one TCP stream through each kind of bandwidth limit, and reports how far its
// payload's rate is from the limit. The limit also counts headers, which are 4.5 % of a frame.
func measureQoS(ctx context.Context, b *bench) error {
	return b.withNetworkCluster(ctx, simnet.Options(b.binary, 1), func(ctx context.Context, c *networkCluster) error {
		c.api.CreateImage("raw", make([]byte, imageBytes))
		c.api.CreateExternalNetwork(cloud.ProviderNetwork)
		t := &topology{networkCluster: c, Project: c.api.NewProject("bench")}
		t.group, t.front = t.NewTestGroup(), t.NewNetwork("192.168.1.0/24")
		t.NewRouter(t.front)
		free, limited, public := t.guest("free", 0, t.front), t.guest("limited", 0, t.front), t.guest("public", 0, t.front)
		outside, floating := t.NewBridgedGuest("outside", t.Nodes[0].Host, t.ProviderAddress(11)), t.NewFloatingIP()
		t.Associate(floating, public.ID)
		policy := simnet.Object{"qos_policy_id": t.newLimitPolicy()}
		t.Do(http.MethodPut, "/network/v2.0/ports/"+limited.ID, simnet.Object{"port": policy}, nil)
		t.Do(http.MethodPut, "/network/v2.0/floatingips/"+floating.ID, simnet.Object{"floatingip": policy}, nil)
		if err := t.Err(); err != nil {
			return err
		}
		return b.watched(func() (figures []figure, err error) {
			for _, path := range []struct {
				name string
				from *simnet.Guest
				to   netip.Addr
			}{
				{"from a port", limited, free.Address()}, {"to a port", free, limited.Address()},
				{"from a floating IP", public, outside.Address()}, {"to a floating IP", outside, floating.Floating},
			} {
				f := figure{Name: "TCP " + path.name + ", distance from its limit of 100 Mbit/s", Unit: "%", Limit: maxLimitErrorPct}
				t.awaitPath(ctx, path.from.Endpoint, path.to)
				for range b.runs {
					bits, err := path.from.Throughput(ctx, path.to, limitedTime)
					if !t.Check(err) {
						return nil, t.Err()
					}
					off := 100 * (bits/(limitedKbps*1000) - 1)
					f.Values = append(f.Values, max(off, -off))
				}
				figures = append(figures, f)
			}
			return figures, nil
		})
	})
}

// newLimitPolicy returns a shared QoS policy that limits both directions.
func (t *topology) newLimitPolicy() string {
	const policies = "/network/v2.0/qos/policies"
	var made struct{ Policy struct{ ID string } }
	t.Admin(http.MethodPost, policies, simnet.Object{"policy": simnet.Object{"shared": true}}, &made)
	for _, direction := range []string{"ingress", "egress"} {
		rule := simnet.Object{"bandwidth_limit_rule": simnet.Object{"max_kbps": limitedKbps, "direction": direction}}
		t.Admin(http.MethodPost, policies+"/"+made.Policy.ID+"/bandwidth_limit_rules", rule, nil)
	}
	return made.Policy.ID
}
