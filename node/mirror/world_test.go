package mirror

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

const (
	here, there cluster.NodeID     = "6a3c8a52-0000-4000-8000-000000000001", "6a3c8a52-0000-4000-8000-000000000002"
	vm          cluster.InstanceID = "11111111-1111-4111-8111-111111111111"
	data        cluster.VolumeID   = "22222222-2222-4222-8222-222222222222" // that it has
)

// world is a guest on one node whose disk is copied to another, and a state that both see. The way between the nodes can be cut, the state
// can be out of reach, and daemons can end.
type world struct {
	*resttest.Backend
	t *testing.T

	mu       sync.Mutex
	cut      bool                  // the way between the nodes
	torn     virt.DiskID           // the way of that disk alone
	silent   bool                  // nobody says that a way is cut
	noQuorum bool                  // unlike LoseQuorum, it lets the test itself commit
	mute     bool                  // what this node says does not get through
	lose     func(cluster.Op) bool // tells whether the answer to what was committed is lost; nil: none is

	words []*cluster.ReportReplica // what this node has said of replicas, whatever came of it

	old *cluster.View // what this node has seen of the state so far; nil: all

	guest    *guest
	sender   *Sender // of the daemon that runs; nil: none does
	replicas *copies
	receiver *Receiver
	sockets  *sim.Net
	stops    string // SenderConfig.StopDir
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, Backend: resttest.NewBackend(t), sockets: sim.NewNet(), stops: t.TempDir()}
	w.guest = &guest{w: w, on: true, disks: map[virt.DiskID]*disk{}}
	for _, id := range disks {
		w.guest.disks[id] = &disk{}
	}
	w.replicas = &copies{of: map[virt.ReplicaDisk]*numbers{}}
	enrolTwo(w.Backend)
	w.must(&cluster.CreateInstances{Request: "req-1", Project: "p1", User: "u1",
		Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1, Ephemeral: 1}, Metadata: map[string]string{cluster.KeyReplicas: "2"}},
		Items: []cluster.NewInstance{{ID: vm, Name: "web", Hostname: "web", Node: here, Explanation: &cluster.Explanation{Node: here},
			Volumes: []cluster.NewVolume{{New: &cluster.Volume{ID: data, User: "u1", SizeGiB: 1, Type: cluster.DefaultVolumeType}, Attachment: cluster.Attachment{ID: "a"}}}}}})
	w.must(&cluster.ReportVolumes{Node: here, Volumes: []cluster.VolumeReport{{ID: data, SizeGiB: 1}}})
	in := w.instance()
	w.must(&cluster.ReportInstances{Node: here, Reports: []cluster.InstanceReport{{ID: vm, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}}})
	w.receiver = NewReceiver(ReceiverConfig{Node: there, Cluster: w, Driver: w.replicas, Volumes: w.replicas, Log: slog.New(slog.DiscardHandler)})
	return w
}

// enrolTwo makes a cluster of the nodes here and there.
func enrolTwo(b *resttest.Backend) {
	b.Must(&cluster.InitCluster{
		Authority: cluster.Authority{ClusterID: "c1", CACert: []byte("c"), CAKey: []byte("k"), GossipKeys: [][]byte{make([]byte, 32)},
			TokenKeys: []cluster.SigningKey{{ID: "k", Seed: make([]byte, 32)}}},
		Node: hypervisor(here, "n1", "192.0.2.1"), Roles: []cluster.Role{{ID: "r1", Name: "admin", BuiltIn: true}},
		Project: cluster.Project{ID: "p1", Name: "admin"}, Admin: cluster.User{ID: "u1", Name: "admin", PasswordHash: "x"},
	})
	b.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	b.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: hypervisor(there, "n2", "192.0.2.2")})
}

