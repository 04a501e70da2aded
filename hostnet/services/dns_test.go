package services

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/miekg/dns"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// summary returns the code of a reply and the data of its answers.
func summary(reply *dns.Msg) string {
	if reply == nil {
		return "forwarded"
	}
	text := dns.RcodeToString[reply.Rcode]
	for _, r := range reply.Answer {
		text += " " + strings.TrimPrefix(r.String(), r.Header().String())
	}
	return text
}

func query(t *testing.T, ns *netns.Namespace, transport string, server netip.Addr, name string, kind uint16) (reply *dns.Msg) {
	t.Helper()
	client := dns.Client{Net: transport, Timeout: ht.Timeout}
	ht.Must(t, ns.Do(func() (err error) {
		reply, _, err = client.Exchange(new(dns.Msg).SetQuestion(name, kind), scoped(ns, netip.AddrPortFrom(server, dnsPort)).String())
		return err
	}))
	return reply
}

// serveUpstream starts a DNS server on the loopback address of a test's host. Its answer for
// large.example has 100 addresses, and any other has one.
func serveUpstream(t *testing.T, ns *netns.Namespace, at netip.AddrPort) {
	handler := dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) {
		reply, name := new(dns.Msg).SetReply(q), q.Question[0].Name
		for i := 1; i == 1 || i <= 100 && name == "large.example."; i++ {
			record, _ := dns.NewRR(fmt.Sprintf("%s A 203.0.113.%d", name, i))
			reply.Answer = append(reply.Answer, record)
		}
		if w.LocalAddr().Network() == "udp" {
			reply.Truncate(maxDatagramBytes)
		}
		w.WriteMsg(reply)
	})
	udp, tcp := &dns.Server{Handler: handler}, &dns.Server{Handler: handler, Listener: ht.Listen(t, ns, at.Port())}
	ht.Must(t, ns.Do(func() (err error) { udp.PacketConn, err = net.ListenPacket("udp", at.String()); return err }))
	for _, s := range []*dns.Server{udp, tcp} {
		started := make(chan struct{})
		s.NotifyStartedFunc = func() { close(started) }
		go s.ActivateAndServe()
		<-started
		t.Cleanup(func() { s.Shutdown() })
	}
}

// A guest resolves a neighbour over each transport. Other names are refused until the network has
// a way out, and then go to the first forwarder that works.
func TestDNS_AnswersAndForwards(t *testing.T) {
	h := newHost(t)
	h.apply(newNetwork())
	guest := h.guest(newPort(11))
	closed, upstream := netip.MustParseAddrPort("127.0.0.1:5354"), netip.MustParseAddrPort("127.0.0.1:5353")
	serveUpstream(t, h.Dir.Host(), upstream)
	h.forwarders.Store(&[]netip.AddrPort{closed, upstream})
	want := func(name, want string) {
		t.Helper()
		for _, transport := range []string{"udp", "tcp"} {
			for _, server := range []netip.Addr{spec.DNSAddress, dnsAddress6} {
				if got := summary(query(t, guest, transport, server, name, dns.TypeA)); got != want {
					t.Errorf("%s over %s at %s is %q, want %q", name, transport, server, got, want)
				}
			}
		}
	}
	want("vm12.cloud.internal.", "NOERROR 10.0.0.12")
	want("www.example.", "REFUSED")
	routed := newNetwork()
	routed.ForwardDNS = true
	h.apply(routed)
	want("www.example.", "NOERROR 203.0.113.1")
	short, whole := query(t, guest, "udp", spec.DNSAddress, "large.example.", dns.TypeA), query(t, guest, "tcp", spec.DNSAddress, "large.example.", dns.TypeA)
	if !short.Truncated || len(whole.Answer) != 100 {
		t.Errorf("a large answer is truncated over UDP: %v; it has %d records over TCP", short.Truncated, len(whole.Answer))
	}
	h.forwarders.Store(&[]netip.AddrPort{closed})
	want("www.example.", "SERVFAIL")
}

func TestResolve_KnowsWhichNamesAreLocal(t *testing.T) {
	reverse6, _ := dns.ReverseAddr("fd00::c")
	for _, c := range []struct {
		domain, name     string
		kind             uint16
		isolated, routed string // the latter is empty if it is the same
	}{
		{"cloud.internal", "VM12.", dns.TypeA, "NOERROR 10.0.0.12", ""},
		{"cloud.internal", "vm12.Cloud.Internal.", dns.TypeAAAA, "NOERROR fd00::c", ""},
		{"cloud.internal", "vm12.cloud.internal.", dns.TypeMX, "NOERROR", ""},
		{"cloud.internal", "cloud.internal.", dns.TypeA, "NOERROR", ""},
		{"cloud.internal", "www.example.cloud.internal.", dns.TypeA, "NXDOMAIN", ""},
		{"cloud.internal", "vm12.example.", dns.TypeA, "REFUSED", "forwarded"},
		{"cloud.internal", "12.0.0.10.in-addr.arpa.", dns.TypePTR, "NOERROR vm12.cloud.internal.", ""},
		{"cloud.internal", "13.0.0.10.in-addr.arpa.", dns.TypePTR, "NXDOMAIN", ""},
		{"cloud.internal", "1.2.0.192.in-addr.arpa.", dns.TypePTR, "REFUSED", "forwarded"},
		{"cloud.internal", "example.", dns.TypeAXFR, "REFUSED", ""},
		{"example.com", "www.example.com.", dns.TypeA, "NXDOMAIN", "forwarded"},
		{"", reverse6, dns.TypePTR, "NOERROR vm12.", ""},
		{"", ".", dns.TypeNS, "REFUSED", "forwarded"},
	} {
		n := newNetwork()
		n.Domain = c.domain
		for _, n.ForwardDNS = range []bool{false, true} {
			want := c.isolated
			if n.ForwardDNS && c.routed != "" {
				want = c.routed
			}
			if got := summary(resolve(fixedNames{}, n, new(dns.Msg).SetQuestion(c.name, c.kind))); got != want {
				t.Errorf("%s (forwarding: %v) is %q, want %q", c.name, n.ForwardDNS, got, want)
			}
		}
	}
}

func TestReadNameservers_SkipsWhatIsNotAnAddress(t *testing.T) {
	path := filepath.Join(t.TempDir(), "resolv.conf")
	ht.Must(t, os.WriteFile(path, []byte("# nameserver 192.0.2.9\nsearch a\nnameserver 192.0.2.1\nnameserver x\nnameserver 2001:db8::1\n"), 0o644))
	if got, err := ReadNameservers(path); err != nil || fmt.Sprint(got) != "[192.0.2.1:53 [2001:db8::1]:53]" {
		t.Errorf("the servers are %v, %v", got, err)
	}
}
