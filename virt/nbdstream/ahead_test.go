package nbdstream

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd/wire"
)

// handshakeReply is what a server says before its first reply.
var handshakeReply = slices.Concat([]byte(wire.Greeting+"\x00\x03"), binary.BigEndian.AppendUint64(nil, wire.MagicOptionReply),
	[]byte{0, 0, 0, wire.OptGo, 0, 0, 0, wire.RepAck, 0, 0, 0, 0})

func writeRequest(magic uint32, cookie uint64, offset int64, data []byte) []byte {
	return append(appendRequest(nil, magic, wire.CmdWrite, cookie, virt.Extent{Offset: offset, Length: int64(len(data))}), data...)
}

func replyTo(cookie uint64, errno uint32) []byte {
	be := binary.BigEndian
	return be.AppendUint64(be.AppendUint32(be.AppendUint32(nil, wire.MagicSimpleReply), errno), cookie)
}

type writerFunc func(message) error

func (f writerFunc) Write(p []byte) (int, error) { return len(p), f(p) }

// aheadRig has an Ahead between a mirror and a replica whose writes take as long as delay says.
type aheadRig struct {
	*Ahead
	delay  func() time.Duration
	wanted bool

	mu       sync.Mutex
	disk     []byte
	received int
	waiting  map[uint64]chan struct{}
	cookies  uint64
	turn     chan struct{} // for Requests
	replying sync.Mutex
}

func newAheadRig(t *testing.T, delay func() time.Duration) *aheadRig {
	r := &aheadRig{delay: delay, wanted: true, disk: make([]byte, 64), waiting: map[uint64]chan struct{}{}, turn: make(chan struct{}, 1)}
	requests, replies := splitRequests(), splitReplies()
	r.Ahead = NewAhead(writerFunc(func(p message) error { return requests.split(p, r.store) }), writerFunc(func(p message) error {
		return replies.split(p, func(m message) error {
			r.mu.Lock()
			defer r.mu.Unlock()
			if m.isReply() {
				close(r.waiting[m.cookie()]) // It panics for a cookie that the mirror has not sent, or for a second reply.
			}
			return nil
		})
	}), func() bool { return r.wanted })
	if err := r.Replies(handshakeReply); err != nil || r.Requests(make([]byte, clientFlagsBytes)) != nil {
		t.Fatal(err)
	}
	r.mirror(63, "\x00") // It shows the form of the requests.
	r.received = 0
	return r
}

func (r *aheadRig) store(m message) error {
	if !m.isRequest() {
		return nil
	}
	m = slices.Clone(m)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.received++
	time.AfterFunc(r.delay(), func() {
		e, data := m.parts()
		r.mu.Lock()
		copy(r.disk[e.Offset:], data)
		r.mu.Unlock()
		r.replying.Lock()
		defer r.replying.Unlock()
		_ = r.Replies(replyTo(m.cookie(), 0)) // The write then stays unanswered.
	})
	return nil
}

func (r *aheadRig) offer(offset int64, data string) {
	if send := r.Offer(offset, []byte(data)); send != nil {
		send()
	}
}

// mirror sends a write as QEMU does, and returns what the replica has there when it is answered.
func (r *aheadRig) mirror(offset int64, data string) string {
	answered := make(chan struct{})
	r.mu.Lock()
	r.cookies++
	request := writeRequest(wire.MagicExtendedRequest, r.cookies, offset, []byte(data))
	r.waiting[r.cookies] = answered
	r.mu.Unlock()
	r.turn <- struct{}{}
	for piece := range slices.Chunk(request, 7) {
		_ = r.Requests(piece) // The write then stays unanswered.
	}
	<-r.turn
	<-answered
	r.mu.Lock()
	defer r.mu.Unlock()
	return string(r.disk[offset:][:len(data)])
}

func always(d time.Duration) func() time.Duration { return func() time.Duration { return d } }

// A write takes as long as the slower disk, and crosses the network once.
func TestAhead_WritesBothCopiesAtOnce(t *testing.T) {
	for _, local := range []time.Duration{time.Second, 3 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			r, began := newAheadRig(t, always(2*time.Second)), time.Now()
			r.offer(8, "new")
			time.Sleep(local)
			if got := r.mirror(8, "new"); got != "new" || time.Since(began) != max(local, 2*time.Second) || r.received != 1 || len(r.held) > 0 {
				t.Errorf("after %v and %d requests the replica has %q, and %d writes are held", time.Since(began), r.received, got, len(r.held))
			}
		})
	}
}

func TestAhead_SendsNothingEarlyUnlessWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAheadRig(t, always(time.Second))
		r.wanted = false
		if r.offer(8, "new"); r.received > 0 {
			t.Error("an early copy was sent")
		}
	})
}

