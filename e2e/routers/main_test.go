package routers

import (
	"fmt"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
	"github.com/kilonova/kilonova/internal/testenv"
)

func TestMain(m *testing.M) { harness.Main(m) }

// effectLimit is how long a change may take to show in traffic. It catches a hang; "make bench"
// judges speed.
const effectLimit = time.Minute

// site is a cluster of three hosts with an external network.
type site struct {
	*harness.Cluster
	api     *simnet.Client
	hosts   []*lab.Host
	outside *simnet.Endpoint
}

func newSite(t *testing.T) *site {
	testenv.OnlyLong(t)
	s := &site{Cluster: harness.NewCluster(t, simnet.Options("", 3))}
	s.hosts, s.api = s.Lab.Hosts(), simnet.NewClient(s.Ctx, s.Cloud)
	s.api.OnError = func(err error) { s.Must(err) }
	t.Cleanup(s.api.Close)
	var err error
	s.outside, err = simnet.NewOutside(s.Lab.Outside())
	s.Must(err)
	t.Cleanup(s.outside.Close)
	s.AwaitFaultTolerance()
	s.api.CreateImage("raw", make([]byte, 1024))
	s.api.CreateExternalNetwork(cloud.ProviderNetwork)
	return s
}

// step runs a subtest. Later steps run even if it fails, unless an API request failed.
func (s *site) step(name string, run func()) {
	whole := s.Cluster
	whole.T.Run(name, func(t *testing.T) {
		s.Cluster = whole.On(t)
		run()
	})
	s.Cluster = whole
	s.Must(s.api.Err())
}

// reaches waits until a TCP request to an address arrives at an endpoint with the given source.
func (s *site) reaches(from *simnet.Endpoint, address netip.Addr, to *simnet.Endpoint, source netip.Addr) {
	s.T.Helper()
	s.Eventually(fmt.Sprintf("%s reaches %s at %s", from.Name, to.Name, address), effectLimit, func() error {
		return from.Expect(s.Ctx, address, simnet.Reply{Name: to.Name, Client: source})
	})
}

// cannotReach waits until nothing answers a TCP request to an address.
func (s *site) cannotReach(from *simnet.Endpoint, address netip.Addr, port uint16) {
	s.T.Helper()
	s.Eventually(fmt.Sprintf("%s does not reach %s", from.Name, address), effectLimit, func() error {
		if reply, err := from.Ask(s.Ctx, "tcp", netip.AddrPortFrom(address, port)); err == nil {
			return fmt.Errorf("%s answers", reply.Name)
		}
		return nil
	})
}

// holder returns the only host that answers for an external address.
func (s *site) holder(address netip.Addr) *lab.Host {
	s.T.Helper()
	host, err := simnet.AwaitHolder(s.Ctx, s.Lab, address)
	s.Must(err)
	return host
}

// ping starts a ping and waits for its first reply.
func (s *site) ping(from *simnet.Endpoint, to netip.Addr) *simnet.Ping {
	s.T.Helper()
	s.Eventually(fmt.Sprintf("%s reaches %s", from.Name, to), effectLimit, func() error {
		_, err := from.Ask(s.Ctx, "tcp", netip.AddrPortFrom(to, simnet.NamePort))
		return err
	})
	p, err := from.Ping(to, 10*time.Millisecond)
	s.Must(err)
	s.T.Cleanup(func() { p.Stop() })
	return p
}

// losesNothing stops a ping, and fails if a packet was lost.
func (s *site) losesNothing(path string, p *simnet.Ping) {
	s.T.Helper()
	if r := p.Stop(); r.Lost > 0 {
		s.T.Errorf("%s: %d of %d pings were lost, and the longest gap was %s", path, r.Lost, r.Sent, r.LongestGap)
	} else {
		s.T.Logf("%s: all %d pings were answered", path, r.Sent)
	}
}

// tenant is a project with a router between two dual-stack networks. Each network has a guest on
// every host. All tenants have the same IPv4 addresses.
type tenant struct {
	*simnet.Project
	group       string
	front, back simnet.Network
	router      simnet.Router
	prefix6     netip.Prefix    // covers both networks
	web, db     []*simnet.Guest // on front and back, by host
}

func (s *site) newTenant(name string, number int) *tenant {
	t := &tenant{Project: s.api.NewProject(name), prefix6: netip.MustParsePrefix(fmt.Sprintf("2001:db8:%d::/48", number))}
	t.group = t.NewTestGroup()
	t.front = t.NewNetwork("192.168.1.0/24", fmt.Sprintf("2001:db8:%d:1::/64", number))
	t.back = t.NewNetwork("192.168.2.0/24", fmt.Sprintf("2001:db8:%d:2::/64", number))
	for _, n := range []simnet.Network{t.front, t.back} { // A member's IPv6 prefix leaves only with this grant.
		s.api.Admin(http.MethodPut, "/network/v2.0/subnets/"+n.Subnets[1], simnet.Object{"subnet": simnet.Object{"kilonova:routable": true}}, nil)
	}
	t.router = t.NewRouter(t.front, t.back)
	guest := func(role string, n simnet.Network, subnet, i int) *simnet.Guest {
		addresses := []simnet.Object{{"ip_address": fmt.Sprintf("192.168.%d.%d", subnet, 11+i)}, {"subnet_id": n.Subnets[1]}}
		port := t.NewPort(n, t.group, simnet.Object{"fixed_ips": addresses})
		return t.NewGuest(fmt.Sprintf("%s-%s%d", name, role, i+1), s.hosts[i], port)
	}
	for i := range s.hosts {
		t.web, t.db = append(t.web, guest("web", t.front, 1, i)), append(t.db, guest("db", t.back, 2, i))
	}
	return t
}
