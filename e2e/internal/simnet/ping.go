package simnet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// lateReplies is how long Stop waits for replies that are still missing.
const lateReplies = 2 * time.Second

// pingIDs numbers the Pings, so that each knows its own replies.
var pingIDs atomic.Uint32

// Ping sends numbered ICMP echo requests to an IPv4 address until it is stopped.
type Ping struct {
	id      uint16
	conn    *net.IPConn
	stop    context.CancelFunc
	sending sync.WaitGroup
	reading sync.WaitGroup

	mu     sync.Mutex
	echoes []echo
}

// echo is one request. answered is zero while it has no reply.
type echo struct{ sent, answered time.Time }

// Ping starts to ping an address at an interval. The caller must call Stop.
func (e *Endpoint) Ping(to netip.Addr, every time.Duration) (*Ping, error) {
	p := &Ping{id: uint16(pingIDs.Add(1))}
	err := e.do(func() (err error) {
		p.conn, err = net.ListenIP("ip4:icmp", &net.IPAddr{IP: e.source(to)})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("ping %s from %s: %w", to, e.Name, err)
	}
	_ = p.conn.SetReadBuffer(4 << 20) // the default is enough unless this process stalls
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	p.reading.Go(p.read)
	p.sending.Go(func() { p.send(ctx, &net.IPAddr{IP: to.AsSlice()}, every) })
	return p, nil
}

// send writes echo requests (RFC 792) whose data is their number.
func (p *Ping) send(ctx context.Context, to net.Addr, every time.Duration) {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for number := uint32(0); ; number++ {
		request := binary.BigEndian.AppendUint16([]byte{8, 0, 0, 0}, p.id)
		request = binary.BigEndian.AppendUint16(request, uint16(number))
		request = binary.BigEndian.AppendUint32(request, number)
		binary.BigEndian.PutUint16(request[2:], checksum(request))
		p.mu.Lock()
		p.echoes = append(p.echoes, echo{sent: time.Now()})
		p.mu.Unlock()
		_, _ = p.conn.WriteTo(request, to) // a request that cannot be sent counts as lost
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
	}
}

// checksum is the Internet checksum (RFC 1071) of an even number of bytes.
func checksum(data []byte) uint16 {
	sum := 0
	for word := range slices.Chunk(data, 2) {
		sum += int(binary.BigEndian.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}

func (p *Ping) read() {
	for reply := make([]byte, 200); ; {
		n, _, err := p.conn.ReadFrom(reply)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil || n != 12 || reply[0] != 0 || binary.BigEndian.Uint16(reply[4:]) != p.id {
			continue
		}
		p.mu.Lock()
		if number := int(binary.BigEndian.Uint32(reply[8:])); number < len(p.echoes) && p.echoes[number].answered.IsZero() {
			p.echoes[number].answered = time.Now()
		}
		p.mu.Unlock()
	}
}

// AwaitReply waits for a reply to a request that was sent after since, and returns when the first
// one arrived.
func (p *Ping) AwaitReply(ctx context.Context, since time.Time) (time.Time, error) {
	for {
		p.mu.Lock()
		i := slices.IndexFunc(p.echoes, func(e echo) bool { return e.sent.After(since) && !e.answered.IsZero() })
		first := time.Time{}
		if i >= 0 {
			first = p.echoes[i].answered
		}
		p.mu.Unlock()
		if i >= 0 {
			return first, nil
		}
		if err := sleep(ctx, poll); err != nil {
			return first, fmt.Errorf("wait for a reply to a ping: %w", err)
		}
	}
}

// PingResult sums up a Ping.
type PingResult struct {
	Sent, Lost int
	LongestGap time.Duration // between the arrivals of two replies
	LastReply  time.Time
}

// Stop ends the Ping. It may be called more than once.
func (p *Ping) Stop() PingResult {
	p.stop()
	p.sending.Wait()
	for p.awaitsLast() {
		time.Sleep(poll)
	}
	_ = p.conn.Close() // it fails only the second time
	p.reading.Wait()
	var arrivals []time.Time
	for _, e := range p.echoes {
		if !e.answered.IsZero() {
			arrivals = append(arrivals, e.answered)
		}
	}
	slices.SortFunc(arrivals, time.Time.Compare)
	result := PingResult{Sent: len(p.echoes), Lost: len(p.echoes) - len(arrivals)}
	for i, at := range arrivals {
		if i > 0 {
			result.LongestGap = max(result.LongestGap, at.Sub(result.LastReply))
		}
		result.LastReply = at
	}
	return result
}

// awaitsLast reports whether the reply to the last request may still come.
func (p *Ping) awaitsLast() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.echoes[len(p.echoes)-1]
	return last.answered.IsZero() && time.Since(last.sent) < lateReplies
}
