package libvirt

import (
	"net"
	"path/filepath"
	"testing"
)

// Only libvirtd's own socket name falls back to that of the modular daemon.
func TestDialLibvirt_FindsTheModularDaemon(t *testing.T) {
	t.Chdir(t.TempDir())
	l, err := net.Listen("unix", "virtqemud-sock")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for name, found := range map[string]bool{"libvirt-sock": true, "chosen-sock": false} {
		conn, err := dialLibvirt(t.Context(), filepath.Join(".", name))
		if (err == nil) != found {
			t.Errorf("%s: %v", name, err)
		} else if found {
			conn.Close()
		}
	}
}
