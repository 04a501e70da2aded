package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// How often a mirror is looked at, and how long its hypervisor may take to answer.
const (
	lookEvery   = 500 * time.Millisecond
	idleEvery   = 10 * time.Second // while there is none; a change of the state is seen at once
	callTimeout = 20 * time.Second
)

// Cluster is the replicated state as this package uses it.
type Cluster interface {
	// Latest returns the newest view and a channel that is closed when there is a newer one.
	Latest() (*cluster.View, <-chan struct{})

	// Read returns a view that holds everything acknowledged before the call.
	Read(ctx context.Context) (*cluster.View, error)

	// Propose commits a command.
	Propose(ctx context.Context, c cluster.Command) (cluster.Result, error)
}

// Peers connect to the replicas that other nodes keep; see peer.Client.
type Peers interface {
	Replica(ctx context.Context, node cluster.NodeID, c peer.Copy) (net.Conn, error)
}

// Sockets opens the UNIX sockets of this host.
type Sockets interface {
	Listen(path string) (net.Listener, error)
}

// SenderConfig holds the dependencies and settings of a Sender.
type SenderConfig struct {
	Node    cluster.NodeID
	Cluster Cluster
	Driver  virt.Mirrors
	Peers   Peers
	Sockets Sockets
	Dir     string // where the sockets lie that the hypervisor connects to
	GoOn    bool   // a replica goes on when its guest is started anew; else that begins another one
	Log     *slog.Logger

	Pace   *Pace  // may be nil
	Swaps  Swaps  // nil: no guest migrates to its replica
	Copies Copies // nil: no state of a replica is kept
	Thirds Thirds // nil: a third copy is compared in full after a failover

	StopDir string // holds the records of clean stops; "": they end with the daemon

	RecordWrites bool // keep records of recent writes, if GoOn is set and the driver can
}

// Sender mirrors the disks of this node's guests to their replicas on other nodes. Create it with
// NewSender, then call Run.
type Sender struct {
	SenderConfig
	can optional

	// Owned by Run.
	under    map[cluster.InstanceID]*work
	released map[cluster.InstanceID]uint64 // the epoch of the stale replica that each guest was let go on without

	mu    sync.Mutex
	links map[cluster.InstanceID]*replicaLink // those that a worker looks after

	tracking map[cluster.InstanceID]func() // stops what TrackWrites began; nil once Run has returned

	queue cluster.BuildQueue

	untracked sync.Map // the instances for which TrackWrites has failed
	suspect   sync.Map // those whose last mirror ended by itself while it was copying
	switching sync.Map // see BeginSwitch
	accepting sync.Map // the *diskStream of each mirrored disk
}

// work is what is done about one instance.
type work struct {
	replica uint64 // its epoch
	moves   uint64 // see cluster.Replica.Moves
	mirrors bool   // else the guest is let go on without it
	cancel  context.CancelFunc
	done    chan struct{}
	ok      bool // once done: the guest goes on
}

// NewSender returns a Sender.
func NewSender(c SenderConfig) *Sender {
	return &Sender{SenderConfig: c, can: resolve(c.Driver, c.Peers), under: map[cluster.InstanceID]*work{}, released: map[cluster.InstanceID]uint64{},
		links: map[cluster.InstanceID]*replicaLink{}, tracking: map[cluster.InstanceID]func(){}}
}

// Run keeps mirrors until ctx ends. It leaves them as they are: the guests' writes wait for the next daemon.
func (k *Sender) Run(ctx context.Context) {
	var all sync.WaitGroup
	defer all.Wait()
	defer k.closeTracking()
	view, err := k.Cluster.Read(ctx) // what is seen first may be old: a replica that is stale there may have a successor that is current
	for ; err != nil; view, err = k.Cluster.Read(ctx) {
		if !backoff.Sleep(ctx, retryPause) {
			return
		}
	}
	k.sweepStops(view)
	all.Go(func() { k.sweepRecords(ctx) })
	k.lookBack(ctx, view, &all)
	for ctx.Err() == nil {
		view, changed := k.Cluster.Latest()
		again := lookEvery
		if !k.pass(ctx, view, &all) {
			again = idleEvery
		}
		backoff.SleepOrWake(ctx, again, changed)
	}
}

