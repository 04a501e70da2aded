package importer

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/terminal"
)

// This file reads the load balancers of a project in another cloud.

// octaviaRecord has the attributes of a load balancer and of all its parts.
type octaviaRecord struct {
	neutronRecord
	Provider, Protocol, Address, Type, Action, Key, Value string
	Weight, Delay, Timeout, Position                      int
	Backup, Invert                                        bool
	Listeners, Pools, L7Policies                          []struct{ ID string }

	VIP        string   `json:"vip_address"`
	VIPPort    string   `json:"vip_port_id"`
	VIPSubnet  string   `json:"vip_subnet_id"`
	VIPNetwork string   `json:"vip_network_id"`
	VIPPolicy  string   `json:"vip_qos_policy_id"`
	MoreVIPs   []any    `json:"additional_vips"`
	VIPGroups  []string `json:"vip_sg_ids"`
	Flavor     string   `json:"flavor_id"`

	Port           int               `json:"protocol_port"`
	DefaultPool    string            `json:"default_pool_id"`
	Allowed        []string          `json:"allowed_cidrs"`
	Limit          int               `json:"connection_limit"`
	ClientTimeout  int               `json:"timeout_client_data"`
	MemberTimeout  int               `json:"timeout_member_data"`
	ConnectTimeout int               `json:"timeout_member_connect"`
	InspectTimeout int               `json:"timeout_tcp_inspect"`
	Headers        map[string]string `json:"insert_headers"`

	Algorithm   string `json:"lb_algorithm"`
	Monitor     string `json:"healthmonitor_id"`
	TLS         bool   `json:"tls_enabled"`
	Persistence struct {
		Type   string
		Cookie string `json:"cookie_name"`
	} `json:"session_persistence"`

	Subnet         cluster.SubnetID `json:"subnet_id"`
	MonitorAddress string           `json:"monitor_address"`
	MonitorPort    int              `json:"monitor_port"`

	Rise        int         `json:"max_retries"`
	Fall        int         `json:"max_retries_down"`
	Method      string      `json:"http_method"`
	Path        string      `json:"url_path"`
	Codes       string      `json:"expected_codes"`
	HTTPVersion json.Number `json:"http_version"`
	Domain      string      `json:"domain_name"`

	RedirectPool   string `json:"redirect_pool_id"`
	RedirectURL    string `json:"redirect_url"`
	RedirectPrefix string `json:"redirect_prefix"`
	RedirectCode   int    `json:"redirect_http_code"`
	Compare        string `json:"compare_type"`
}

func (o *octaviaRecord) part() cluster.BalancerPart {
	return cluster.BalancerPart{ID: o.ID, BalancerAttributes: cluster.BalancerAttributes{Name: o.Name, Description: o.Description, Down: !o.Enabled, Tags: o.sortedTags()}}
}

// balancerReader keeps its first error, after which it reads nothing.
type balancerReader struct {
	*projectReader
	b   cluster.LoadBalancer
	tls bool
	err error
}

func (r *balancerReader) get(ctx context.Context, path, key string, ids ...struct{ ID string }) (all []octaviaRecord) {
	for _, ref := range ids {
		var o octaviaRecord
		if r.err == nil && ref.ID != "" {
			r.err = r.source.LoadBalancing().Get(ctx, "lbaas/"+path+"/"+ref.ID, key, &o)
			all = append(all, o)
		}
	}
	slices.SortFunc(all, func(a, b octaviaRecord) int { return cmp.Or(a.Position-b.Position, cmp.Compare(a.ID, b.ID)) })
	return all
}

func (r *balancerReader) list(ctx context.Context, parent, key string) (all []octaviaRecord) {
	if r.err == nil {
		all, r.err = readList[octaviaRecord](ctx, r.source.LoadBalancing(), "lbaas/"+parent+"/"+key, key, nil)
	}
	slices.SortFunc(all, func(a, b octaviaRecord) int { return cmp.Compare(a.ID, b.ID) })
	return all
}

func (r *projectReader) readBalancers(ctx context.Context) error {
	if r.lacks(r.source.LoadBalancing(), "load balancer") {
		return nil
	}
	all, err := listOwn[octaviaRecord](ctx, r, r.source.LoadBalancing(), "lbaas/loadbalancers", "loadbalancers")
	for _, o := range all {
		if err != nil || r.skips("load balancer", o.Name, o.ID) {
			continue
		}
		one := &balancerReader{projectReader: r, b: cluster.LoadBalancer{
			ID: cluster.LoadBalancerID(o.ID), BalancerAttributes: o.part().BalancerAttributes, Provider: o.Provider,
			Network: cluster.NetworkID(o.VIPNetwork), Subnet: cluster.SubnetID(o.VIPSubnet), Address: o.VIP, Port: cluster.PortID(o.VIPPort),
		}}
		one.readListeners(ctx, &o)
		one.readPools(ctx, &o)
		r.ports[o.VIPPort], err = true, client.Doing("load balancer "+terminal.OneLine(o.label()), one.err)
		switch n := r.networks[o.VIPNetwork]; {
		case one.tls:
			r.refuse("load balancer", o.Name, o.ID, "needs certificates, which do not move")
		case n == nil || n.Type != cluster.NetworkVXLAN:
			r.refuse("load balancer", o.Name, o.ID, "is on a network that does not move, where it answers until it is deleted")
		default:
			err = cmp.Or(err, client.Doing("load balancer "+terminal.OneLine(o.label()), cmp.Or(one.restrict(ctx, &o), one.save(ctx))))
		}
		if o.Flavor+o.VIPPolicy != "" || len(o.MoreVIPs) > 0 {
			r.lose("The load balancer %s loses its flavor, QoS policy and further addresses.", o.label())
		}
	}
	return err
}

