package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

// readTimeout is how long the cluster may take to tell whose replica is here.
const readTimeout = 5 * time.Second

// Images puts base images on this node; see reconcile.Images.
type Images = reconcile.Images

// ReceiverConfig is what a Receiver is made of.
type ReceiverConfig struct {
	Node    cluster.NodeID
	Cluster Cluster
	Driver  virt.Mirrors // nil: the hypervisor cannot
	Images  Images
	Volumes Volumes
	Log     *slog.Logger
	Pace    *Pace  // may be nil
	Copies  Copies // nil: no state of a replica is kept
	Peers   Peers  // reaches third copies; needed if the Driver is a virt.ReplicaForwarder

	// Releaser calls remove for an old copy of a disk once the copy that stays has been checked. It may be nil.
	Releaser interface {
		ReleaseInPlace(ctx context.Context, id cluster.InstanceID, disk virt.DiskID, remove func() error) error
	}
}

// Receiver keeps replicas of other nodes' disks on this node. It implements peer.Replicas. Make it with NewReceiver, then call Run.
type Receiver struct {
	ReceiverConfig
	can optional

	mu     sync.Mutex
	taken  map[part]*session
	closed bool

	handedOver map[cluster.InstanceID]cluster.OperationID // see HandOver

	preparing map[peer.Copy]*preparation
	workers   sync.WaitGroup // of preparations and forwarders

	watchers   map[*watcher]bool // of the open streams
	forwarders map[cluster.InstanceID]*forwarder
	poolCopies map[string]*poolCopy // by the ID of the move
	queue      cluster.BuildQueue
}

// part is one disk of an instance's replica.
type part struct {
	instance cluster.InstanceID
	disk     virt.DiskID
}

// session is one connection to a part of a replica. Whoever holds turn makes or ends it.
type session struct {
	turn chan struct{} // holds one token

	// Guarded by the Receiver's lock. A session without users and connection is forgotten.
	users int      // who has the turn, and who waits for it
	busy  bool     // the replica's disk is being made
	conn  net.Conn // nil: none
	epoch uint64
	asker cluster.NodeID
}

// NewReceiver makes a Receiver.
func NewReceiver(c ReceiverConfig) *Receiver {
	return &Receiver{ReceiverConfig: c, can: resolve(c.Driver, c.Peers), taken: map[part]*session{}, preparing: map[peer.Copy]*preparation{},
		handedOver: map[cluster.InstanceID]cluster.OperationID{},
		watchers:   map[*watcher]bool{}, forwarders: map[cluster.InstanceID]*forwarder{}, poolCopies: map[string]*poolCopy{}}
}

