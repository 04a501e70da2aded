package balancer

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/testenv"
)

// The kernel takes the largest rule set that the API allows, and its last listener works.
func TestApply_LoadsTheLargestLoadBalancer(t *testing.T) {
	testenv.Slow(t)
	l := newLab(t, netip.MustParsePrefix("fd00:1::/64"))
	began := time.Now()
	l.apply(func(s *spec.Balancer, p *spec.Pool) {
		p.Members = p.Members[:1]
		for i := range 98 {
			pool := spec.Pool{ID: fmt.Sprint(i), Algorithm: spec.HashSourceIP}
			listener := spec.Listener{Port: uint16(1000 + i), Pool: pool.ID, ConnectionLimit: 1 + i, IdleTimeout: time.Duration(i) * time.Minute}
			for n := range 256 {
				listener.Allowed = append(listener.Allowed, l.far(2*n))
				if n < 50 {
					pool.Members = append(pool.Members, l.member(fmt.Sprint(i, "-", n), byte(100+n)))
				}
			}
			s.Pools, s.Listeners = append(s.Pools, pool), append([]spec.Listener{listener}, s.Listeners...)
		}
	})
	t.Logf("loaded in %s", time.Since(began))
	l.expectMembers("tcp", "aa")
}
