// Package throughput measures how fast a node receives data from another, and how fast its pools are.
//
// A link is measured by its receiver, over several connections at once: either to the peer port, as
// replicas and migrations use it, or through the probe tunnel, which is encrypted like private networks.
// A Meter is safe for concurrent use.
package throughput

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/abandon"
)

const (
	streams    = 4       // connections, or requests to a disk, at a time
	blockBytes = 1 << 20 // of one read or write

	// timeLimit ends a measurement that hangs, and the data for one that nobody ends.
	timeLimit = 15 * time.Second
)

// Peers calls other nodes.
type Peers interface {
	Filler(ctx context.Context, node cluster.NodeID) (io.ReadCloser, error)
	OfferFiller(ctx context.Context, node cluster.NodeID) (port int, err error)
}

// Tunnel makes TCP connections between hosts along the path of private networks.
type Tunnel interface {
	ListenInTunnel() (net.Listener, error)
	DialInTunnel(ctx context.Context, node cluster.NodeID, port int) (net.Conn, error)
}

// Meter implements peer.ThroughputMeter.
type Meter struct {
	Peers     Peers
	Tunnel    Tunnel
	Directory func(pool string) (string, error)
	Span      time.Duration                    // for which data flows
	Go        func(task func(context.Context)) // runs a task that the node's shutdown ends and waits for
}

// Measure implements peer.ThroughputMeter. Its errors have the code Unavailable.
func (m *Meter) Measure(ctx context.Context, q peer.Measurement) (peer.Throughput, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, timeLimit, fmt.Errorf("it did not end within %v", timeLimit))
	defer cancel()
	var result peer.Throughput
	err := abandon.On(ctx, func() (err error) { // A pool's file system may hang.
		if q.Pool != "" {
			result, err = m.measurePool(q.Pool)
		} else {
			result.Read, err = m.measureLink(ctx, q)
		}
		return err
	})
	if err != nil {
		return peer.Throughput{}, cluster.Errorf(cluster.Unavailable, "%v", err)
	}
	return result, nil
}

func (m *Meter) measureLink(ctx context.Context, q peer.Measurement) (float64, error) {
	open := func() (io.ReadCloser, error) { return m.Peers.Filler(ctx, q.From) }
	if q.Tunnel {
		port, err := m.Peers.OfferFiller(ctx, q.From)
		if err != nil {
			return 0, err
		}
		open = func() (io.ReadCloser, error) { return m.Tunnel.DialInTunnel(ctx, q.From, port) }
	}
	var all []io.ReadCloser
	closeAll := sync.OnceFunc(func() {
		for _, stream := range all {
			stream.Close()
		}
	})
	defer closeAll()
	for range streams {
		stream, err := open()
		if err != nil {
			return 0, err
		}
		all = append(all, stream)
		stop := context.AfterFunc(ctx, func() { stream.Close() })
		_, err = stream.Read(make([]byte, 1)) // The time begins when all streams have data.
		if !stop() || err != nil {
			return 0, fmt.Errorf("receive data: %w", cmp.Or(context.Cause(ctx), err))
		}
	}
	var ended atomic.Bool
	defer time.AfterFunc(m.Span, func() { ended.Store(true); closeAll() }).Stop()
	return rate(func(i int) (int, error) {
		block, sum := make([]byte, blockBytes), 0
		for {
			n, err := all[i].Read(block)
			sum += n
			if ended.Load() {
				return sum, nil
			} else if err != nil {
				return sum, fmt.Errorf("receive data: %w", err)
			}
		}
	})
}

// rate runs the streams at once, and returns the bytes per second of all that they have transferred.
func rate(stream func(i int) (bytes int, err error)) (float64, error) {
	var group errgroup.Group
	var sum atomic.Int64
	began := time.Now()
	for i := range streams {
		group.Go(func() error {
			n, err := stream(i)
			sum.Add(int64(n))
			return err
		})
	}
	err := group.Wait()
	if err == nil && sum.Load() == 0 {
		err = errors.New("no data arrived")
	}
	return float64(sum.Load()) / time.Since(began).Seconds(), err
}

// SendFiller implements peer.ThroughputMeter.
func (m *Meter) SendFiller(w io.Writer) {
	block := make([]byte, blockBytes)
	for began := time.Now(); time.Since(began) < timeLimit; {
		if _, err := w.Write(block); err != nil {
			return
		}
	}
}

// OfferFiller implements peer.ThroughputMeter. The port serves the connections of one measurement.
func (m *Meter) OfferFiller() (int, error) {
	l, err := m.Tunnel.ListenInTunnel()
	if err != nil {
		return 0, cluster.Errorf(cluster.Unavailable, "%v", err)
	}
	m.Go(func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, timeLimit)
		defer cancel() // This closes the port and its connections.
		context.AfterFunc(ctx, func() { l.Close() })
		var senders sync.WaitGroup
		defer senders.Wait()
		for range streams {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			context.AfterFunc(ctx, func() { conn.Close() })
			senders.Go(func() { m.SendFiller(conn) })
		}
	})
	return l.Addr().(*net.TCPAddr).Port, nil
}
