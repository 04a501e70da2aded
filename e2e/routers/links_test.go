package routers

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// repairLimit is far less than the 30 s between two rounds of the periodic comparison with the
// kernel, so only a reaction to events meets it several times in a row.
const repairLimit = 10 * time.Second

// exposed is a guest with a floating IP, on a host that is not its router's gateway node.
type exposed struct {
	*simnet.Project
	router        simnet.Router
	guest         *simnet.Guest
	floating      simnet.Resource
	gateway, idle *lab.Host // the two other hosts
}

func (s *site) newExposed() *exposed {
	e := &exposed{Project: s.api.NewProject("exposed")}
	network := e.NewNetwork("192.168.1.0/24")
	e.router = e.NewRouter(network)
	e.gateway = s.holder(e.router.Gateway.Address())
	i := slices.Index(s.hosts, e.gateway)
	e.guest, e.idle = e.NewGuest("web", s.hosts[(i+1)%3], e.NewPort(network, e.NewTestGroup(), nil)), s.hosts[(i+2)%3]
	e.floating = e.NewFloatingIP()
	e.Associate(e.floating, e.guest.ID)
	s.reaches(s.outside, e.floating.Floating, e.guest.Endpoint, simnet.Far)
	return e
}

func (s *site) shell(h *lab.Host, script string) string {
	s.T.Helper()
	out, err := h.Run(s.Ctx, "sh", "-ec", script)
	s.Must(err)
	return out
}

// answersWithin fails unless the floating IP answers soon, and logs how long that took.
func (s *site) answersWithin(limit time.Duration, e *exposed) {
	s.T.Helper()
	began := time.Now()
	s.Eventually("the floating IP answers", limit, func() error {
		return s.outside.Expect(s.Ctx, e.floating.Floating, simnet.Reply{Name: e.guest.Name, Client: simnet.Far})
	})
	s.LogDuration("the floating IP answered", began)
}

// awaitHolder waits until a host answers for the floating IP. Two hosts may answer one request
// that passes a handover, but not the next one too.
func (s *site) awaitHolder(e *exposed, want *lab.Host) {
	s.T.Helper()
	address, doubled := e.floating.Floating, false
	s.Eventually(want.Name+" holds the floating IP", effectLimit, func() error {
		holders, err := simnet.Holders(s.Ctx, s.Lab, address)
		s.Must(err)
		if doubled && len(holders[address]) > 1 {
			s.T.Fatalf("two hosts answer for %s", address)
		}
		if doubled = len(holders[address]) > 1; !slices.Equal(holders[address], []*lab.Host{want}) {
			return fmt.Errorf("%d other hosts answer", len(holders[address]))
		}
		return nil
	})
}

// A host with many networks has its links changed as network managers change them.
func TestLinks_AreRepairedAtOnce(t *testing.T) {
	s := newSite(t)
	e := s.newExposed()
	for i := range 30 {
		e.AddInterfaces(e.router, e.NewNetwork(fmt.Sprintf("10.0.%d.0/24", i)))
	}
	host, uplink := e.guest.Host, spec.UplinkPeerName(s.api.External)
	s.Eventually("the host has all networks", effectLimit, func() error {
		f, err := simnet.FootprintOf(host)
		if err == nil && len(f.Namespaces) < 33 {
			err = fmt.Errorf("it has %d namespaces", len(f.Namespaces))
		}
		return err
	})
	for _, change := range []struct{ name, script string }{
		{"a reload removes the port from the bridge", "ip link set " + uplink + " nomaster"},
		{"the port is set down", "ip link set " + uplink + " down"},
		{"the port is deleted", "ip link delete " + uplink},
		{"the tap is set down", "ip link set " + spec.TapName(e.guest.ID) + " down"},
		{"the bridge is created again", "ip link delete br0; sleep 1; ip link add br0 up type bridge; ip link set eth1 master br0"},
	} {
		s.step(change.name, func() {
			s.shell(host, change.script)
			s.answersWithin(repairLimit, e)
			s.awaitHolder(e, host)
		})
	}
}

