package cli

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

func TestCLI_LoadBalancerThroughItsLife(t *testing.T) {
	testenv.Slow(t)
	c := startNode(t)
	c.furnish()
	c.must("network create public --physical lan --vlan 7 --external")
	c.must("subnet create public --network public --range 198.51.100.0/24")
	c.must("network create private --private")
	c.must("subnet create private --network private --range 10.10.0.0/24")
	c.must("router create edge --external-gateway public")
	c.must("router add-subnet edge private")
	c.must("server create web --image debian --flavor small --network private --count 2 --wait")
	members := func() string {
		return strings.Join(strings.Fields(strings.SplitN(c.must("load-balancer show shop"), "MONITOR\n", 2)[1]), " ")
	}
	c.fails("url_path", "load-balancer create shop --subnet private --port 80 --monitor tcp --url-path /")
	c.fails("there is no server", "load-balancer create shop --subnet private --port 80 --member nobody")
	c.contains(c.notes("load-balancer create shop --subnet private --address 10.10.0.200 --port 80 --member-port 8080 --member web-1 --url-path /healthz"),
		"Created load balancer shop at 10.10.0.200.", "--port 8080 --remote 10.10.0.200")
	c.must("load-balancer add-listener shop --port 80 --protocol udp --monitor none --allow 10.0.0.0/8")
	c.contains(members(), "TCP 80 web-1 10.10.0.", " 8080 ", "HTTP", "UDP 80 no members")
	c.contains(c.notes("load-balancer add-member shop web-2 10.10.0.99"), "TCP 80 of load balancer shop now sends traffic to port 8080 of web-2", "UDP 80 of load balancer shop now sends traffic to port 80 of 10.10.0.99")
	c.must("server delete web-1 --wait")
	if got := members(); strings.Contains(got, "web-1") {
		t.Errorf("a deleted server is still a member: %s", got)
	}
	c.must("load-balancer remove-member shop 10.10.0.99")
	c.fails("is not a member", "load-balancer remove-member shop web-1")
	c.must("load-balancer set-member shop web-2 --weight 0 --protocol tcp")
	c.fails("choose one of", "load-balancer remove-listener shop --port 80")
	c.must("load-balancer remove-listener shop --port 80 --protocol udp")
	if got := members(); strings.Count(got, "10.10.0.") != 1 || !strings.HasPrefix(got, "TCP 80 web-2") {
		t.Errorf("members: %s", got)
	}
	address := c.one("floating-ip create public --load-balancer shop")["address"].(string)
	c.has(c.one("lb show shop"), "floating_ips", "["+address+"]")
	c.must("load-balancer delete shop")
	if got := c.names("load-balancer list"); got != "" {
		t.Errorf("load balancers that stay: %s", got)
	}
}
