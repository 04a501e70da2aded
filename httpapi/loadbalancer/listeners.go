package loadbalancer

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Octavia's defaults.
const (
	defaultDataTimeoutMillis    = 50_000
	defaultConnectTimeoutMillis = 5000
)

var listenerProtocols = []string{
	cluster.BalanceTCP, cluster.BalanceUDP, cluster.BalanceHTTP, cluster.BalanceHTTPS, cluster.BalanceTerminatedHTTPS,
}

var listeners = &kind{
	title: "Listener", name: "listener",
	has:    func(_ *call, b *cluster.LoadBalancer, id string) bool { return second(b.Listener(id)) },
	render: func(t tree, id string) object { return t.listener(first(t.Listener(id))) },
	all: func(_ *call, t tree) []entry {
		return entriesOf(t, t.Listeners, func(x *cluster.BalancerListener) *cluster.BalancerPart { return &x.BalancerPart })
	},
}

func (t tree) listener(l cluster.BalancerListener) object {
	headers := map[string]string{}
	maps.Copy(headers, l.Headers)
	return withTLS(l.TLS, withUnusedTLS(l.UnusedTLS, t.common(l.ID, l.BalancerAttributes, t.listenerStatus(l), object{
		"description": l.Description, "loadbalancers": []object{{"id": t.ID}}, "default_pool_id": orNull(l.Pool),
		"protocol": l.Protocol, "protocol_port": l.Port, "connection_limit": l.ConnectionLimit, "allowed_cidrs": l.Allowed,
		"timeout_client_data": l.ClientTimeoutMillis, "timeout_member_data": l.MemberTimeoutMillis,
		"timeout_member_connect": l.ConnectTimeoutMillis, "timeout_tcp_inspect": l.InspectTimeoutMillis,
		"l7policies":     renderAll(slices.Collect(t.PoliciesOf(l.ID)), func(p cluster.BalancerPolicy) object { return object{"id": p.ID} }),
		"insert_headers": headers, "sni_container_refs": []object{},
		"default_tls_container_ref": nil, "client_ca_tls_container_ref": nil, "client_crl_container_ref": nil,
		"client_authentication": "NONE", "tls_ciphers": nil, "tls_versions": nil, "alpn_protocols": nil,
	})))
}

// readListener reads the attributes that an update can change.
func (c *call) readListener(in *input, b *cluster.LoadBalancer, l *cluster.BalancerListener) {
	in.common(&l.BalancerAttributes)
	read(in, "description", &l.Description)
	read(in, "default_pool_id", &l.Pool)
	in.number("protocol_port", &l.Port, 0)
	in.number("connection_limit", &l.ConnectionLimit, -1)
	in.number("timeout_client_data", &l.ClientTimeoutMillis, defaultDataTimeoutMillis)
	in.number("timeout_member_data", &l.MemberTimeoutMillis, defaultDataTimeoutMillis)
	in.number("timeout_member_connect", &l.ConnectTimeoutMillis, defaultConnectTimeoutMillis)
	in.number("timeout_tcp_inspect", &l.InspectTimeoutMillis, 0)
	if read(in, "allowed_cidrs", &l.Allowed) {
		for i, text := range l.Allowed {
			p, err := usertext.Prefix(text)
			if err != nil {
				in.rejectAddress("allowed_cidrs", text, "Value should be IPv4 or IPv6 CIDR format.")
			}
			l.Allowed[i] = p.Masked().String()
		}
	}
	if read(in, "insert_headers", &l.Headers) {
		for name := range l.Headers {
			if strings.HasPrefix(name, "X-SSL-") && l.Inserts(name) {
				in.fail(unsupported("the X-SSL headers in insert_headers"))
			}
		}
	}
	c.readTLS(in, b, l)
	in.refuse("l7policies", "client_ca_tls_container_ref", "client_crl_container_ref",
		"client_authentication", "hsts_max_age", "hsts_include_subdomains", "hsts_preload")
}

// addListener reads a new listener of b, with its default pool if that is nested, into put.
func (c *call) addListener(in *input, b *cluster.LoadBalancer, put *cluster.BalancerParts) {
	l := cluster.BalancerListener{
		BalancerPart: in.newPart(), ConnectionLimit: -1, ConnectTimeoutMillis: defaultConnectTimeoutMillis,
		ClientTimeoutMillis: defaultDataTimeoutMillis, MemberTimeoutMillis: defaultDataTimeoutMillis,
	}
	in.require("protocol", "protocol_port")
	in.choice("protocol", &l.Protocol, listenerProtocols, "SCTP", "PROMETHEUS")
	var nested string
	in.child("default_pool", func(in *input) {
		nested = c.nestedPool(in, b, put)
	})
	in.each("l7policies", func(in *input) { c.addPolicy(in, b, l.ID, put) })
	if c.readListener(in, b, &l); l.Pool != "" && nested != "" {
		in.fail(invalid("A listener has either default_pool or default_pool_id."))
	}
	l.Pool = cmp.Or(l.Pool, nested)
	put.Listeners = append(put.Listeners, l)
}

// nestedPool returns the ID of a pool inside a listener or a policy. A pool that has only a name
// refers to one that the request defines elsewhere.
func (c *call) nestedPool(in *input, b *cluster.LoadBalancer, put *cluster.BalancerParts) string {
	if in.has("protocol") || in.has("lb_algorithm") {
		return c.addPool(in, b, put)
	}
	var name string
	read(in, "name", &name)
	if i := slices.IndexFunc(put.Pools, func(p cluster.BalancerPool) bool { return p.Name == name }); i >= 0 {
		return put.Pools[i].ID
	}
	in.fail(cluster.Errorf(cluster.Invalid, "Missing details for Pool object: %.64s", name))
	return ""
}

func createListener(c *call) (object, error) {
	return listeners.create(c, func(in *input, put *cluster.BalancerParts) (*cluster.LoadBalancer, error) {
		var id string
		in.require("loadbalancer_id")
		read(in, "loadbalancer_id", &id)
		b, err := balancers.find(c, id)
		if err == nil {
			c.addListener(in, b, put)
		}
		return b, err
	})
}

func updateListener(c *call) (object, error) {
	return listeners.update(c, func(in *input, b *cluster.LoadBalancer, op *cluster.ChangeLoadBalancer) {
		l, _ := b.Listener(c.param("id"))
		c.readListener(in, b, &l)
		op.Put.Listeners = append(op.Put.Listeners, l)
	})
}
