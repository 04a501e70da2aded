package libvirt

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbdstream"
)

// pair is a guest whose disk has a replica on another host, and the way between the two, as the nodes of a cluster are.
type pair struct {
	*bench
	there   *bench
	sockets map[virt.DiskID]string
	current atomic.Bool // writes may be sent ahead

	mu    sync.Mutex
	open  bool
	bluff bool  // somebody answers in place of the replica
	balk  bool  // somebody refuses in place of the replica
	sent  int64 // bytes to the replica, by connections that have ended
	under int   // connections that are carried
	conns []net.Conn
	far   map[virt.DiskID]net.Conn // the last of each disk
	last  map[virt.DiskID][]byte   // what QEMU said last of each disk, in one piece
}

const replicaEpoch = 9

// paired are the disks that both have.
var paired = []virt.ReplicaDisk{{ID: virt.DiskRoot, Epoch: replicaEpoch}, {ID: virt.DiskEphemeral, Epoch: replicaEpoch, Make: virt.MadeDisk{SizeMiB: 32, Use: "ephemeral"}}}

func newPair(t *testing.T) *pair {
	p := newStoppedPair(t, 1)
	p.start()
	return p
}

func newStoppedPair(t *testing.T, rootGiB int64) *pair {
	here := newBench(t, func(g *virt.Guest) {
		g.Root.Subclusters = strings.HasSuffix(t.Name(), "/subclusters")
		g.Root.SizeGiB, g.Disks = rootGiB, []virt.Disk{{ID: virt.DiskEphemeral, Make: paired[1].Make}}
	})
	there := &bench{T: t, rig: newRig(t, second.get(t), defaultURI), ctx: here.ctx, id: here.id}
	there.driver = there.rig.Driver.(*Driver)
	p := &pair{bench: here, there: there, open: true, sockets: map[virt.DiskID]string{}, far: map[virt.DiskID]net.Conn{}, last: map[virt.DiskID][]byte{}}
	run(t, "cp", "--sparse=always", here.guest.Root.Base, there.config.DataDir)
	run(t, "qemu-io", "-f", "qcow2", "-c", "write -P 9 900k 4k", here.place().disk(4, virt.DiskRoot))
	run(t, "qemu-io", "-f", "raw", "-c", "write -P 8 20M 4k", here.place().disk(4, virt.DiskEphemeral))
	dir, err := os.MkdirTemp("", "pair-")
	p.must("make a directory", err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	var wg sync.WaitGroup
	t.Cleanup(func() { p.cut(); wg.Wait() }) // after all listeners are closed
	for _, one := range paired {
		one.Root = p.thereRoot()
		p.must("make the replica", there.driver.MakeReplica(p.ctx, p.id, one))
		p.sockets[one.ID] = filepath.Join(dir, string(one.ID))
		l, err := net.Listen("unix", p.sockets[one.ID])
		p.must("listen", err)
		t.Cleanup(func() { l.Close() })
		wg.Go(func() {
			for {
				near, err := l.Accept()
				if err != nil {
					return
				}
				wg.Go(func() { p.carry(near, one) })
			}
		})
	}
	return p
}

// thereRoot describes the guest's root disk on the replica's host.
func (p *pair) thereRoot() virt.RootDisk {
	root := p.guest.Root
	root.Base = strings.Replace(root.Base, p.config.DataDir, p.there.config.DataDir, 1)
	return root
}

// carry takes one connection through, if the way is open.
func (p *pair) carry(near net.Conn, one virt.ReplicaDisk) {
	defer near.Close()
	p.mu.Lock()
	open, bluff, balk := p.open, p.bluff, p.balk
	p.under++
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.under--
	}()
	if !open {
		return
	}
	serve := func() (net.Conn, error) { return p.there.driver.ServeReplica(p.ctx, p.id, one) }
	switch {
	case bluff:
		serve = func() (net.Conn, error) { return p.driver.Discard(p.ctx) }
	case balk:
		serve = func() (net.Conn, error) { return p.driver.Refuse(p.ctx) }
	}
	far, err := serve()
	if err != nil {
		p.Logf("serve: %v", err)
		return
	}
	defer far.Close()
	p.mu.Lock()
	p.conns, p.far[one.ID] = append(p.conns, near, far), far
	p.mu.Unlock()
	done := make(chan struct{})
	tap := &tap{backlog: p.driver.Backlog().(*nbdstream.Backlog)}
	requests, replies := io.Writer(far), io.MultiWriter(listener(tap.answered), near)
	if !bluff && !balk {
		s := p.driver.SendAhead(p.id, one.ID, far, replies, p.current.Load)
		requests, replies = passer(s.Requests), passer(s.Replies)
		defer s.Close()
		go func() { <-done; s.Close() }()
	}
	go func() { defer close(done); io.Copy(replies, far); near.Close() }()
	said := &lastOf{Reader: io.TeeReader(near, listener(tap.asked))}
	n, _ := io.Copy(requests, said)
	far.Close()
	<-done
	if b := tap.backlog; b.Lost() || nbdstream.IsDisconnect(said.piece) && b.Pending() != 0 {
		p.Errorf("the backlog of disk %s has lost count: %+v", one.ID, b)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.last[one.ID] = said.piece
	if !bluff && !balk {
		p.sent += n
	}
}

// tap has a backlog follow what the real programs say to each other.
type tap struct {
	mu      sync.Mutex
	backlog *nbdstream.Backlog
}

func (t *tap) asked(piece []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.backlog.Asked(piece)
}

func (t *tap) answered(piece []byte) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.backlog.Answered(piece)
}