// pass begins what is to be done and is not, and ends what is not to be done any more. It tells whether there is anything to look after.
func (k *Sender) pass(ctx context.Context, view *cluster.View, all *sync.WaitGroup) bool {
	wanted := map[cluster.InstanceID]*cluster.Instance{}
	for in := range view.ProtectedOn(k.Node) {
		if in.Replica != nil && k.concerns(in) {
			wanted[in.ID] = in
		}
	}
	forgotten := k.endTracking(view)
	for id, w := range k.under {
		in := wanted[id]
		now, ours := view.Instance(id)
		ours = ours && k.concerns(now)
		if !ours || w.mirrors && (in == nil || in.Replica.Epoch != w.replica || in.Replica.Moves != w.moves || !view.Mirrors(in)) {
			w.cancel() // a guest that is let go on gets there, before anything else is begun with it, also when its replica is gone from the state
		}
		select {
		case <-w.done:
			if delete(k.under, id); w.ok {
				k.released[id] = w.replica
			} else if in == nil && ours { // its replica became stale and went between two looks, or before an answer came that said so
				forgotten = append(forgotten, now)
			}
		default:
		}
	}
	for _, in := range forgotten {
		k.begin(ctx, all, in.ID, &work{}, func(own context.Context) bool { return k.releaseForgotten(own, in) })
	}
	for id, in := range wanted {
		if k.under[id] != nil || !view.Mirrors(in) && k.released[id] == in.Replica.Epoch {
			continue
		}
		w := &work{replica: in.Replica.Epoch, moves: in.Replica.Moves, mirrors: view.Mirrors(in)}
		k.begin(ctx, all, id, w, func(own context.Context) bool {
			if w.mirrors {
				k.mirror(own, ctx, in)
				return false
			}
			return k.release(own, in)
		})
	}
	return len(wanted)+len(k.under) > 0
}

// begin has something done about an instance, about which nothing else is done until then.
func (k *Sender) begin(ctx context.Context, all *sync.WaitGroup, id cluster.InstanceID, w *work, do func(context.Context) bool) {
	own, cancel := context.WithCancel(ctx)
	w.cancel, w.done = cancel, make(chan struct{})
	k.under[id] = w
	all.Go(func() {
		defer close(w.done)
		defer cancel()
		w.ok = do(own)
	})
}

// lookBack has guests go on whose replicas are gone from the state, though an earlier daemon had not ended their mirrors.
func (k *Sender) lookBack(ctx context.Context, view *cluster.View, all *sync.WaitGroup) {
	for in := range view.InstancesOn(k.Node) {
		if in.Replica == nil && k.concerns(in) {
			k.begin(ctx, all, in.ID, &work{}, func(own context.Context) bool { return k.releaseForgotten(own, in) })
		}
	}
}

func (k *Sender) releaseForgotten(ctx context.Context, in *cluster.Instance) bool {
	for {
		states, err := k.states(ctx, in.ID)
		if notRunning(err) || err == nil && len(states) == 0 {
			return true
		}
		if err == nil {
			break
		}
		if !backoff.Sleep(ctx, time.Second) { // the hypervisor may not be up yet
			return false
		}
	}
	in = in.Clone()
	in.Replica = &cluster.Replica{State: cluster.ReplicaStale}
	return k.release(ctx, in)
}

// concerns tells whether something may be done about an instance. One that is given up is not touched: its guest, if it still runs, waits.
func (k *Sender) concerns(in *cluster.Instance) bool {
	return in.Node == k.Node && !in.GivenUp() && in.Wanted != cluster.WantDeleted
}

