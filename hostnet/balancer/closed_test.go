package balancer

import (
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/ti-mo/conntrack"

	"github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// The member closes each connection first, so it keeps it in TIME_WAIT. The load balancer holds the
// source port no longer than that. Once it has forgotten a connection, as it does early at a high rate,
// other clients can connect through the same port.
func TestClosedConnections_GiveTheirPortBack(t *testing.T) {
	inBothVersions(t, func(l *lab) {
		listener := hostnettest.Listen(l, l.members["a"], 9000)
		go func() {
			for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
				io.WriteString(conn, conn.RemoteAddr().String())
				conn.Close()
			}
		}()
		l.apply(func(_ *spec.Balancer, p *spec.Pool) {
			p.Members = []spec.Member{{ID: "a", Address: netip.AddrPortFrom(l.address(memberA), 9000), Weight: 1}}
		})
		var tracked *conntrack.Conn
		hostnettest.Must(l, l.balancers.find("web").ns.Do(func() (err error) { tracked, err = conntrack.Dial(nil); return err }))
		defer tracked.Close()
		// Each client address has sequence numbers and timestamps of its own, so some are older than
		// those that the member remembers.
		for client := 3; client < 9; client++ {
			hostnettest.Configure(l, l.client, "eth0", l.far(client))
			dialer := net.Dialer{Timeout: hostnettest.Timeout, LocalAddr: &net.TCPAddr{IP: l.far(client).Addr().AsSlice(), Port: 40000}}
			var conn net.Conn
			hostnettest.Must(l, l.client.Do(func() (err error) {
				conn, err = dialer.Dial("tcp", netip.AddrPortFrom(l.address(vipHost), 80).String())
				return err
			}))
			seen, err := io.ReadAll(conn)
			if conn.Close(); err != nil || !strings.HasSuffix(string(seen), ":40000") {
				l.Fatalf("the member saw client %d as %q: %v", client, seen, err)
			}
			if seconds := l.awaitTimeWait(tracked); seconds > timeWait {
				l.Errorf("a closed connection is tracked for %d s", seconds)
			}
			hostnettest.Must(l, tracked.Flush())
		}
	})
}

// awaitTimeWait returns the timeout of the only tracked connection, once that is closed.
func (l *lab) awaitTimeWait(conn *conntrack.Conn) uint32 {
	const stateTimeWait = 7
	for end := time.Now().Add(hostnettest.Timeout); ; time.Sleep(time.Millisecond) {
		flows, err := conn.Dump(nil)
		hostnettest.Must(l, err)
		if len(flows) == 1 && flows[0].ProtoInfo.TCP.State == stateTimeWait {
			return flows[0].Timeout
		}
		if time.Now().After(end) {
			l.Fatalf("the tracked connections are %v, want one in TIME_WAIT", flows)
		}
	}
}

// Ports are released early from the rate at which the busiest member would run out of them.
func TestRender_ShortensTimeWaitByTheBusiestMembersRate(t *testing.T) {
	at := netip.MustParseAddrPort("10.0.0.2:80")
	s := &spec.Balancer{
		Address: netip.MustParsePrefix("10.0.0.1/24"), Listeners: []spec.Listener{{Port: 80, Pool: "p"}},
		Pools: []spec.Pool{{ID: "p", Members: []spec.Member{{ID: "a", Address: at, Weight: 4}, {ID: "b", Address: at, Weight: 2}}}},
	}
	for failed, want := range map[string]string{"": "over 750/second", "b": "over 500/second"} {
		if text := render(s, []string{failed}).text; !strings.Contains(text, want) || !strings.Contains(text, "time_wait: 5,") {
			t.Errorf("with the failed member %q, the rules lack %q:\n%s", failed, want, text)
		}
	}
}
