package services

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

// The limits of forwarding one query. Resolvers also use at most three servers.
const (
	forwardTimeout = 2 * time.Second // for each forwarder
	maxForwarders  = 3
)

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

// forward asks the forwarders in turn over "udp" or "tcp", and returns the reply for the guest. They
// get a new message with the guest's question, and nothing else of what the guest wrote.
func (s *server) forward(g *guest, query *dns.Msg, transport string) *dns.Msg {
	reply := newReply(g.network, query, dns.RcodeServerFailure)
	select {
	case g.usage.forwarded <- struct{}{}:
		defer func() { <-g.usage.forwarded }()
	default:
		return reply
	}
	var forwarders []netip.AddrPort
	if s.cfg.Forwarders != nil {
		forwarders = s.cfg.Forwarders()
	}
	q, opt := query.Question[0], query.IsEdns0()
	upstream := new(dns.Msg).SetQuestion(q.Name, q.Qtype).SetEdns0(maxDatagramBytes, opt != nil && opt.Do())
	upstream.CheckingDisabled, upstream.AuthenticatedData = query.CheckingDisabled, query.AuthenticatedData
	for _, forwarder := range forwarders[:min(len(forwarders), maxForwarders)] {
		answer, err := s.exchange(upstream, transport, forwarder)
		if err != nil {
			s.log.Debug("failed to forward a DNS query", "port", g.ID, "forwarder", forwarder, "err", err)
			continue
		}
		matches := len(answer.Question) == 1 && strings.EqualFold(answer.Question[0].Name, q.Name)
		if !matches || answer.Rcode != dns.RcodeSuccess && answer.Rcode != dns.RcodeNameError {
			continue
		}
		reply.Rcode, reply.Truncated, reply.AuthenticatedData = answer.Rcode, answer.Truncated, answer.AuthenticatedData
		extra := slices.DeleteFunc(answer.Extra, func(r dns.RR) bool { return r.Header().Rrtype == dns.TypeOPT })
		reply.Answer, reply.Ns, reply.Extra = answer.Answer, answer.Ns, append(extra, reply.Extra...)
		break
	}
	return reply
}

func (s *server) exchange(query *dns.Msg, transport string, forwarder netip.AddrPort) (*dns.Msg, error) {
	ctx, cancel := context.WithTimeout(s.ctx, forwardTimeout)
	defer cancel()
	var c net.Conn
	err := s.cfg.Dir.Host().Do(func() (err error) {
		c, err = new(net.Dialer).DialContext(ctx, transport, forwarder.String())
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
