package droplog

import (
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// lines is a log's output.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// A guest floods a port whose rules allow only pings. The log names the refused packets, and has
// far fewer lines than there were packets.
func TestLogger_LogsDropsAtALimitedRate(t *testing.T) {
	host, output := ht.New(t).AddHost(), make(lines, 10000)
	one, two := netip.MustParseAddr("10.0.0.1"), netip.MustParseAddr("10.0.0.2")
	pings := []spec.Rule{{ID: "ping", Ingress: true, Protocol: 1, Min: -1, Max: -1}}
	network := &spec.Network{ID: "n", MTU: 1450, Uplink: spec.Uplink{VNI: 1}, Ports: []spec.Port{
		{ID: "sender", MAC: spec.MAC{2, 0, 0, 0, 0, 1}, Guest: &spec.Guest{}},
		{ID: "logged", MAC: spec.MAC{2, 0, 0, 0, 0, 2}, Addresses: []netip.Addr{two}, Guest: &spec.Guest{Instance: "web", PortSecurity: true, Rules: pings, LogDrops: true}},
	}}
	host.Apply(network)
	logger := New(host.Dir, slog.New(slog.NewTextHandler(output, nil)))
	defer logger.Close()
	ht.Must(t, logger.Apply(t.Context(), network))
	sender, logged := host.Guest("sender", netip.PrefixFrom(one, 24)), host.Guest("logged", netip.PrefixFrom(two, 24))
	ht.MustPing(t, sender, two)

	const flood = 2000
	began := time.Now()
	for range flood {
		ht.Scan(t, sender, two, 1)
	}
	allowed := 25 + int(10*time.Since(began).Seconds()) + 1
	ht.Scan(t, logged, one, 1) // The other direction has a limit of its own, and ends the output.
	refused := 0
	for done := false; !done; {
		select {
		case line := <-output:
			done = strings.Contains(line, "direction=egress protocol=udp source=10.0.0.2")
			if strings.Contains(line, "server=web port=logged direction=ingress protocol=udp source=10.0.0.1 destination=10.0.0.2 source_port=") {
				refused++
			} else if strings.Contains(line, "protocol=icmp") {
				t.Errorf("an allowed packet is logged: %s", line)
			}
		case <-time.After(ht.Timeout):
			t.Fatal("the packet that the guest sent is not logged")
		}
	}
	if refused == 0 || refused > allowed {
		t.Errorf("%d of %d packets are logged, want 1 to %d", refused, flood, allowed)
	}
}

func FuzzDescribe(f *testing.F) {
	f.Add([]byte("\x4f\x00\x00\x00\x00\x00\x00\x00\x00\x06\x00\x00\x0a\x00\x00\x01\x0a\x00\x00\x02\x00"))
	f.Add(append([]byte("\x60\x00\x00\x00\x00\x00\x3a"), make([]byte, 37)...))
	f.Fuzz(func(t *testing.T, packet []byte) {
		if attrs := describe(packet); len(attrs)%2 != 0 || strings.ContainsAny(fmt.Sprint(attrs...), "\n\"") {
			t.Errorf("the attributes are %q", attrs)
		}
	})
}
