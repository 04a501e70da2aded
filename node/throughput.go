package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/probe"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/throughput"
)

// This file connects a verification to the nodes' measurements of throughput.

func (n *node) newMeter(s *servers) *throughput.Meter {
	return &throughput.Meter{
		Peers: n.transport.client, Tunnel: probeTunnel{n.host.networking, n.id.Node}, Directory: n.poolDir, Span: time.Second, Go: s.after.begin,
	}
}

// poolDir returns a directory on the file system of a pool.
func (n *node) poolDir(pool string) (string, error) {
	if pool == cluster.DefaultBackend().Name() {
		return n.dir.path, nil
	}
	if store, _ := n.host.inventory.pools.Store(pool); store != nil {
		return store.Root()
	}
	return "", fmt.Errorf("the pool %s has no directory on this host", pool)
}

// probeTunnel implements throughput.Tunnel.
type probeTunnel struct {
	*networking
	self cluster.NodeID
}

func (t probeTunnel) host(id cluster.NodeID) (probe.Host, error) {
	view, _ := t.latest()
	n, ok := view.Node(id)
	if !ok || t.loop == nil {
		return probe.Host{}, errors.New("the host has no tunnel")
	}
	return probe.Host{Number: n.Number}, nil
}

func (t probeTunnel) ListenInTunnel() (net.Listener, error) {
	self, err := t.host(t.self)
	if err != nil {
		return nil, err
	}
	return probe.Listen(t.loop.Dir, self)
}

func (t probeTunnel) DialInTunnel(ctx context.Context, id cluster.NodeID, port int) (net.Conn, error) {
	other, err := t.host(id)
	if err != nil {
		return nil, err
	}
	return probe.Dial(ctx, t.loop.Dir, other, port)
}

// MeasureLink implements verify.Meter.
func (d *diagnostics) MeasureLink(ctx context.Context, from, to string, tunnel bool) (float64, error) {
	result, err := d.measure(ctx, to, peer.Measurement{From: cluster.NodeID(from), Tunnel: tunnel})
	return result.Read, err
}

// MeasurePool implements verify.Meter.
func (d *diagnostics) MeasurePool(ctx context.Context, host, pool string) (read, write float64, err error) {
	result, err := d.measure(ctx, host, peer.Measurement{Pool: pool})
	return result.Read, result.Write, err
}

func (d *diagnostics) measure(ctx context.Context, host string, m peer.Measurement) (peer.Throughput, error) {
	if id := cluster.NodeID(host); id != d.node.id.Node {
		return d.node.transport.client.Measure(ctx, id, m)
	}
	return d.meter.Measure(ctx, m)
}
