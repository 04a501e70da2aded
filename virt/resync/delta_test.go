package resync

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"slices"
	"testing"
)

type memoryDisk struct {
	data    []byte
	written int
}

func (d *memoryDisk) ReadAt(p []byte, at int64) (int, error) {
	return bytes.NewReader(d.data).ReadAt(p, at)
}

func (d *memoryDisk) WriteAt(p []byte, at int64) (int, error) {
	d.written += len(p)
	return copy(d.data[at:], p), nil
}

func TestWrite_SendsOnlyTheBlocksThatDiffer(t *testing.T) {
	const offset, length = 512, 5*blockBytes + 100
	for _, c := range []struct {
		changed []int
		sent    int
	}{
		{nil, 0},
		{[]int{0}, blockBytes},
		{[]int{blockBytes - 1, blockBytes, 3 * blockBytes}, 3 * blockBytes},
		{[]int{length - 1}, 100},
	} {
		disk := &memoryDisk{data: make([]byte, 2*offset+length)}
		rand.Read(disk.data)
		want := slices.Clone(disk.data)
		for _, at := range c.changed {
			want[offset+at]++
		}
		near, far := net.Pipe()
		served := make(chan error, 1)
		go func() { served <- ServeDifferences(far, disk) }()
		err := writeDifferences(near, want[offset:][:length], offset)
		near.Close()
		if end := <-served; err != nil || end != io.EOF || disk.written != c.sent || !bytes.Equal(disk.data, want) {
			t.Errorf("changes at %v: %d bytes were written, want %d; errors: %v, %v", c.changed, disk.written, c.sent, err, end)
		}
	}
}

func TestWrite_FailsPastTheEndOfTheDisk(t *testing.T) {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		_ = ServeDifferences(far, &memoryDisk{data: make([]byte, 10)})
	}()
	if err := writeDifferences(near, make([]byte, 11), 0); err == nil {
		t.Error("the write succeeded")
	}
}

// No stream makes the server write more than it was sent.
func FuzzServe(f *testing.F) {
	f.Add([]byte("\x00\x00\x00\x00\x00\x00\x00\x01" + "\x00\x00\x00\x02" + "\x01ab"))
	f.Fuzz(func(t *testing.T, stream []byte) {
		disk := &memoryDisk{data: make([]byte, 3*blockBytes)}
		err := ServeDifferences(struct {
			io.Reader
			io.Writer
		}{bytes.NewReader(stream), io.Discard}, disk)
		if err == nil || disk.written > len(stream) {
			t.Errorf("%d bytes were written, with the error %v", disk.written, err)
		}
	})
}
