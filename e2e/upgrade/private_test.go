package upgrade

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// Three nodes run the last release, with two guests on a private network behind a router. They are upgraded one
// after the other. One guest pings the other through the tunnel throughout and loses no packet, the
// floating IP keeps working, and all nodes have the same state hash after each step.
func TestUpgrade_GuestsOnAPrivateNetworkNoticeNothing(t *testing.T) {
	t.Parallel()
	today := harness.NeedHosts(t)
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Outside: true, Binary: buildRelease(t, lastRelease)})
	lan, private := s.CreateCloudResources(small), s.NewPrivateNetwork("private", "10.0.0.0/24")
	s.NewRouter("edge", lan, private.Subnet)
	group := s.NewSecurityGroup("pings", harness.Object{"protocol": "icmp"})
	boot := func(name string, on *cloud.Node) *harness.Guest {
		request := s.PlainServer(name)
		request["host"], request["networks"] = on.Name(), []harness.Object{{"uuid": private.ID}}
		request["security_groups"] = []harness.Object{{"name": group}}
		return s.AwaitGuest(on, s.WaitStatus(on, s.CreateServer(on, request), "ACTIVE", harness.BootLimit))
	}
	from, to := boot("from", s.Nodes[0]), boot("to", s.Nodes[1])
	s.NewFloatingIP(lan, s.PortsOf(to.ID)[0].ID)
	reaches := func(g *harness.Guest, address string) {
		s.Eventually(g.Name+" reaches "+address, harness.WaitLimit, func() error {
			if got := g.Command("ping -c 1 -W 2 " + address + "; true"); !strings.Contains(got, " 0% packet loss") {
				return fmt.Errorf("it says %q", got)
			}
			return nil
		})
	}
	target := to.Addresses["private"][0].Addr
	reaches(from, target)
	from.Command("ping -i 0.1 " + target + " >/pings 2>&1 &")

	for _, n := range s.Nodes {
		s.Must(n.Daemon.Stop(harness.StopGrace))
		n.Binary = today
		s.Must(n.Start(s.Ctx))
		s.Must(s.WaitEnabled(s.Ctx))
		for _, via := range s.Nodes {
			s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: harness.NetworkAPI + "networks",
				Body: harness.Object{"network": harness.Object{"provider:network_type": "vxlan"}}}, nil, http.StatusCreated))
		}
		reaches(from, s.Lab.Outside().Router())
		reaches(to, s.Lab.Outside().Router())
		agrees(s)
	}
	lostNoPings(from)
	reaches(boot("new", s.Nodes[2]), target)
}

// lostNoPings ends the ping that a guest has logged to /pings, and checks that each was answered.
func lostNoPings(g *harness.Guest) {
	g.T.Helper()
	summary := g.Command(`killall ping; awk -F'[= ]' '/seq=/ { if ($6 != n++) gaps++ } END { print n, "answers with", gaps+0, "gaps" }' /pings`)
	if g.T.Log(summary); !strings.HasSuffix(summary, " answers with 0 gaps") || strings.HasPrefix(summary, "answers") {
		g.T.Errorf("%s lost pings", g.Name)
	}
}