// The local write has failed, so the mirror never repeats it. Its slow early copy must not overwrite a later write.
func TestAhead_LetsLaterWritesWaitForACopyThatIsNotRepeated(t *testing.T) {
	for offset, later := range map[int64]string{8: "later!", 10: "in"} {
		synctest.Test(t, func(t *testing.T) {
			r := newAheadRig(t, always(time.Minute))
			r.offer(8, "failed")
			r.delay = always(time.Second)
			r.offer(offset, later)
			r.mirror(offset, later)
			time.Sleep(time.Hour)
			if !bytes.HasPrefix(r.disk[offset:], []byte(later)) || r.mirror(8, "failed") != "failed" {
				t.Errorf("the replica has %q", r.disk)
			}
		})
	}
}

func TestAhead_EndsTheConnectionIfAnEarlyCopyFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newAheadRig(t, always(time.Second))
		r.Offer(8, []byte("new"))
		if r.Replies(replyTo(ownCookie|1, 28)) == nil {
			t.Error("the error was taken for an answer")
		}
		time.AfterFunc(time.Minute, r.Close)
		if r.Requests(writeRequest(wire.MagicRequest, 9, 9, []byte("x"))) == nil {
			t.Error("a write has overtaken the early copy")
		}
	})
}

// Four writers share ranges as a mirror lets them. Some local writes fail, and some early copies are lost or
// have other bytes. Each answered write is on the replica, and stays there.
func TestAhead_KeepsEveryAnsweredWrite(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			delays := rand.New(rand.NewPCG(seed, 9))
			r := newAheadRig(t, func() time.Duration { return time.Duration(delays.IntN(20)) * time.Millisecond })
			var writers sync.WaitGroup
			want := make([]byte, len(r.disk))
			for w := range int64(4) {
				writers.Go(func() {
					random, start := rand.New(rand.NewPCG(seed, uint64(w))), 16*w
					for n := range 40 {
						offset, data := start+random.Int64N(3)*2, fmt.Sprintf("%0*d", 4+2*random.IntN(3), n%3)
						r.offer(offset, []string{data, data, data, "torn"}[random.IntN(4)])
						if time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond); random.IntN(6) == 0 {
							offset, data = start, fmt.Sprintf("%016d", n) // The guest repairs what has failed.
						}
						if got := r.mirror(offset, data); got != data {
							t.Errorf("seed %d: the replica has %q for %q", seed, got, data)
						}
						copy(want[offset:], data)
					}
				})
			}
			writers.Wait()
			if time.Sleep(time.Second); !bytes.Equal(r.disk, want) {
				t.Errorf("seed %d: the replica has %q, want %q", seed, r.disk, want)
			}
		})
	}
}

func TestObservation_AsksForEarlyCopiesOnlyIfTheReplicaIsSlow(t *testing.T) {
	for _, c := range []struct {
		took        time.Duration
		offer, want bool
	}{{2 * slowWrite, false, true}, {slowWrite * 3 / 4, false, false}, {slowWrite * 3 / 4, true, true}, {slowWrite / 4, true, false}} {
		synctest.Test(t, func(t *testing.T) {
			r := newAheadRig(t, always(c.took))
			if _, ok := r.Observe(); ok {
				t.Error("one write is enough for a decision")
			}
			for range leastWrites {
				if c.offer {
					r.offer(0, "x")
				}
				r.mirror(0, "x")
			}
			if seen, ok := r.Observe(); !ok || seen.Gains() != c.want {
				t.Errorf("%+v: it has seen %+v", c, seen)
			}
		})
	}
}

// A write without an early copy travels on while it arrives, and early copies wait for its end or the connection's.
func TestAhead_ForwardsAWriteWhileItArrives(t *testing.T) {
	for _, ends := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var sent bytes.Buffer
			a := NewAhead(&sent, io.Discard, func() bool { return true })
			stream := append(make([]byte, clientFlagsBytes), writeRequest(wire.MagicRequest, 1, 0, []byte("first, second"))...)
			half := len(stream) - 6
			if err := a.Requests(stream[:half]); err != nil || !bytes.Equal(sent.Bytes(), stream[:half]) {
				t.Fatalf("%v, after it has sent %q", err, sent.Bytes())
			}
			go a.Offer(32, []byte("early"))()
			synctest.Wait()
			want := stream[:half]
			if ends {
				_ = a.Requests(stream[half:]) // The comparison finds a failure.
				want = append(stream, writeRequest(wire.MagicRequest, ownCookie|1, 32, []byte("early"))...)
				synctest.Wait()
			}
			if a.Close(); !bytes.Equal(sent.Bytes(), want) {
				t.Errorf("it has sent %q, want %q", sent.Bytes(), want)
			}
		})
	}
}

