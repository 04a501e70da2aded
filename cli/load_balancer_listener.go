package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/usertext"
)

// listenerFlags describe a listener with its own pool, members and health monitor.
type listenerFlags struct {
	port, memberPort               int
	protocol, algorithm, monitor   string
	urlPath, proxyProtocol, sticky string
	certificate, key               string // files
	members, allowed               []string

	memberPorts []int // of the members that listener has resolved
}

func (q *listenerFlags) add(f *cloudFlags, cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.IntVar(&q.port, "port", 0, "port to listen on")
	fl.StringVar(&q.protocol, "protocol", "tcp", "tcp, udp, http, https (passed through) or terminated-https")
	fl.StringArrayVar(&q.members, "member", nil, "server, ADDRESS or ADDRESS:PORT to send traffic to; may be given more than once")
	fl.IntVar(&q.memberPort, "member-port", 0, "port of the members (default: the same as --port)")
	fl.StringVar(&q.algorithm, "algorithm", "round-robin", "round-robin, least-connections, source-ip or source-ip-port")
	fl.StringVar(&q.monitor, "monitor", "", "health check: tcp, udp-connect, http, https, tls-hello, ping or none (default: by --protocol and --url-path)")
	fl.StringVar(&q.urlPath, "url-path", "", "path that an http or https check requests (default: /)")
	fl.StringArrayVar(&q.allowed, "allow", nil, "accept only clients in this CIDR range; may be given more than once")
	fl.StringVar(&q.proxyProtocol, "proxy-protocol", "", "tell members the client's address with the PROXY protocol: v1 or v2")
	fl.StringVar(&q.sticky, "sticky", "", "send a client to the same member again: cookie or source-ip")
	fl.StringVar(&q.certificate, "certificate", "", "PEM, DER, PKCS #7 or PKCS #12 file with the certificate chain, for terminated-https")
	fl.StringVar(&q.key, "key", "", "PEM or DER file with its private key (default: the same file)")
	required(cmd, "port")
	choices(cmd, "protocol", "tcp", "udp", "http", "https", "terminated-https")
	choices(cmd, "proxy-protocol", "v1", "v2")
	choices(cmd, "sticky", "cookie", "source-ip")
	choices(cmd, "algorithm", "round-robin", "least-connections", "source-ip", "source-ip-port")
	choices(cmd, "monitor", "tcp", "udp-connect", "http", "https", "tls-hello", "ping", "none")
	f.completeFlags(cmd, map[string]string{"member": "SERVER"})
}

// listener returns the body of a listener that contains its pool, so that one request creates everything.
func (q *listenerFlags) listener(ctx context.Context, c *cloud, b loadBalancer) (attributes, error) {
	protocol, name := octaviaWord(q.protocol), fmt.Sprintf("%s-%d", b.Name, q.port)
	members := []attributes{}
	for _, arg := range splitLists(q.members, memberAddress) {
		m, err := c.memberFor(ctx, b, arg)
		if err != nil {
			return nil, err
		}
		port := cmp.Or(m.Port, q.memberPort, q.port)
		members, q.memberPorts = append(members, m.request(port)), append(q.memberPorts, port)
	}
	pool := attributes{"name": name, "protocol": protocol, "members": members, "lb_algorithm": octaviaWord(q.algorithm)}
	check := map[bool]string{true: "UDP-CONNECT", false: "TCP"}[protocol == "UDP"]
	monitor := attributes{"delay": 5, "timeout": 3, "max_retries": 1, "max_retries_down": 3}
	if q.urlPath != "" {
		if protocol == "UDP" && q.monitor == "" {
			return nil, usagef("with --protocol udp, --url-path needs --monitor http or https, and members that also listen on TCP")
		}
		check, monitor["url_path"] = "HTTP", q.urlPath
		if protocol == "HTTPS" || protocol == "TCP" && slices.Equal(q.usedPorts(), []int{443}) {
			check = "HTTPS"
		}
	}
	if monitor["type"] = cmp.Or(strings.ToUpper(q.monitor), check); monitor["type"] != "NONE" {
		pool["healthmonitor"] = monitor
	} else if q.urlPath != "" {
		return nil, usagef("--url-path cannot be used with --monitor none")
	}
	listener := attributes{"name": name, "protocol": protocol, "protocol_port": q.port, "default_pool": pool}
	if q.allowed != nil {
		listener["allowed_cidrs"] = namesOf(splitLists(q.allowed, usertext.Prefix), usertext.Canonical(usertext.Prefix))
	}
	return listener, q.addProxyOptions(listener, pool)
}

