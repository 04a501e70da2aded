package cli

import (
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/internal/hostsystem/hostsystemtest"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A single host is patched with the real apt and dpkg, and gets a package file. It cannot be spared for
// the reboot that its new kernel needs, and says so. Bad packages start no roll.
func TestCLI_RollInstallsUpdatesAndPackages(t *testing.T) {
	testenv.Slow(t)
	var root string
	system := func(action ...string) string { return hostsystemtest.Run(t, root, action...) }
	c := startNode(t, func(dir string) {
		root = filepath.Join(dir, "system")
		system("create")
	})
	c.contains(c.must("node system n1"), "no package lists")
	c.contains(c.must("cluster roll --install-updates --wait"), "It has changed nothing")
	c.contains(c.must("cluster roll --upgrade --wait"), "It has changed nothing")
	system("publish", "linux-image", "2.0")
	c.contains(c.must("node system n1 --check"), "linux-image")
	c.contains(c.must("cluster roll --install-updates --wait"), "1 package installed, needs a reboot")
	c.contains(c.must("node system n1"), "a kernel was installed")
	c.contains(c.must("node log n1 --kernel"), "Linux version 1.0")
	c.contains(c.must("node log n1 --lines 1"), "node is ready")
	c.fails("from 1 to 5000", "node log n1 --lines 0")
	c.fails("lose its quorum", "node reboot n1")
	c.fails("could not be found", "node reboot n9")
	c.fails("Only an update", "cluster roll --upgrade --no-reboot")

	const upgrade = "cluster roll --upgrade --wait --package %s"
	c.fails("n1 cannot install the package: it is for s390x", upgrade, system("build", "kilonova", "3", "Architecture: s390x"))
	c.fails("older than the installed 1.0", upgrade, system("build", "kilonova", "0.9"))
	c.fails("not a Debian package", upgrade, filepath.Join(root, "etc/os-release"))
	c.contains(c.must("cluster roll status"), "The update is complete.")
	good := system("build", "kilonova", "1.1")
	c.contains(c.must(upgrade, good), "1 package installed")
	c.contains(c.must(upgrade, good), "It has changed nothing")
}