// A host's link to the external network fails. The host says so, and the gateway node serves its
// floating IP until the link works again.
func TestLinks_ADeadLinkIsReportedAndBypassed(t *testing.T) {
	s := newSite(t)
	e := s.newExposed()
	host, node := e.guest.Host, s.Node(e.guest.Host.Name)
	const silent = "does not answer this host"
	bypassed := func() {
		s.awaitHolder(e, e.gateway)
		s.answersWithin(effectLimit, e)
		s.reaches(e.guest.Endpoint, simnet.Far, s.outside, e.floating.Floating)
	}
	repaired := func() {
		s.awaitHolder(e, host)
		s.answersWithin(effectLimit, e)
		s.awaitProblem(node, "")
	}
	s.step("the cable is pulled", func() {
		began := time.Now()
		s.Must(host.UnplugGuests())
		s.Must(e.idle.UnplugGuests())
		bypassed()
		s.LogDuration("the handover", began)
		s.awaitProblem(node, "has a carrier")
		s.awaitProblem(node, silent)
		s.awaitProblem(s.Node(e.idle.Name), silent)
		s.Must(e.idle.PlugGuests())
		if out, err := s.Nodes[0].Kilonova(s.Ctx, "cluster", "check"); !strings.Contains(fmt.Sprint(out, err), silent) {
			s.T.Errorf("cluster check does not report it: %s %v", out, err)
		}
	})
	s.step("a restart does not take the address back", func() {
		inbound := s.ping(s.outside, e.floating.Floating)
		s.Must(node.Daemon.Stop(harness.StopGrace))
		s.Must(node.Start(s.Ctx))
		time.Sleep(15 * time.Second) // the new daemon's probes need 10 s for their first result
		s.losesNothing("floating IP", inbound)
	})
	s.step("the cable is put back", func() {
		s.Must(host.PlugGuests())
		repaired()
	})
	s.step("the link has a carrier and leads nowhere", func() {
		s.shell(host, `nft 'add table netdev fault; add chain netdev fault in { type filter hook ingress device eth1 priority 0; policy drop; }'`)
		bypassed()
		s.awaitProblem(node, silent)
		s.shell(host, "nft delete table netdev fault")
		repaired()
	})
	s.step("a bridge with a small MTU is named", func() {
		s.shell(host, "ip link set eth1 mtu 1400")
		s.awaitProblem(node, "carries an MTU of 1400")
		var made struct{ Network struct{ MTU int } }
		flat := simnet.Object{"provider:network_type": "flat", "provider:physical_network": cloud.ProviderNetwork}
		s.api.Admin(http.MethodPost, harness.NetworkAPI+"networks", simnet.Object{"network": flat}, &made)
		if made.Network.MTU != 1400 {
			s.T.Errorf("a new flat network has the MTU %d, want 1400", made.Network.MTU)
		}
		s.shell(host, "ip link set eth1 mtu 1500")
		s.awaitProblem(node, "")
	})
}

// All provider bridges run spanning tree, which blocks a new port for longer than a router waits for
// its upstream gateway. The nodes say so, no router moves, and neither a new floating IP nor a live
// migration waits for a port afterwards.
func TestLinks_SpanningTreeCostsNoOutage(t *testing.T) {
	s := newSite(t)
	uplink := spec.UplinkPeerName(s.api.External)
	for _, h := range s.hosts {
		s.shell(h, "ip link set br0 type bridge forward_delay 1000 stp_state 1")
	}
	e := s.newExposed()
	s.awaitProblem(s.Nodes[0], "spanning tree blocks each new port of bridge br0 for 20s")
	for _, h := range s.hosts {
		if log := s.shell(h, "cat "+h.LogDir()+"/*"); strings.Contains(log, "moved router") || !strings.Contains(log, "spanning tree") {
			s.T.Errorf("a router was moved, or the log lacks the problem:\n%s", log)
		}
	}
	migrate := func(to *lab.Host) {
		action := simnet.Object{"os-migrateLive": simnet.Object{"host": to.Name, "block_migration": true, "disk_over_commit": false}}
		s.api.Admin(http.MethodPost, "/compute/v2.1/servers/"+e.guest.Server+"/action", action, nil)
		e.AwaitActive(e.guest.Server, to)
		s.Must(e.guest.Attach(to))
		s.answersWithin(repairLimit, e)
	}
	first := e.guest.Host
	s.step("a migration to a host without a port on the network", func() { migrate(e.idle) })
	s.step("a migration to a host whose port is still blocked", func() {
		s.shell(first, "ip link set "+uplink+" nomaster")
		migrate(first)
	})
}
