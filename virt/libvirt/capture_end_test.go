package libvirt

import (
	"context"
	"path/filepath"
	"testing"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
)

// noBackupNodes checks that a capture has cleaned up in QEMU.
func (b *bench) noBackupNodes() {
	b.Helper()
	if b.place().hasBackupMarker() {
		b.Error("the block nodes of a capture are left")
	}
}

// A capture is cancelled while it copies. It has used no job of libvirt, and leaves nothing. The next
// capture ends a job that an older daemon has left, and removes its file.
func TestQEMU_CaptureThatWasGivenUpLeavesNothing(t *testing.T) {
	b := newBench(t, func(g *virt.Guest) { fill(t, g, "600M") })
	b.start()
	path := filepath.Join(b.config.DataDir, "c")
	copies := []virt.Copy{{Disk: virt.DiskRoot, Path: path}}
	noJob := func() {
		if j, err := b.driver.jobOf(b.ctx, b.dom(), false); err != nil || j.kind != rpc.DomainJobNone {
			t.Errorf("libvirt has the job %+v, %v", j, err)
		}
	}
	going, cancel := context.WithCancel(b.ctx)
	b.is("cancel", b.driver.Capture(going, b.id, copies, false, func(int) { noJob(); cancel() }), context.Canceled)
	b.noBackupNodes()
	if there, _ := exists(path); there {
		t.Error("the cancelled capture has left its file")
	}

	older := filepath.Join(b.place().dir, capturePrefix+"0")
	text := `<domainbackup><disks><disk name="vda" type="file"><target file="` + older + `"/></disk></disks></domainbackup>`
	b.must("begin", tell(b.ctx, b.driver.rpc, "begin", func(l *rpc.Libvirt) error { return l.DomainBackupBegin(b.dom(), text, nil, 0) }))
	b.must("capture", b.driver.Capture(b.ctx, b.id, copies, false, func(int) { noJob() }))
	b.captured(path)
	if there, _ := exists(older); there {
		t.Error("the file of the older job is left")
	}
}
