package networks

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/hostnet/spec"
)

const (
	balancerAPI = "/load-balancer/v2/lbaas/loadbalancers"
	healthPort  = 7080
)

// balancerTest has a load balancer with a floating IP. Its members one and two are on other hosts.
// one is on its network and has a floating IP of its own. two is on another network of the router.
type balancerTest struct {
	*site
	one, two *server
	home     *cloud.Node // runs the load balancer at first
	floating harness.NetworkResource
	balancer struct {
		ID      string
		Address string `json:"vip_address"`
		Port    string `json:"vip_port_id"`
	}
}

// A load balancer spreads connections over real guests, and outlives its daemon and its host.
func TestLoadBalancer(t *testing.T) {
	b := &balancerTest{site: newSite(t, 3)}
	front, back := b.NewPrivateNetwork("front", "10.0.1.0/24"), b.NewPrivateNetwork("back", "10.0.2.0/24")
	b.NewRouter("router", b.lan, front.Subnet, back.Subnet)
	first, second := b.port(front, "", b.open), b.port(back, "", b.open)
	b.createBalancer(front, address(first, false), address(second, false))
	b.floating = b.NewFloatingIP(b.lan, b.balancer.Port)
	b.NewFloatingIP(b.lan, first.ID)
	home, admin := b.awaitHost(nil), b.Nodes[0]
	// The harness sends its requests to the first node, and the load balancer's host will be cut off.
	b.Nodes[home], b.Nodes[2] = b.Nodes[2], b.Nodes[home]
	b.home = b.Nodes[2]
	b.one, b.two = b.create("one", 0, first, nil), b.create("two", 1, second, nil)
	b.await(b.one, b.two)
	b.step("members that pass their checks get connections in turn", b.spreads)
	b.step("the command line makes one that works", func() { b.byCommands(admin, front) })
	b.step("a member that fails its checks gets none", b.failure)
	b.step("connections survive a restart of the daemon", b.restart)
	b.step("another host takes over from a dead one", b.failover)
	b.step("its deletion frees the floating IP", b.remove)
}

func (b *balancerTest) createBalancer(n harness.Network, addresses ...string) {
	listener := func(port int) object {
		var members []object
		for _, a := range addresses {
			members = append(members, object{"address": a, "protocol_port": port, "monitor_port": healthPort})
		}
		return object{"protocol": "TCP", "protocol_port": port, "timeout_client_data": 0, "timeout_member_data": 0, "default_pool": object{
			"protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "members": members,
			"healthmonitor": object{"type": "TCP", "delay": 1, "timeout": 3, "max_retries": 1, "max_retries_down": 3},
		}}
	}
	var answer map[string]json.RawMessage
	b.Must(b.Do(b.Ctx, b.Nodes[0], cloud.Request{Method: http.MethodPost, Path: balancerAPI, Body: object{"loadbalancer": object{
		"vip_subnet_id": n.Subnet, "listeners": []object{listener(namePort), listener(echoPort)},
	}}}, &answer, http.StatusCreated))
	b.Must(json.Unmarshal(answer["loadbalancer"], &b.balancer))
}

// awaitHost returns the index of the node that has the load balancer's namespace, other than dead.
func (b *balancerTest) awaitHost(dead *cloud.Node) (index int) {
	b.Eventually("a host runs the load balancer", harness.ActLimit, func() error {
		if index = slices.IndexFunc(b.Nodes, func(n *cloud.Node) bool { return n != dead && b.runsOn(n) }); index < 0 {
			return fmt.Errorf("none has its namespace")
		}
		return nil
	})
	return index
}

func (b *balancerTest) runsOn(n *cloud.Node) bool {
	objects, err := audit.NetworkObjects(n.Host)
	b.Must(err)
	return slices.Contains(objects, spec.BalancerPrefix+b.balancer.ID)
}

func (b *balancerTest) awaitStatus(want string) {
	b.T.Helper()
	b.Eventually("the load balancer is "+want, changeLimit, func() error {
		var got struct {
			LoadBalancer struct {
				Status string `json:"operating_status"`
			}
		}
		err := b.Get(b.Ctx, b.Nodes[0], balancerAPI+"/"+b.balancer.ID, &got)
		if err == nil && got.LoadBalancer.Status != want {
			err = fmt.Errorf("it is %s", got.LoadBalancer.Status)
		}
		return err
	})
}

// dial connects from the outside to the floating IP.
func (b *balancerTest) dial(port int) (conn net.Conn, err error) {
	dialer := net.Dialer{Timeout: 5 * time.Second, LocalAddr: &net.TCPAddr{IP: net.ParseIP(lab.FarAddress)}}
	err = b.Lab.Outside().Do(func() error {
		conn, err = dialer.Dial("tcp", net.JoinHostPort(b.floating.Floating, strconv.Itoa(port)))
		return err
	})
	return conn, err
}

