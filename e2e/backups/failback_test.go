package backups

import (
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

const octavia = "/load-balancer/v2/lbaas/"

// entrances are the ways from the outside to the writer's ports 7001 to 7003.
type entrances struct {
	forwarding, balancing string // floating IPs
	office                string // the address group that may reach port 7001
	second                string // the path of the forwarding to port 7002
	listener              string // of the load balancer's port 81
}

// A project with port forwardings and a load balancer moves to the second site. There an address leaves
// an address group, and a forwarding and a listener are deleted. After the failback, real packets get
// through what was left open, and through none of the three.
func TestStandby_FailbackKeepsClosedWhatWasClosed(t *testing.T) {
	t.Parallel()
	first, second := newSites(t)
	bootWriter(first)
	e := first.openEntrances()
	first.checkEntrances(e, true)
	createStandby(first, second, first.save())
	first.read(second)

	second.command("switch", second.project, "--from", first.name)
	second.checkRunsAlone(first)
	second.checkEntrances(e, true)
	second.send(http.MethodPut, harness.NetworkAPI+"address-groups/"+e.office+"/remove_addresses", harness.Object{"addresses": []string{lab.FarAddress + "/32"}}, nil)
	second.send(http.MethodDelete, e.second, nil, nil)
	second.send(http.MethodDelete, octavia+"listeners/"+e.listener, nil, nil)
	second.checkEntrances(e, false)

	first.awaitCopy(nil)
	first.command("switch", first.project, "--from", second.name)
	first.checkRunsAlone(second)
	first.checkEntrances(e, false)
}

func (s *site) send(method, path string, body, into any) {
	s.T.Helper()
	s.Must(s.Do(s.Ctx, s.Via, cloud.Request{Method: method, Path: path, Body: body}, into, http.StatusOK, http.StatusCreated, http.StatusNoContent))
}

func (s *site) openEntrances() (e entrances) {
	var made struct {
		Group      struct{ ID string } `json:"address_group"`
		Forwarding struct{ ID string } `json:"port_forwarding"`
		Balancer   struct {
			ID   string
			Port string `json:"vip_port_id"`
		} `json:"loadbalancer"`
		Pool, Listener struct{ ID string }
	}
	find := func(collection, key, query string) string {
		var lists map[string][]struct{ ID string }
		s.send(http.MethodGet, harness.NetworkAPI+collection+"?"+query, nil, &lists)
		return lists[key][0].ID
	}
	create := func(path, key string, fields harness.Object) {
		s.send(http.MethodPost, path, harness.Object{key: fields}, &made)
	}
	port, group := s.PortsOf(s.ID)[0], find("security-groups", "security_groups", "name=ping")
	create(harness.NetworkAPI+"address-groups", "address_group", harness.Object{"name": "office", "addresses": []string{lab.FarAddress + "/32", "10.9.0.200/32"}})
	e.office = made.Group.ID
	restricted := harness.TCPRule(7001)
	restricted["remote_address_group_id"] = e.office
	for _, rule := range []harness.Object{restricted, harness.TCPRule(7002), harness.TCPRule(7003)} {
		s.Admit(group, rule)
	}

	e.forwarding = find("floatingips", "floatingips", "port_id="+port.ID)
	floating, address := harness.NetworkAPI+"floatingips/"+e.forwarding, port.FixedIPs[0].Address
	s.send(http.MethodPut, floating, harness.Object{"floatingip": harness.Object{"port_id": nil}}, nil)
	for _, number := range []int{7001, 7003, 7002} {
		create(floating+"/port_forwardings", "port_forwarding", harness.Object{
			"protocol": "tcp", "external_port": number, "internal_port": number, "internal_port_id": port.ID, "internal_ip_address": address,
		})
	}
	e.second = floating + "/port_forwardings/" + made.Forwarding.ID

	subnet := find("subnets", "subnets", "name=inside")
	create(octavia+"loadbalancers", "loadbalancer", harness.Object{"name": "front", "vip_subnet_id": subnet})
	create(octavia+"pools", "pool", harness.Object{"loadbalancer_id": made.Balancer.ID, "protocol": "TCP", "lb_algorithm": "ROUND_ROBIN"})
	create(octavia+"pools/"+made.Pool.ID+"/members", "member", harness.Object{"address": address, "protocol_port": 7003, "subnet_id": subnet})
	for _, number := range []int{80, 81} {
		create(octavia+"listeners", "listener", harness.Object{
			"loadbalancer_id": made.Balancer.ID, "protocol": "TCP", "protocol_port": number, "default_pool_id": made.Pool.ID,
		})
	}
	e.listener, e.balancing = made.Listener.ID, s.NewFloatingIP(s.outside, made.Balancer.Port).ID
	return e
}

// checkEntrances waits until the two entrances that always stay open lead to the guest. The other three
// must then be all open, or all closed.
func (s *site) checkEntrances(e entrances, open bool) {
	s.T.Helper()
	s.Command("for p in 7001 7002 7003; do (nc -ll -p $p -e cat >/dev/null 2>&1 &); done")
	expect := func(floating string, port int, open bool) {
		s.T.Helper()
		var res struct{ FloatingIP harness.NetworkResource }
		s.send(http.MethodGet, harness.NetworkAPI+"floatingips/"+floating, nil, &res)
		address := fmt.Sprint(res.FloatingIP.Floating, ":", port)
		s.Eventually(fmt.Sprintf("%s at the %s site is open: %t", address, s.name, open), 2*time.Minute, func() error {
			if err := s.echo(address); (err == nil) != open {
				return fmt.Errorf("a connection gives %v", err)
			}
			return nil
		})
	}
	expect(e.forwarding, 7003, true)
	expect(e.balancing, 80, true)
	expect(e.forwarding, 7001, open)
	expect(e.forwarding, 7002, open)
	expect(e.balancing, 81, open)
}

// echo sends a byte from the outside, and reads it back.
func (s *site) echo(address string) error {
	const limit = 10 * time.Second
	conn, err := s.Lab.Outside().Dial(address, limit)
	if err != nil {
		return err
	}
	defer conn.Close()
	s.Must(conn.SetDeadline(time.Now().Add(limit)))
	if _, err := conn.Write([]byte{'x'}); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, []byte{0})
	return err
}
