package cli

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// loadBalancer is a load balancer of Octavia's API.
type loadBalancer struct {
	ID, Name, Description string
	Project               string `json:"project_id"`
	Status                string `json:"operating_status"`
	Address               string `json:"vip_address"`
	Subnet                string `json:"vip_subnet_id"`
	Network               string `json:"vip_network_id"`
	Port                  string `json:"vip_port_id"`
	Fault                 string
}

var balancerResource = resource[loadBalancer]{
	kind: "load-balancer", noun: "load balancer", arg: "BALANCER",
	service: (*cloud).LoadBalancing, key: "loadbalancer", path: "lbaas/loadbalancers",
	named:   func(b loadBalancer) named { return named{b.ID, b.Name} },
	project: func(b loadBalancer) string { return b.Project },
	columns: []column[loadBalancer]{
		{"ID", "id", func(b loadBalancer) any { return b.ID }},
		{"Name", "name", func(b loadBalancer) any { return b.Name }},
		{"Status", "status", func(b loadBalancer) any { return b.Status }},
		{"Address", "address", func(b loadBalancer) any { return b.Address }},
		{"Subnet", "subnet", func(b loadBalancer) any { return b.Subnet }},
	},
	details: []column[loadBalancer]{
		{"Port", "port", func(b loadBalancer) any { return b.Port }},
		{"Project", "project", func(b loadBalancer) any { return b.Project }},
		{"Description", "description", func(b loadBalancer) any { return b.Description }},
		{"Fault", "fault", func(b loadBalancer) any { return b.Fault }},
	},
}

// lbaas sends a request to a path below Octavia's /lbaas.
func (c *cloud) lbaas(ctx context.Context, method, path string, body any, key string, result any) error {
	return c.LoadBalancing().Call(ctx, method, "lbaas/"+path, body, key, result)
}

// balancerListener is a listener in Octavia's status tree. Pools has only its default pool.
type balancerListener struct {
	ID       string         `json:"id"`
	Protocol string         `json:"protocol"`
	Port     int            `json:"protocol_port"`
	Status   string         `json:"operating_status"`
	Pools    []balancerPool `json:"pools"`
	Default  string         `json:"default_pool_id,omitempty"`

	Certificates []struct {
		Names   []string  `json:"names"`
		Expires time.Time `json:"expires"`
	} `json:"kilonova:certificates,omitempty"`

	used []string // the IDs of all its pools, also of those that only its L7 policies use
}

type balancerPool struct {
	ID      string           `json:"id"`
	Members []balancerMember `json:"members"`
	Monitor struct {
		Type string `json:"type,omitempty"`
	} `json:"healthmonitor"`
}

type balancerMember struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Address string `json:"address"`
	Port    int    `json:"protocol_port"`
	Status  string `json:"operating_status"`
	Server  string `json:"kilonova:server_id,omitempty"`
}

func (l balancerListener) String() string { return fmt.Sprintf("%s %d", l.Protocol, l.Port) }

// listenersOf returns a load balancer's listeners with their pools and members, by port.
func (c *cloud) listenersOf(ctx context.Context, b loadBalancer) ([]balancerListener, error) {
	var tree struct {
		LoadBalancer struct{ Listeners []balancerListener }
	}
	if err := c.lbaas(ctx, http.MethodGet, "loadbalancers/"+b.ID+"/status", nil, "statuses", &tree); err != nil {
		return nil, doing("get the status of load balancer "+b.Name, err)
	}
	var all []balancerListener // The tree lacks their ports.
	if err := c.lbaas(ctx, http.MethodGet, "listeners?loadbalancer_id="+b.ID, nil, "listeners", &all); err != nil {
		return nil, doing("list the listeners of load balancer "+b.Name, err)
	}
	for i := range all {
		for _, l := range tree.LoadBalancer.Listeners {
			if l.ID == all[i].ID {
				all[i].used = namesOf(l.Pools, func(p balancerPool) string { return p.ID })
				all[i].Pools = slices.DeleteFunc(l.Pools, func(p balancerPool) bool { return p.ID != all[i].Default })
			}
		}
	}
	slices.SortStableFunc(all, func(a, b balancerListener) int { return a.Port - b.Port })
	return all, nil
}

func newLoadBalancerCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "load-balancer", Aliases: []string{"loadbalancer", "lb"}, Short: "Manage load balancers"}
	f.add(cmd)
	r := balancerResource
	cmd.AddCommand(newBalancerCreateCommand(f), r.listCommand(f), newAddListenerCommand(f), newRemoveListenerCommand(f),
		newAddMemberCommand(f), newSetMemberCommand(f), newRemoveMemberCommand(f), newSetCertificateCommand(f),
		r.command(f, "stats BALANCER", "Show a load balancer's traffic since it last moved", showBalancerStats),
		r.command(f, "failover BALANCER", "Move a load balancer to another node, which ends its connections", failOverBalancer),
		r.command(f, "show BALANCER", "Show a load balancer, its listeners and the health of its members", showBalancer),
		r.commandForEach(f, "delete", "Delete load balancers with their listeners and pools", func(ctx context.Context, c *cloud, b loadBalancer, arg string) error {
			err := c.lbaas(ctx, http.MethodDelete, "loadbalancers/"+b.ID+"?cascade=true", nil, "", nil)
			return c.out.done(doing("delete load balancer "+arg, err), "Deleted load balancer %s.", r.label(b))
		}))
	return cmd
}

// memberRow is a line of "load-balancer show". A listener without members has one, too.
type memberRow struct {
	listener balancerListener
	monitor  string
	member   balancerMember
}

var memberColumns = []column[memberRow]{
	{"Listener", "listener", func(r memberRow) any { return r.listener }},
	{"Member", "member", func(r memberRow) any { return r.member.Name }},
	{"Address", "address", func(r memberRow) any { return r.member.Address }},
	{"Port", "port", func(r memberRow) any {
		if r.member.ID == "" {
			return nil
		}
		return r.member.Port
	}},
	{"Status", "status", func(r memberRow) any { return r.member.Status }},
	{"Monitor", "monitor", func(r memberRow) any { return r.monitor }},
}

func certificatesOf(listeners []balancerListener) []string {
	all := []string{}
	for _, l := range listeners {
		for _, c := range l.Certificates {
			all = append(all, fmt.Sprintf("%s on port %d until %s", strings.Join(c.Names, " "), l.Port, c.Expires.Format(time.DateOnly)))
		}
	}
	return all
}

func showBalancer(ctx context.Context, c *cloud, b loadBalancer, _ []string) error {
	listeners, err := c.listenersOf(ctx, b)
	if err != nil {
		return err
	}
	floating, err := floatingIPResource.list(ctx, c, map[string][]string{"port_id": {b.Port}})
	if err != nil {
		return err
	}
	columns := append(balancerResource.allColumns(),
		column[loadBalancer]{"Floating IP", "floating_ips", func(loadBalancer) any { return namesOf(floating, floatingIPResource.label) }},
		column[loadBalancer]{"Certificates", "certificates", func(loadBalancer) any { return certificatesOf(listeners) }},
		column[loadBalancer]{"", "listeners", func(loadBalancer) any { return listeners }})
	if err := printOne(c.out, columns, b); err != nil || c.out.json || len(listeners) == 0 {
		return err
	}
	var rows []memberRow
	for _, l := range listeners {
		before := len(rows)
		for _, pool := range l.Pools {
			for _, m := range pool.Members {
				rows = append(rows, memberRow{l, pool.Monitor.Type, m})
			}
		}
		if len(rows) == before {
			rows = append(rows, memberRow{listener: l, member: balancerMember{Status: "no members"}})
		}
	}
	fmt.Fprintln(c.out.to)
	return printList(c.out, memberColumns, rows)
}
