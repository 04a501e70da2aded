package chaos

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// A request that passes a handover may get two answers. The same two hosts twice in a row are a
// violation.
func TestAddressChecker_ToleratesOnlyAHandover(t *testing.T) {
	for rounds, want := range map[string]bool{"a,ab,b": false, "a,,b": false, "ab,bc,c": false, "a,ab,ab": true, "ab,abc": true} {
		var c addressChecker
		found := false
		for hosts := range strings.SplitSeq(rounds, ",") {
			found = c.observe(netip.MustParseAddr("192.0.2.1"), strings.Split(hosts, "")) != "" || found
		}
		if found != want {
			t.Errorf("answers from %s: found a violation: %t", rounds, found)
		}
	}
}

// Host a has a server behind a router. Each other footprint has one thing too many or too few.
func TestCompare_FindsLeakedAndMissingDevices(t *testing.T) {
	r := networkRecords{
		servers:  []audit.Server{{ID: "here", Host: "a", Status: "ACTIVE"}, {ID: "there", Host: "b", Status: "ACTIVE"}},
		networks: []simnet.Resource{{ID: "private"}, {ID: "public"}, {ID: "unused"}},
		routers:  []simnet.Resource{{ID: "r"}},
		ports: []simnet.Resource{
			{ID: "p1", Device: "here", Network: "private"}, {ID: "p2", Device: "there", Network: "private"},
			{ID: "p3", Device: "r", Network: "public"},
		},
	}
	for want, change := range map[string]func(*simnet.Footprint){
		"":                         func(*simnet.Footprint) {},
		"lacks port p1":            func(f *simnet.Footprint) { f.GuestPorts = nil },
		"none of its servers":      func(f *simnet.Footprint) { f.GuestPorts = append(f.GuestPorts, spec.Token("p2")) },
		spec.TapName("p2"):         func(f *simnet.Footprint) { f.Links = append(f.Links, spec.TapName("p2")) },
		spec.Token("unused"):       func(f *simnet.Footprint) { f.Links = append(f.Links, "knu"+spec.Token("unused")) },
		"namespace kn-net-unused":  func(f *simnet.Footprint) { f.Namespaces = append(f.Namespaces, "kn-net-unused") },
		"namespace kn-router-gone": func(f *simnet.Footprint) { f.Namespaces = append(f.Namespaces, "kn-router-gone") },
	} {
		f := simnet.Footprint{
			Namespaces: []string{"kn-net-private", "kn-net-public", "kn-router-r", probeNamespace},
			Links:      []string{spec.TapName("p1"), "knu" + spec.Token("public")}, GuestPorts: []string{spec.Token("p1")},
		}
		change(&f)
		got := r.compare("a", f)
		if len(got) != min(len(want), 1) || !strings.Contains(strings.Join(got, ""), want) {
			t.Errorf("got %q, want one violation with %q", got, want)
		}
	}
}

// Hosts lose their power, their daemons and each other, while servers and floating IPs move. Projects
// stay apart, every external address has one host, and in the end every path works.
func TestNetworks_StayIsolatedAndFenced(t *testing.T) {
	perform(t, plan{seed: 3, nodes: 5, driver: simulated, duration: 60 * time.Second, clients: 3, networks: true,
		only: "cut off one,stop,cut the power,kill"})
}

// Two bugs are planted in the kernels of a healthy cluster, and the checkers that chaos runs must
// report each.
func TestNetworkCheckers_FindPlantedBugs(t *testing.T) {
	c, err := openTestCluster(t.Context(), plan{nodes: 3, driver: simulated, networks: true}, harness.NeedHosts(t), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	s := &harness.Cluster{Cloud: c.Cloud, T: t, Ctx: t.Context()}
	red, blue := c.tenancy.tenants[0], c.tenancy.tenants[1]
	hosts := c.Lab.Hosts()
	for _, one := range c.tenancy.tenants {
		for _, host := range hosts {
			one.NewServer("guest", host, one.Create("ports", "port", simnet.Object{"network_id": one.networks[0].ID}).AsPort())
		}
	}
	s.Must(c.tenancy.api.Err())
	if _, violations := c.settle(s.Ctx); len(violations)+len(c.found()) > 0 {
		t.Fatalf("before any bug was planted: %q, %q", violations, c.found())
	}
	inNetwork := func(host *lab.Host, network string, argv ...string) string {
		out, err := host.Run(s.Ctx, append([]string{"ip", "netns", "exec", spec.NetworkPrefix + network}, argv...)...)
		s.Must(err)
		return out
	}
	finds := func(text string) {
		s.Eventually("a checker reports: "+text, 3*time.Minute, func() error {
			if found := c.found(); !strings.Contains(strings.Join(found, "\n"), text) {
				return fmt.Errorf("they found %q", found)
			}
			return nil
		})
	}

	// The daemon of red's gateway stops, so it repairs nothing and does not release the address.
	old, err := simnet.AwaitHolder(s.Ctx, c.Lab, red.router.Gateway.Address())
	s.Must(err)
	s.Must(s.Node(old.Name).Daemon.Signal(syscall.SIGSTOP))
	inNetwork(old, red.External, "nft", "delete", "table", "bridge", "fence")
	finds("all answer for the external address " + red.router.Gateway.Address().String())

	// That host sends red's broadcasts to another host with blue's VNI.
	var shown struct {
		Network struct {
			VNI json.Number `json:"provider:segmentation_id"`
		}
	}
	s.Must(c.get(s.Ctx, "/network/v2.0/networks/"+blue.networks[0].ID, &shown))
	inNetwork(old, red.networks[0].ID, "bridge", "fdb", "append", "00:00:00:00:00:00", "dev", spec.UplinkLink,
		"dst", s.Other(old.Name).Host.Address(), "vni", shown.Network.VNI.String())
	finds("a packet of project red reached")
}
