package libvirt

import (
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

// deferredCookie is the cookie of a write whose sync was deferred.
const deferredCookie = 3<<62 | 1

// A reply is passed on only after the raw file was synced, which /dev/null refuses, unless the sync was deferred.
// TestReplica_SurvivesDamage cuts the power after such a write.
func TestServed_RepliesOnlyAfterASync(t *testing.T) {
	handshake := []byte("NBDMAGICIHAVEOPT\x00\x03\x00\x03\xe8\x89\x04\x55\x65\xa9\x00\x00\x00\x07\x00\x00\x00\x01\x00\x00\x00\x00")
	for _, c := range []struct {
		path   string
		cookie uint64
		want   error
	}{{filepath.Join(t.TempDir(), "disk"), 1, nil}, {os.DevNull, 1, unix.EINVAL}, {os.DevNull, deferredCookie, nil}} {
		raw, err := os.Create(c.path)
		if err != nil {
			t.Fatal(err)
		}
		near, far := net.Pipe()
		sent := binary.BigEndian.AppendUint64(slices.Concat(handshake, []byte("\x67\x44\x66\x98\x00\x00\x00\x00")), c.cookie)
		go far.Write(sent)
		n, err := io.ReadFull(&served{Conn: near, raw: raw}, make([]byte, len(sent)))
		if !errors.Is(err, c.want) || (n == 0) != (c.want != nil) {
			t.Errorf("%+v: read %d bytes with the error %v", c, n, err)
		}
		raw.Close()
	}
}
