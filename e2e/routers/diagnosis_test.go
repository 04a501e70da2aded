package routers

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
	"github.com/kilonova/kilonova/internal/testenv"
)

// "kilonova network trace" predicts what real packets do, and names what stops them.
func TestTrace_AgreesWithTraffic(t *testing.T) {
	s := newSite(t)
	a := s.newTenant("a", 1)
	web, db := a.web[0], a.db[1]
	closed := a.NewGroup()
	locked := a.NewGuest("locked", s.hosts[2], a.NewPort(a.back, closed, nil))
	island := a.NewGuest("island", s.hosts[2], a.NewPort(a.NewNetwork("192.168.9.0/24"), a.group, nil))
	floating := a.NewFloatingIP()
	a.Associate(floating, db.ID)

	s.step("a routed packet arrives", func() {
		s.reaches(web.Endpoint, db.Address(), db.Endpoint, web.Address())
		s.traces(web, db.Address(), true, `Router "a" routes it`)
	})
	s.step("a packet to a floating IP arrives", func() {
		s.ping(web.Endpoint, floating.Floating)
		s.traces(web, floating.Floating, true, db.Address().String())
	})
	s.step("a security group drops a packet until it has a rule", func() {
		s.cannotReach(web.Endpoint, locked.Address(), simnet.NamePort)
		s.traces(web, locked.Address(), false, "security group")
		a.Allow(closed, simnet.Object{"protocol": "tcp"})
		s.reaches(web.Endpoint, locked.Address(), locked.Endpoint, web.Address())
		s.traces(web, locked.Address(), true, "allows TCP port")
	})
	s.step("a network without a router has no route", func() {
		s.cannotReach(island.Endpoint, db.Address(), simnet.NamePort)
		s.traces(island, db.Address(), false, "router")
	})
}

// traces runs the command as an administrator, and checks its exit status and a part of its output.
func (s *site) traces(from *simnet.Guest, to netip.Addr, arrives bool, want string) {
	s.T.Helper()
	cmd := exec.CommandContext(s.Ctx, testenv.Binary(s.T), "network", "trace", from.Server, to.String(),
		"--port", strconv.Itoa(simnet.NamePort))
	cmd.Env = append(os.Environ(), "OS_CLIENT_CONFIG_FILE="+s.CloudsFile(), "OS_CLOUD="+cloud.CloudName)
	out, err := cmd.CombinedOutput()
	s.T.Logf("%s to %s:\n%s", from.Name, to, out)
	if (err == nil) != arrives || !strings.Contains(string(out), want) {
		s.T.Errorf("got the error %v, want arrival %t and the text %q", err, arrives, want)
	}
}

// An operator's firewall or MTU breaks the guests' traffic on one host. "node show" and "cluster
// check" say what is wrong, and stop saying so when it is fixed.
func TestProbes_ReportFaultsOfTheHostsNetwork(t *testing.T) {
	s := newSite(t)
	a, n := s.newTenant("a", 1), s.Nodes[1]
	a.Associate(a.NewFloatingIP(), a.web[1].ID) // A node probes only the bridges that it uses.
	const table = "nft add table inet fault; "
	for _, fault := range []struct{ name, cause, fix, want string }{
		{
			"a blocked tunnel port",
			table + "nft 'add chain inet fault in { type filter hook input priority 0; }; add rule inet fault in udp dport 4789 drop'",
			"nft delete table inet fault", "open UDP port 4789",
		},
		{"a small MTU on the host", "ip link set eth0 mtu 1400", "ip link set eth0 mtu 1500", "has the MTU 1400"},
		{
			"a small MTU on the path",
			table + "nft 'add chain inet fault in { type filter hook input priority 0; }; " +
				"add rule inet fault in udp dport 4789 meta length > 1400 drop'",
			"nft delete table inet fault", "full-size VXLAN packets",
		},
		{
			"a firewall that drops bridged packets",
			"echo 1 >/proc/sys/net/bridge/bridge-nf-call-iptables; iptables -P FORWARD DROP",
			"iptables -P FORWARD ACCEPT", "firewall drops packets that cross bridge",
		},
	} {
		s.step(fault.name, func() {
			_, err := n.Host.Run(s.Ctx, "sh", "-ec", fault.cause)
			s.Must(err)
			s.awaitProblem(n, fault.want)
			if out, err := s.Nodes[0].Kilonova(s.Ctx, "cluster", "check"); !strings.Contains(fmt.Sprint(out, err), fault.want) {
				s.T.Errorf("cluster check does not report it: %s %v", out, err)
			}
			_, err = n.Host.Run(s.Ctx, "sh", "-ec", fault.fix)
			s.Must(err)
			s.awaitProblem(n, "")
		})
	}
}

// awaitProblem waits until "node show" reports a problem with the given text, or none for "".
func (s *site) awaitProblem(n *cloud.Node, want string) {
	s.T.Helper()
	s.Eventually(fmt.Sprintf("%s reports the problem %q", n.Name(), want), 2*effectLimit, func() error {
		out, err := s.Nodes[0].Kilonova(s.Ctx, "node", "show", n.Name())
		if err != nil {
			return err
		}
		var shown struct {
			Problems []string `json:"network_problems"`
		}
		s.Must(json.Unmarshal([]byte(out), &shown))
		if got := strings.Join(shown.Problems, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			return fmt.Errorf("it reports %q", got)
		}
		return nil
	})
}