// octaviaWord turns a flag's value, such as round-robin, into the API's.
func octaviaWord(text string) string { return strings.ToUpper(strings.ReplaceAll(text, "-", "_")) }

// transportOf returns the protocol of security groups for that of a listener.
func transportOf(protocol string) string {
	if strings.EqualFold(protocol, "udp") {
		return "udp"
	}
	return "tcp"
}

// addProxyOptions adds what only HAProxy does. HTTP listeners always add the X-Forwarded headers.
func (q *listenerFlags) addProxyOptions(listener, pool attributes) error {
	terminates := listener["protocol"] == "TERMINATED_HTTPS"
	if terminates != (q.certificate != "") || q.key != "" && !terminates {
		return usagef("--protocol terminated-https needs --certificate, and no other protocol takes --certificate or --key")
	}
	if terminates || listener["protocol"] == "HTTP" {
		pool["protocol"], listener["insert_headers"] = "HTTP", attributes{"X-Forwarded-For": "true", "X-Forwarded-Proto": "true"}
	}
	if q.proxyProtocol != "" {
		pool["protocol"] = map[string]string{"V1": "PROXY", "V2": "PROXYV2"}[octaviaWord(q.proxyProtocol)]
	}
	if q.sticky != "" {
		pool["session_persistence"] = attributes{"type": strings.Replace(octaviaWord(q.sticky), "COOKIE", "HTTP_COOKIE", 1)}
	}
	return nil
}

// usedPorts returns the ports on which the members get traffic.
func (q *listenerFlags) usedPorts() []int {
	if len(q.memberPorts) == 0 {
		return []int{cmp.Or(q.memberPort, q.port)}
	}
	return slices.Compact(slices.Sorted(slices.Values(q.memberPorts)))
}

// sayWhatToAllow names the rules without which the members' security groups drop the traffic.
func (q *listenerFlags) sayWhatToAllow(c *cloud, b loadBalancer) {
	for _, port := range q.usedPorts() {
		c.out.say("The members' security group must admit it: kilonova security-group rule add GROUP --protocol %s --port %d --remote %s",
			transportOf(q.protocol), port, b.Address)
	}
}

func newBalancerCreateCommand(f *cloudFlags) *cobra.Command {
	var q listenerFlags
	var subnet, address string
	cmd := f.command("create NAME --subnet SUBNET --port PORT", "Create a load balancer with its first listener", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			ctx := cmd.Context()
			s, err := subnetResource.find(ctx, c, subnet)
			if err != nil {
				return err
			}
			// The range stands in for the address, of which only the IP version counts.
			listener, err := q.listener(ctx, c, loadBalancer{Name: args[0], Subnet: s.ID, Network: s.NetworkID, Address: s.CIDR})
			if err != nil {
				return err
			}
			a := givenTexts(cmd, "description")
			a["name"], a["vip_subnet_id"], a["listeners"] = args[0], s.ID, []attributes{listener}
			if address != "" {
				a["vip_address"] = address
			}
			var b loadBalancer
			if err := c.withCertificate(ctx, q.certificate, q.key, listener, func() (err error) {
				b, err = balancerResource.send(ctx, c, http.MethodPost, balancerResource.path, a)
				return err
			}); err != nil {
				return doing("create load balancer "+args[0], err)
			}
			c.out.say("Created load balancer %s at %s.", balancerResource.label(b), b.Address)
			q.sayWhatToAllow(c, b)
			return showBalancer(ctx, c, b, nil)
		})
	cmd.Long = `Creates a load balancer that spreads the connections or HTTP requests of one port over its members.
With http and terminated-https, members get the headers X-Forwarded-For and X-Forwarded-Proto.
Members are checked every 5 s, and get no traffic after three failed checks.`
	cmd.Example = `  kilonova load-balancer create web --subnet private --port 80 --member web-1 --member web-2 --url-path /healthz
  kilonova floating-ip create public --load-balancer web`
	cmd.Flags().StringVar(&subnet, "subnet", "", "subnet of the load balancer's address, by name or ID")
	cmd.Flags().StringVar(&address, "address", "", "the load balancer's address (default: a free one)")
	cmd.Flags().String("description", "", "description of the load balancer")
	q.add(f, cmd)
	required(cmd, "subnet")
	f.completeFlags(cmd, map[string]string{"subnet": "SUBNET"})
	return cmd
}

