package networks

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// privateTest has two networks with the same range. Each has a guest at .11 on the first host and
// one at .12 on the second.
type privateTest struct {
	*site
	red, blue                harness.Network
	red1, red2, blue1, blue2 *server
}

// Guests on private networks configure themselves, reach their own network on other hosts and no
// other network, and obey their security groups.
func TestPrivateNetworks(t *testing.T) {
	p := &privateTest{site: newSite(t, 2)}
	p.red, p.blue = p.NewPrivateNetwork("red", "10.0.0.0/24"), p.NewPrivateNetwork("blue", "10.0.0.0/24")
	p.NetworkUpdate("subnets", p.red.Subnet, object{"host_routes": []object{{"destination": "192.0.2.0/24", "nexthop": "10.0.0.12"}}})
	first := p.port(p.red, "10.0.0.11", p.open)
	p.NetworkUpdate("ports", first.ID, object{"extra_dhcp_opts": []object{{"opt_name": "ntp-server", "opt_value": "10.0.0.123"}}})
	p.red1 = p.create("red1", 0, first, object{"config_drive": false, "metadata": object{"colour": "crimson"}})
	p.red2 = p.create("red2", 1, p.port(p.red, "10.0.0.12", p.open), nil)
	p.blue1 = p.create("blue1", 0, p.port(p.blue, "10.0.0.11", p.open), nil)
	p.blue2 = p.create("blue2", 1, p.port(p.blue, "10.0.0.12", p.open), nil)
	p.await(p.red1, p.red2, p.blue1, p.blue2)
	p.step("DHCP gives the address, the MTU, routes and options", p.dhcp)
	p.step("each guest reaches its own network", p.overlap)
	p.step("DNS knows the servers of the network", p.dns)
	p.step("the metadata service knows each guest and takes its password", p.metadata)
	p.step("security groups admit what their rules say", p.groups)
	p.step("a QoS policy limits the bandwidth", p.qos)
	p.step("dropped packets are logged", p.dropLog)
	p.step("a port that is down passes nothing", p.portDown)
	p.step("a NIC is attached and detached", p.hotPlug)
	p.step("a suspended guest resumes on its network", p.suspend)
	p.step("diagnostics count the NIC's packets", p.diagnostics)
	p.step("nothing is left of deleted servers", func() {
		p.Remove(p.Nodes[0], p.red1.ID, p.red2.ID, p.blue1.ID, p.blue2.ID)
		p.nothingLeft()
	})
}

func (p *privateTest) dhcp() {
	p.red1.says("ip addr show eth0", "inet 10.0.0.11/24")
	p.red1.says("ip link show eth0", fmt.Sprint("mtu ", cloud.PrivateMTU()))
	p.red1.says("ip route", "192.0.2.0/24 via 10.0.0.12")
	p.red1.says("ip route", "default via 10.0.0.1")
	p.red1.says("cat /var/run/lease.eth0", "10.0.0.123")
}

func (p *privateTest) overlap() {
	p.red1.finds("10.0.0.12", "red2")
	p.blue1.finds("10.0.0.12", "blue2")
	p.red2.finds("10.0.0.11", "red1")
	p.blue2.finds("10.0.0.11", "blue1")
	const headers = 28 // of IPv4 and ICMP
	p.red1.pings(fmt.Sprintf("-s %d 10.0.0.12", p.red.MTU-headers))
	p.red1.pings("-s 4000 10.0.0.12")
}

func (p *privateTest) dns() {
	p.red1.finds("red2", "red2")
	p.blue2.finds("blue1", "blue1")
	p.red1.says("ping -c 1 blue2", "bad address")
}

func (p *privateTest) metadata() {
	const url = "http://169.254.169.254/"
	if console, err := p.Console(p.Nodes[0], p.red1.ID); err != nil || !strings.Contains(console, "NOCONFIG no config drive") {
		p.T.Errorf("red1 declined its config drive, and says: %v\n%s", err, console)
	}
	for _, v := range []*server{p.red1, p.blue1} {
		v.says("curl "+url+"openstack/latest/meta_data.json", v.ID)
	}
	p.red1.says("curl "+url+"openstack/latest/meta_data.json", "crimson")
	p.red1.says("curl "+url+"latest/meta-data/local-ipv4", "10.0.0.11")
	p.red1.says("curl "+url+"latest/meta-data/public-keys/0/openssh-key", "ssh-ed25519 ")
	p.red1.Command("curl -X POST -d c2VjcmV0 " + url + "openstack/latest/password")
	for v, want := range map[*server]string{p.red1: "c2VjcmV0", p.blue1: ""} {
		var got struct{ Password string }
		p.Must(p.Get(p.Ctx, p.Nodes[1], "/compute/v2.1/servers/"+v.ID+"/os-server-password", &got))
		if got.Password != want {
			p.T.Errorf("the password of %s is %q, want %q", v.Name, got.Password, want)
		}
	}
}

