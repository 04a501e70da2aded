package storagewatch

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

type fakeHost struct {
	encrypted []string
	key       string
}

func (h *fakeHost) IsEncrypted(path string) bool     { return slices.Contains(h.encrypted, path) }
func (h *fakeHost) IsPlain(path string) bool         { return !h.IsEncrypted(path) }
func (h *fakeHost) HasPlainSwap() bool               { return !h.IsEncrypted("swap") }
func (h *fakeHost) UnlockProblem(path string) string { return path + " is locked" }
func (h *fakeHost) RecoveryKey() (string, error)     { return h.key, nil }

func TestEncryption_NamesWhatIsPlainAndStoresTheKeyOnce(t *testing.T) {
	c, host := resttest.NewCloud(t), &fakeHost{key: "first"}
	c.Must(&cluster.AddStoragePool{Name: "fast", PoolKind: cluster.PoolDir, TypeID: rest.NewUUID(),
		Directories: []cluster.PoolDirectory{{Node: c.Node.ID, Path: "/missing/fast", ID: rest.NewUUID()}}})
	report(c, "fast", c.Node.ID, 1, "")
	observe := func(encrypted bool, plain, key string, commands int) {
		t.Helper()
		n, before := c.Node.Clone(), len(c.Applied())
		if err := (Encryption{Host: host, DataDir: "/missing/data", Cluster: c}).Observe(t.Context(), c.Local(), n); err != nil {
			t.Fatal(err)
		}
		if n.Host.Encrypted != encrypted || n.Host.Plain != plain || n.Host.UnlockProblem != "/missing/data is locked" {
			t.Errorf("with %v encrypted, the node reports %t, %q as plain, and %q", host.encrypted, n.Host.Encrypted, n.Host.Plain, n.Host.UnlockProblem)
		}
		if stored, ok := c.Local().RecoveryKey(n.ID); ok != (key != "") || ok && stored.Key != key || len(c.Applied())-before != commands {
			t.Errorf("the state has the key %+v after %d commands", stored, len(c.Applied())-before)
		}
	}
	observe(false, "", "", 0)
	host.encrypted = append([]string{"/missing/data"}, guestDirs[1:]...)
	observe(true, "swap, /var/lib/libvirt, pool fast", "first", 1)
	host.encrypted = append(host.encrypted, "swap", "/var/lib/libvirt", "/missing/fast")
	observe(true, "", "first", 0)
	host.key = "second"
	observe(true, "", "second", 1)
	host.key = ""
	observe(true, "", "second", 0)
}

// The installer's /tmp is in memory.
func TestEncryption_ChecksWhatTheInstallerEncrypts(t *testing.T) {
	text, err := os.ReadFile("../../packaging/installer/files/usr/lib/kilonova/encrypted-directories")
	if installed := append(strings.Fields(string(text)), "/tmp"); err != nil || !slices.Equal(installed[1:], guestDirs) {
		t.Errorf("beside the data directory, the installer encrypts %v: %v", installed[1:], err)
	}
}
