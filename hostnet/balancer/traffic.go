package balancer

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// trafficLife is how long a reading of the counters is reused. A reading walks all tracked
// connections, and any reader of the project can ask for one.
const trafficLife = time.Second

// errNotRunning says that this host does not run a load balancer.
var errNotRunning = errors.New("the load balancer does not run on this host")

// What the counters of a listener count.
const (
	countedIn          = "in"
	countedOut         = "out"
	countedConnections = "new"
)

func counterName(what string, l spec.Listener) string { return what + "_" + spec.Token(l.ID) }

// counterListing matches a counter in the output of "nft list counters".
var counterListing = lazyregexp.New(`counter (\w+) \{\s+packets (\d+) bytes (\d+)`)

// trafficReading is the last result of Traffic.
type trafficReading struct {
	at        time.Time
	listeners map[string]spec.Traffic
}

// Traffic returns the counters of a load balancer's listeners, by ID. The caller must not change them.
func (h *Balancers) Traffic(ctx context.Context, id string) (map[string]spec.Traffic, error) {
	b := h.find(id)
	if b == nil {
		return nil, errNotRunning
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.serving == nil {
		return nil, errNotRunning
	}
	if time.Since(b.traffic.at) > trafficLife {
		listeners, err := b.readTraffic(ctx)
		if err != nil {
			return nil, fmt.Errorf("read the counters of load balancer %s: %w", id, err)
		}
		b.traffic = trafficReading{time.Now(), listeners}
	}
	return b.traffic.listeners, nil
}

func (b *balancer) readTraffic(ctx context.Context) (map[string]spec.Traffic, error) {
	listing, err := b.ns.Nft(ctx, "list counters\n")
	if err != nil {
		return nil, err
	}
	packets, bytes := map[string]int64{}, map[string]int64{}
	for _, match := range counterListing.FindAllStringSubmatch(listing, -1) {
		packets[match[1]], _ = strconv.ParseInt(match[2], 10, 64)
		bytes[match[1]], _ = strconv.ParseInt(match[3], 10, 64)
	}
	active, err := activeConnections(b.ns, b.serving)
	if err != nil {
		return nil, err
	}
	all, badRequests := map[string]spec.Traffic{}, b.proxy.RequestErrors()
	for _, l := range b.serving.Listeners {
		all[l.ID] = spec.Traffic{
			BytesIn: bytes[counterName(countedIn, l)], BytesOut: bytes[counterName(countedOut, l)],
			Total: packets[counterName(countedConnections, l)], Active: active[service{l.UDP, l.Port}],
			RequestErrors: badRequests[spec.Token(l.ID)],
		}
	}
	return all, nil
}

// activeConnections counts the UDP flows and the established TCP connections to the virtual IP.
func activeConnections(ns *netns.Namespace, s *spec.Balancer) (map[service]int64, error) {
	family, active := netlink.InetFamily(unix.AF_INET), map[service]int64{}
	if s.Address.Addr().Is6() {
		family = unix.AF_INET6
	}
	return active, ns.Do(func() error {
		flows, err := netns.Dump(func() ([]*netlink.ConntrackFlow, error) {
			return netlink.ConntrackTableList(netlink.ConntrackTable, family)
		})
		for _, f := range flows {
			udp := f.Forward.Protocol == unix.IPPROTO_UDP
			tcp, _ := f.ProtoInfo.(*netlink.ProtoInfoTCP)
			if netns.Addr(f.Forward.DstIP) == s.Address.Addr() && (udp || tcp != nil && tcp.State == nl.TCP_CONNTRACK_ESTABLISHED) {
				active[service{udp, f.Forward.DstPort}]++
			}
		}
		return err
	})
}
