package peernet

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"

	"github.com/kilonova/kilonova/node/pki"
)

func dialEcho(t *testing.T) net.Conn {
	a := newAuthority(t)
	p, err := Listen("127.0.0.1:0", credentials4(t, a, pki.RolePeer, "server"), anyone, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { p.Close() })
	go func() {
		if c, err := p.Proto(ProtoHTTP).Accept(); err == nil {
			_, _ = io.CopyBuffer(c, c, make([]byte, batchBytes))
			c.Close()
		}
	}()
	conn, err := credentials4(t, a, pki.RolePeer, "n1").Dial(t.Context(), p.Addr().String(), ProtoHTTP, "server", anyone)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// Writes and reads of any size, also those that end within a record or a batch, keep a stream whole.
func TestBatch_KeepsAStreamWhole(t *testing.T) {
	conn, source := dialEcho(t), rand.NewChaCha8([32]byte{1})
	sent := make([]byte, 20<<20)
	_, _ = source.Read(sent)
	sizes := []int{1, 4124, recordBytes, recordBytes + 1, 3 * recordBytes, batchBytes, batchBytes + 1, 1<<20 + 28}
	written := make(chan error, 1)
	go func() {
		var err error
		for rest, random := sent, rand.New(rand.NewPCG(1, 1)); len(rest) > 0 && err == nil; {
			var n int
			n, err = conn.Write(rest[:min(len(rest), sizes[random.IntN(len(sizes))])])
			rest = rest[n:]
		}
		written <- errors.Join(err, conn.(*liveConn).CloseWrite())
	}()
	var got []byte
	for buffer, random := make([]byte, 2<<20), rand.New(source); ; {
		n, err := conn.Read(buffer[:sizes[random.IntN(len(sizes))]])
		if got = append(got, buffer[:n]...); err == io.EOF {
			break
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if err := <-written; err != nil || !bytes.Equal(got, sent) {
		t.Errorf("%d of %d bytes came back, or other ones: %v", len(got), len(sent), err)
	}
}

// Nobody reads, so a batch is sent only in part. The peer could not decrypt anything after that.
func TestBatch_APartialWriteEndsTheStream(t *testing.T) {
	conn := dialEcho(t)
	_ = conn.SetWriteDeadline(time.Now().Add(100 * time.Millisecond))
	var err error
	for block := make([]byte, 1<<20); err == nil; {
		_, err = conn.Write(block)
	}
	_ = conn.SetWriteDeadline(time.Now().Add(time.Minute))
	if _, again := conn.Write([]byte("more")); !errors.Is(err, os.ErrDeadlineExceeded) || !errors.Is(again, err) {
		t.Errorf("the writes gave %v, and then %v", err, again)
	}
}