// listener is an io.Writer that cannot fail.
type listener func([]byte)

// Write passes a piece on.
func (l listener) Write(p []byte) (int, error) { l(p); return len(p), nil }

// passer is an io.Writer that takes whole pieces.
type passer func([]byte) error

// Write passes a piece on.
func (f passer) Write(p []byte) (int, error) { return len(p), f(p) }

// lastOf keeps the last piece that was read.
type lastOf struct {
	io.Reader
	piece []byte
}

func (l *lastOf) Read(b []byte) (int, error) {
	n, err := l.Reader.Read(b)
	if n > 0 {
		l.piece = slices.Clone(b[:n])
	}
	return n, err
}

// cut closes the way.
func (p *pair) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open = false
	for _, c := range p.conns {
		c.Close()
	}
	p.conns = nil
}

func (p *pair) heal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open = true
}

// state is that of the worst mirror.
func (p *pair) state() virt.MirrorState {
	p.Helper()
	s, err := p.driver.Mirrored(p.ctx, p.id)
	p.must("look at the mirror", err)
	worst := virt.MirrorReady
	for id := range p.sockets {
		worst = min(worst, s[id])
	}
	return worst
}

// write has the guest's root disk written as the guest would. It returns at once: QEMU answers the guest, and nobody else.
func (p *pair) write(pattern, at string) { p.writeTo(virt.DiskRoot, pattern, at) }

func (p *pair) writeTo(which virt.DiskID, pattern, at string) {
	p.Helper()
	p.must("write", p.driver.qmp(p.ctx, p.dom(), "human-monitor-command", map[string]any{
		"command-line": `qemu-io -d /machine/peripheral/ua-disk-` + string(which) + `/virtio-backend "aio_write -P ` + pattern + ` ` + at + ` 4k"`}, nil))
}

// has looks into the replica's file, which nobody has open.
func (p *pair) has(which virt.DiskID, pattern, at string) {
	p.Helper()
	out := run(p.T, "qemu-io", "-r", "-f", formatOf(which), "-c", "read -P "+pattern+" "+at+" 4k", p.there.place().disk(replicaEpoch, which))
	if strings.Contains(out, "verification failed") {
		p.Errorf("at %s the replica of disk %s has not %s: %s", at, which, pattern, out)
	}
}