// release lets a guest go on without its replica, once the state says that it is stale. Until the hypervisor has heard of that, what it still
// sends is answered here: with a write that waits for its answer, QEMU may hear nothing (a pause, or the end of the mirror itself, first waits for
// all writes, and its monitor for that).
func (k *Sender) release(ctx context.Context, in *cluster.Instance) bool {
	var wg sync.WaitGroup
	defer wg.Wait()
	over, end := context.WithCancel(ctx)
	defer end()
	answering := false
	for {
		err := k.saysStale(ctx, in)
		if err == nil && !answering {
			in = knownStale(in)
			k.beforeBypass(in.ID)
			for _, path := range k.everySocket(in) { // the replica that is still mirrored may have had other disks
				wg.Go(func() { k.standIn(over, in.ID, path) })
			}
			answering = true
		}
		if err == nil {
			err = k.releaseFlushes(in.ID)
		}
		if err == nil {
			err = k.letGo(ctx, in)
		}
		switch {
		case err == nil:
			return true
		case cluster.CodeOf(err) == cluster.Stale:
			return false // there is another replica, or another node
		}
		k.Log.Warn("failed to detach guest from its stale replica, will retry", "instance", in.ID, "err", err)
		if !backoff.Sleep(ctx, time.Second) {
			return false
		}
	}
}

// knownStale is an instance of which the state has said that its replica is stale. It need not be said again, nor can it when there is another one by now.
func knownStale(in *cluster.Instance) *cluster.Instance {
	in = in.Clone()
	r := *in.Replica
	r.State = cluster.ReplicaStale
	in.Replica = &r
	return in
}

// saysStale returns when the state says that the replica is stale, as seldom it does not yet.
func (k *Sender) saysStale(ctx context.Context, in *cluster.Instance) error {
	if in.Replica.State == cluster.ReplicaStale || in.Replica.Of != in.Epoch {
		return nil
	}
	why := reason("the replica is no longer requested")
	if in.Replica.Doubt {
		why = "the cluster was recovered without this node"
	}
	return k.say(ctx, in, cluster.ReplicaStale, why)
}

// standIn answers in place of a stale replica what the hypervisor sends of one disk, until ctx ends.
func (k *Sender) standIn(ctx context.Context, id cluster.InstanceID, path string) {
	listener, err := k.Sockets.Listen(path)
	for err != nil { // the guest waits for an answer
		k.Log.Warn("failed to listen for writes to stale replica, will retry", "instance", id, "at", path, "err", err)
		if !backoff.Sleep(ctx, time.Second) {
			return
		}
		listener, err = k.Sockets.Listen(path)
	}
	k.serveStandIn(ctx, id, listener, k.Driver.Discard)
}

// serveStandIn connects each connection of the hypervisor to a stream from open, until ctx ends.
func (k *Sender) serveStandIn(ctx context.Context, id cluster.InstanceID, listener net.Listener, open func(context.Context) (net.Conn, error)) {
	defer listener.Close()
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	var wg sync.WaitGroup
	defer wg.Wait()
	for {
		near, err := listener.Accept()
		if err != nil {
			return // it was closed
		}
		wg.Go(func() {
			defer near.Close()
			defer context.AfterFunc(ctx, func() { near.Close() })()
			far, err := open(ctx)
			if err != nil {
				k.Log.Warn("failed to answer writes in place of the replica, closing the connection", "instance", id, "err", err)
				return
			}
			p := pipe{near: near, far: far, backlog: k.Driver.Backlog(), heard: func([]byte) {}}
			p.run()
		})
	}
}

func (k *Sender) states(ctx context.Context, id cluster.InstanceID) (map[virt.DiskID]virt.MirrorState, error) {
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return k.Driver.Mirrored(bounded, id)
}

func (k *Sender) letGo(ctx context.Context, in *cluster.Instance) error {
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return k.Driver.EndMirror(bounded, in.ID)
}

// say tells the state about a replica. Without an error it is so.
func (k *Sender) say(ctx context.Context, in *cluster.Instance, s cluster.ReplicaState, note reason) error {
	bounded, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err := loop.Propose(bounded, k.Cluster, &cluster.ReportReplica{
		InOrder: note == restarting || note == mirrorRestarts,
		Node:    k.Node, ID: in.ID, Epoch: in.Epoch, Replica: in.Replica.Epoch,
		Round: in.Replica.Round, Changes: in.Replica.Changes, State: s, Note: cluster.OneLine(string(note))})
	if err != nil {
		return fmt.Errorf("report replica as %s: %w", s, err)
	}
	k.Log.Info("replica state changed", "instance", in.ID, "on", in.Replica.Node, "state", s, "why", note)
	return nil
}

// notRunning tells whether there is no guest that could write.
func notRunning(err error) bool { return errors.Is(err, virt.ErrNotRunning) }
