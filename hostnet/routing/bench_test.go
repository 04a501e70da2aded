package routing

import (
	"net/netip"
	"slices"
	"testing"
	"time"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
)

// BenchmarkThroughput compares one TCP stream on each path through a router with one over plain
// bridges. They take turns, and each result is the median of the rounds' ratios.
func BenchmarkThroughput(b *testing.B) {
	c := newCloud(b, 2)
	r := c.addRouter(10, c.hosts[1], 1, 2)
	from, to, floating := c.addGuest(c.hosts[0], 1, 11), c.addGuest(c.hosts[1], 2, 12), c.addGuest(c.hosts[0], 1, 13)
	r.float(public(20), floating.ip4, floating.host)
	c.apply()
	plain := ht.Stream(b, c.hosts[0].Bridged(prefixes(9, 1)...), c.hosts[1].Bridged(prefixes(9, 2)...), netip.AddrPortFrom(ip4(9, 2), 80))
	paths := map[string]func() time.Duration{
		"routed":   ht.Stream(b, from.Namespace, to.Namespace, netip.AddrPortFrom(to.ip4, 80)),
		"floating": ht.Stream(b, floating.Namespace, c.Outside, netip.AddrPortFrom(ht.Far, 80)),
		"snat":     ht.Stream(b, from.Namespace, c.Outside, netip.AddrPortFrom(ht.Far, 81)),
	}
	ratios := map[string][]float64{}
	for b.Loop() {
		for name, path := range paths {
			ratios[name] = append(ratios[name], plain().Seconds()/path().Seconds())
		}
	}
	for name, values := range ratios {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], name+"/plain")
	}
}

// BenchmarkNewRouter builds routers with one network of ten guests, whose switch exists.
func BenchmarkNewRouter(b *testing.B) {
	for name, external := range map[string]bool{"internal": false, "gateway": true} {
		b.Run(name, func(b *testing.B) {
			c := newCloud(b, 2)
			h := c.hosts[0]
			c.addRouter(10, h, 1).internal = !external
			for i := range 10 {
				c.addGuest(c.hosts[1], 1, 10+i)
			}
			networks, routers := c.plan(h)
			for b.Loop() {
				b.StopTimer()
				must(b, h.routers.Remove(b.Context(), routers[0].ID))
				h.Restart()
				h.Apply(networks...)
				b.StartTimer()
				must(b, h.routers.Apply(b.Context(), routers[0]))
			}
		})
	}
}

// BenchmarkNewFloatingIP measures the time from a change of the plan to the first answered ping.
func BenchmarkNewFloatingIP(b *testing.B) {
	c := newCloud(b, 1)
	h := c.hosts[0]
	r, g := c.addRouter(10, h, 1), c.addGuest(h, 1, 11)
	c.apply()
	var slowest time.Duration
	for n := 0; b.Loop(); n++ {
		if n%200 == 0 {
			r.floating = nil
		}
		start := time.Now()
		f := r.float(public(20+n%200), g.ip4, h)
		c.apply()
		ht.MustPing(b, c.Outside, f.address)
		slowest = max(slowest, time.Since(start))
	}
	b.ReportMetric(float64(slowest.Milliseconds()), "max-ms")
}