// A guest's disk is mirrored to another host. What was there before and what is written then is there; while the way is cut nothing is
// answered, and afterwards what was written meanwhile is there, too. Ended, the guest goes on alone.
func TestQEMU_MirrorHoldsWritesBack(t *testing.T) {
	p := newPair(t)
	if s := p.state(); s != virt.MirrorNone {
		t.Fatalf("before it begins it is %v", s)
	}
	p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.must("mirror again", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })
	p.write("11", "100k")
	p.writeTo(virt.DiskEphemeral, "21", "21M")
	p.cut()
	p.write("12", "300k")
	p.writeTo(virt.DiskEphemeral, "22", "22M")
	time.Sleep(2 * time.Second)
	if s := p.state(); s != virt.MirrorReady {
		t.Fatalf("without an answer it is %v", s)
	}
	if waits := p.waiting(); waits == 0 {
		t.Error("nothing waits for the replica")
	}
	p.heal()
	p.eventually("nothing waits", func() bool { return p.waiting() == 0 })
	p.cut()
	for at, pattern := range map[string]string{"900k": "9", "100k": "11", "300k": "12"} {
		p.has(virt.DiskRoot, pattern, at)
	}
	for at, pattern := range map[string]string{"20M": "8", "21M": "21", "22M": "22"} {
		p.has(virt.DiskEphemeral, pattern, at)
	}
	p.write("13", "500k")
	p.standIn()
	p.must("end", p.driver.EndMirror(p.ctx, p.id))
	p.must("end again", p.driver.EndMirror(p.ctx, p.id))
	if s := p.state(); s != virt.MirrorNone {
		t.Errorf("ended, it is %v", s)
	}
	n, _ := p.count()
	p.counted(n + 1)
	p.must("stop", p.driver.Stop(p.ctx, p.id, virt.Destroy))
	p.is("mirror what is off", p.driver.Mirror(p.ctx, p.id, p.sockets), virt.ErrNotRunning)
	out := run(t, "qemu-io", "-r", "-f", "qcow2", "-c", "read -P 13 500k 4k", p.place().disk(4, virt.DiskRoot))
	if strings.Contains(out, "verification failed") {
		t.Errorf("the guest's own disk lacks what it wrote alone: %s", out)
	}
}

// The replicas of both disks are lost, while they are being filled or afterwards, and the guest goes on writing to one disk or both, or to none, so that QEMU has not seen
// it. Somebody answers in the replicas' place: the mirrors end, and QEMU outlives that, whatever is written meanwhile.
func TestQEMU_MirrorEndsWhateverIsWritten(t *testing.T) {
	for _, ready := range []bool{false, true} {
		for _, writes := range [][]virt.DiskID{{}, {virt.DiskRoot}, {virt.DiskEphemeral}, {virt.DiskRoot, virt.DiskEphemeral}} {
			t.Run(fmt.Sprint("ready=", ready, writes), func(t *testing.T) {
				p := newPair(t)
				defer p.writesOn(writes)()
				p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
				if ready {
					p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })
				}
				p.cut()
				time.Sleep(500 * time.Millisecond)
				p.standIn()
				p.must("end", p.driver.EndMirror(p.ctx, p.id))
				p.cut() // nobody answers any more
				n, _ := p.count()
				p.counted(n + 1)
			})
		}
	}
}

// writesOn has disks written, as fast as QEMU is told to, until the function that it gives is called.
func (p *pair) writesOn(disks []virt.DiskID) (end func()) {
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for at := 0; len(disks) > 0; at++ {
			select {
			case <-stop:
				return
			default:
				p.writeTo(disks[at%len(disks)], strconv.Itoa(at%251+1), strconv.Itoa(at%500*8)+"k") // each place gets something else the next time
			}
		}
	}()
	return func() { close(stop); <-done }
}

// standIn answers in place of the replica from now on, as the node does once the state says that it is stale. Until then QEMU may hear nothing.
func (p *pair) standIn() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open, p.bluff = true, true
}

// waiting is how many bytes the mirrors have yet to write.
func (p *pair) waiting() int64 {
	p.Helper()
	var jobs []struct {
		ID    string `json:"id"`
		Done  int64  `json:"current-progress"`
		Total int64  `json:"total-progress"`
	}
	p.must("look at jobs", p.driver.qmp(p.ctx, p.dom(), "query-jobs", nil, &jobs))
	left := int64(0)
	for _, j := range jobs {
		if _, ours := diskOfJob(j.ID); ours {
			left += j.Total - j.Done
		}
	}
	return left
}

