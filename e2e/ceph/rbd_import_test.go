package ceph

import (
	"strings"
	"testing"
)

// An import writes into its RBD image, and leaves the holes of its source out.
func TestRBD_ImportWritesIntoThePool(t *testing.T) {
	c := newRBDCloud(t, 1)
	n := c.Nodes[0]
	dir := n.Host.DataDir()
	_, err := n.Host.Run(c.Ctx, "sh", "-ec", `cd "$0"; truncate -s 1G vm.raw; echo 'virtio0: local:1/vm.raw' >vm.conf
for mib in 0 500 1023; do dd if=/dev/urandom of=vm.raw bs=1M count=1 seek=$mib conv=notrunc status=none; done`, dir)
	c.Must(err)
	c.Kilonova(n, "import", "run", dir+"/vm.conf", "--name", "imported", "--pool", rbdType)

	var listed struct{ Volumes []struct{ ID string } }
	c.Must(c.Get(c.Ctx, n, "/volume/v3/volumes", &listed))
	if len(listed.Volumes) != 1 {
		t.Fatalf("the import made the volumes %v", listed.Volumes)
	}
	// A volume that was first written elsewhere would have a location number in its name.
	image := "kilonova-" + listed.Volumes[0].ID
	if extents := c.rbd("diff", image); strings.Count(extents, "data") > 6 {
		t.Errorf("the image is not thin:\n%s", extents)
	}
	exported := t.TempDir() + "/exported"
	c.rbd("export", image, exported)
	_, err = n.Host.Run(c.Ctx, "cmp", dir+"/vm.raw", exported)
	c.Must(err)
}
