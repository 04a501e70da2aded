package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
)

const (
	minOverlayRatio = 0.8 // of bare VXLAN
	minRoutedRatio  = 0.6
	maxEffectMillis = 200

	streamTime = time.Second
	// effectPing is the interval of the pings that detect a change, and so the figures' resolution.
	effectPing = 2 * time.Millisecond
	effectWait = time.Minute
)

// measureNetworks measures throughput, the delay of changes, and the loss under faults on three hosts.
func measureNetworks(ctx context.Context, b *bench) error {
	return b.withNetworkCluster(ctx, simnet.Options(b.binary, 3), b.networkPaths)
}

// networkCluster is a cluster on lab hosts whose daemons build real networks.
type networkCluster struct {
	*cloud.Cloud
	api     *simnet.Client
	outside *simnet.Endpoint
}

func (b *bench) withNetworkCluster(ctx context.Context, o cloud.Options, act func(context.Context, *networkCluster) error) (err error) {
	b.close() // its nodes would only take processor time
	if os.Geteuid() != 0 {
		b.note("skipped: measurements of networks need root")
		return nil
	}
	c, err := cloud.Up(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	t := &networkCluster{Cloud: c, api: simnet.NewClient(ctx, c)}
	defer t.api.Close()
	if t.outside, err = simnet.NewOutside(c.Lab.Outside()); err != nil {
		return err
	}
	defer t.outside.Close()
	if err = act(ctx, t); err != nil {
		err = errors.Join(err, (&labCluster{cloud: c}).lastWords())
	}
	return err
}

// watched runs a measurement, and adds its figures with what else the machine did meanwhile.
func (b *bench) watched(measure func() ([]figure, error)) error {
	w, err := startWatch(b.dir, nil)
	if err != nil {
		return err
	}
	figures, err := measure()
	during := w.stop()
	for _, f := range figures {
		f.During = during
		b.add(f)
	}
	return err
}

// topology is one project on three hosts. All its guests are in a security group.
type topology struct {
	*networkCluster
	*simnet.Project
	group        string
	front        simnet.Network
	client       *simnet.Guest // on the first host
	neighbor, db *simnet.Guest // on the second host: on the client's network, and behind the router
	public       *simnet.Guest // on the second host, with a floating IP
	floating     netip.Addr
}

func (b *bench) networkPaths(ctx context.Context, c *networkCluster) error {
	if err := c.WaitVoters(ctx, len(c.Nodes)); err != nil {
		return err
	}
	c.api.CreateImage("raw", make([]byte, imageBytes))
	c.api.CreateExternalNetwork(cloud.ProviderNetwork)
	t := &topology{networkCluster: c, Project: c.api.NewProject("bench")}
	t.group, t.front = t.NewTestGroup(), t.NewNetwork("192.168.1.0/24")
	back := t.NewNetwork("192.168.2.0/24")
	t.NewRouter(t.front, back)
	t.client = t.guest("client", 0, t.front)
	t.neighbor, t.db, t.public = t.guest("neighbor", 1, t.front), t.guest("db", 1, back), t.guest("public", 1, t.front)
	floating := t.NewFloatingIP()
	t.Associate(floating, t.public.ID)
	t.floating = floating.Floating
	if err := t.Err(); err != nil {
		return err
	}
	for _, measure := range []func(context.Context, int) ([]figure, error){t.throughput, t.effects, t.lossWithoutDaemons, t.gatewayFailover} {
		if err := b.watched(func() ([]figure, error) { return measure(ctx, b.runs) }); err != nil {
			return err
		}
	}
	return nil
}

func (t *topology) guest(name string, host int, n simnet.Network) *simnet.Guest {
	return t.NewGuest(name, t.Nodes[host].Host, t.NewPort(n, t.group, nil))
}

// awaitPath waits until one endpoint reaches another at an address.
func (t *topology) awaitPath(ctx context.Context, from *simnet.Endpoint, to netip.Addr) {
	t.Await(func() error {
		_, err := from.Ask(ctx, "tcp", netip.AddrPortFrom(to, simnet.NamePort))
		return err
	})
}

// throughput sends one TCP stream from the first host to the second over each path in turn. Ratios
// are taken within a round.
func (t *topology) throughput(ctx context.Context, runs int) ([]figure, error) {
	from := t.NewBridgedGuest("plain1", t.Nodes[0].Host, t.ProviderAddress(11))
	to := t.NewBridgedGuest("plain2", t.Nodes[1].Host, t.ProviderAddress(12))
	near := t.NewTunnelledGuest("bare1", t.Nodes[0].Host, t.Nodes[1].Host, netip.MustParsePrefix("192.168.3.1/24"))
	far := t.NewTunnelledGuest("bare2", t.Nodes[1].Host, t.Nodes[0].Host, netip.MustParsePrefix("192.168.3.2/24"))
	paths := []struct {
		from *simnet.Guest
		to   netip.Addr
	}{{from, to.Address()}, {t.client, t.neighbor.Address()}, {t.client, t.db.Address()}, {from, t.floating}, {near, far.Address()}}
	figures := []figure{
		{Name: "TCP throughput over a plain bridge", Unit: "Gbit/s"},
		{Name: "overlay with security groups, relative to a plain bridge", Unit: "times"},
		{Name: "routed between private networks, relative to a plain bridge", Unit: "times", Limit: minRoutedRatio, AtLeast: true},
		{Name: "through a floating IP, relative to a plain bridge", Unit: "times", Limit: minRoutedRatio, AtLeast: true},
		{Name: "bare VXLAN, relative to a plain bridge", Unit: "times"},
	}
	overlay := figure{Name: "overlay with security groups, relative to bare VXLAN", Unit: "times", Limit: minOverlayRatio, AtLeast: true}
	for run := range runs {
		base := 1e9
		for i, path := range paths {
			t.awaitPath(ctx, path.from.Endpoint, path.to)
			bits, err := path.from.Throughput(ctx, path.to, streamTime)
			if !t.Check(err) {
				return nil, t.Err()
			}
			figures[i].Values = append(figures[i].Values, bits/base)
			if i == 0 {
				base = bits
			}
		}
		overlay.Values = append(overlay.Values, figures[1].Values[run]/figures[4].Values[run])
	}
	return append(figures, overlay), nil
}

// effects times changes from the API's answer. The API's node is not the guest's.
func (t *topology) effects(ctx context.Context, runs int) ([]figure, error) {
	figures := []figure{
		{Name: "floating IP, from the answer to the first reply"},
		{Name: "new security group rule, from the answer to the first reply"},
		{Name: "deleted security group rule, from the answer to the last reply"},
	}
	group := t.NewGroup()
	closed := t.NewGuest("closed", t.Nodes[2].Host, t.NewPort(t.front, group, nil))
	target := t.guest("target", 2, t.front)
	for range runs {
		floating := t.NewFloatingIP()
		t.Associate(floating, target.ID)
		associated := t.untilReply(ctx, t.outside, floating.Floating)
		t.Associate(floating, "")
		rule := t.Allow(group, simnet.Object{"protocol": "icmp"})
		allowed := t.untilReply(ctx, t.client.Endpoint, closed.Address())
		denied := t.untilSilence(ctx, t.client.Endpoint, closed.Address(), func() { t.Delete("security-group-rules", rule) })
		if err := t.Err(); err != nil {
			return nil, err
		}
		for i, took := range []time.Duration{associated, allowed, denied} {
			f := &figures[i]
			f.Unit, f.Limit, f.Values = "ms", maxEffectMillis, append(f.Values, millis(took))
		}
	}
	return figures, nil
}

// untilReply returns the time from now until an address answers a ping.
func (t *topology) untilReply(ctx context.Context, from *simnet.Endpoint, to netip.Addr) time.Duration {
	began := time.Now()
	ping, err := from.Ping(to, effectPing)
	if !t.Check(err) {
		return 0
	}
	defer ping.Stop()
	return t.awaitReply(ctx, ping, began).Sub(began)
}

func (t *topology) awaitReply(ctx context.Context, ping *simnet.Ping, since time.Time) time.Time {
	ctx, cancel := context.WithTimeout(ctx, effectWait)
	defer cancel()
	at, err := ping.AwaitReply(ctx, since)
	t.Check(err)
	return at
}

// untilSilence returns the time from the end of a change until the last reply to a running ping.
func (t *topology) untilSilence(ctx context.Context, from *simnet.Endpoint, to netip.Addr, change func()) time.Duration {
	const silence = 300 * time.Millisecond
	began := time.Now()
	ping, err := from.Ping(to, effectPing)
	if !t.Check(err) {
		return 0
	}
	t.awaitReply(ctx, ping, began)
	change()
	answered := time.Now()
	t.Await(func() error {
		quiet, cancel := context.WithTimeout(ctx, silence)
		defer cancel()
		if _, err := ping.AwaitReply(quiet, time.Now()); err == nil {
			return fmt.Errorf("%s still answers", to)
		}
		return nil
	})
	return max(0, ping.Stop().LastReply.Sub(answered))
}
