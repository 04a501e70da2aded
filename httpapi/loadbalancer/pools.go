package loadbalancer

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

var pools = &kind{
	title: "Pool", name: "pool",
	has:    func(_ *call, b *cluster.LoadBalancer, id string) bool { return second(b.Pool(id)) },
	render: func(t tree, id string) object { return t.pool(first(t.Pool(id))) },
	all: func(_ *call, t tree) []entry {
		return entriesOf(t, t.Pools, func(x *cluster.BalancerPool) *cluster.BalancerPart { return &x.BalancerPart })
	},
}

func (t tree) pool(p cluster.BalancerPool) object {
	users := []object{}
	for _, l := range t.Listeners {
		if slices.Contains(t.PoolsOf(l), p.ID) {
			users = append(users, object{"id": l.ID})
		}
	}
	var persistence any
	if p.Persistent || p.Cookie != "" {
		persistence = object{"type": cmp.Or(p.Cookie, "SOURCE_IP"), "cookie_name": orNull(p.CookieName), "persistence_timeout": nil, "persistence_granularity": nil}
	}
	return withUnusedTLS(p.UnusedTLS, t.common(p.ID, p.BalancerAttributes, t.poolStatus(p), object{
		"description": p.Description, "loadbalancers": []object{{"id": t.ID}}, "listeners": users,
		"protocol": p.Protocol, "lb_algorithm": p.Algorithm, "session_persistence": persistence,
		"healthmonitor_id": orNull(first(t.MonitorOf(p.ID)).ID),
		"members":          renderAll(slices.Collect(t.MembersOf(p.ID)), func(m cluster.BalancerMember) object { return object{"id": m.ID} }),
		"tls_enabled":      false, "tls_container_ref": nil, "ca_tls_container_ref": nil, "crl_container_ref": nil,
		"tls_ciphers": nil, "tls_versions": nil, "alpn_protocols": nil,
	}))
}

// readPool reads the attributes that an update can change.
func readPool(in *input, p *cluster.BalancerPool) {
	in.common(&p.BalancerAttributes)
	read(in, "description", &p.Description)
	in.choice("lb_algorithm", &p.Algorithm,
		[]string{cluster.BalanceRoundRobin, cluster.BalanceSourceIP, cluster.BalanceSourceIPPort, cluster.BalanceLeastConnections})
	stored := p.CookieName
	if _, given := in.unread["session_persistence"]; given {
		p.Persistent, p.Cookie, p.CookieName = false, "", ""
	}
	in.child("session_persistence", func(in *input) {
		in.require("type")
		in.choice("type", &p.Cookie, []string{"SOURCE_IP", cluster.PersistHTTPCookie, cluster.PersistAppCookie})
		if read(in, "cookie_name", &p.CookieName); p.CookieName != stored {
			in.fail(checkCookieName(p.CookieName))
		}
		in.refuse("persistence_timeout", "persistence_granularity")
		if p.Cookie == "SOURCE_IP" {
			p.Persistent, p.Cookie = true, ""
		}
	})
	in.refuse("tls_enabled", "tls_container_ref", "ca_tls_container_ref", "crl_container_ref")
	p.UnusedTLS = readUnusedTLS(in, p.UnusedTLS)
}

// checkCookieName refuses a name that HAProxy skips, because RFC 2109 keeps it for attributes.
func checkCookieName(name string) error {
	if strings.HasPrefix(name, "$") {
		return invalid("The name of a cookie cannot begin with $, or it would never be found.")
	}
	return nil
}

// addPool reads a new pool of b, with its members and its monitor, into put. It returns its ID.
func (c *call) addPool(in *input, b *cluster.LoadBalancer, put *cluster.BalancerParts) string {
	p := cluster.BalancerPool{BalancerPart: in.newPart()}
	in.require("protocol", "lb_algorithm")
	in.choice("protocol", &p.Protocol, []string{
		cluster.BalanceTCP, cluster.BalanceUDP, cluster.BalanceHTTP, cluster.BalanceHTTPS, cluster.BalanceProxy, cluster.BalanceProxyV2,
	}, "SCTP")
	readPool(in, &p)
	in.each("members", func(in *input) { put.Members = append(put.Members, c.newMember(in, b, p.ID)) })
	in.child("healthmonitor", func(in *input) { put.Monitors = append(put.Monitors, newMonitor(in, p.ID)) })
	put.Pools = append(put.Pools, p)
	return p.ID
}

func createPool(c *call) (object, error) {
	return pools.create(c, func(in *input, put *cluster.BalancerParts) (*cluster.LoadBalancer, error) {
		var balancer, listener string
		read(in, "loadbalancer_id", &balancer)
		read(in, "listener_id", &listener)
		if balancer == "" && listener == "" {
			return nil, invalid("Must provide at least one of: loadbalancer_id, listener_id")
		}
		if listener == "" {
			b, err := balancers.find(c, balancer)
			if err == nil {
				c.addPool(in, b, put)
			}
			return b, err
		}
		b, err := listeners.find(c, listener)
		if err != nil {
			return nil, err
		}
		l, _ := b.Listener(listener)
		switch {
		case balancer != "" && balancer != string(b.ID):
			return nil, invalid("Listener %s does not belong to load balancer %.64s.", listener, balancer)
		case l.Pool != "":
			return nil, cluster.Errorf(cluster.Conflict, "This listener already has a default pool")
		}
		l.Pool = c.addPool(in, b, put)
		put.Listeners = append(put.Listeners, l)
		return b, nil
	})
}

func updatePool(c *call) (object, error) {
	return pools.update(c, func(in *input, b *cluster.LoadBalancer, op *cluster.ChangeLoadBalancer) {
		p, _ := b.Pool(c.param("id"))
		readPool(in, &p)
		op.Put.Pools = append(op.Put.Pools, p)
	})
}
