package ui

import (
	"slices"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A member browses the ext4 file system in a backup, and downloads a file and a folder.
func TestBackupFiles(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedRoot(t)
	testenv.NeedPrograms(t, "guestfish", "mke2fs")
	env, err := guest.LibguestfsEnv(lab.CacheDir())
	if err != nil {
		t.Fatal(err)
	}
	// The node builds its VM's system in this folder, which the test must not fill. The VM runs
	// as another user, who has to reach the node's sockets in TMPDIR.
	const prepare = `chmod 711 "$TMPDIR" &&
		mkdir -p /var/cache/kilonova && mount --bind "$0" /var/cache/kilonova && exec "$@"`
	ownCache := []string{"unshare", "--mount", "sh", "-c", prepare, t.TempDir()}
	runScript(t, slices.Concat(ownCache, isolated), "guest/files.js", append(env, "KILONOVA_LOOPBACK=127.0.1")...)
}
