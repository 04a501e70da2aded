package defaults

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// networkTest has two guests on a private network behind a router, and one on the external network.
// Only the first host has an address on its provider bridge, as a host with one NIC has.
type networkTest struct {
	lan, private      harness.Network
	router, onBridge  string
	web, db, external *harness.Guest
	key               ssh.Signer
}

func TestNetworks_AreClosedByDefault(t *testing.T) {
	image := harness.BuildSSH(t)
	s := newCluster(t)
	n := &networkTest{lan: s.CreateClosedCloudResources(image), key: s.NewKeyPair("me")}
	n.onBridge = s.AddBridgeAddress(s.Nodes[0])
	for _, node := range s.Nodes {
		s.ServeGreeting(node)
	}
	n.private.ID = strings.TrimSpace(s.StockClient(s.Nodes[0], "network", "create", "-f", "value", "-c", "id", "private"))
	n.private.Subnet = s.NetworkCreate("subnets", object{"network_id": n.private.ID, "ip_version": 4, "cidr": "10.0.1.0/24"}).ID
	n.router = s.NewRouter("gateway", n.lan, n.private.Subnet)
	n.web, n.db = s.BootOn("web", s.Nodes[1], n.private.ID), s.BootOn("db", s.Nodes[2], n.private.ID)
	n.external = s.BootOn("external", s.Nodes[1], n.lan.ID)

	s.Run("a network is private", n.isPrivate)
	s.Run("a server admits only its group until a rule says otherwise", n.isClosed)
	s.Run("guests do not reach the hosts", n.keepsFromHosts)
	s.Run("an administrator lets one port reach the hosts", n.grantsOnePort)
	s.Run("only the external network's DNS servers answer", n.resolves)
	s.Run("only routable IPv6 subnets leave", n.limitsIPv6)
}

func (n *networkTest) isPrivate(s *harness.Cluster) {
	if kind := s.StockClient(s.Nodes[0], "network", "show", "-f", "value", "-c", "provider:network_type", "private"); !strings.Contains(kind, "vxlan") {
		s.T.Errorf("the network has the type %s", kind)
	}
}

func (n *networkTest) isClosed(s *harness.Cluster) {
	says(n.web.On(s), "ping -c 1 -W 2 db", " 0% packet loss")
	addresses := []string{s.NewFloatingIP(n.lan, s.PortsOf(n.web.ID)[0].ID).Floating, n.external.IP()}
	says(n.web.On(s), "curl http://169.254.169.254/latest/meta-data/public-ipv4", addresses[0])
	for _, address := range addresses {
		if out, err := s.Lab.Outside().Run(s.Ctx, "busybox", "ping", "-c", "3", "-W", "2", address); err == nil {
			s.T.Errorf("%s answers the outside: %s", address, out)
		}
	}
	s.StockClient(s.Nodes[0], "security", "group", "rule", "create", "--protocol", "tcp", "--dst-port", "22", "default")
	for _, address := range addresses {
		s.Eventually("a login at "+address, changeLimit, func() error {
			_, err := s.SSH(guest.SSHUser, address, n.key, "hostname")
			return err
		})
	}
}

func (n *networkTest) keepsFromHosts(s *harness.Cluster) {
	for _, g := range []*harness.Guest{n.web, n.db, n.external} {
		says(g.On(s), "ping -c 1 -W 2 "+n.onBridge, " 0% packet loss")
		says(g.On(s), harness.AskForGreeting(n.onBridge), harness.NoGreeting)
	}
	// The guest knows the way to the first host's other address, and to its link-local one.
	says(n.external.On(s), "ip route add "+s.Nodes[0].Host.Address()+" via "+n.onBridge+"; echo added", "added")
	linkLocal := func(node *cloud.Node) string {
		out, err := node.Host.Run(s.Ctx, "sh", "-c", "ip -6 -o address show "+node.Host.Bridge()+" | grep -o 'fe80[0-9a-f:]*' || true")
		s.Must(err)
		return strings.TrimSpace(out)
	}
	says(n.external.On(s), "ping -c 1 -W 2 "+linkLocal(s.Nodes[0])+"%eth0", " 0% packet loss")
	for _, address := range []string{s.Nodes[0].Host.Address(), linkLocal(s.Nodes[0]) + "%eth0"} {
		says(n.external.On(s), harness.AskForGreeting(address), harness.NoGreeting)
	}
	says(n.external.On(s), fmt.Sprintf("echo GET / | timeout 9 nc %s 8774 && echo connected=$?", s.Nodes[0].Host.Address()), "connected=0")
	if address := linkLocal(s.Nodes[1]); address != "" {
		s.T.Errorf("a bridge without a configured address has %s", address)
	}
	if out, _ := s.Nodes[0].Kilonova(s.Ctx, "network", "trace", "db", n.onBridge, "--port", "7000"); !strings.Contains(out, "reach-hosts") {
		s.T.Errorf("the trace says %s", out)
	}
}

