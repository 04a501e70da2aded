package mirror

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
	files "github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/sim"
)

// simWorld is three hosts with the simulated driver, whose disks are files. Each runs a Sender, a Receiver
// and a reconciler. The test is the leader. A guest writes rising numbers to a few sectors of two disks.
type simWorld struct {
	*resttest.Backend
	t     *testing.T
	hosts []*simHost

	mu      sync.Mutex
	cut     bool // no host reaches another
	conns   []net.Conn
	stopped bool              // the server is to stay off
	idle    bool              // the guest does not write
	flushed map[sector]uint64 // the last number there that must not be lost
	writing sector            // the one that waits for its answer
	reached map[string]int    // counts the repairs that have succeeded
	forgets bool              // a repair leaves out the writes that a replica had not synced
	skips   bool              // a repair under a running guest leaves out one marked region
	differs virt.CopyPair     // the copies whose freeing of discarded blocks was interrupted
}

type sector struct {
	disk   virt.DiskID
	offset int64
}

// simHost implements virt.Mirrors and Peers for one node.
type simHost struct {
	*sim.Driver
	w       *simWorld
	id      cluster.NodeID
	dir     string
	sockets *sim.Net

	// Guarded by the world's lock.
	receiver       *Receiver // nil: the daemon is not running
	boot, lastBoot int

	stop func()
}

// newSimWorld returns when the server has the given number of current copies.
func newSimWorld(t *testing.T, seed uint64, copies int) *simWorld {
	w := &simWorld{t: t, Backend: resttest.NewBackend(t), flushed: map[sector]uint64{}, reached: map[string]int{}}
	enrolTwo(w.Backend)
	enrolFurther(w.Backend)
	w.Must(&cluster.CreateInstances{Request: "req-1", Project: "p1", User: "u1",
		Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1, Ephemeral: 1},
			Metadata: map[string]string{cluster.KeyHA: "true", cluster.KeyReplicas: fmt.Sprint(copies)}},
		Items: []cluster.NewInstance{{ID: vm, Name: "web", Hostname: "web", Node: here, Explanation: &cluster.Explanation{Node: here}}}})
	dir, err := os.MkdirTemp("/dev/shm", "mirror-") // Each mark of a record is synced.
	w.check(err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	for i, id := range []cluster.NodeID{here, there, further} {
		h := &simHost{w: w, id: id, dir: filepath.Join(dir, fmt.Sprint(i)), sockets: sim.NewNet()}
		h.Driver, err = sim.New(sim.Config{Dir: h.dir, Sockets: "/s", Net: h.sockets})
		w.check(err)
		w.hosts = append(w.hosts, h)
	}
	var writer sync.WaitGroup
	t.Cleanup(func() {
		for _, h := range w.hosts {
			h.stop()
			h.Close()
		}
		writer.Wait()
	})
	for _, h := range w.hosts {
		h.start()
	}
	writer.Go(func() { w.write(t.Context(), rand.New(rand.NewPCG(seed, 1))) })
	w.settle()
	return w
}

func (w *simWorld) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *simWorld) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

func (w *simWorld) instance() *cluster.Instance {
	in, _ := w.Local().Instance(vm)
	return in
}

func (w *simWorld) host(id cluster.NodeID) *simHost {
	return w.hosts[slices.IndexFunc(w.hosts, func(h *simHost) bool { return h.id == id })]
}

func (w *simWorld) primary() *simHost { return w.host(w.instance().Node) }

// try commits an op that the state may refuse.
func (w *simWorld) try(op cluster.Op) bool { return loop.Propose(w.t.Context(), w.Backend, op) == nil }

func (w *simWorld) setCut(cut bool) {
	var conns []net.Conn
	w.locked(func() {
		if w.cut = cut; cut {
			conns, w.conns = w.conns, nil
		}
	})
	for _, c := range conns {
		c.Close()
	}
}

// start runs the host's daemon until stop is called.
func (h *simHost) start() {
	w, log := h.w, slog.New(slog.NewTextHandler(h.w.t.Output(), nil)).With("node", h.id[len(h.id)-1:])
	r := NewReceiver(ReceiverConfig{Node: h.id, Cluster: w, Driver: h, Peers: simPeers{h}, Log: log})
	k := NewSender(SenderConfig{Node: h.id, Cluster: w, Driver: h, Peers: simPeers{h}, Sockets: h.sockets, Dir: "/s", GoOn: true,
		RecordWrites: true, StopDir: filepath.Join(h.dir, "stops"), Thirds: r, Log: log})
	w.mu.Lock()
	defer w.mu.Unlock()
	guests := reconcile.New(reconcile.Config{Node: h.id, Cluster: w, Driver: h, Replicas: k, Busy: r.Busy, Starts: 1, Log: log,
		BeforeRemoveDisks: r.KeepOldDisks, Incarnation: fmt.Sprint(h.boot), LastKnown: fmt.Sprint(h.lastBoot),
		Settled: func() { w.locked(func() { h.lastBoot = h.boot }) }})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	running.Go(func() { k.Run(ctx) })
	running.Go(func() { guests.Run(ctx) })
	h.receiver, h.stop = r, func() {
		w.locked(func() { h.receiver = nil })
		cancel()
		running.Wait()
	}
}

