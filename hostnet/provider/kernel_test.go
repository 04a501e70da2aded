package provider_test

import (
	"context"
	"net/netip"
	"os/exec"
	"testing"
	"time"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/hostnet/spec"
)

func eventually(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); time.Sleep(2 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting until %s", what)
		}
	}
}

// A kernel answers the probes of both IP versions. The cable is pulled and put back.
func TestGateways_FollowTheCable(t *testing.T) {
	lab := ht.New(t)
	h, router := lab.AddHost(), lab.AddHost()
	gateways := []netip.Prefix{netip.MustParsePrefix("203.0.113.1/24"), netip.MustParsePrefix("2001:db8:5::1/64")}
	ht.Configure(t, router.Dir.Host(), ht.ProviderBridge, gateways...)
	g := provider.NewGateways(provider.Config{
		Dir: h.Dir, Changed: func() {}, AnswersOthers: func(string) bool { return true }, Settling: func(string) bool { return false },
	})
	defer g.Close()
	g.SetRound(10 * time.Millisecond)
	for _, p := range gateways {
		n := &spec.Network{ID: p.Addr().String(), MTU: 1500, Uplink: spec.Uplink{Bridge: ht.ProviderBridge}}
		n.Subnets = []spec.Subnet{{Prefix: p.Masked(), Gateway: p.Addr()}}
		h.Apply(n)
		ht.Must(t, g.Apply(t.Context(), n))
	}
	await := func(what string, silent bool) {
		t.Helper()
		for _, p := range gateways {
			want := provider.Status{Gateway: p.Addr(), Known: true, Answered: true, Silent: silent}
			eventually(t, p.Addr().String()+" "+what, func() bool { return g.Statuses()[p.Addr().String()] == want })
		}
	}
	await("answers", false)
	cable := ht.Link(t, lab.Wire, "x1")
	ht.Must(t, lab.Wire.LinkSetDown(cable))
	await("is silent", true)
	if b, err := provider.ReadBridge(h.Dir.Host(), ht.ProviderBridge); err != nil || !b.Unplugged() {
		t.Errorf("without its cable the bridge is %+v: %v", b, err)
	}
	ht.Must(t, lab.Wire.LinkSetUp(cable))
	await("answers again", false)
}

// An operator turns spanning tree on. The watcher names the bridge, and a new port is blocked.
func TestReadBridge_ShowsSpanningTree(t *testing.T) {
	h := ht.New(t).AddHost()
	host, batches := h.Dir.Host(), make(chan provider.LinkChanges, 100)
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	ended := make(chan error, 1)
	go func() { ended <- provider.WatchLinks(ctx, host, func(c provider.LinkChanges) { batches <- c }) }()
	for first, named := true, false; !named; first = false {
		select {
		case c := <-batches:
			named = c.Names[ht.ProviderBridge] && !first
		case err := <-ended:
			t.Fatalf("no event named the bridge: %v", err)
		}
		if first {
			ht.Must(t, host.Do(exec.Command("ip", "link", "set", ht.ProviderBridge, "type", "bridge", "stp_state", "1").Run))
		}
	}
	stop()
	ht.Must(t, <-ended)

	h.Apply(&spec.Network{ID: "flat", MTU: 1500, Uplink: spec.Uplink{Bridge: ht.ProviderBridge}})
	eventually(t, "the new port is blocked for 30 s", func() bool {
		b, err := provider.ReadBridge(host, ht.ProviderBridge)
		ht.Must(t, err)
		port := b.Port(spec.UplinkPeerName("flat"))
		return b.PortDelay == 30*time.Second && port.Blocked && !port.Physical && b.Port("eth1").Physical
	})
	for _, name := range []string{"eth0", "missing"} {
		if _, err := provider.ReadBridge(host, name); err == nil {
			t.Errorf("%s was read as a bridge", name)
		}
	}
}
