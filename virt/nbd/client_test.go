package nbd

import (
	"bytes"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// slowConn counts the writes that begin during another.
type slowConn struct {
	net.Conn
	writing, overlaps atomic.Int32
}

func (c *slowConn) Write(p []byte) (int, error) {
	if c.writing.Add(1) > 1 {
		c.overlaps.Add(1)
	}
	defer c.writing.Add(-1)
	time.Sleep(5 * time.Millisecond)
	return c.Conn.Write(p)
}

// A replica's connections parse what is written to them, and two writes at once would garble both.
func TestClient_SendsOneRequestAtATime(t *testing.T) {
	disk := []byte("0123456789abcdef")
	s, err := Serve(bytes.NewReader(disk), int64(len(disk)), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	conn := &slowConn{}
	if conn.Conn, err = net.Dial("unix", s.Socket()); err != nil {
		t.Fatal(err)
	}
	c, err := Connect(t.Context(), conn, "", "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	var readers sync.WaitGroup
	got := make([]byte, len(disk))
	for i := range got {
		readers.Go(func() {
			if _, err := c.ReadAt(got[i:i+1], int64(i)); err != nil {
				t.Error(err)
			}
		})
	}
	readers.Wait()
	if n := conn.overlaps.Load(); n > 0 || !bytes.Equal(got, disk) {
		t.Errorf("%d requests were sent during another, and the reads returned %q", n, got)
	}
}