func hypervisor(id cluster.NodeID, name, address string) cluster.Node {
	return cluster.Node{ID: id, Name: name, Address: address, Zone: "nova", Voter: cluster.VoterAuto, Commands: cluster.CommandVersion,
		Capacity: cluster.Capacity{VCPUs: 64, MemoryMiB: 1 << 17, DiskGiB: 1000, VCPURatio: 4000, MemoryRatio: 1000, DiskRatio: 1000},
		Host:     cluster.HostFacts{Type: "fake", Arch: "x86_64", Ready: true}}
}

// apply commits an op whatever is out of reach.
func (w *world) apply(op cluster.Op) cluster.Result {
	res, err := loop.Submit(context.Background(), w.Backend, cluster.Command{Op: op})
	if err != nil && res.Err == nil {
		w.t.Fatal(err)
	}
	return res
}

func (w *world) must(op cluster.Op) { w.t.Helper(); w.Must(op) }

func (w *world) instance() *cluster.Instance {
	in, _ := w.Local().Instance(vm)
	return in
}

// Latest implements Cluster.
func (w *world) Latest() (*cluster.View, <-chan struct{}) {
	w.mu.Lock()
	defer w.mu.Unlock()
	view, changed := w.Backend.Latest()
	if w.old != nil {
		view = w.old
	}
	return view, changed
}

var errNoQuorum = cluster.Errorf(cluster.Unavailable, "no quorum")

// Read implements Cluster.
func (w *world) Read(context.Context) (*cluster.View, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.noQuorum {
		return nil, errNoQuorum
	}
	w.old = nil
	return w.Local(), nil
}

// Propose implements Cluster.
func (w *world) Propose(_ context.Context, c cluster.Command) (cluster.Result, error) {
	w.mu.Lock()
	down := w.noQuorum || w.mute
	if word, ok := c.Op.(*cluster.ReportReplica); ok {
		w.words = append(w.words, word)
	}
	w.mu.Unlock()
	if down {
		return cluster.Result{}, errNoQuorum
	}
	res := w.apply(c.Op)
	if w.lose != nil && w.lose(c.Op) {
		return cluster.Result{}, errNoQuorum
	}
	return res, nil
}

func (w *world) set(what *bool, to bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*what = to
}

func (w *world) isCut(disk virt.DiskID) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cut || w.torn == disk
}

// tear cuts the way of one disk alone; "": of none.
func (w *world) tear(disk virt.DiskID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.torn = disk
}

// Replica implements Peers.
func (w *world) Replica(ctx context.Context, _ cluster.NodeID, c peer.Copy) (net.Conn, error) {
	if w.isCut(virt.DiskID(c.Disk)) {
		w.mu.Lock()
		silent := w.silent
		w.mu.Unlock()
		if silent {
			<-ctx.Done()
		}
		return nil, errors.New("no way there")
	}
	c.Asker = here
	conn, err := w.receiver.Take(ctx, c)
	if err != nil {
		return nil, err
	}
	return &wire{Conn: conn, w: w, disk: virt.DiskID(c.Disk), greetBy: time.Now().Add(handshakeLimit)}, nil
}

// handshakeLimit is how long qemu-nbd waits for a hypervisor to come.
const handshakeLimit = 10 * time.Second

// wire loses what is sent while the way is cut. It is closed when nobody listens to it in time.
type wire struct {
	net.Conn
	w    *world
	disk virt.DiskID

	greetBy time.Time // zero: somebody has listened
}

func (c *wire) Read(p []byte) (int, error) {
	if !c.greetBy.IsZero() && time.Now().After(c.greetBy) {
		c.Close()
	}
	c.greetBy = time.Time{}
	return c.Conn.Read(p)
}