// recordingConn keeps what is written to it.
type recordingConn struct {
	net.Conn
	got []byte
}

func (c *recordingConn) Write(p []byte) (int, error) {
	c.got = append(c.got, p...)
	return len(p), nil
}

// At the replica, too, a write's data waits for nothing but its header, and stays on that header's connection.
func TestSpread_ForwardsDurableWritesWhileTheyArrive(t *testing.T) {
	const data = "0123456789"
	for size := 1; size < 100; size++ {
		first, second := &recordingConn{}, &recordingConn{}
		conn := Durable(Spread(first, func() (net.Conn, error) {
			near, far := net.Pipe()
			second.Conn = near
			return second, far.Close()
		}))
		stream := make([]byte, clientFlagsBytes)
		want := [2][]byte{slices.Clone(stream), slices.Clone(stream)}
		for i := range laneRequests + 2 {
			request := writeRequest([]uint32{wire.MagicRequest, wire.MagicExtendedRequest}[i%2], uint64(i), 0, []byte(data))
			stream = append(stream, request...)
			request[magicBytes+1] = wire.CmdFlagFUA
			want[i/laneRequests] = append(want[i/laneRequests], request...)
		}
		for piece := range slices.Chunk(stream[:len(stream)-1], size) {
			if _, err := conn.Write(piece); err != nil {
				t.Fatal(err)
			}
		}
		if !bytes.Equal(first.got, want[0]) || !bytes.Equal(second.got, want[1][:len(want[1])-1]) {
			t.Fatalf("in pieces of %d, the connections got %q and %q", size, first.got, second.got)
		}
	}
}

// serveSlowly answers each write after a second, and reads no further request while it has laneRequests.
func serveSlowly(conn net.Conn) {
	var open sync.WaitGroup
	defer open.Wait()
	slots, requests, greeted := make(chan struct{}, laneRequests), splitRequests(), make(chan struct{})
	open.Go(func() { conn.Write(handshakeReply); close(greeted) })
	io.Copy(writerFunc(func(p message) error {
		return requests.split(p, func(m message) error {
			if m.isRequest() {
				reply := replyTo(m.cookie(), 0)
				slots <- struct{}{}
				open.Go(func() { <-greeted; time.Sleep(time.Second); <-slots; conn.Write(reply) })
			}
			return nil
		})
	}), conn)
}

// The client sees one handshake and each reply once, and more connections are opened only for a deep queue.
func TestSpread_HasMoreWritesInFlightThanOneConnection(t *testing.T) {
	for depth, wantLanes := range map[int]int{laneRequests: 1, laneRequests + 1: 2, MaxLanes * laneRequests: MaxLanes} {
		synctest.Test(t, func(t *testing.T) {
			opened, began := 0, time.Now()
			dial := func() (net.Conn, error) {
				near, far := net.Pipe()
				go serveSlowly(far)
				opened++
				return near, nil
			}
			first, _ := dial()
			conn, stream, want := Spread(first, dial), make([]byte, clientFlagsBytes), 0
			defer conn.Close()
			for i := range depth {
				stream, want = append(stream, writeRequest(wire.MagicRequest, uint64(i), 0, []byte("x"))...), want+i
			}
			go conn.Write(stream)
			got := make([]byte, len(handshakeReply)+depth*simpleBytes)
			_, err := io.ReadFull(conn, got)
			for reply := range slices.Chunk(got[len(handshakeReply):], simpleBytes) {
				want -= int(message(reply).cookie())
			}
			if synctest.Wait(); err != nil || want != 0 || opened != wantLanes || time.Since(began) != time.Second {
				t.Errorf("depth %d: %v after %v on %d connections; the cookies are off by %d", depth, err, time.Since(began), opened, want)
			}
		})
	}
}

// However a stream is cut into pieces, its messages add up to it.
func FuzzSplitter(f *testing.F) {
	f.Add(slices.Concat(make([]byte, clientFlagsBytes), writeRequest(wire.MagicRequest, 1, 2, []byte("abc"))), 5)
	f.Add(slices.Concat(handshakeReply, replyTo(1, 0)), 3)
	f.Fuzz(func(t *testing.T, stream []byte, size int) {
		for _, s := range []splitter{splitRequests(), splitReplies()} {
			var whole []byte
			var err error
			for piece := range slices.Chunk(stream, max(1, size)) {
				if err == nil {
					err = s.split(piece, func(m message) error {
						if whole = append(whole, m...); m.changesDisk() {
							m.parts()
						}
						return nil
					})
				}
			}
			if err == nil && !bytes.Equal(append(whole, s.partial...), stream) {
				t.Errorf("the messages are %x", whole)
			}
		}
	})
}
