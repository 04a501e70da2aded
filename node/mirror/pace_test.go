package mirror

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// pacedHosts has one guest here, which makes 100 requests between two readings, and another node.
type pacedHosts struct {
	requests virt.Requests
	latency  func() time.Duration // of the guest here
	there    func() float64       // the other node's slowdown
}

func (h *pacedHosts) DiskRequests(context.Context) (map[cluster.InstanceID]virt.Requests, error) {
	h.requests.Count += 100
	h.requests.Time += 100 * h.latency()
	return map[cluster.InstanceID]virt.Requests{vm: h.requests}, nil
}

func (h *pacedHosts) Slowdown(context.Context, cluster.NodeID) (float64, error) {
	return h.there(), nil
}

// A build has no limit beside guests that are as fast as usual. It stays near the speed at which they begin to
// wait, on either host, and speeds up again if they wait for another reason.
func TestPace_YieldsToSlowGuests(t *testing.T) {
	const knee = 300 << 20
	slowAbove := func(speed int64) float64 {
		if speed == 0 || speed > knee {
			return 3
		}
		return 1
	}
	usual, slow := func(int64) float64 { return 1 }, func(int64) float64 { return 3 }
	for name, c := range map[string]struct {
		here, there func(speed int64) float64
		limit       int64
		least, most int64
	}{
		"no guest waits":             {usual, usual, 0, 0, 0},
		"an operator's limit":        {usual, usual, 50 << 20, 50 << 20, 50 << 20},
		"a guest here waits":         {slowAbove, usual, 0, knee / 3, knee * 5 / 4},
		"a guest there waits":        {usual, slowAbove, 0, knee / 3, knee * 5 / 4},
		"a guest waits at any speed": {slow, usual, 0, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := &pacedHosts{requests: virt.Requests{Count: 1e9, Time: 1e9 * time.Millisecond}}
				p := NewPace(h, h)
				h.latency = func() time.Duration {
					return time.Duration(c.here(p.limit(there, c.limit)) * float64(time.Millisecond))
				}
				h.there = func() float64 { return c.there(p.limit(there, c.limit)) }
				go p.Run(t.Context())
				p.limit(there, c.limit)
				time.Sleep(time.Minute)
				for range 20 {
					time.Sleep(lookEvery)
					if speed := p.limit(there, c.limit); speed < c.least || speed > c.most {
						t.Fatalf("the limit is %d MiB/s, want %d to %d", speed>>20, c.least>>20, c.most>>20)
					}
				}
			})
		})
	}
}