// awaitMembers waits until four connections in a row reach the named members.
func (b *balancerTest) awaitMembers(want string) {
	b.T.Helper()
	b.Eventually("connections reach "+want, changeLimit, func() error {
		var names []string
		for range 4 {
			conn, err := b.dial(namePort)
			if err != nil {
				return err
			}
			b.Must(conn.SetDeadline(time.Now().Add(10 * time.Second)))
			name, _ := io.ReadAll(conn) // a missing name shows the failure
			conn.Close()
			names = append(names, fmt.Sprintf("%.3s", name))
		}
		if slices.Sort(names); strings.Join(names, " ") != want {
			return fmt.Errorf("they reach %q", names)
		}
		return nil
	})
}

func (v *server) passHealthChecks() {
	v.Command(fmt.Sprintf("nc -ll -p %d -e true >/dev/null 2>&1 & echo $! >/tmp/health.pid", healthPort))
}

func (b *balancerTest) spreads() {
	b.awaitStatus("ERROR")
	b.one.passHealthChecks()
	b.two.passHealthChecks()
	b.awaitStatus("ONLINE")
	b.awaitMembers("one one two two")
	for _, v := range []*server{b.one, b.two} {
		v.finds(b.balancer.Address, v.Name)
		v.finds(b.floating.Floating, v.Name)
	}
}

// byCommands uses a second load balancer. admin is the node that has the administrator's credentials.
func (b *balancerTest) byCommands(admin *cloud.Node, n harness.Network) {
	run := func(format string, args ...any) string {
		return strings.TrimSpace(b.Kilonova(admin, strings.Fields(fmt.Sprintf(format, args...))...))
	}
	second := *b
	create := func(port int) {
		run("load-balancer create shop --subnet %s --address 10.0.1.200 --port %d --member-port %d --member one --member two", n.Subnet, port, namePort)
		var floating struct{ Address string }
		b.Must(json.Unmarshal([]byte(run("floating-ip create %s --load-balancer shop -o json", b.lan.ID)), &floating))
		second.floating.Floating = floating.Address
	}
	create(8000)
	run("load-balancer add-listener shop --port %d --member one", namePort)
	run("load-balancer remove-listener shop --port 8000")
	second.awaitMembers("one one one one")
	run("load-balancer add-member shop two")
	second.awaitMembers("one one two two")
	run("load-balancer remove-member shop one")
	second.awaitMembers("two two two two")
	run("load-balancer delete shop")

	// The router and the guests still know the address by the deleted load balancer's MAC.
	create(namePort)
	began := time.Now()
	second.awaitMembers("one one two two")
	b.one.finds("10.0.1.200", "two")
	b.T.Logf("a new load balancer at the same address served after %s", time.Since(began).Round(100*time.Millisecond))
	run("load-balancer delete shop")
}

func (b *balancerTest) failure() {
	b.two.Command("kill $(cat /tmp/health.pid)")
	b.awaitStatus("DEGRADED")
	b.awaitMembers("one one one one")
}

func (b *balancerTest) restart() {
	conn, err := b.dial(echoPort)
	b.Must(err)
	defer conn.Close()
	b.Must(echo(conn, strings.Repeat("full-sized packets ", 3000)))
	b.Must(b.home.Daemon.Kill())
	b.Must(echo(conn, "without a daemon"))
	b.awaitMembers("one one one one")
	b.Must(b.home.StartDaemon())
	b.Must(b.home.WaitReady(b.Ctx))
	b.two.passHealthChecks()
	b.awaitStatus("ONLINE")
	b.awaitMembers("one one two two")
	b.Must(echo(conn, "with a new daemon"))
}

func (b *balancerTest) failover() {
	began := time.Now()
	b.Must(b.home.Host.PowerCut())
	b.awaitHost(b.home)
	b.awaitMembers("one one two two")
	b.T.Logf("the load balancer was back after %s", time.Since(began).Round(time.Second))
	b.two.finds(b.balancer.Address, "one")
}

func (b *balancerTest) remove() {
	b.Must(b.Do(b.Ctx, b.Nodes[0], cloud.Request{Method: http.MethodDelete, Path: balancerAPI + "/" + b.balancer.ID + "?cascade=true"}, nil, http.StatusNoContent))
	var got struct {
		FloatingIP struct {
			Port string `json:"port_id"`
		}
	}
	if b.Must(b.Get(b.Ctx, b.Nodes[0], harness.NetworkAPI+"floatingips/"+b.floating.ID, &got)); got.FloatingIP.Port != "" {
		b.T.Errorf("the floating IP still has the port %s", got.FloatingIP.Port)
	}
	b.Eventually("its namespace is gone", changeLimit, func() error {
		if slices.ContainsFunc(b.Nodes[:2], b.runsOn) {
			return fmt.Errorf("a host still has it")
		}
		return nil
	})
}
