package loadbalancer

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest"
)

const meterTimeout = 4 * time.Second

// Meter asks a node for the counters of a load balancer's listeners, by their IDs.
type Meter func(context.Context, cluster.NodeID, cluster.LoadBalancerID) (map[string]peer.ListenerTraffic, error)

// statistics returns the handler for the counters of a load balancer or a listener.
func (s *server) statistics(k *kind) func(*call) (object, error) {
	return func(c *call) (object, error) {
		b, err := k.find(c, c.param("id"))
		if err != nil {
			return nil, err
		}
		if s.meter == nil {
			return nil, unsupported("statistics")
		}
		var all map[string]peer.ListenerTraffic
		if b.Node != "" {
			ctx, cancel := context.WithTimeout(c.Context(), meterTimeout)
			defer cancel()
			if all, err = s.meter(ctx, b.Node, b.ID); err != nil {
				rest.Log(c.Request).Warn("failed to read the statistics of a load balancer", "load_balancer", b.ID, "err", err)
				return nil, cluster.Errorf(cluster.Unavailable, "The node of load balancer %s did not report its statistics.", b.ID)
			}
		}
		var sum peer.ListenerTraffic
		for id, t := range all {
			if k == balancers || id == c.param("id") {
				sum.BytesIn, sum.BytesOut = sum.BytesIn+t.BytesIn, sum.BytesOut+t.BytesOut
				sum.Total, sum.Active, sum.RequestErrors = sum.Total+t.Total, sum.Active+t.Active, sum.RequestErrors+t.RequestErrors
			}
		}
		return object{"stats": object{
			"bytes_in": sum.BytesIn, "bytes_out": sum.BytesOut, "total_connections": sum.Total, "active_connections": sum.Active,
			"request_errors": sum.RequestErrors,
		}}, nil
	}
}
