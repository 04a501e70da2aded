package libvirt

import (
	"os"
	"testing"

	"github.com/kilonova/kilonova/virt"
)

// A new replica gets the tables for what its mirror will send, and still reads as its base image.
func TestQEMU_ReplicaGetsItsTablesFirst(t *testing.T) {
	p := newStoppedPair(t, 8)
	path := p.there.place().disk(replicaEpoch, virt.DiskRoot)
	run(t, "qemu-io", "-f", p.guest.Root.BaseFormat, "-c", "write -P 3 0 4k", p.thereRoot().Base)
	run(t, "cp", path, path+".empty")
	before, err := os.Stat(path)
	p.must("look at the replica", err)
	// The mirror sends the first block, one at 1 GiB, and all from 7 GiB on.
	unmirrored := []virt.Extent{{Offset: clusterBytes, Length: gib - clusterBytes}, {Offset: gib + 4096, Length: 6*gib - 4096}}
	_, err = p.there.driver.ReuseOldCopy(p.ctx, p.id, paired[0], unmirrored)
	p.must("prepare the replica", err)
	after, err := os.Stat(path)
	if p.must("look at the replica", err); (after.Size()-before.Size())/clusterBytes != 3 {
		t.Errorf("it has grown from %d to %d bytes, want three tables", before.Size(), after.Size())
	}
	run(t, "qemu-img", "compare", path, path+".empty")
	run(t, "qemu-img", "check", path)
}
