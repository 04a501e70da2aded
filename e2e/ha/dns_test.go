package ha

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// The office's dnsmasq delegates the zone to all nodes. It resolves a server across a rename, the
// failover from a dead node, and its deletion. At first another program has one node's port.
func TestDNSZone_IsDelegatedByDnsmasq(t *testing.T) {
	t.Parallel()
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(harness.BuildSmall(t))
	s.SetReplicaLease()
	via, home := s.Nodes[0], s.Nodes[1] // Only the first node has credentials.
	g := s.BootGuest("web", home, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	g.Via = via

	squatter, err := via.Host.Start("squatter", nil, dnsmasq(via.Host.Address(), 53)...)
	s.Must(err)
	s.Eventually("the port is taken", time.Minute, func() error {
		_, err := via.Host.Run(s.Ctx, "bash", "-c", ": </dev/tcp/"+via.Host.Address()+"/53")
		return err
	})
	s.Kilonova(via, "cluster", "settings", "--dns-zone", "cloud.test")
	awaitFinding := func(want bool) {
		s.Eventually(fmt.Sprint("the finding is there: ", want), time.Minute, func() error {
			out, err := via.Kilonova(s.Ctx, "status")
			if text := fmt.Sprint(out, err); strings.Contains(text, "DNS zone is not served by "+via.Name()) != want {
				return fmt.Errorf("the status is %s", text)
			}
			return nil
		})
	}
	awaitFinding(true)
	s.Must(squatter.Kill())
	awaitFinding(false)

	resolver := officeResolver(s)
	var shown struct{ Addresses []string }
	s.Must(json.Unmarshal([]byte(s.Kilonova(via, "server", "show", "web", "-o", "json")), &shown))
	_, address, _ := strings.Cut(shown.Addresses[0], "=")
	resolves := func(label, want string) {
		t.Helper()
		s.Eventually(fmt.Sprintf("%s resolves to %q", label, want), time.Minute, func() error {
			got, err := resolver.LookupHost(s.Ctx, label+".admin.cloud.test.")
			if failure, ok := errors.AsType[*net.DNSError](err); strings.Join(got, " ") != want || ok && !failure.IsNotFound {
				return fmt.Errorf("got %v: %w", got, err)
			}
			return nil
		})
	}
	resolves("web", address)
	s.Kilonova(via, "server", "set", "web", "--name", "Shop Front")
	resolves("shop-front", address)
	resolves("web", "")
	if names, err := resolver.LookupAddr(s.Ctx, address); err != nil || names[0] != "shop-front.admin.cloud.test." {
		t.Errorf("the name of %s is %v: %v", address, names, err)
	}

	g.AwaitReplica("")
	g.AwaitProtected()
	began := time.Now()
	s.Must(home.Host.PowerCut())
	resolves("shop-front", address)
	g.AwaitFailover(home, harness.ReplicaDeadAfter, began)
	resolves("shop-front", address)
	s.Kilonova(via, "server", "delete", g.ID)
	resolves("shop-front", "")
}

// dnsmasq returns the command of a server that asks nobody but the servers that further flags name.
func dnsmasq(address string, port int, flags ...string) []string {
	return append([]string{"dnsmasq", "--no-daemon", "--conf-file=/dev/null", "--no-resolv", "--no-hosts", "--cache-size=0",
		"--bind-interfaces", "--listen-address=" + address, fmt.Sprint("--port=", port)}, flags...)
}

// officeResolver runs a dnsmasq on the last host, which stays on, and returns its client.
func officeResolver(s *harness.Cluster) *net.Resolver {
	const port = 5353
	var flags []string
	for _, n := range s.Nodes {
		flags = append(flags, "--server=/cloud.test/in-addr.arpa/"+n.Host.Address())
	}
	office := s.Nodes[len(s.Nodes)-1].Host
	_, err := office.Start("dnsmasq", nil, dnsmasq(office.Address(), port, flags...)...) // It ends with its host.
	s.Must(err)
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, net.JoinHostPort(office.Address(), fmt.Sprint(port)))
	}}
}