func (c *wire) Write(p []byte) (int, error) {
	if c.w.isCut(c.disk) {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// daemon runs the keeper of the guest's node until the function that it gives is called.
func (w *world) daemon() (end func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	k := NewSender(SenderConfig{Node: here, Cluster: w, Driver: w.guest, Peers: w, Sockets: w.sockets, Dir: "/s", StopDir: w.stops, GoOn: true, Copies: w.receiver.Copies, Log: slog.New(slog.NewTextHandler(w.t.Output(), nil))})
	w.mu.Lock()
	w.sender = k
	w.mu.Unlock()
	var all sync.WaitGroup
	all.Go(func() { k.Run(ctx) })
	all.Go(func() { w.reconcile(ctx, k) })
	return func() { cancel(); all.Wait() }
}

// lead is what the leader does, and what the replica's node does with tombstones.
func (w *world) lead() {
	in := w.instance()
	view, _ := w.Latest()
	if view.MayPlaceReplica(in) {
		was := uint64(0)
		if in.Replica != nil {
			was = in.Replica.Epoch
		}
		w.apply(&cluster.PlaceReplica{ID: vm, Epoch: in.Epoch, Was: was, Node: there, Whole: true})
	}
	view, _ = w.Latest()
	if g, ok := view.Tombstone(there, vm); ok && !w.receiver.Busy(vm) {
		w.apply(&cluster.ReportInstances{Node: there, Reports: []cluster.InstanceReport{{ID: vm, Epoch: g.Epoch, Gone: true}}})
	}
}

// check holds that a current replica has all that the guest was told of.
func (w *world) check() {
	w.t.Helper()
	told := map[virt.DiskID]int{}
	w.guest.mu.Lock()
	for id, d := range w.guest.disks {
		told[id] = d.told
	}
	w.guest.mu.Unlock()
	r := w.instance().CurrentReplica()
	if r == nil {
		return
	}
	w.replicas.mu.Lock()
	defer w.replicas.mu.Unlock()
	for id, n := range told {
		if _, copied := r.Copy(data); id == virt.DiskID(data) && !copied {
			continue // it is not the guest's any more
		}
		if first := w.replicas.of[diskIn(r, id)].lacks(); first < uint32(n) {
			w.t.Fatalf("the guest was told of %d writes to its disk %s, and the current replica %+v has not write %d", n, id, *r, first)
		}
	}
}

// guest writes numbers to each of its disks in turn, which are mirrored as QEMU does it. It implements virt.Mirrors for its own node.
type guest struct {
	questions atomic.Int64  // calls of Mirrored
	events    atomic.Uint64 // see JobEvents

	mirrors sync.WaitGroup // those under way, and those that hear that they are over

	virt.Mirrors
	w *world

	mu    sync.Mutex
	on    bool
	disks map[virt.DiskID]*disk
	over  bool // the story is: nobody waits any more
	deaf  bool // it answers nothing as long as a write waits, as QEMU does during a pause
	boot  int  // counts how often it was started
	ends  bool // it writes nothing any more
	freed bool // since it was started its mirrors were ended: what was made for them is gone
	still bool // it was started, and does not run yet
	torn  int  // of the next start with mirrors: after as many disks nobody is there any more who would go on with it; 0: somebody is

	held   bool          // nobody but an operator starts it
	failed bool          // in its last run a write to its own disk failed
	breaks virt.DiskID   // its mirror breaks off just before CatchUp says that all have all; "": none does
	unable error         // why it mirrors nothing; nil: it does
	slow   time.Duration // that its hypervisor takes to come up
}

// disk is one of the guest's.
type disk struct {
	written int       // numbers on it
	at      time.Time // when it was written to last
	made    int       // counts how often it was made anew
	told    int       // of which the guest was told that they are written
	mirror  *mirrored
	pace    time.Duration // that each takes to the other side
}

type mirrored struct {
	answered int  // numbers that the other side has
	refused  int  // as many were sent, and the other side has no more than answered
	stands   bool // what was refused is not sent again yet
	ready    bool
	quit     chan struct{}
	parting  chan struct{} // closed when the hypervisor ends in good order
}

// done is of how many numbers the guest may be told.
func (m *mirrored) done() int { return max(m.answered, m.refused) }

// next is the number that is sent next.
func (m *mirrored) next() int {
	if m.stands {
		return m.done()
	}
	return m.answered
}

// disks are all that it has.
var disks = []virt.DiskID{virt.DiskRoot, virt.DiskEphemeral, virt.DiskID(data)}

// toldOf is of how many numbers the guest was told.
func (g *guest) toldOf() (n int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, d := range g.disks {
		n += d.told
	}
	return n
}

// write writes one number more to each disk, and returns when the guest is told.
func (g *guest) write() {
	for _, id := range disks {
		g.writeTo(g.disks[id])
	}
}

func (g *guest) writeTo(d *disk) {
	g.mu.Lock()
	if !g.on || g.still || g.ends {
		g.mu.Unlock()
		return
	}
	d.written++
	d.at = time.Now()
	mine, boot := d.written, g.boot
	g.mu.Unlock()
	for {
		g.mu.Lock()
		if g.over || g.boot != boot || !g.on {
			g.mu.Unlock()
			return
		}
		if m := d.mirror; m == nil || m.done() >= mine || !m.ready && m.answered+1 < mine {
			d.told = mine
			g.mu.Unlock()
			return
		}
		g.mu.Unlock()
		time.Sleep(10 * time.Millisecond)
	}
}

// Mirror implements virt.Mirrors.
func (g *guest) Mirror(ctx context.Context, _ cluster.InstanceID, sockets map[virt.DiskID]string) error {
	if g.unable != nil {
		return g.unable
	}
	for _, id := range slices.Sorted(maps.Keys(sockets)) {
		if err := g.mirror(ctx, id, sockets[id], &mirrored{}); err != nil {
			return err
		}
	}
	return nil
}

func (g *guest) mirror(ctx context.Context, id virt.DiskID, socket string, m *mirrored) error {
	conn, err := g.w.sockets.Dial(ctx, socket)
	if err != nil {
		return err
	}
	if g.slow > 0 && !lives(conn) {
		return errors.Join(errors.New("no handshake"), conn.Close())
	}
	m.quit, m.parting = make(chan struct{}), make(chan struct{})
	g.mu.Lock()
	g.disks[id].mirror = m
	g.mu.Unlock()
	g.mirrors.Go(func() { g.run(g.disks[id], m, conn, socket) })
	return nil
}

// run sends what the other side has not answered, over one connection after the other.
func (g *guest) run(d *disk, m *mirrored, conn net.Conn, socket string) {
	for {
		if conn != nil {
			stop := make(chan struct{})
			go func(conn net.Conn) {
				select {
				case <-m.quit:
				case <-stop:
				}
				conn.Close()
			}(conn)
			g.send(d, m, conn)
			close(stop)
		}
		select {
		case <-m.quit:
			return
		case <-m.parting:
			return
		case <-time.After(time.Second):
		}
		conn = nil
		if !g.idle(d, m) {
			conn, _ = g.w.sockets.Dial(context.Background(), socket)
		}
	}
}

// idle tells whether there is nothing to be sent. QEMU connects again only when it has something.
func (g *guest) idle(d *disk, m *mirrored) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return m.ready && m.next() == d.written
}

func (g *guest) send(d *disk, m *mirrored, conn net.Conn) {
	for {
		select {
		case <-m.quit:
			return
		case <-m.parting:
			_, _ = conn.Write(farewell)
			return
		default:
		}
		g.mu.Lock()
		at, written := m.next(), d.written
		m.ready = m.ready || at == written
		g.mu.Unlock()
		if at == written {
			if !lives(conn) {
				return
			}
			continue
		}
		time.Sleep(d.pace)
		b := binary.BigEndian.AppendUint32(nil, uint32(at))
		if _, err := conn.Write(binary.BigEndian.AppendUint32(b, uint32(at)+1)); err != nil {
			return
		}
		if _, err := io.ReadFull(conn, b[:1]); err != nil {
			return
		}
		g.mu.Lock()
		switch {
		case b[0] == refusal:
			m.stands, m.refused = true, max(m.refused, at+1)
		case at == m.answered:
			m.answered++
		case m.stands: // it is sent again all the same
			m.refused = max(m.refused, at+1)
		}
		g.mu.Unlock()
	}
}

// lives waits a little, and tells whether the other side is still there.
func lives(conn net.Conn) bool {
	conn.SetReadDeadline(time.Now().Add(10 * time.Millisecond))
	defer conn.SetReadDeadline(time.Time{})
	_, err := conn.Read(make([]byte, 1))
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

// Mirrored implements virt.Mirrors.
func (g *guest) Mirrored(ctx context.Context, _ cluster.InstanceID) (map[virt.DiskID]virt.MirrorState, error) {
	g.questions.Add(1)
	if err := g.hears(ctx); err != nil {
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.on {
		return nil, virt.ErrNotRunning
	}
	states := map[virt.DiskID]virt.MirrorState{}
	for id, d := range g.disks {
		switch {
		case d.mirror == nil:
		case d.mirror.ready && !d.mirror.stands:
			states[id] = virt.MirrorReady
		default:
			states[id] = virt.MirrorCopying
		}
	}
	return states, nil
}

// EndMirror implements virt.Mirrors. As QEMU does, it waits until the other side, or who answers in its place, has all.
func (g *guest) EndMirror(ctx context.Context, _ cluster.InstanceID) error {
	if err := g.hears(ctx); err != nil {
		return err
	}
	for !g.settled() {
		g.goOn()
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			return ctx.Err()
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.freed = true
	for _, d := range g.disks {
		if d.mirror != nil {
			close(d.mirror.quit)
			d.mirror = nil
		}
	}
	return nil
}

func (g *guest) settled() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, d := range g.disks {
		if m := d.mirror; !g.over && m != nil && (!m.ready || m.answered < d.written) {
			return false
		}
	}
	return true
}

// hears waits until the hypervisor hears what it is told.
func (g *guest) hears(ctx context.Context) error {
	for {
		if !g.waits() {
			return nil
		}
		if !backoff.Sleep(ctx, 100*time.Millisecond) {
			return virt.ErrUnavailable
		}
	}
}

func (g *guest) waits() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, d := range g.disks {
		if m := d.mirror; g.deaf && !g.over && m != nil && m.ready && m.done() < d.written {
			return true
		}
	}
	return false
}

// goOn has sent what was refused, and tells whether anything was not before.
func (g *guest) goOn() (stood bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, d := range g.disks {
		if m := d.mirror; m != nil {
			stood = stood || m.stands
			m.stands = false
		}
	}
	return stood
}

// CatchUp implements virt.Mirrors. As the driver of QEMU does, it waits for the answers to all that was sent.
func (g *guest) CatchUp(ctx context.Context, _ cluster.InstanceID) (bool, error) {
	if g.goOn() {
		return false, nil
	}
	g.mu.Lock()
	sent := map[*disk]int{}
	for _, d := range g.disks {
		sent[d] = d.written
	}
	g.mu.Unlock()
	for {
		left, lacks := 0, false
		g.mu.Lock()
		for d, n := range sent {
			if m := d.mirror; m != nil {
				left += max(0, n-m.done())
				lacks = lacks || m.stands || m.answered < m.refused
			}
		}
		if d := g.disks[g.breaks]; d != nil && !lacks && left == 0 {
			close(d.mirror.quit)
			d.mirror, g.breaks = nil, ""
		}
		g.mu.Unlock()
		if lacks || left == 0 {
			return !lacks, nil
		}
		if !backoff.Sleep(ctx, 10*time.Millisecond) {
			return false, ctx.Err()
		}
	}
}

// refusal is the answer of who refuses.
const refusal = 1

// Discard implements virt.Mirrors.
func (g *guest) Discard(context.Context) (net.Conn, error) { return answers(0) }

// Refuse implements virt.Mirrors.
func (g *guest) Refuse(context.Context) (net.Conn, error) { return answers(refusal) }

func answers(with byte) (net.Conn, error) {
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		var b [8]byte
		for {
			if _, err := io.ReadFull(far, b[:]); err != nil || string(b[:]) == string(farewell) {
				return
			}
			if _, err := far.Write([]byte{with}); err != nil {
				return
			}
		}
	}()
	return near, nil
}

// copies are the replicas on the other node. It implements virt.Mirrors for that.
type copies struct {
	virt.Mirrors
	mu   sync.Mutex
	of   map[virt.ReplicaDisk]*numbers
	full bool // nothing more can be written
}

// numbers are what is written on a disk: 1 at place 0, 2 at place 1, and so on.
type numbers struct {
	at    map[uint32]uint32
	first uint32 // the first place where the number that belongs there is not
}

func (n *numbers) write(at, number uint32) {
	n.at[at] = number
	if number != at+1 {
		n.first = min(n.first, at)
	}
	for n.at[n.first] == n.first+1 {
		n.first++
	}
}

// lacks is the first place where the number is missing. A disk that is not there lacks all.
func (n *numbers) lacks() uint32 {
	if n == nil {
		return 0
	}
	return n.first
}

// diskIn is where a replica has a disk.
func diskIn(r *cluster.Replica, id virt.DiskID) virt.ReplicaDisk {
	if one, ok := r.Copy(cluster.VolumeID(id)); ok {
		return virt.ReplicaDisk{ID: id, Path: pathOf(one)}
	}
	return virt.ReplicaDisk{ID: id, Epoch: r.Epoch}
}

func pathOf(c cluster.ReplicaVolume) string { return fmt.Sprintf("/volumes/%s-%d", c.ID, c.Place) }

// MakeCopy implements Volumes.
func (c *copies) MakeCopy(_ context.Context, _ *cluster.Volume, one cluster.ReplicaVolume) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.of[virt.ReplicaDisk{ID: virt.DiskID(one.ID), Path: pathOf(one)}] = &numbers{at: map[uint32]uint32{}}
	return nil
}

