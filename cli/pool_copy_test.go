package cli

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
)

// A machine is imported straight into a shared pool. Its clones and restores stay there, unless they
// name another pool.
func TestCLI_ImportsClonesAndRestoresIntoPools(t *testing.T) {
	testenv.Slow(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	c.must("quota set admin --volumes 100")
	dirs := map[string]string{"local": c.dir, "nas": filepath.Join(c.dir+"-pools", "nas"), "fast": filepath.Join(c.dir+"-pools", "fast")}
	t.Cleanup(func() { os.RemoveAll(c.dir + "-pools") })
	if err := errors.Join(os.MkdirAll(dirs["nas"], 0o755), os.MkdirAll(dirs["fast"], 0o755)); err != nil {
		t.Fatal(err)
	}
	c.must("pool add nas --shared-dir %s", dirs["nas"])
	c.must("pool add fast --dir %s", dirs["fast"])
	isIn := func(pool, volume string) {
		t.Helper()
		c.has(c.one("volume show %s", volume), "type", pool)
		c.holdsIn(dirs[pool], volume, "shop data")
	}

	c.fails("nowhere", "import run %s --pool nowhere", ova)
	c.must("import run %s --pool nas", ova)
	isIn("nas", "shop-disk2")
	if _, err := os.Stat(filepath.Join(dirs["nas"], "volumes", c.one("volume show shop-disk2")["id"].(string))); err != nil {
		t.Errorf("the volume is not at its first location, so it was copied: %v", err)
	}

	c.fails("Pool nowhere could not be found", "server clone shop none --pool nowhere")
	c.must("snapshot create shop s")
	c.must("server clone shop same --from-snapshot s")
	isIn("nas", "same-shop-disk2")
	c.must("server clone shop other --from-snapshot s --pool fast")
	isIn("fast", "other-shop-disk2")

	c.must("backup target add disk --dir %s", t.TempDir())
	c.must("backup create --volume other-shop-disk2 --name saved")
	c.fails("has no volume type local", "backup restore saved --pool nas --volume-type local")
	c.must("backup restore saved --name kept")
	isIn("fast", "kept")
	c.must("backup restore saved --name moved --pool local")
	isIn("local", "moved")
	c.must("volume snapshot create vs --volume moved --wait")
	c.must("volume create from-snapshot --snapshot vs --pool fast --wait")
	isIn("fast", "from-snapshot")
}

// An encrypted type takes no import, so the disk is written to a local volume and retyped.
func TestCLI_ImportsIntoAnEncryptedType(t *testing.T) {
	testenv.Slow(t)
	ova, c := newOVA(t), startNode(t)
	c.furnish()
	c.must("cluster settings --plain-volume-keys allow")
	c.must("import run %s --volume-type local-encrypted", ova)
	c.has(c.one("volume show shop-disk2"), "type", "local-encrypted")
	if got := c.list("volume list"); len(got) != 3 {
		t.Errorf("the volumes are %s", c.names("volume list"))
	}
}
