package services

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// The limits of forwarding one query. Resolvers also use at most three servers.
const (
	forwardTimeout = 2 * time.Second // for each forwarder
	maxForwarders  = 3
)

// DNSPort is the port of DNS servers.
const DNSPort = dnsPort

// Forward returns the answer to a query of a network's guest. Both are DNS messages. See Exchange.
type Forward func(ctx context.Context, network string, query []byte, tcp bool) ([]byte, error)

// ErrNoForwarder says that no DNS server answers for a network, so its queries are refused.
var ErrNoForwarder = errors.New("the network has no DNS server for outside names")

// ReadNameservers returns the servers that a file in the format of /etc/resolv.conf names.
func ReadNameservers(path string) ([]netip.AddrPort, error) {
	config, err := dns.ClientConfigFromFile(path)
	if err != nil {
		return nil, fmt.Errorf("read nameservers: %w", err)
	}
	var servers []netip.AddrPort
	for _, s := range config.Servers {
		if a, err := netip.ParseAddr(s); err == nil {
			servers = append(servers, netip.AddrPortFrom(a, dnsPort))
		}
	}
	return servers, nil
}

// forward returns the reply to a query for an outside name. Forwarders get a new message with the
// guest's question, and nothing else of what the guest wrote.
func (s *server) forward(g *guest, query *dns.Msg, transport string) *dns.Msg {
	reply := newReply(g.network, query, dns.RcodeServerFailure)
	select {
	case g.usage.forwarded <- struct{}{}:
		defer func() { <-g.usage.forwarded }()
	default:
		return reply
	}
	q, opt := query.Question[0], query.IsEdns0()
	upstream := new(dns.Msg).SetQuestion(q.Name, q.Qtype).SetEdns0(maxDatagramBytes, opt != nil && opt.Do())
	upstream.CheckingDisabled, upstream.AuthenticatedData = query.CheckingDisabled, query.AuthenticatedData
	answer, err := s.ask(g.network.ID, upstream, transport == "tcp")
	if errors.Is(err, ErrNoForwarder) {
		reply.Rcode = dns.RcodeRefused
	}
	if err != nil {
		s.log.Debug("failed to forward a DNS query", "port", g.ID, "err", err)
		return reply
	}
	reply.Rcode, reply.Truncated, reply.AuthenticatedData = answer.Rcode, answer.Truncated, answer.AuthenticatedData
	extra := slices.DeleteFunc(answer.Extra, func(r dns.RR) bool { return r.Header().Rrtype == dns.TypeOPT })
	reply.Answer, reply.Ns, reply.Extra = answer.Answer, answer.Ns, append(extra, reply.Extra...)
	return reply
}

func (s *server) ask(network string, query *dns.Msg, tcp bool) (*dns.Msg, error) {
	if s.cfg.Forward == nil {
		return nil, ErrNoForwarder
	}
	ctx, cancel := context.WithTimeout(s.ctx, (maxForwarders+1)*forwardTimeout)
	defer cancel()
	message, err := query.Pack()
	if err == nil {
		message, err = s.cfg.Forward(ctx, network, message, tcp)
	}
	if err != nil {
		return nil, err
	}
	answer := new(dns.Msg)
	return answer, answer.Unpack(message)
}

// Exchange sends a query from a namespace to DNS servers in turn, and returns the first answer that
// gives records or denies the name.
func Exchange(ctx context.Context, from *netns.Namespace, servers []netip.AddrPort, message []byte, tcp bool) ([]byte, error) {
	query, ok := parseQuery(message)
	if !ok || len(query.Question) != 1 {
		return nil, errors.New("the message is not a query for one name")
	}
	failure := ErrNoForwarder
	for _, server := range servers[:min(len(servers), maxForwarders)] {
		answer, err := exchange(ctx, from, query, tcp, server)
		switch {
		case err != nil:
			failure = fmt.Errorf("ask %s: %w", server, err)
		case len(answer.Question) != 1 || !strings.EqualFold(answer.Question[0].Name, query.Question[0].Name):
			failure = fmt.Errorf("%s answered another question", server)
		case answer.Rcode != dns.RcodeSuccess && answer.Rcode != dns.RcodeNameError:
			failure = fmt.Errorf("%s answered with %s", server, dns.RcodeToString[answer.Rcode])
		default:
			answer.Compress = true
			return answer.Pack()
		}
	}
	return nil, failure
}

func exchange(ctx context.Context, from *netns.Namespace, query *dns.Msg, tcp bool, server netip.AddrPort) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	transport := "udp"
	if tcp {
		transport = "tcp"
	}
	var c net.Conn
	err := from.Do(func() (err error) {
		c, err = new(net.Dialer).DialContext(ctx, transport, server.String())
		return err
	})
	if err != nil {
		return nil, err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	answer, _, err := new(dns.Client).ExchangeWithConnContext(ctx, query, &dns.Conn{Conn: c})
	return answer, err
}