// CopyPath implements Volumes.
func (c *copies) CopyPath(_ *cluster.Volume, one cluster.ReplicaVolume) (string, error) {
	return pathOf(one), nil
}

// MakeReplica implements virt.Mirrors.
func (c *copies) MakeReplica(_ context.Context, _ cluster.InstanceID, d virt.ReplicaDisk) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if (d.ID == virt.DiskRoot) != (d.Make == virt.MadeDisk{}) {
		return errors.New("it is not said how large it is")
	}
	c.of[virt.ReplicaDisk{ID: d.ID, Epoch: d.Epoch}] = &numbers{at: map[uint32]uint32{}}
	return nil
}

// ServeReplica implements virt.Mirrors.
func (c *copies) ServeReplica(_ context.Context, _ cluster.InstanceID, d virt.ReplicaDisk) (net.Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if d.Path != "" {
		d.Epoch = 0
	}
	if c.of[d] == nil {
		return nil, virt.ErrNotFound
	}
	near, far := net.Pipe()
	go func() {
		defer far.Close()
		var b [8]byte
		for {
			if _, err := io.ReadFull(far, b[:]); err != nil || string(b[:]) == string(farewell) {
				return
			}
			c.mu.Lock()
			if c.full {
				c.mu.Unlock()
				return
			}
			c.of[d].write(binary.BigEndian.Uint32(b[:]), binary.BigEndian.Uint32(b[4:]))
			c.mu.Unlock()
			if _, err := far.Write(b[:1]); err != nil {
				return
			}
		}
	}()
	return near, nil
}

var quiet = slog.New(slog.DiscardHandler)

// underWay has a guest that writes, and whose copy is current. The result ends it all.
func (w *world) underWay() (end func()) {
	closed, stopped, quiet := w.open(), w.daemon(), w.writes()
	end = func() { quiet(); stopped(); closed() }
	begun := false
	defer func() {
		if !begun { // the test is over
			end()
		}
	}()
	w.goOn(5 * time.Second)
	w.is("at first", cluster.ReplicaCurrent)
	begun = true
	return end
}
