package dnszone

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A node starts to serve the zone although the cluster has lost its quorum.
func TestPublisher_AnswersWithoutAQuorum(t *testing.T) {
	c := resttest.NewCloud(t)
	settings := c.Local().Settings()
	settings.DNSZone = "cloud.test"
	c.Must(&cluster.PutSettings{Settings: settings})
	c.LoseQuorum(true)

	address := netip.AddrPortFrom(netip.MustParseAddr(testenv.Loopback(t).Address(1)), 5300)
	p := &Publisher{Address: address, Latest: c.Latest, Log: slog.New(slog.DiscardHandler)}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { p.Run(ctx) })

	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address.String())
	}}
	for ; ; time.Sleep(5 * time.Millisecond) {
		got, err := resolver.LookupHost(ctx, "node-1.ns.cloud.test.")
		if err == nil && got[0] == c.Node.Address {
			return
		} else if err == nil || ctx.Err() != nil {
			t.Fatalf("the node's address is %v: %v; %s", got, err, p.Problem())
		}
	}
}
