package libvirt

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// keptMirror is the socket of a mirror that a move must not give up.
type keptMirror string

func (m keptMirror) Restart(_ context.Context, restart func(string) error) (bool, error) {
	return true, restart(string(m))
}

func (keptMirror) GiveUp(context.Context) error { return errors.New("the mirror was given up") }

// mirrorTo mirrors one disk into a file, and returns the socket.
func (b *moveBench) mirrorTo(id virt.DiskID, path string) keptMirror {
	there := &bench{driver: newRig(b.T, second.get(b.T), defaultURI).Driver.(*Driver)}
	p := &pair{bench: b.bench, there: there, open: true, far: map[virt.DiskID]net.Conn{}, last: map[virt.DiskID][]byte{}}
	socket := filepath.Join(shortDir(b.T), "s")
	l, err := net.Listen("unix", socket)
	b.must("listen", errors.Join(err, os.Chmod(socket, 0o777)))
	var wg sync.WaitGroup
	b.Cleanup(func() { l.Close(); p.cut(); wg.Wait() })
	wg.Go(func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			wg.Go(func() { p.carry(near, virt.ReplicaDisk{ID: "copy", Epoch: replicaEpoch, Path: path}) })
		}
	})
	b.must("mirror", b.driver.Mirror(b.ctx, b.id, map[virt.DiskID]string{id: socket}))
	b.eventually("the mirror is ready", func() bool {
		states, _ := b.driver.Mirrored(b.ctx, b.id)
		return states[id] == virt.MirrorReady
	})
	return keptMirror(socket)
}

// A plain, an encrypted and a read-only disk keep their mirrors through a cancelled move and a complete one.
func TestQEMU_DisksMoveBelowTheirMirrors(t *testing.T) {
	b := newMoveBench(t)
	for _, d := range []virt.Disk{{ID: virt.DiskEphemeral, Path: b.place().disk(4, virt.DiskEphemeral)}, b.encrypted, b.guest.Disks[3]} {
		replica, options := filepath.Join(b.config.DataDir, "replica-"+string(d.ID)), "driver=raw,file.filename="
		m := b.plan(d.ID, b.config.DataDir)
		if m.Bytes = fileSize(d.Path); d.Secret != nil {
			options, m.Bytes = "driver=luks,key-secret=s,file.filename=", 128*mib
			b.must("create", disk.CreateLUKS(b.ctx, replica, m.Bytes, d.Secret))
		} else {
			b.must("create", disk.CreateRaw(replica, m.Bytes))
		}
		m.Mirror = b.mirrorTo(d.ID, replica)
		b.must("copy", b.driver.CopyDisk(b.ctx, b.id, m))
		b.must("cancel", b.driver.EndDiskMove(b.ctx, b.id, false))
		if d.Secret != nil {
			b.is("show its plaintext to the daemon", b.driver.setQuorum(b.ctx, b.dom(), d.ID, true), virt.ErrUnsupported)
		}
		b.writes()
		b.must("copy", b.driver.CopyDisk(b.ctx, b.id, m))
		b.writes()
		b.must("pivot", b.driver.PivotDisk(b.ctx, b.id))
		if n := b.driver.MirrorsInSync(b.id); n != 1 {
			t.Errorf("%s: %d mirrors were in sync at the pivot", d.ID, n)
		}
		run(t, "qemu-img", "compare", "-U", "--object", "secret,id=s,data=secret", "--image-opts", options+replica, options+m.To.Path)
		b.must("end", b.driver.EndDiskMove(b.ctx, b.id, true))
		b.writes()
	}
}
