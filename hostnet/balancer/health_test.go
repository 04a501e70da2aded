package balancer

import (
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// serveHTTP runs a web server on a port of a member.
func (l *lab) serveHTTP(member string, port uint16, secure bool, handler http.HandlerFunc) {
	server := &httptest.Server{
		Listener: hostnettest.Listen(l, l.members[member], port),
		Config:   &http.Server{Handler: handler, ErrorLog: log.New(io.Discard, "", 0)},
	}
	if l.Cleanup(server.Close); secure {
		server.StartTLS()
	} else {
		server.Start()
	}
}

// A member fails its checks on a separate port, as a Kubernetes node without a pod does. It loses
// its connections, stays out across a restart of the daemon, and is used again when it recovers.
func TestHealth_TakesAFailedMemberOutAndBack(t *testing.T) {
	inBothVersions(t, func(l *lab) {
		var sick atomic.Bool
		l.serveHTTP("a", 9000, false, func(http.ResponseWriter, *http.Request) {})
		l.serveHTTP("b", 9000, false, func(w http.ResponseWriter, _ *http.Request) {
			if sick.Load() {
				w.WriteHeader(http.StatusServiceUnavailable)
			}
		})
		monitored := func(failed bool) func(*spec.Balancer, *spec.Pool) {
			return func(_ *spec.Balancer, p *spec.Pool) {
				p.Monitor = &spec.Monitor{
					Type: spec.ProbeHTTP, Delay: 20 * time.Millisecond, Timeout: hostnettest.Timeout, Rise: 2, Fall: 2,
					Method: "GET", Path: "/healthz", Codes: []int{200},
				}
				for i := range p.Members {
					p.Members[i].Probe = netip.AddrPortFrom(p.Members[i].Address.Addr(), 9000)
				}
				p.Members[1].Failed = failed
			}
		}
		l.apply(monitored(false))
		tcp, udp := l.connectToEach("tcp"), l.connectToEach("udp")
		sick.Store(true)
		l.awaitReport("b")
		l.expectAnswer(tcp["a"], "a")
		l.expectAnswer(udp["b"], "a")
		if _, err := ask(tcp["b"]); !errors.Is(err, syscall.ECONNRESET) {
			l.Errorf("the connection of the failed member: %v", err)
		}
		l.apply(monitored(false)) // the report is not committed yet
		l.expectMembers("tcp", "aa")

		l.restart()
		l.apply(monitored(true))
		l.expectMembers("tcp", "aa")
		sick.Store(false)
		l.awaitReport()
		l.expectMembers("tcp", "ab")
	})
}

// A member that joins a running pool and does not listen yet is out after its first probe.
func TestHealth_DoesNotWaitForANewMemberToFailRepeatedly(t *testing.T) {
	t.Parallel()
	l := newLab(t, netip.MustParsePrefix("10.1.0.0/24"))
	monitor := &spec.Monitor{Type: spec.ProbeTCP, Delay: 20 * time.Millisecond, Timeout: hostnettest.Timeout, Rise: 1, Fall: 1 << 20}
	l.apply(func(_ *spec.Balancer, p *spec.Pool) { p.Monitor, p.Members = monitor, p.Members[:1] })
	l.apply(func(_ *spec.Balancer, p *spec.Pool) {
		p.Monitor, p.Members[1].Probe = monitor, netip.AddrPortFrom(l.address(memberB), 1)
	})
	l.awaitReport("b")
}

func TestProbe_TellsHealthyMembersFromOthers(t *testing.T) {
	inBothVersions(t, func(l *lab) {
		handler := func(w http.ResponseWriter, r *http.Request) {
			switch r.URL.Path {
			case "/moved":
				http.Redirect(w, r, "/", http.StatusFound)
			case "/huge":
				w.Header().Set("Filler", strings.Repeat("x", maxResponseBytes))
			case "/named":
				if r.Host != "web.example" || r.Proto != "HTTP/1.1" || r.TLS.ServerName != r.Host {
					w.WriteHeader(http.StatusNotFound)
				}
			}
		}
		l.serveHTTP("a", 80, false, handler)
		l.serveHTTP("a", 443, true, handler)
		var mute net.PacketConn
		hostnettest.Must(l, l.members["a"].Do(func() (err error) { mute, err = net.ListenPacket("udp", ":53"); return err }))
		defer mute.Close()
		l.apply(nil)
		const long, short = hostnettest.Timeout, hostnettest.Silence
		for _, c := range []struct {
			healthy bool
			host    byte
			port    uint16
			m       spec.Monitor
		}{
			{true, memberA, 80, spec.Monitor{Type: spec.ProbeTCP, Timeout: long}},
			{false, memberA, 81, spec.Monitor{Type: spec.ProbeTCP, Timeout: long}},
			{false, absentHost, 80, spec.Monitor{Type: spec.ProbeTCP, Timeout: short}},
			{true, memberA, 8000, spec.Monitor{Type: spec.ProbeUDP, Timeout: long}},
			{true, memberA, 53, spec.Monitor{Type: spec.ProbeUDP, Timeout: 5 * short}},
			{false, memberA, 54, spec.Monitor{Type: spec.ProbeUDP, Timeout: long}},
			{false, absentHost, 53, spec.Monitor{Type: spec.ProbeUDP, Timeout: short}},
			{true, memberA, 80, spec.Monitor{Type: spec.ProbePing, Timeout: long}},
			{false, absentHost, 80, spec.Monitor{Type: spec.ProbePing, Timeout: short}},
			{true, memberA, 80, spec.Monitor{Type: spec.ProbeHTTP, Timeout: long, Path: "/"}},
			{false, memberA, 80, spec.Monitor{Type: spec.ProbeHTTP, Timeout: long, Path: "/moved"}},
			{false, memberA, 80, spec.Monitor{Type: spec.ProbeHTTP, Timeout: long, Path: "/huge"}},
			{false, memberA, 80, spec.Monitor{Type: spec.ProbeHTTP, Timeout: long, Path: "/ HTTP/1.0\r\n\r\n"}},
			{true, memberA, 443, spec.Monitor{Type: spec.ProbeHTTPS, Timeout: long, Path: "/named", Domain: "web.example", HTTP11: true}},
			{false, memberA, 443, spec.Monitor{Type: spec.ProbeHTTPS, Timeout: long, Path: "/named"}},
			{true, memberA, 443, spec.Monitor{Type: spec.ProbeTLS, Timeout: long}},
			{false, memberA, 80, spec.Monitor{Type: spec.ProbeTLS, Timeout: long}},
		} {
			c.m.Method, c.m.Codes = "GET", []int{200}
			to := netip.AddrPortFrom(l.address(c.host), c.port)
			if err := probe(l.Context(), l.namespace(), &c.m, to, 0); (err == nil) != c.healthy || errors.Is(err, errNoSocket) {
				l.Errorf("%s probe of %s%s: %v, want healthy to be %t", c.m.Type, to, c.m.Path, err, c.healthy)
			}
		}
	})
}