// save adds the load balancer to the project, with the port of its virtual IP.
func (r *balancerReader) save(ctx context.Context) error {
	var from neutronPort
	if err := r.source.Network().Get(ctx, "ports/"+string(r.b.Port), "port", &from); err != nil {
		return err
	}
	// Octavia disables the port of an amphora's address, and gives it a group of its own project.
	// Each provider names the ports that it creates after their load balancers.
	from.Groups = slices.DeleteFunc(from.Groups, func(id string) bool { return r.groups[id] == "" })
	port, err := r.savePort(ctx, from)
	port.Down, r.b.KeepPort = false, !strings.HasSuffix(from.Name, string(r.b.ID))
	r.Project.Balancers = append(r.Project.Balancers, cluster.SavedBalancer{Balancer: r.b, Port: port})
	return err
}

func (r *balancerReader) readListeners(ctx context.Context, of *octaviaRecord) {
	b := &r.b
	for _, l := range r.get(ctx, "listeners", "listener", of.Listeners...) {
		r.tls = r.tls || l.Protocol == cluster.BalanceTerminatedHTTPS
		b.Listeners = append(b.Listeners, cluster.BalancerListener{
			BalancerPart: l.part(), Protocol: l.Protocol, Port: l.Port, Pool: l.DefaultPool, Allowed: l.Allowed, ConnectionLimit: l.Limit, Headers: l.Headers,
			ClientTimeoutMillis: l.ClientTimeout, MemberTimeoutMillis: l.MemberTimeout, ConnectTimeoutMillis: l.ConnectTimeout, InspectTimeoutMillis: l.InspectTimeout,
		})
		for _, p := range r.get(ctx, "l7policies", "l7policy", l.L7Policies...) {
			b.Policies = append(b.Policies, cluster.BalancerPolicy{
				BalancerPart: p.part(), Listener: l.ID, Action: p.Action, Pool: p.RedirectPool, URL: cmp.Or(p.RedirectURL, p.RedirectPrefix), Code: p.RedirectCode,
			})
			for _, x := range r.list(ctx, "l7policies/"+p.ID, "rules") {
				b.Rules = append(b.Rules, cluster.BalancerRule{BalancerPart: x.part(), Policy: p.ID, Type: x.Type, Compare: x.Compare, Key: x.Key, Value: x.Value, Invert: x.Invert})
			}
		}
	}
}

func (r *balancerReader) readPools(ctx context.Context, of *octaviaRecord) {
	b := &r.b
	for _, p := range r.get(ctx, "pools", "pool", of.Pools...) {
		pool := cluster.BalancerPool{BalancerPart: p.part(), Protocol: p.Protocol, Algorithm: p.Algorithm, Persistent: p.Persistence.Type == "SOURCE_IP"}
		if !pool.Persistent {
			pool.Cookie, pool.CookieName = p.Persistence.Type, p.Persistence.Cookie
		}
		r.tls, b.Pools = r.tls || p.TLS, append(b.Pools, pool)
		for _, m := range r.list(ctx, "pools/"+p.ID, "members") {
			b.Members = append(b.Members, cluster.BalancerMember{
				BalancerPart: m.part(), Pool: p.ID, Address: m.Address, Port: m.Port, Subnet: m.Subnet, Weight: m.Weight, Backup: m.Backup,
				MonitorAddress: m.MonitorAddress, MonitorPort: m.MonitorPort,
			})
		}
		for _, m := range r.get(ctx, "healthmonitors", "healthmonitor", struct{ ID string }{p.Monitor}) {
			b.Monitors = append(b.Monitors, cluster.BalancerMonitor{
				BalancerPart: m.part(), Pool: p.ID, Type: m.Type, DelaySeconds: m.Delay, TimeoutSeconds: m.Timeout, Rise: m.Rise, Fall: m.Fall,
				Method: m.Method, Path: m.Path, Codes: m.Codes, HTTPVersion: string(m.HTTPVersion), Domain: m.Domain,
			})
		}
	}
}
