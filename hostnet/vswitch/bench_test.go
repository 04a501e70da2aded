package vswitch_test

import (
	"slices"
	"testing"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// BenchmarkThroughput compares one TCP stream over the overlay, with stateful rules at both ends, with
// one over plain bridges. The two take turns, and the result is the median of the rounds' ratios.
func BenchmarkThroughput(b *testing.B) {
	lab := ht.New(b)
	h1, h2 := lab.AddHost(), lab.AddHost()
	n := newTenant(b, 1, h1, h2)
	guest := secured(allOut, allow(true, 1, -1, -1), allow(true, 6, 22, 22))
	overlay := ht.Stream(b, n.guest(h1, 11, guest).ns, n.guest(h2, 12, guest).ns, ssh(12))
	plain := ht.Stream(b, h1.Bridged(prefixes(11)...), h2.Bridged(prefixes(12)...), ssh(12))
	var ratios []float64
	for b.Loop() {
		ratios = append(ratios, plain().Seconds()/overlay().Seconds())
	}
	slices.Sort(ratios)
	b.ReportMetric(ratios[len(ratios)/2], "of-plain-bridge")
}

// BenchmarkNewNetwork creates networks that have a router's port and ten remote ports each.
func BenchmarkNewNetwork(b *testing.B) {
	lab := ht.New(b)
	h1, h2 := lab.AddHost(), lab.AddHost()
	for vni := uint32(1); b.Loop(); vni++ {
		n := newTenant(b, vni, h1, h2)
		n.place(h1, 1).Device = &spec.Device{Namespace: spec.RouterPrefix + n.id, Distributed: true}
		for i := range 10 {
			n.place(h2, 10+i)
		}
		h1.Apply(n.spec(h1))
	}
}
