package libvirt

import (
	"context"
	"encoding/binary"
	"errors"
	"log/slog"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// attachCopied gives the guest a volume, and makes the file of its copy on the other host.
func (p *pair) attachCopied(id virt.DiskID, readOnly bool) (copied string) {
	p.Helper()
	volume := virt.Disk{ID: id, Format: "raw", Path: filepath.Join(p.config.DataDir, string(id)), ReadOnly: readOnly}
	copied = filepath.Join(p.there.config.DataDir, string(id))
	p.must("make a volume", disk.CreateRaw(volume.Path, 8*mib))
	run(p.T, "qemu-io", "-f", "raw", "-c", "write -P 7 1M 4k", volume.Path)
	p.must("make the file of its copy", disk.CreateRaw(copied, 8*mib))
	p.must("attach it", p.driver.AttachDisk(p.ctx, p.id, volume))
	socket := filepath.Join(filepath.Dir(p.sockets[virt.DiskRoot]), string(id)[:8])
	l, err := net.Listen("unix", socket)
	p.must("listen", err)
	var wg sync.WaitGroup
	p.Cleanup(func() { l.Close(); p.cut(); wg.Wait() })
	wg.Go(func() {
		for {
			near, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { p.carry(near, virt.ReplicaDisk{ID: id, Path: copied}) })
		}
	})
	p.sockets[id] = socket
	return copied
}

// A guest has volumes, one of which it only reads. All its disks are mirrored. One volume grows, which ends its mirror, and no other.
func TestQEMU_MirrorHasVolumes(t *testing.T) {
	p := newPair(t)
	const data, fixed = "7c9e6679-7425-40de-944b-e07fc1f90ae7", "1b4e28ba-2fa1-41d2-883f-0016d3cca427"
	copies := map[virt.DiskID]string{data: p.attachCopied(data, false), fixed: p.attachCopied(fixed, true)}
	if err := p.there.driver.MakeReplica(p.ctx, p.id, virt.ReplicaDisk{ID: data, Path: copies[data]}); err == nil {
		t.Error("the driver makes the file of a volume")
	}
	if _, err := p.driver.ServeReplica(p.ctx, p.id, virt.ReplicaDisk{ID: data, Path: filepath.Join(p.config.DataDir, data)}); err == nil {
		t.Error("the disk of a domain is served")
	}
	p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })
	p.must("write", p.driver.qmp(p.ctx, p.dom(), "human-monitor-command", map[string]any{
		"command-line": "qemu-io -d /machine/peripheral/" + volumePrefix + data + `/virtio-backend "write -P 41 2M 4k"`}, nil))
	p.eventually("it is in the copy", func() bool { return holds(t, copies[data], "-P 41 2M") })
	states := func() map[virt.DiskID]virt.MirrorState {
		s, err := p.driver.Mirrored(p.ctx, p.id)
		p.must("look at the mirror", err)
		return s
	}
	p.must("grow", p.driver.ResizeDisk(p.ctx, p.id, data, 16*mib))
	if s := states(); len(s) != 3 || s[data] != virt.MirrorNone {
		t.Errorf("the volume has grown, and the mirrors are %v", s)
	}
	p.must("end the mirror of the other one", p.driver.unmirror(p.ctx, p.id, fixed)) // as before it is taken off, which wants a guest that lets go of it
	if s := states(); len(s) != 2 || s[virt.DiskRoot] != virt.MirrorReady {
		t.Errorf("the mirror of the other one was ended, and the mirrors are %v", s)
	}
	for _, copied := range copies {
		if !holds(t, copied, "-P 7 1M") {
			t.Errorf("%s has not what was on the volume before", copied)
		}
	}
}

// A volume is taken off while its mirror is being filled, which does not end before that. It is to be tried again, soon, and nobody has refused anything.
func TestDetachDisk_WhileItsMirrorIsFilled(t *testing.T) {
	const id, data = "7c9e6679-7425-40de-944b-e07fc1f90ae7", "1b4e28ba-2fa1-41d2-883f-0016d3cca427"
	element, err := restamp("<instance/>", virt.Stamp{Cluster: "c", Instance: id})
	if err != nil {
		t.Fatal(err)
	}
	text := func(s string) []byte { // as XDR has it
		return append(binary.BigEndian.AppendUint32(nil, uint32(len(s))), s+strings.Repeat("\x00", -len(s)&3)...)
	}
	u, err := parseID(id)
	if err != nil {
		t.Fatal(err)
	}
	f := newFake(t, nil)
	f.says = map[uint32][]byte{
		24:  append(append(text("vm"), u[:]...), 0, 0, 0, 1), // the domain
		265: text(element),                                   // its metadata
		426: append([]byte{0, 0, 0, 1}, text("tainted")...),  // the notes about it
		150: {0, 0, 0, 1},                                    // it is active
		1: text(`{"return": [{"node-name": "` + nodeOf(mirrorTarget, data) + `", "id": "` + jobOfDisk(data) + // to whatever QEMU is asked
			`", "status": "running", "current-progress": 1, "total-progress": 9}]}`),
	}
	log := slog.New(slog.DiscardHandler)
	d := &Driver{cfg: Config{ClusterID: "c"}, log: log, rpc: newLink(f.socket, defaultURI, 10*time.Second, log)}
	defer d.rpc.close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	began := time.Now()
	if err := d.DetachDisk(ctx, id, data); time.Since(began) > 30*time.Second || !errors.Is(err, virt.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("it is taken off: %v", err)
	}
}

// holds looks into a copy, which somebody may have open.
func holds(t *testing.T, copied, what string) bool {
	return !strings.Contains(run(t, "sh", "-c", "qemu-io -r -U -f raw -c 'read "+what+" 4k' "+copied+" || true"), "verification failed")
}
