package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node"
)

// A host dies with a replicated server, two servers in the recycle bin, the volume of a shelved server
// and the original of a template. Nothing starts twice, and all of them outlive the host's removal.
func TestCLI_NothingIsStrandedWithAHost(t *testing.T) {
	testenv.Slow(t)
	root, err := os.MkdirTemp("", "kn")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(root) })
	if err := os.Mkdir(filepath.Join(root, "shared"), 0o755); err != nil {
		t.Fatal(err)
	}
	addresses, c, dir := testenv.Loopback(t), &cli{t: t}, filepath.Join(root, "1")
	last := startProcess(t, dir, addresses.Address(1), "n1", "init")
	for i := 2; i <= 3; i++ {
		token := strings.TrimSpace(c.must("node token create --data-dir %s", dir))
		last = startProcess(t, filepath.Join(root, fmt.Sprint(i)), addresses.Address(i), fmt.Sprint("n", i), "join", addresses.Address(1), "--token", token)
	}
	waitUntil(t, "there are three voters", func() bool { return strings.Count(c.must("node list --data-dir %s", dir), "voter") == 2 })
	lookForNodeIn(t, t.TempDir())
	t.Setenv("OS_CLOUD", "kilonova")
	t.Setenv("OS_CLIENT_CONFIG_FILE", node.CloudsFile(dir))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	c.furnish()
	c.must("cluster settings --recycle-bin 1h")
	const create = "server create %s --image debian --boot-from-volume 1 --flavor small --host n3 --wait %s"
	c.must(create, "shared", "--volume-type shared")
	for _, name := range []string{"silent", "deleted", "shelved"} {
		c.must(create, name, "--property kilonova:replicas=2")
	}
	if got := c.one("template create silent base --wait"); got["status"] != "available" || got["warning"] != nil {
		t.Fatalf("the template is %v", got)
	}
	c.must("server shelve shelved --wait")
	waitUntil(t, "everything has two copies", func() bool {
		out, _, _ := c.run("cluster", "check")
		return strings.Contains(out, "2 have a current one") && strings.Contains(out, "1 have one")
	})
	c.must("server delete shared deleted --wait")
	if err := last.Kill(); err != nil {
		t.Fatal(err)
	}

	waitUntil(t, "the recovery asks for a confirmation", func() bool {
		_, _, err := c.run("server", "recover", "silent", "--from", "replica")
		if err == nil {
			t.Fatal("the server was recovered while its host may still run it")
		}
		return strings.Contains(err.Error(), "confirm-dead")
	})
	c.fails("confirm-dead", "server evacuate silent")
	c.must("node confirm-dead n3 --yes")
	c.must("server recover silent --from replica --wait")
	if out := c.must("node remove n3 --force"); strings.Contains(out, "will be lost") {
		t.Errorf("the removal says: %s", out)
	}
	if bin := c.must("recycle-bin list"); !strings.Contains(bin, "shared") || !strings.Contains(bin, "deleted") {
		t.Errorf("the recycle bin has %s", bin)
	}
	for _, line := range []string{"recycle-bin restore shared", "recycle-bin restore deleted", "server unshelve shelved", "server create copy --template base"} {
		c.must("%s --wait", line)
	}
	for _, name := range []string{"shared", "deleted", "shelved", "silent", "copy"} {
		c.has(c.one("server show %s", name), "status", "ACTIVE")
	}
}