func (p *privateTest) groups() {
	closed, friends := p.NewSecurityGroup("closed"), p.NewSecurityGroup("friends")
	join := func(v *server, groups ...string) {
		p.NetworkUpdate("ports", v.port.ID, object{"security_groups": groups})
	}
	defer join(p.red2, p.open)
	join(p.red2, closed)
	p.red1.cannotPing(p.red2.ip())
	p.red2.finds(p.red1.ip(), "red1") // replies need no rule

	rule := p.Admit(closed, harness.TCPRule(namePort))
	p.red1.finds(p.red2.ip(), "red2")
	p.red1.cannotPing(p.red2.ip())
	p.NetworkDelete("security-group-rules", rule)
	p.red1.says(fmt.Sprintf("nc -w 2 %s %d </dev/null", p.red2.ip(), namePort), "timed out")

	p.Admit(closed, object{"protocol": "icmp", "remote_group_id": friends})
	p.red1.cannotPing(p.red2.ip())
	join(p.red1, p.open, friends)
	p.red1.pings(p.red2.ip())
	join(p.red1, p.open)
	p.red1.cannotPing(p.red2.ip())
}

func (p *privateTest) portDown() {
	p.NetworkUpdate("ports", p.blue2.port.ID, object{"admin_state_up": false})
	p.blue1.cannotPing(p.blue2.ip())
	p.blue2.says("cat /sys/class/net/eth0/carrier", "0")
	p.NetworkUpdate("ports", p.blue2.port.ID, object{"admin_state_up": true})
	p.blue1.pings(p.blue2.ip())
}

func (p *privateTest) hotPlug() {
	green := p.NewPrivateNetwork("green", "10.0.1.0/24")
	path := func(v *server) string { return "/compute/v2.1/servers/" + v.ID + "/os-interface" }
	attach := func(v *server, port harness.NetworkResource) {
		p.Must(p.Do(p.Ctx, p.Nodes[0], cloud.Request{Method: http.MethodPost, Path: path(v),
			Body: object{"interfaceAttachment": object{"port_id": port.ID}}}, nil, http.StatusOK))
		v.says("ip link", port.MAC)
		v.says("dhcp eth1; ip addr show eth1", port.FixedIPs[0].Address+"/24")
	}
	near, far := p.port(green, "10.0.1.11", p.open), p.port(green, "10.0.1.12", p.open)
	attach(p.red1, near)
	attach(p.blue2, far)
	p.red1.finds("10.0.1.12", "blue2")

	p.Must(p.Do(p.Ctx, p.Nodes[0], cloud.Request{Method: http.MethodDelete, Path: path(p.blue2) + "/" + far.ID}, nil, http.StatusAccepted))
	p.blue2.says("ip link show eth1", "can't find device")
	p.red1.cannotPing("10.0.1.12")
	p.blue2.Command("kill $(cat /var/run/udhcpc.eth1.pid); true")
	attach(p.red2, far)
	p.red1.finds("10.0.1.12", "red2")
}

func (p *privateTest) suspend() {
	before := p.blue2.Report()
	p.blue2.Action("suspend", nil)
	p.blue2.AwaitStatus("SUSPENDED")
	p.blue2.Action("resume", nil)
	p.blue2.AwaitStatus("ACTIVE")
	p.blue2.KeepsRunning(before)
	p.blue1.finds(p.blue2.ip(), "blue2")
}

func (p *privateTest) diagnostics() {
	// Pings to an address that nobody has are sent, and never answered.
	p.blue1.Command("arp -s 10.0.0.99 02:00:00:00:00:99; ping -q -c 100 -i 0.01 -s 1000 -W 1 10.0.0.99; true")
	var d struct {
		NICs []struct {
			MAC      string `json:"mac_address"`
			Received int    `json:"rx_octets"`
			Sent     int    `json:"tx_octets"`
		} `json:"nic_details"`
	}
	p.Must(p.Do(p.Ctx, p.Nodes[0], cloud.Request{Path: "/compute/v2.1/servers/" + p.blue1.ID + "/diagnostics",
		Header: map[string]string{"OpenStack-API-Version": harness.ComputeVersion}}, &d, http.StatusOK))
	if len(d.NICs) != 1 || d.NICs[0].MAC != p.blue1.port.MAC || d.NICs[0].Received == 0 || d.NICs[0].Sent < max(100_000, d.NICs[0].Received) {
		p.T.Errorf("the NICs are %+v", d.NICs)
	}
}
