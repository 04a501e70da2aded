package nbdstream

import (
	"bytes"
	"context"
	"errors"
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

const syncTime = 2 * time.Millisecond

// cachingRig is an aheadRig whose replica keeps deferred writes in a cache. A sync stores what that had at its start.
type cachingRig struct {
	*aheadRig
	durable []byte
	syncs   int
	errno   uint32
}

func newCachingRig(t *testing.T, delay func() time.Duration) *cachingRig {
	r := &cachingRig{aheadRig: newAheadRig(t, delay), durable: make([]byte, 64)}
	writes := r.replica
	r.replica = writerFunc(func(m message) error {
		if m.kind() != wire.CmdFlush {
			_, err := writes.Write(m)
			return err
		}
		r.mu.Lock()
		defer r.mu.Unlock()
		r.syncs++
		cached, reply := slices.Clone(r.disk), replyTo(m.cookie(), r.errno)
		time.AfterFunc(syncTime, func() {
			r.mu.Lock()
			r.durable = cached
			r.mu.Unlock()
			r.replying.Lock()
			defer r.replying.Unlock()
			if r.Replies(reply) != nil {
				r.fail()
			}
		})
		return nil
	})
	r.Defer(true)
	t.Cleanup(r.Close)
	return r
}

func (r *cachingRig) write(offset int64, data string) {
	r.offer(offset, data)
	r.mirror(offset, data)
}

func (r *cachingRig) stored() (durable []byte, syncs int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.durable, r.syncs
}

// Eight writers write and flush at random. A flush ends only when the replica has synced each write that was
// offered before it, even one that the mirror has not repeated yet.
func TestFlush_EndsAfterTheSyncOfAllEarlierWrites(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCachingRig(t, func() time.Duration { return rand.N(3 * time.Millisecond) })
		var writers sync.WaitGroup
		for at := range int64(8) {
			writers.Go(func() {
				for n := range byte(200) {
					data := string([]byte{n + 1})
					if r.offer(at, data); rand.N(3) == 0 {
						err := r.Flush(t.Context())
						if durable, _ := r.stored(); err != nil || durable[at] != n+1 {
							t.Errorf("the flush after write %d returned %v, and the replica has synced write %d", n+1, err, durable[at])
						}
					}
					r.mirror(at, data)
				}
			})
		}
		writers.Wait()
	})
}

// A guest that does not flush causes no sync while it writes, and one soon after its last write.
func TestDefer_SyncsOnceWhenTheWritesEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCachingRig(t, always(time.Millisecond))
		for range 500 {
			r.write(0, "a")
			time.Sleep(3 * time.Millisecond)
		}
		if _, syncs := r.stored(); syncs != 0 || !r.Unsynced() {
			t.Errorf("the replica was synced %d times", syncs)
		}
		time.Sleep(idleQuiet + syncTime)
		if durable, syncs := r.stored(); syncs != 1 || r.Unsynced() || durable[0] != 'a' {
			t.Errorf("afterwards it was synced %d times, and has %q", syncs, durable[0])
		}
	})
}

// A journal writes two blocks, flushes, writes one and flushes. Once that is known, the replica syncs while the
// local disk does, and no more often.
func TestDefer_SyncsBesideTheLocalDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCachingRig(t, always(100*time.Microsecond))
		commit := func() (waited time.Duration) {
			for _, writes := range []int64{2, 1} {
				for at := range writes {
					r.write(at, "a")
				}
				time.Sleep(syncTime) // The local disk comes first.
				began := time.Now()
				if err := r.Flush(t.Context()); err != nil {
					t.Fatal(err)
				}
				waited += time.Since(began)
			}
			return waited
		}
		commit()
		for range 10 {
			if waited := commit(); waited > 0 {
				t.Fatalf("a commit has waited %v for the replica's syncs", waited)
			}
		}
		if _, syncs := r.stored(); syncs != 22 {
			t.Errorf("22 flushes have caused %d syncs", syncs)
		}
	})
}

// A flush fails if the replica cannot sync, the connection ends or its caller gives up. The writes stay unsynced.
func TestFlush_FailsWithoutASync(t *testing.T) {
	for name, want := range map[string]error{"error": net.ErrClosed, "closed": net.ErrClosed, "cancelled": context.Canceled} {
		synctest.Test(t, func(t *testing.T) {
			r := newCachingRig(t, always(time.Millisecond))
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			r.write(0, "a")
			switch name {
			case "error":
				r.errno = 5
			case "closed":
				r.Close()
			default:
				time.AfterFunc(syncTime/2, cancel)
			}
			if err := r.Flush(ctx); !errors.Is(err, want) || !r.Unsynced() {
				t.Errorf("%s: the flush returned %v, want %v", name, err, want)
			}
			time.Sleep(syncTime)
		})
	}
}

// The server is asked to sync all that changes the disk except deferred writes, however the stream is cut.
func TestDurable_ForcesAllButDeferredWrites(t *testing.T) {
	block := virt.Extent{Offset: 512, Length: 3}
	requests := func(flag byte) []byte {
		write, zero := writeRequest(wire.MagicRequest, 1, 512, []byte("abc")), appendRequest(nil, wire.MagicExtendedRequest, wire.CmdWriteZeroes, ownCookie|2, block)
		write[5], zero[5] = flag, flag|2
		return slices.Concat(make([]byte, clientFlagsBytes), write, zero, writeRequest(wire.MagicRequest, ownCookie|deferredCookie|3, 0, []byte("d")),
			appendRequest(nil, wire.MagicRequest, wire.CmdFlush, 4, virt.Extent{}))
	}
	for _, size := range []int{1, 7, 1000} {
		near, far := net.Pipe()
		sent := requests(0)
		go func() {
			conn := Durable(near)
			defer conn.Close()
			for piece := range slices.Chunk(sent, size) {
				_, _ = conn.Write(piece) // The server then gets too little.
			}
		}()
		if got, err := io.ReadAll(far); err != nil || !bytes.Equal(got, requests(wire.CmdFlagFUA)) || !bytes.Equal(sent, requests(0)) {
			t.Errorf("in pieces of %d bytes, the server got %x (%v)", size, got, err)
		}
	}
}