// The guest is paused, and the mirror ended, while a write waits for its replica: QEMU hears nothing before that is answered. Somebody answers in the
// replica's place, and all goes on.
func TestQEMU_MirrorIsAnsweredInItsPlace(t *testing.T) {
	p := newPair(t)
	p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })
	p.cut()
	p.write("15", "800k")
	paused := make(chan error, 1)
	go func() { paused <- p.driver.Pause(p.ctx, p.id) }()
	time.Sleep(2 * time.Second)
	select {
	case err := <-paused:
		t.Fatalf("QEMU waited for nothing: %v", err)
	default:
	}
	p.standIn()
	p.must("pause", <-paused)
	p.must("end", p.driver.EndMirror(p.ctx, p.id))
	p.must("let it go on", p.driver.Unpause(p.ctx, p.id))
	if s := p.state(); s != virt.MirrorNone {
		t.Errorf("ended, it is %v", s)
	}
}

// The replica's disk is full. The host there answers nothing rather than an error, so the guest is held back and the mirror does not end by
// itself.
func TestQEMU_MirrorWhoseReplicaCannotWriteHoldsBack(t *testing.T) {
	p := newPair(t)
	p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })
	p.mu.Lock()
	far := p.far[virt.DiskRoot].(*served)
	p.mu.Unlock()
	run(t, "prlimit", "--pid", strconv.Itoa(far.cmd.Process.Pid), "--fsize=0:0") // every write fails, or ends the program
	p.write("14", "700k")
	time.Sleep(time.Second)
	if s := p.state(); s != virt.MirrorReady {
		t.Fatalf("without room there it is %v", s)
	}
	p.eventually("it is written with the next program", func() bool { return p.waiting() == 0 })
	p.cut()
	p.has(virt.DiskRoot, "14", "700k")
}

// Mirrors continue while a disk is captured, whether or not that disk has one.
func TestQEMU_CaptureLeavesTheMirrors(t *testing.T) {
	p := newPair(t)
	volume := virt.Disk{ID: "7c9e6679-7425-40de-944b-e07fc1f90ae7", Format: "raw", Path: filepath.Join(p.config.DataDir, "volume")}
	p.must("make a volume", disk.CreateRaw(volume.Path, 8*mib))
	p.must("attach it", p.driver.AttachDisk(p.ctx, p.id, volume))
	p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })
	capture := func(which virt.DiskID) {
		p.must("capture", p.driver.Capture(p.ctx, p.id, []virt.Copy{{Disk: which, Path: filepath.Join(p.config.DataDir, "copy")}}, false, nil))
	}
	capture(volume.ID)
	if s := p.state(); s != virt.MirrorReady {
		t.Errorf("after the capture of a volume the mirror is %v", s)
	}
	capture(virt.DiskRoot)
	if s, err := p.driver.Mirrored(p.ctx, p.id); err != nil || s[virt.DiskRoot] != virt.MirrorReady || s[virt.DiskEphemeral] != virt.MirrorReady {
		t.Errorf("after the capture of the root disk the mirrors are %v, %v", s, err)
	}
}

// What is not there, or in use, is not served or made anew.
func TestQEMU_ReplicaIsNeverADiskInUse(t *testing.T) {
	b := newBench(t, nil)
	next, used := virt.ReplicaDisk{ID: virt.DiskRoot, Epoch: 8, Root: b.guest.Root}, virt.ReplicaDisk{ID: virt.DiskRoot, Epoch: 4, Root: b.guest.Root}
	if _, err := b.driver.ServeReplica(b.ctx, b.id, next); err == nil {
		t.Error("what is not there is served")
	}
	if _, err := b.driver.ServeReplica(b.ctx, b.id, used); err == nil {
		t.Error("the disk of a domain is served")
	}
	b.must("make", b.driver.MakeReplica(b.ctx, b.id, next))
	if err := b.driver.MakeReplica(b.ctx, b.id, virt.ReplicaDisk{ID: "../x", Epoch: 8}); err == nil {
		t.Error("a disk has a path for a name")
	}
	if err := b.driver.MakeReplica(b.ctx, b.id, used); err == nil {
		t.Error("the disk of a domain is made anew")
	}
	ctx, cancel := context.WithCancel(b.ctx)
	cancel()
	if _, err := b.driver.ServeReplica(ctx, b.id, next); err == nil {
		t.Error("it is served to somebody who has gone")
	}
}
