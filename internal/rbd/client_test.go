package rbd

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const testKey = "AQAAAAAAAAAAABAAMDEyMzQ1Njc4OWFiY2RlZg=="

// scripted returns a client whose program rbd is a shell script.
func scripted(t *testing.T, script string) *Client {
	t.Helper()
	bin := t.TempDir()
	if err := os.WriteFile(filepath.Join(bin, "rbd"), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", bin+":/usr/bin:/bin")
	c, err := Open(filepath.Join(t.TempDir(), "ceph"), Config{Monitors: []string{"192.0.2.1", "2001:db8::1"}, Pool: "p", User: "u", Key: testKey})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// The program gets the key through a private file, and nothing from the caller's Ceph settings.
func TestClient_KeepsTheKeyInAPrivateFile(t *testing.T) {
	t.Setenv("CEPH_ARGS", "--id admin")
	c := scripted(t, `echo "$@"; env; cat "$2"`)
	out, err := c.RBD(t.Context(), "list")
	if text := string(out) + c.URI("image"); err != nil || strings.Contains(text, testKey) || strings.Contains(text, "CEPH_ARGS") ||
		!strings.Contains(text, "mon host = 192.0.2.1,[2001:db8::1]\n") || !strings.Contains(text, "osd op timeout = 30") {
		t.Errorf("the program saw %s, %v", out, err)
	}
	if info, err := os.Stat(filepath.Join(filepath.Dir(c.conf), "key")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the key file is %v, %v", info, err)
	}
}

// Only a missing image is ErrNotFound: a missing pool or monitor must not look like a deleted volume.
func TestClient_MapsErrors(t *testing.T) {
	c := scripted(t, `echo "$7" >&2; exit "$5"`)
	for _, test := range []struct {
		status, message string
		want            error
	}{
		{"2", "rbd: error opening image x: (2) No such file or directory", ErrNotFound},
		{"2", "rbd: error opening pool 'p': (2) No such file or directory", errNoPool},
		{"2", "rbd: couldn't connect to the cluster!", ErrUnavailable},
		{"110", "rbd: couldn't connect to the cluster!", ErrUnavailable},
		{"1", "[errno 110] RADOS timed out (error connecting to the cluster)", ErrUnavailable},
		{"13", "failed to decode key '" + testKey + "'", ErrDenied},
		{"39", "", errHasChildren},
	} {
		if _, err := c.RBD(t.Context(), test.status, "image", test.message); !errors.Is(err, test.want) || strings.Contains(err.Error(), testKey) {
			t.Errorf("%s %q: got %v, want %v", test.status, test.message, err, test.want)
		}
	}
}

func TestClient_EndsWithItsContext(t *testing.T) {
	c := scripted(t, "exec sleep 600")
	ctx, cancel := context.WithCancel(t.Context())
	go cancel()
	if err := c.Check(ctx); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v", err)
	}
}

// Ceph answers "not found" when it cannot write the trash's entry. The image is still there.
func TestRemove_DoesNotTrustOneNotFound(t *testing.T) {
	c := scripted(t, `if [ "$5" = info ]; then echo '{"id": "1"}'; else exit 2; fi`)
	if err := c.Remove(t.Context(), "image"); err == nil || errors.Is(err, ErrNotFound) {
		t.Errorf("the removal of an image that stays returned %v", err)
	}
}
