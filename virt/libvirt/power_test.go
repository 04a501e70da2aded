package libvirt

import (
	"testing"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
)

// libvirt takes longer to create a large guest than any other call may take.
func TestQEMU_StartHasTimeForTheMemory(t *testing.T) {
	b := newBench(t, func(g *virt.Guest) { g.MemoryMiB = 64 << 10 })
	hasty := &Driver{cfg: b.driver.cfg, log: b.driver.log, rpc: newLink(b.config.Socket, b.config.URI, 3*time.Second, b.driver.log)}
	defer hasty.rpc.close()
	b.must("create", hasty.boot(b.ctx, b.dom(), func(*rpc.Libvirt) error { time.Sleep(4 * time.Second); return nil }))
}
