package resume

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// cable is one end of a carrier that silently loses everything after a number of bytes.
type cable struct {
	net.Conn
	left *atomic.Int64
}

func (c cable) Write(p []byte) (int, error) {
	size := int64(len(p))
	_, err := c.Conn.Write(p[:max(0, min(size, c.left.Add(-size)+size))])
	return len(p), err
}

func newCable(bytes int64) (a, b net.Conn) {
	left := new(atomic.Int64)
	left.Store(bytes)
	a, b = net.Pipe()
	return cable{a, left}, cable{b, left}
}

const unlimited = 1 << 60

func connect(t *testing.T, bytes int64) (a, b *Conn) {
	near, far := newCable(bytes)
	a, b = New(near), New(far)
	t.Cleanup(func() { a.Reset(); b.Reset() })
	return a, b
}

func move(a, b *Conn, bytes int64) {
	near, far := newCable(bytes)
	go b.Follow(far)
	a.Move(near)
}

func wantAll(t *testing.T, c *Conn, want []byte) {
	t.Helper()
	if got, err := io.ReadAll(c); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d bytes and the error %v, want the %d bytes that were written", len(got), err, len(want))
	}
}

// Three windows of data are echoed over carriers that fall silent in the middle of frames. Every
// other move leaves a carrier that still works.
func TestConn_DeliversEveryByteOnceAcrossMoves(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		source := rand.NewChaCha8([32]byte{})
		data := make([]byte, 3*window)
		source.Read(data)
		a, b := connect(t, 1000)
		go func() { a.Write(data); a.CloseWrite() }()
		go func() { io.Copy(b, b); b.Close() }()
		go func() {
			for i := range 30 {
				time.Sleep(time.Duration(i%2) * time.Second)
				move(a, b, rand.New(source).Int64N(window/2))
			}
			move(a, b, unlimited)
		}()
		wantAll(t, a, data)
		time.Sleep(time.Minute)
	})
}

func TestClose_DeliversAfterAMoveOrEndsAfterLingering(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := connect(t, 0)
		b.Write([]byte("response"))
		b.Close()
		synctest.Wait()
		move(a, b, unlimited)
		wantAll(t, a, []byte("response"))

		lonely, _ := connect(t, 0)
		lonely.Close()
		lonely.Wait() // Otherwise synctest reports a deadlock.
	})
}

// A busy process handles one carrier after its successor, and another that was never used.
func TestFollow_IgnoresLateAndAbandonedCarriers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := connect(t, unlimited)
		move(a, b, unlimited)
		move(a, b, unlimited)
		synctest.Wait()
		for _, sent := range []frame{newFrame(kindAck, 1, 0, nil), nil} {
			near, far := net.Pipe()
			go func() { near.Write(sent); near.Close() }()
			b.Follow(far)
		}
		a.Write([]byte("request"))
		a.Close()
		wantAll(t, b, []byte("request"))
	})
}

func TestConn_WaitsForTheReaderUntilItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a, b := connect(t, unlimited)
		a.SetDeadline(time.Now().Add(time.Second))
		n, err := a.Write(make([]byte, 2*window))
		if n > window || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("wrote %d bytes that nobody reads: %v", n, err)
		}
		if _, err := a.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a read after the deadline returned %v", err)
		}
		a.SetDeadline(time.Time{})
		go func() { a.Write(make([]byte, 2*window-n)); a.Close() }()
		wantAll(t, b, make([]byte, 2*window))
	})
}

// Whatever a carrier delivers, the connection invents no data and ends when the carrier does.
func FuzzFrames(f *testing.F) {
	f.Add([]byte(newFrame(kindData, 0, 0, []byte("data"))))
	f.Add([]byte(newFrame(kindData, 9, 0, []byte("gap"))))
	f.Add([]byte(newFrame(kindAck, 0, 99, nil)))
	f.Fuzz(func(t *testing.T, input []byte) {
		near, far := net.Pipe()
		c := New(near)
		c.Write([]byte("request"))
		far.Write(input)
		far.Close()
		c.Wait()
		if got, _ := io.ReadAll(c); len(got) > max(0, len(input)-headerSize) {
			t.Errorf("read %d bytes from an input of %d", len(got), len(input))
		}
	})
}
