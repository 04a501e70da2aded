package nbd

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"
)

// A client gets the disk that it names, and never another one in place of a disk that does not exist.
func TestServeExports_ChoosesTheDiskByItsName(t *testing.T) {
	socket := filepath.Join(t.TempDir(), "s")
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	served := make(chan struct{})
	go func() {
		defer close(served)
		ServeExports(ctx, listener, map[string]Export{"a": {strings.NewReader("first"), 5}, "b": {strings.NewReader("second"), 6}})
	}()
	defer func() { cancel(); <-served }()
	for name, want := range map[string]string{"a": "first", "b": "second"} {
		c, err := Dial(ctx, socket, name, "")
		if err != nil {
			t.Fatal(err)
		}
		got := make([]byte, c.Size())
		if _, err := c.ReadAt(got, 0); err != nil || string(got) != want {
			t.Errorf("export %s has %q: %v", name, got, err)
		}
		c.Close()
	}
	for _, name := range []string{"", "c"} {
		if c, err := Dial(ctx, socket, name, ""); err == nil {
			c.Close()
			t.Errorf("the export %q was accepted", name)
		}
	}
}
