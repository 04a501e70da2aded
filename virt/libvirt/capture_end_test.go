package libvirt

import (
	"context"
	"encoding/binary"
	"io"
	"path/filepath"
	"testing"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
)

// procBackupBegin is the number of libvirt's call that begins copies.
const procBackupBegin = 421

// rpcReply is the type of a message that answers a call.
const rpcReply = 1

// A capture is given up while QEMU copies, or before libvirt has said that it does, or its daemon ends. QEMU must not go on copying, and the next capture works.
func TestQEMU_CaptureThatWasGivenUpLeavesNothing(t *testing.T) {
	b := newBench(t, func(g *virt.Guest) { fill(t, g, "600M") })
	b.start()
	path := filepath.Join(b.config.DataDir, "c")
	copies := []virt.Copy{{Disk: virt.DiskRoot, Path: path}}
	nothing := func(when string) {
		t.Helper()
		if j, err := b.driver.jobOf(b.ctx, b.dom(), false); err != nil || j.kind != rpc.DomainJobNone {
			t.Errorf("%s: QEMU goes on: %+v, %v", when, j, err)
		}
		for _, left := range []string{path, b.place().capture(0)} {
			if there, _ := exists(left); there {
				t.Errorf("%s: %s is left", when, left)
			}
		}
	}
	going, cancel := context.WithCancel(b.ctx)
	b.is("given up while it copies", b.driver.Capture(going, b.id, copies, false, func(int) {
		var jobs []struct{ Speed uint64 }
		if err := b.driver.qmp(b.ctx, b.dom(), "query-block-jobs", nil, &jobs); err != nil || len(jobs) != 1 || jobs[0].Speed == 0 {
			t.Errorf("the copy has no speed limit: %+v, %v", jobs, err)
		}
		cancel()
	}), context.Canceled)
	nothing("given up while it copies")

	direct := b.driver
	going, cancel = context.WithCancel(b.ctx)
	answered := make(chan struct{})
	b.config.Socket = between(t, b.config.Socket, func(procedure, kind uint32) {
		switch {
		case procedure != procBackupBegin:
		case kind == rpcReply:
			close(answered)
		default:
			cancel()
			time.Sleep(500 * time.Millisecond) // libvirt is slow to begin
		}
	})
	b.driver = b.open(t)
	b.is("given up while it begins", b.driver.Capture(going, b.id, copies, false, nil), context.Canceled)
	select {
	case <-answered:
	case <-b.ctx.Done():
		t.Fatal("libvirt does not answer")
	}
	b.driver = direct
	nothing("given up while it begins")

	// What a killed daemon leaves: the copy goes on, and nobody waits for it.
	f, err := b.driver.fit(b.ctx, b.id)
	b.must("look", err)
	all, err := copiesOf(f, b.place(), copies)
	b.must("look at the disk", err)
	text, err := backupXML(f.live, all)
	b.must("render", err)
	b.must("begin", tell(b.ctx, b.driver.rpc, "begin", func(l *rpc.Libvirt) error { return l.DomainBackupBegin(f.dom, text, nil, 0) }))
	b.must("capture", b.driver.Capture(b.ctx, b.id, copies, false, nil))
	b.captured(path)
}

// between gives a socket that leads to libvirtd's. Before a message is passed on, see is told which procedure it belongs to, and whether it calls or answers. As with libvirtd
// itself, a call that has arrived is carried out also when its caller is gone.
func between(t *testing.T, libvirtd string, see func(procedure, kind uint32)) string {
	t.Helper()
	socket := filepath.Join(t.TempDir(), "s")
	relay(t, socket, libvirtd, func(to io.Writer, from io.Reader) {
		for {
			message := make([]byte, rpcHeaderSize)
			if _, err := io.ReadFull(from, message); err != nil {
				return
			}
			rest := make([]byte, binary.BigEndian.Uint32(message)-rpcHeaderSize)
			if _, err := io.ReadFull(from, rest); err != nil {
				return
			}
			see(binary.BigEndian.Uint32(message[12:]), binary.BigEndian.Uint32(message[16:]))
			_, _ = to.Write(append(message, rest...))
		}
	})
	return socket
}
