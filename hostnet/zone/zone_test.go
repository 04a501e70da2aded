package zone

import (
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

func testZone() *Zone {
	z := New("cloud.test", 7)
	z.AddServer("n1.ns", netip.MustParseAddr("192.0.2.11"))
	for _, text := range []string{"198.51.101.5", "2001:db8::5"} {
		z.AddAddress("web.shop", netip.MustParseAddr(text))
		z.AddPointer(netip.MustParseAddr(text), "web.shop")
	}
	z.AddSubnet(netip.MustParsePrefix("198.51.100.0/22"))
	z.AddSubnet(netip.MustParsePrefix("2001:db8::/64"))
	return z
}

func listen(t *testing.T, z *Zone) string {
	t.Helper()
	for tries := 0; ; tries++ { // The free TCP port may be taken for UDP.
		s, err := Listen(netip.MustParseAddrPort("127.0.0.1:0"), func() *Zone { return z })
		if err == nil {
			t.Cleanup(s.Close)
			return s.Address().String()
		} else if tries == 10 {
			t.Fatal(err)
		}
	}
}

// summary gives a reply's code, the data of its answers, and the owner of the SOA of a negative one.
func summary(reply *dns.Msg) string {
	words := []string{dns.RcodeToString[reply.Rcode]}
	for _, r := range reply.Answer {
		words = append(words, dns.Field(r, 1))
	}
	for _, r := range reply.Ns {
		words = append(words, "in", r.Header().Name)
	}
	return strings.Join(words, " ")
}

// A resolver asks for names, for their parents, and for what is none of the cluster's business.
func TestServer_AnswersOnlyForItsZones(t *testing.T) {
	address := listen(t, testZone())
	reverse6, _ := dns.ReverseAddr("2001:db8::5")
	for question, want := range map[string]string{
		"A WEB.Shop.cloud.test.":            "NOERROR 198.51.101.5",
		"AAAA web.shop.cloud.test.":         "NOERROR 2001:db8::5",
		"MX web.shop.cloud.test.":           "NOERROR in cloud.test.",
		"A shop.cloud.test.":                "NOERROR in cloud.test.",
		"A db.shop.cloud.test.":             "NXDOMAIN in cloud.test.",
		`A web\.shop.cloud.test.`:           "NXDOMAIN in cloud.test.",
		"SOA cloud.test.":                   "NOERROR n1.ns.cloud.test.",
		"NS cloud.test.":                    "NOERROR n1.ns.cloud.test.",
		"A n1.ns.cloud.test.":               "NOERROR 192.0.2.11",
		"PTR 5.101.51.198.in-addr.arpa.":    "NOERROR web.shop.cloud.test.",
		"PTR " + reverse6:                   "NOERROR web.shop.cloud.test.",
		"PTR 6.101.51.198.in-addr.arpa.":    "NXDOMAIN in 101.51.198.in-addr.arpa.",
		"NS 103.51.198.in-addr.arpa.":       "NOERROR n1.ns.cloud.test.",
		"PTR 5.104.51.198.in-addr.arpa.":    "REFUSED",
		"PTR 1.5.101.51.198.in-addr.arpa.":  "REFUSED",
		"NS 51.198.in-addr.arpa.":           "REFUSED",
		"A example.org.":                    "REFUSED",
		"A othercloud.test.":                "REFUSED",
		"AXFR cloud.test.":                  "REFUSED",
		"PTR " + reverse6[len("5.0.0.0."):]: "NOERROR in " + reverse6[32:],
	} {
		kind, name, _ := strings.Cut(question, " ")
		for _, network := range []string{"udp", "tcp"} {
			client := dns.Client{Net: network, Timeout: time.Minute}
			reply, _, err := client.Exchange(new(dns.Msg).SetQuestion(name, dns.StringToType[kind]), address)
			if err != nil {
				t.Fatalf("%s over %s: %v", question, network, err)
			}
			if got := summary(reply); got != want || reply.RecursionAvailable || reply.Authoritative == (want == "REFUSED") {
				t.Errorf("%s over %s: got %s, want %s:\n%s", question, network, got, want, reply)
			}
		}
	}
}

// A query ends in the middle of its name, and another has too many answers for a datagram.
func TestServer_RefusesMalformedQueriesAndTruncates(t *testing.T) {
	z := testZone()
	for i := range 100 {
		z.AddAddress("many.shop", netip.MustParseAddr(fmt.Sprint("203.0.113.", i)))
	}
	c, err := net.Dial("udp", listen(t, z))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(time.Minute))
	exchange := func(packet []byte) *dns.Msg {
		_, _ = c.Write(packet)
		reply, err := (&dns.Conn{Conn: c}).ReadMsg()
		if err != nil {
			t.Fatal(err)
		}
		return reply
	}
	packet, _ := new(dns.Msg).SetQuestion("many.shop.cloud.test.", dns.TypeA).Pack()
	_, _ = c.Write(packet[:5])
	if reply := exchange(packet[:15]); reply.Rcode != dns.RcodeFormatError {
		t.Errorf("the reply to a cut query is %s", reply)
	}
	if reply := exchange(packet); !reply.Truncated {
		t.Errorf("the reply with 100 addresses is %s", reply)
	}
}

// Whatever the library can parse gets a reply that can be sent.
func FuzzAnswer(f *testing.F) {
	for _, name := range []string{"web.shop.cloud.test.", "5.101.51.198.in-addr.arpa.", "0.8.b.d.0.1.0.0.2.ip6.arpa.", "."} {
		packet, _ := new(dns.Msg).SetQuestion(name, dns.TypeANY).SetEdns0(4096, true).Pack()
		f.Add(packet)
	}
	z := testZone()
	f.Fuzz(func(t *testing.T, packet []byte) {
		if query := new(dns.Msg); query.Unpack(packet) == nil {
			if _, err := z.answer(query).Pack(); err != nil {
				t.Errorf("the reply to %s: %v", query, err)
			}
		}
	})
}
