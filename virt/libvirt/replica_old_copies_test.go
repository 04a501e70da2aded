package libvirt

import (
	"testing"

	"github.com/kilonova/kilonova/virt"
)

// An old copy has data in places that the guest's disk has not allocated, which no mirror overwrites:
// over the base image, and past its end. The replica that is built from it equals the disk all the same.
func TestQEMU_ReplicaIsBuiltFromAnOldCopy(t *testing.T) {
	p := newPair(t)
	there := p.there.driver
	replica := p.there.place().disk(replicaEpoch, virt.DiskRoot)
	run(t, "qemu-io", "-f", "qcow2", "-c", "write -P 66 0 8k", "-c", "write -P 66 900k 4k", "-c", "write -P 66 700M 1M", replica)
	p.must("keep the old copy", there.KeepOldDisks(p.ctx, p.id, replicaEpoch, 0))
	for _, one := range paired {
		one.Root = p.thereRoot()
		p.must("make the replica", there.MakeReplica(p.ctx, p.id, one))
		unmirrored, err := p.driver.Unmirrored(p.ctx, p.id, one.ID)
		p.must("map the disk", err)
		if reused, err := there.ReuseOldCopy(p.ctx, p.id, one, unmirrored); !reused || err != nil {
			t.Fatalf("the old copy of %s is reused: %v, %v", one.ID, reused, err)
		}
	}
	p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })
	p.must("stop", p.driver.Stop(p.ctx, p.id, virt.Destroy))
	p.cut()
	run(t, "qemu-img", "compare", "-U", p.place().disk(4, virt.DiskRoot), replica)
}