// losePower ends the daemon first, so that the guest may have written what no replica has.
func (h *simHost) losePower(after time.Duration) {
	h.stop()
	time.Sleep(after)
	h.w.check(h.PowerCut())
	h.w.locked(func() { h.boot++ })
}

// peer returns the Receiver of another node, and the copy as that sees it.
func (h *simHost) peer(node cluster.NodeID, c *peer.Copy) (r *Receiver, err error) {
	c.Asker = h.id
	h.w.locked(func() {
		if r = h.w.host(node).receiver; r == nil || h.w.cut {
			err = errors.New("no route")
		}
	})
	return r, err
}

func (h *simHost) Replica(ctx context.Context, node cluster.NodeID, c peer.Copy) (conn net.Conn, err error) {
	r, err := h.peer(node, &c)
	if err == nil {
		conn, err = r.Take(ctx, c)
	}
	if err == nil {
		h.w.locked(func() { h.w.conns = append(h.w.conns, conn) })
	}
	return conn, err
}

func (h *simHost) PrepareReplica(ctx context.Context, node cluster.NodeID, c peer.Copy, unmirrored []peer.Extent) (bool, error) {
	r, err := h.peer(node, &c)
	if err != nil {
		return false, err
	}
	reused, err := r.Prepare(ctx, c, unmirrored)
	if reused {
		return true, h.count("old copy", err)
	}
	return false, err
}

// simPeers separates the peers' FormerWrites from the driver's.
type simPeers struct{ *simHost }

func (h simPeers) FormerWrites(ctx context.Context, node cluster.NodeID, c peer.Copy) ([]peer.Extent, error) {
	r, err := h.peer(node, &c)
	if err != nil {
		return nil, err
	}
	regions, err := r.FormerWrites(ctx, c)
	return regions, h.count("former primary", err)
}

func (h *simHost) count(repair string, err error) error {
	if err == nil {
		h.w.locked(func() { h.w.reached[repair]++ })
	}
	return err
}

func (h *simHost) FetchRecent(ctx context.Context, p virt.CopyPair, disk virt.DiskID, replica net.Conn) error {
	return h.count("fetch", h.Driver.FetchRecent(ctx, p, disk, replica))
}

func (h *simHost) SendOwed(ctx context.Context, p virt.CopyPair, disk virt.DiskID, replica, differences net.Conn) error {
	return h.count("send", h.Driver.SendOwed(ctx, p, disk, replica, differences))
}

func (h *simHost) OweRecent(ctx context.Context, p virt.CopyPair, disks []virt.DiskID) error {
	if h.w.forgets {
		return nil
	}
	return h.count("unsynced", h.Driver.OweRecent(ctx, p, disks))
}

func (h *simHost) StartRecorded(ctx context.Context, p virt.CopyPair, sockets map[virt.DiskID]string, owed map[virt.DiskID][]virt.Extent) error {
	h.w.locked(func() {
		if s := h.w.writing; h.w.skips {
			owed[s.disk] = slices.DeleteFunc(owed[s.disk], func(e virt.Extent) bool { return e.Offset <= s.offset && s.offset < e.Offset+e.Length })
		}
	})
	return h.Driver.StartRecorded(ctx, p, sockets, owed)
}

// write is the guest, on whichever host it runs.
func (w *simWorld) write(ctx context.Context, dice *rand.Rand) {
	for number := uint64(1); backoff.Sleep(ctx, 400*time.Millisecond); number++ {
		h, s := w.primary(), sector{[]virt.DiskID{virt.DiskRoot, virt.DiskEphemeral}[dice.IntN(2)], (1 + 59*dice.Int64N(16)) << 20}
		runs := h.runs(w.instance())
		w.locked(func() {
			if runs = runs && !w.idle; runs {
				w.writing = s
			}
		})
		if !runs || h.GuestWriteAt(vm, s.disk, bytes.Repeat(binary.BigEndian.AppendUint64(nil, number), 64), s.offset) != nil {
			continue
		}
		flushed := dice.IntN(8) == 0 && h.GuestFlush(vm, s.disk) == nil
		w.locked(func() {
			if w.writing = (sector{}); flushed {
				w.flushed[s] = number
			}
		})
	}
}

func (h *simHost) runs(in *cluster.Instance) bool {
	held, _ := h.Look(vm)
	return held.Domain.Power == virt.PowerRunning && held.Domain.Stamp.Epoch == in.Epoch
}