// Run ends the connections that the state does not allow any more, and all of them when ctx ends.
func (r *Receiver) Run(ctx context.Context) {
	var sweep sync.WaitGroup
	defer sweep.Wait()
	if r.can.resyncer != nil {
		sweep.Go(func() { r.sweepOldCopies(ctx, r.can.resyncer) })
	}
	if driver, able := r.Driver.(virt.DiskMover); able {
		sweep.Go(func() { r.removeMovedDisks(ctx, driver) })
	}
	for ctx.Err() == nil {
		view, changed := r.Cluster.Latest()
		r.forgetHandOvers()
		r.endPreparations()
		r.end(func(p part, s *session) bool {
			in, ok := view.Instance(p.instance)
			return !ok || r.keeps(view, in, s.epoch, s.asker) == nil
		})
		r.followThirds()
		r.followMoves()
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.end(func(part, *session) bool { return true })
	r.endPreparations()
	r.followThirds()
	r.followMoves()
	r.workers.Wait()
}

// keeps returns the instance if this node has a usable copy of its disks that the asker may write to, or
// nil. A third copy is returned in the place of the replica.
func (r *Receiver) keeps(view *cluster.View, in *cluster.Instance, epoch uint64, asker cluster.NodeID) *cluster.Instance {
	if !view.Mirrors(in) || in.Wanted == cluster.WantDeleted {
		return nil
	}
	writer := in.Node
	if c := in.UsableThird(); c != nil && c.Node == r.Node {
		writer, in = in.Replica.Node, in.WithThirdAsReplica()
	}
	if in.Replica.Node != r.Node || in.Replica.Epoch != epoch || writer != asker {
		return nil
	}
	return in
}

// end closes the connections that a function names, and returns when nobody writes on them any more.
func (r *Receiver) end(which func(part, *session) bool) {
	r.mu.Lock()
	var conns []net.Conn
	for p, s := range r.taken {
		if s.conn != nil && which(p, s) {
			conns = append(conns, s.conn)
			s.conn = nil
			r.forget(p, s)
		}
	}
	r.mu.Unlock()
	for _, c := range conns {
		c.Close()
	}
}

// forget drops a session that nobody has any use for. The caller holds the lock.
func (r *Receiver) forget(which part, s *session) {
	if s.users == 0 && s.conn == nil {
		delete(r.taken, which)
	}
}

// Busy tells whether a disk of an instance's replica is being made here.
func (r *Receiver) Busy(id cluster.InstanceID) bool {
	return r.makes(func(p part) bool { return p.instance == id })
}

// Makes tells whether the copy of a volume is being made here.
func (r *Receiver) Makes(id cluster.VolumeID) bool {
	return r.makes(func(p part) bool { return p.disk == virt.DiskID(id) }) || r.copiesToPool(id)
}

func (r *Receiver) makes(which func(part) bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for p, s := range r.taken {
		if s.busy && which(p) {
			return true
		}
	}
	return false
}

// Take implements peer.Replicas.
func (r *Receiver) Take(ctx context.Context, c peer.Copy) (net.Conn, error) {
	if r.Driver == nil {
		return nil, cluster.Errorf(cluster.Unsupported, "The hypervisor of this node does not support replicas.")
	}
	if c.Compare {
		return r.compare(ctx, c)
	}
	s, err := r.session(ctx, c)
	if err != nil {
		return nil, err
	}
	defer r.leave(part{c.Instance, diskOf(c)}, s, true)
	r.endPoolCopies(ctx, c.Instance) // The file that is asked for may have been the target of one.
	conn, err := r.take(ctx, c, s)
	if err != nil {
		return nil, r.refusal(c, err)
	}
	return conn, nil
}

// refusal turns an error into the answer to a peer.
func (r *Receiver) refusal(c peer.Copy, err error) error {
	var refusal *cluster.Error
	if !errors.As(err, &refusal) {
		r.Log.Warn("failed to open replica for writing, refusing the connection", "instance", c.Instance, "from", c.Asker, "err", err)
		refusal = cluster.Errorf(cluster.Unavailable, "The replica cannot be written now: %v", err)
	}
	return refusal
}

// session waits for its turn, and ends the connection before. The caller calls leave.
func (r *Receiver) session(ctx context.Context, c peer.Copy) (*session, error) {
	if _, _, err := r.allowed(ctx, c); err != nil {
		return nil, err
	}
	s, err := r.awaitSession(ctx, part{c.Instance, diskOf(c)})
	if err == nil {
		r.end(func(_ part, one *session) bool { return one == s })
	}
	return s, err
}

// awaitSession waits for the turn of a part's session. The caller calls leave.
func (r *Receiver) awaitSession(ctx context.Context, which part) (*session, error) {
	r.mu.Lock()
	s := r.taken[which]
	if s == nil {
		s = &session{turn: make(chan struct{}, 1)}
		s.turn <- struct{}{}
		r.taken[which] = s
	}
	s.users++
	r.mu.Unlock()
	select {
	case <-s.turn:
	case <-ctx.Done():
		r.leave(which, s, false)
		return nil, cluster.Errorf(cluster.Unavailable, "The replica is being created.")
	}
	return s, nil
}

// leave is for who had a session's turn, or waited for it in vain.
func (r *Receiver) leave(which part, s *session, turn bool) {
	if turn {
		s.turn <- struct{}{}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.users--
	r.forget(which, s)
}

// allowed finds the instance if the state, as it is after everything acknowledged, says that its replica is here.
func (r *Receiver) allowed(ctx context.Context, c peer.Copy) (*cluster.View, *cluster.Instance, error) {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	view, err := r.Cluster.Read(ctx)
	if err != nil {
		return nil, nil, cluster.Errorf(cluster.Unavailable, "The cluster is not responding: %v", err)
	}
	in, ok := view.Instance(c.Instance)
	if ok {
		in = r.keeps(view, in, c.Epoch, c.Asker)
	}
	if in == nil || !slices.Contains(disksOf(in), diskOf(c)) ||
		c.Anew && !mayCreate(in.Replica, diskOf(c)) && !slices.Contains(remadeDisks(in), diskOf(c)) {
		return nil, nil, cluster.Errorf(cluster.Stale, "this node does not hold replica %d of instance %s for node %s", c.Epoch, c.Instance, c.Asker)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isHandedOver(in) {
		return nil, nil, cluster.Errorf(cluster.Unavailable, "The replica has become the disks of instance %s.", in.ID)
	}
	return view, in, nil
}

func (r *Receiver) take(ctx context.Context, c peer.Copy, s *session) (net.Conn, error) {
	if c.Anew { // before it is asked whether this may be: whoever removes what is left here looks at it afterwards
		r.setBusy(s, true)
		defer r.setBusy(s, false)
	}
	view, in, err := r.allowed(ctx, c)
	if err != nil {
		return nil, err
	}
	if c.Link {
		if err := r.linkCopy(ctx, c, s); err != nil {
			return nil, err
		}
	}
	disk, err := r.disk(ctx, view, in, c)
	if err != nil {
		return nil, err
	}
	if err := r.beforeWrite(ctx, view, in, disk.ID, false); err != nil {
		return nil, err
	}
	if err := errors.Join(r.dropSwap(ctx, in), r.grow(ctx, view, in, disk)); err != nil {
		return nil, err
	}
	conn, err := r.Driver.ServeReplica(ctx, c.Instance, disk)
	if errors.Is(err, virt.ErrNotFound) {
		return nil, cluster.Errorf(cluster.NotFound, "Disk %s of the replica does not exist.", disk.ID)
	}
	if err != nil {
		return nil, err
	}
	r.watch(c, in, conn)
	r.mu.Lock()
	if !r.closed {
		s.conn, s.epoch, s.asker = conn, c.Epoch, c.Asker
	}
	closed := r.closed
	r.mu.Unlock()
	// What changed while it was begun is looked for once more: Run may have looked before.
	if _, _, err := r.allowed(ctx, c); err != nil || closed {
		conn.Close()
		return nil, errors.Join(err, cluster.Errorf(cluster.Unavailable, "The replica is no longer needed."))
	}
	return conn, nil
}

// disk gives the disk of the replica that a peer asks for, made anew if that is wanted.
func (r *Receiver) disk(ctx context.Context, view *cluster.View, in *cluster.Instance, c peer.Copy) (virt.ReplicaDisk, error) {
	disk := virt.ReplicaDisk{ID: diskOf(c), Epoch: c.Epoch}
	if _, pending := view.Tombstone(r.Node, in.ID); pending && c.Anew {
		return disk, cluster.Errorf(cluster.Unavailable, "The node is still removing an earlier replica.")
	}
	vol, ok := view.Volume(cluster.VolumeID(disk.ID))
	if !ok {
		if c.Anew {
			return disk, r.make(ctx, view, in, disk)
		}
		return disk, nil
	}
	copied, _ := in.Replica.Copy(vol.ID) // it is one of its disks
	if c.Anew {
		if err := r.Volumes.MakeCopy(ctx, vol, copied); err != nil {
			return disk, err
		}
	}
	var err error
	disk.Path, err = r.Volumes.CopyPath(vol, copied)
	return disk, err
}

// make makes one of the instance's own disks: the root disk on the image that the instance's lies on, any other as large as that.
func (r *Receiver) make(ctx context.Context, view *cluster.View, in *cluster.Instance, disk virt.ReplicaDisk) error {
	for _, img := range in.Images {
		if err := r.Images.Prepare(ctx, img, func(string) {}); err != nil {
			return fmt.Errorf("fetch image %s: %w", img.Image, err)
		}
	}
	g, err := reconcile.Guest(in, view, in.Node, r.Images)
	if err != nil {
		return err
	}
	disk.Root = g.Root
	for _, own := range g.Disks {
		if own.ID == disk.ID {
			disk.Make = own.Make
		}
	}
	return r.Driver.MakeReplica(ctx, in.ID, disk)
}

// diskOf is the disk that a peer asks for. The default is the root disk.
func diskOf(c peer.Copy) virt.DiskID { return virt.DiskID(cmp.Or(c.Disk, string(virt.DiskRoot))) }

func (r *Receiver) setBusy(s *session, busy bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.busy = busy
}
