package upgrade

import (
	"bufio"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// Three nodes of 0.6.0 have default settings, so a guest behind a router is open, reaches a host and
// asks the hosts' DNS server. It keeps all that through the upgrades to 0.7.0 and to this build, and
// loses no packet. A new server on the same network is closed, and one command closes the old one.
func TestUpgrade_KeepsOpenPortsOpenAndClosesNewOnes(t *testing.T) {
	t.Parallel()
	today, between := harness.NeedHosts(t), buildRelease(t, "0.7.0")
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Outside: true, Binary: buildRelease(t, "0.6.0")})
	lan, private := s.CreateClosedCloudResources(harness.BuildSSH(t)), s.NewPrivateNetwork("private", "10.0.0.0/24")
	s.NewKeyPair("me")
	s.NewRouter("edge", lan, private.Subnet)
	host := s.AddBridgeAddress(s.Nodes[0])
	s.ServeGreeting(s.Nodes[0])
	old, peer := s.BootOn("old", s.Nodes[1], private.ID), s.BootOn("peer", s.Nodes[2], private.ID)
	floating := s.NewFloatingIP(lan, s.PortsOf(old.ID)[0].ID).Floating
	says := func(g *harness.Guest, command, want string) {
		t.Helper()
		s.Eventually(g.Name+": "+command, 2*time.Minute, func() error {
			if got := g.Command("(" + command + ") 2>&1; true"); !strings.Contains(got, want) {
				return fmt.Errorf("it says %q", got)
			}
			return nil
		})
	}
	answers := func(address string) bool {
		_, err := s.Lab.Outside().Run(s.Ctx, "busybox", "ping", "-c", "3", "-W", "2", address)
		return err == nil
	}
	lookUp := "nslookup -type=a " + lab.FarName + "."
	says(old, harness.AskForGreeting(host), harness.Greeting)
	says(old, lookUp, "Address: "+lab.FarAddress)
	old.Command("nc -ll -p 7007 -e cat >/dev/null 2>&1 &")
	says(old, "cat /proc/net/tcp /proc/net/tcp6", ":1B5F ") // It listens.
	connection, err := s.Lab.Outside().Dial(floating+":7007", time.Minute)
	s.Must(err)
	defer connection.Close()
	peer.Command("ping -i 0.1 old >/pings 2>&1 &")

	for _, binary := range []string{between, today} {
		for _, n := range s.Nodes {
			s.Must(n.Daemon.Stop(harness.StopGrace))
			n.Binary = binary
			s.Must(n.Start(s.Ctx))
			s.Must(s.WaitEnabled(s.Ctx))
		}
	}
	s.Eventually("the status names the open ports", harness.MemberLimit, func() error {
		if out, _ := s.Nodes[0].Kilonova(s.Ctx, "status"); !strings.Contains(out, "revoke-kept open-ingress") {
			return fmt.Errorf("it says %s", out)
		}
		return nil
	})
	fresh := s.BootOn("new", s.Nodes[0], private.ID)
	says(fresh, "ping -c 1 -W 2 "+host, " 0% packet loss")
	says(fresh, harness.AskForGreeting(host), harness.NoGreeting)
	says(old, harness.AskForGreeting(host), harness.Greeting)
	says(old, lookUp, "Address: "+lab.FarAddress)
	lostNoPings(peer)
	s.Must(connection.SetDeadline(time.Now().Add(time.Minute)))
	fmt.Fprintln(connection, "still here")
	if echo, err := bufio.NewReader(connection).ReadString('\n'); echo != "still here\n" {
		t.Errorf("the connection from before the upgrade gives %q, %v", echo, err)
	}
	closed := s.NewFloatingIP(lan, s.PortsOf(fresh.ID)[0].ID).Floating
	says(fresh, "curl http://169.254.169.254/latest/meta-data/public-ipv4", closed)
	if !answers(floating) || answers(closed) {
		t.Error("the old server must answer the outside, and the new one must not")
	}

	s.Kilonova(s.Nodes[0], "cluster", "grants", "revoke-kept")
	says(old, harness.AskForGreeting(host), harness.NoGreeting)
	says(old, lookUp, "REFUSED")
	if out, _ := s.Nodes[0].Kilonova(s.Ctx, "status"); answers(floating) || strings.Contains(out, "revoke-kept") {
		t.Errorf("the old server is still open, or the status says so: %s", out)
	}
}