func newAddListenerCommand(f *cloudFlags) *cobra.Command {
	var q listenerFlags
	cmd := balancerResource.command(f, "add-listener BALANCER", "Balance another port", func(ctx context.Context, c *cloud, b loadBalancer, _ []string) error {
		listener, err := q.listener(ctx, c, b)
		if err != nil {
			return err
		}
		listener["loadbalancer_id"] = b.ID
		if err := c.withCertificate(ctx, q.certificate, q.key, listener, func() error {
			return c.lbaas(ctx, http.MethodPost, "listeners", attributes{"listener": listener}, "", nil)
		}); err != nil {
			return doing("add a listener to load balancer "+b.Name, err)
		}
		c.out.say("Load balancer %s now listens on port %d.", b.Name, q.port)
		q.sayWhatToAllow(c, b)
		return nil
	})
	cmd.Example = `  kilonova load-balancer add-listener web --port 443 --member-port 8443 --member web-1 --member web-2`
	q.add(f, cmd)
	return cmd
}

// listenerChoice selects listeners. Without flags it selects all.
type listenerChoice struct {
	port     int
	protocol string
}

func (q *listenerChoice) add(cmd *cobra.Command, usage string) {
	cmd.Flags().IntVar(&q.port, "port", 0, usage)
	cmd.Flags().StringVar(&q.protocol, "protocol", "", "tcp or udp, if both use that port")
	choices(cmd, "protocol", "tcp", "udp")
}

func (q *listenerChoice) of(b loadBalancer, all []balancerListener) ([]balancerListener, error) {
	chosen := slices.DeleteFunc(slices.Clone(all), func(l balancerListener) bool {
		return q.port != 0 && l.Port != q.port || q.protocol != "" && transportOf(l.Protocol) != transportOf(q.protocol)
	})
	if len(chosen) == 0 {
		return nil, fmt.Errorf("load balancer %s has no such listener: it has %s", b.Name, cmp.Or(strings.Join(namesOf(all, balancerListener.String), ", "), "none"))
	}
	return chosen, nil
}

func newRemoveListenerCommand(f *cloudFlags) *cobra.Command {
	var q listenerChoice
	cmd := balancerResource.command(f, "remove-listener BALANCER", "Stop balancing a port", func(ctx context.Context, c *cloud, b loadBalancer, _ []string) error {
		all, err := c.listenersOf(ctx, b)
		if err != nil {
			return err
		}
		chosen, err := q.of(b, all)
		if err != nil {
			return err
		}
		if q.port == 0 || len(chosen) > 1 {
			return usagef("choose one of %s with --port and --protocol", strings.Join(namesOf(chosen, balancerListener.String), ", "))
		}
		gone := chosen[0]
		if err := c.lbaas(ctx, http.MethodDelete, "listeners/"+gone.ID, nil, "", nil); err != nil {
			return doing("remove listener "+gone.String(), err)
		}
		c.out.say("Load balancer %s no longer listens on %s.", b.Name, gone)
		if len(gone.Pools) == 0 || slices.ContainsFunc(all, func(l balancerListener) bool {
			return l.ID != gone.ID && slices.Contains(l.used, gone.Pools[0].ID)
		}) {
			return nil
		}
		return doing("remove the listener's pool", c.lbaas(ctx, http.MethodDelete, "pools/"+gone.Pools[0].ID, nil, "", nil))
	})
	cmd.Long = "Removes a listener, and its pool unless another listener uses that."
	q.add(cmd, "port of the listener")
	required(cmd, "port")
	return cmd
}