func (n *networkTest) grantsOnePort(s *harness.Cluster) {
	for _, g := range []*harness.Guest{n.db, n.external} {
		s.Kilonova(s.Nodes[0], "port", "set", "--reach-hosts", s.PortsOf(g.ID)[0].ID)
		says(g.On(s), harness.AskForGreeting(n.onBridge), harness.Greeting)
	}
	if got := n.web.On(s).Command(harness.AskForGreeting(n.onBridge)); !strings.Contains(got, harness.NoGreeting) {
		s.T.Errorf("another guest behind the same router gets %q", got)
	}
	if out := s.Kilonova(s.Nodes[0], "cluster", "grants", "list"); strings.Count(out, "reach-hosts") != 2 {
		s.T.Errorf("the grants are %s", out)
	}
	s.Kilonova(s.Nodes[0], "port", "set", "--no-reach-hosts", s.PortsOf(n.db.ID)[0].ID)
	says(n.db.On(s), harness.AskForGreeting(n.onBridge), harness.NoGreeting)
}

func (n *networkTest) resolves(s *harness.Cluster) {
	lookUp := "nslookup -type=a " + lab.FarName + ". 169.254.169.253"
	for _, g := range []*harness.Guest{n.web, n.external} {
		says(g.On(s), lookUp, "REFUSED")
	}
	if asked := s.Lab.Outside().Queries(); slices.Contains(asked, lab.FarName) {
		s.T.Fatalf("the hosts' DNS server was asked for %q", asked)
	}
	s.StockClient(s.Nodes[0], "subnet", "set", "--dns-nameserver", lab.FarAddress, n.lan.Subnet)
	for _, g := range []*harness.Guest{n.web, n.db} { // At least one is not on the router's gateway node.
		says(g.On(s), "nslookup -type=a "+lab.FarName+".", "Address: "+lab.FarAddress)
	}
	var list struct{ Ports []harness.NetworkResource }
	s.Must(s.Get(s.Ctx, s.Nodes[0], harness.NetworkAPI+"ports?device_owner=network:router_gateway", &list))
	if clients := s.Lab.Outside().Clients(); !slices.Equal(clients, []string{list.Ports[0].FixedIPs[0].Address}) {
		s.T.Errorf("the queries came from %v, and the router has %v", clients, list.Ports[0].FixedIPs)
	}
}

func (n *networkTest) limitsIPv6(s *harness.Cluster) {
	cidr, upstream := s.Lab.Outside().Network6()
	s.NetworkCreate("subnets", object{"network_id": n.lan.ID, "ip_version": 6, "cidr": cidr, "gateway_ip": upstream, "enable_dhcp": false,
		"allocation_pools": []object{{"start": upstream + "0", "end": upstream + "0"}}})
	subnet := s.NetworkCreate("subnets", object{"network_id": n.private.ID, "ip_version": 6, "cidr": "2001:db8:1::/64",
		"ipv6_address_mode": "slaac", "ipv6_ra_mode": "slaac", "kilonova:routable": false}).ID // as a member's is
	s.RouterAction(n.router, "add_router_interface", object{"subnet_id": subnet})
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPut, Path: harness.NetworkAPI + "routers/" + n.router, Body: object{"router": object{
		"external_gateway_info": object{"network_id": n.lan.ID, "external_fixed_ips": []object{{"subnet_id": n.lan.Subnet}, {"ip_address": upstream + "0"}}},
	}}}, nil, http.StatusOK))
	_, err := s.Lab.Outside().Run(s.Ctx, "ip", "route", "add", "2001:db8:1::/64", "via", upstream+"0")
	s.Must(err)
	says(n.db.On(s), "ping -c 1 -W 2 2001:db8:1::1", " 0% packet loss")
	if got := n.db.On(s).Command("ping -c 3 -W 2 " + lab.FarAddress6 + "; true"); !strings.Contains(got, "100% packet loss") {
		s.T.Errorf("a ping from a subnet that is not routable says %s", got)
	}
	s.Kilonova(s.Nodes[0], "subnet", "set", "--routable", subnet)
	says(n.db.On(s), "ping -c 1 -W 2 "+lab.FarAddress6, " 0% packet loss")
}