// content returns the sectors of a copy that are not zeros, except for the boot counter.
func (h *simHost) content(epoch uint64) map[sector]string {
	all := map[sector]string{}
	for _, disk := range []virt.DiskID{virt.DiskRoot, virt.DiskEphemeral} {
		path, _, err := h.OwnDiskFile(vm, epoch, disk)
		h.w.check(err)
		f, err := files.OpenIdle(path, false)
		h.w.check(err)
		for _, e := range f.Extents {
			data := make([]byte, e.Length)
			_, err := f.File.ReadAt(data, e.Offset)
			h.w.check(err)
			for at := 0; at < len(data) && e.Offset > 0; at += 512 {
				if one := data[at:][:512]; bytes.Count(one, []byte{0}) < len(one) {
					all[sector{disk, e.Offset + int64(at)}] = string(one)
				}
			}
		}
		f.Close()
	}
	return all
}

func numberIn(data string) uint64 {
	return binary.BigEndian.Uint64(append([]byte(data), make([]byte, 8)...))
}

// verify returns an error unless the running guest's disks and every current copy have all flushed writes,
// and a current replica equals those disks. If the guest is idle, so does a current third copy.
func (w *simWorld) verify() error {
	synctest.Wait()
	in := w.instance()
	copies := map[string]map[sector]string{}
	if h := w.primary(); h.runs(in) {
		copies["guest"] = h.content(in.DiskEpoch())
	}
	for name, r := range map[string]*cluster.Replica{"replica": in.CurrentReplica(), "third copy": in.CurrentThird()} {
		if r != nil {
			copies[name] = w.host(r.Node).content(r.Epoch)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for name, content := range copies {
		for s, number := range w.flushed {
			if got := numberIn(content[s]); got < number {
				return fmt.Errorf("the %s has write %d in %v, and %d was flushed", name, got, s, number)
			}
		}
		disks, runs := copies["guest"]
		if !runs || name == "third copy" && !w.idle {
			continue
		}
		for _, s := range slices.AppendSeq(slices.Collect(maps.Keys(disks)), maps.Keys(content)) {
			if content[s] != disks[s] && (s != w.writing || w.idle) {
				return fmt.Errorf("the %s has write %d in %v, and the guest %d", name, numberIn(content[s]), s, numberIn(disks[s]))
			}
		}
	}
	return nil
}

// lead places copies, and starts the server if it has gone off.
func (w *simWorld) lead() {
	view, in := w.Local(), w.instance()
	free := func(old *cluster.Replica, taken ...cluster.NodeID) (node cluster.NodeID, was uint64) {
		for _, h := range w.hosts {
			if !slices.Contains(taken, h.id) && !view.DeclaredDead(h.id) && (node == "" || old != nil && old.Node == h.id) {
				node = h.id
			}
		}
		if old != nil {
			was = old.Epoch
		}
		return node, was
	}
	switch {
	case in.Wanted == cluster.WantOff && !w.stopped:
		w.try(&cluster.SetPower{ID: vm, Wanted: cluster.WantOn})
	case view.MayPlaceReplica(in) && (in.Replica == nil || time.Since(in.Replica.Since.Std()) > time.Second):
		node, was := free(in.Replica, in.Node)
		w.try(&cluster.PlaceReplica{ID: vm, Epoch: in.Epoch, Was: was, Node: node, Whole: true})
	case view.AwaitsComparison(in): // This world has no scrubs, and verify compares the copies.
		w.try(&cluster.ReportScrub{ID: vm, Done: true, Progress: cluster.ScrubProgress{Copies: view.ScrubCopies(in), Unbroken: true}})
	case in.Spec.AsksThird() && in.CurrentReplica() != nil && in.UsableThird() == nil:
		node, was := free(in.Third, in.Node, in.Replica.Node)
		w.try(&cluster.PlaceThird{ID: vm, Replica: in.Replica.Epoch, Was: was, Node: node})
	}
}

// pass lets time pass, and verifies the copies meanwhile.
func (w *simWorld) pass(d time.Duration) error {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		if err := w.verify(); err != nil {
			return err
		}
		w.lead()
	}
	return nil
}

// settle returns when the guest has run for a while with all its copies.
func (w *simWorld) settle() {
	w.t.Helper()
	for began := time.Now(); time.Since(began) < 5*time.Minute; {
		w.check(w.pass(time.Second))
		if in := w.instance(); w.primary().runs(in) && in.CurrentReplica() != nil && in.Spec.AsksThird() == (in.CurrentThird() != nil) {
			w.check(w.pass(2 * time.Second))
			return
		}
	}
	in := w.instance()
	w.t.Fatalf("the server has the status %+v, the replica %+v and the third copy %+v", in.Status, in.Replica, in.Third)
}
