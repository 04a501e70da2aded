package libvirt

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// The program's output is passed on only after the raw file was synced, which /dev/null refuses.
// TestReplica_SurvivesDamage cuts the power after such a write.
func TestServed_RepliesOnlyAfterASync(t *testing.T) {
	for path, want := range map[string]error{filepath.Join(t.TempDir(), "disk"): nil, os.DevNull: unix.EINVAL} {
		raw, err := os.Create(path)
		if err != nil {
			t.Fatal(err)
		}
		near, far := net.Pipe()
		go far.Write([]byte("NBDMAGIC"))
		n, err := (&served{Conn: near, raw: raw}).Read(make([]byte, 8))
		if !errors.Is(err, want) || (n == 0) != (want != nil) {
			t.Errorf("%s: read %d bytes with the error %v, want the error %v", path, n, err, want)
		}
		raw.Close()
	}
}
