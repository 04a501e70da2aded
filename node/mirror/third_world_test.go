package mirror

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/virt"
)

const (
	further cluster.NodeID = "6a3c8a52-0000-4000-8000-000000000003"

	diskRegions = 40
	writeTime   = 3 * time.Millisecond
)

// chain has the Receivers of a replica and a third copy. The test is the guest's node, and writes to the root disk.
type chain struct {
	*world
	hosts map[cluster.NodeID]*blockHost
}

// blockHost is a node whose disks have one byte for each region. A request is a region's number and its value.
type blockHost struct {
	virt.Mirrors
	*chain
	id       cluster.NodeID
	receiver *Receiver
	stop     func()

	mu      sync.Mutex
	disks   map[virt.ReplicaDisk]*[diskRegions]byte
	written int
}

func newChain(t *testing.T) *chain {
	c := &chain{world: newWorld(t), hosts: map[cluster.NodeID]*blockHost{}}
	enrolFurther(c.Backend)
	c.must(&cluster.UpdateInstance{ID: vm, Metadata: &map[string]string{cluster.KeyReplicas: "3"}})
	c.lead()
	for _, id := range []cluster.NodeID{there, further} {
		c.hosts[id] = &blockHost{chain: c, id: id, disks: map[virt.ReplicaDisk]*[diskRegions]byte{}, stop: func() {}}
		c.hosts[id].restart()
		t.Cleanup(func() { c.hosts[id].stop() })
	}
	for _, disk := range disks {
		c.hosts[there].disks[diskIn(c.instance().Replica, disk)] = &[diskRegions]byte{}
	}
	c.replicaIs(cluster.ReplicaCurrent)
	return c
}

func enrolFurther(b *resttest.Backend) {
	b.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "u", Hash: cluster.Hash{2}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	b.Must(&cluster.EnrolNode{Token: "u", Secret: cluster.Hash{2}, Node: hypervisor(further, "n3", "192.0.2.3")})
}

func (c *chain) replicaIs(s cluster.ReplicaState) {
	in := c.instance()
	c.must(&cluster.ReportReplica{Node: here, ID: vm, Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: s})
}

// placeThird is what the leader does after a clean scrub, and what the third copy's node does with its tombstone.
func (c *chain) placeThird() {
	in := c.instance()
	if in.UsableThird() != nil {
		return
	}
	if c.Local().AwaitsComparison(in) {
		c.must(&cluster.ReportScrub{ID: vm, Done: true, Progress: cluster.ScrubProgress{Copies: c.Local().ScrubCopies(in), Unbroken: true}})
	}
	op := &cluster.PlaceThird{ID: vm, Replica: in.Replica.Epoch, Node: further}
	if in.Third != nil {
		op.Was, op.Node = in.Third.Epoch, in.Third.Node
	}
	c.must(op)
	if g, ok := c.Local().Tombstone(op.Node, vm); ok {
		c.must(&cluster.ReportInstances{Node: op.Node, Reports: []cluster.InstanceReport{{ID: vm, Epoch: g.Epoch, Gone: true}}})
	}
}

// root returns the content of a copy's root disk.
func (c *chain) root(r *cluster.Replica) [diskRegions]byte {
	h := c.hosts[r.Node]
	h.mu.Lock()
	defer h.mu.Unlock()
	return *h.disks[diskIn(r, virt.DiskRoot)]
}

func (h *blockHost) restart() {
	h.stop()
	r := NewReceiver(ReceiverConfig{Node: h.id, Cluster: h.world, Driver: h, Volumes: h, Peers: h, Log: quiet})
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { r.Run(ctx) })
	h.mu.Lock()
	defer h.mu.Unlock()
	h.receiver, h.stop = r, func() { cancel(); running.Wait() }
}

func (h *blockHost) take(ctx context.Context, c peer.Copy) (net.Conn, error) {
	h.mu.Lock()
	r := h.receiver
	h.mu.Unlock()
	return r.Take(ctx, c)
}

// Replica implements Peers. The world's cut is between the replica and the third copy.
func (h *blockHost) Replica(ctx context.Context, node cluster.NodeID, c peer.Copy) (net.Conn, error) {
	if h.isCut(virt.DiskRoot) {
		return nil, errors.New("no route")
	}
	c.Asker = h.id
	conn, err := h.hosts[node].take(ctx, c)
	if err != nil {
		return nil, err
	}
	return &wire{Conn: conn, w: h.world, disk: virt.DiskRoot}, nil
}

func (h *blockHost) create(d virt.ReplicaDisk) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.disks[d] = &[diskRegions]byte{1, 2, 3} // An old copy may have any content.
	return nil
}

func (h *blockHost) MakeCopy(_ context.Context, _ *cluster.Volume, c cluster.ReplicaVolume) error {
	return h.create(virt.ReplicaDisk{ID: virt.DiskID(c.ID), Path: pathOf(c)})
}

func (h *blockHost) CopyPath(_ *cluster.Volume, c cluster.ReplicaVolume) (string, error) {
	return pathOf(c), nil
}

func (h *blockHost) MakeReplica(_ context.Context, _ cluster.InstanceID, d virt.ReplicaDisk) error {
	return h.create(virt.ReplicaDisk{ID: d.ID, Epoch: d.Epoch})
}

type blockStream struct {
	net.Conn
	disk    *[diskRegions]byte
	watcher virt.WriteWatcher
	close   func()
}

func (s *blockStream) Close() error { s.close(); return nil }

func (h *blockHost) ServeReplica(_ context.Context, _ cluster.InstanceID, d virt.ReplicaDisk) (net.Conn, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if d.Path != "" {
		d.Epoch = 0
	}
	near, far := net.Pipe()
	s, done := &blockStream{Conn: near, disk: h.disks[d]}, make(chan struct{})
	ctx, cancel := context.WithCancel(context.Background())
	var open []virt.Extent
	go func() {
		defer close(done)
		defer far.Close()
		for b := make([]byte, 2); ; open = nil {
			if _, err := io.ReadFull(far, b); err != nil {
				return
			}
			open = []virt.Extent{{Offset: int64(b[0]) * regionBytes, Length: 1}}
			h.mu.Lock()
			s.disk[b[0]] = b[1]
			h.written++
			h.mu.Unlock()
			select {
			case <-time.After(writeTime):
			case <-ctx.Done():
				return
			}
			if s.watcher != nil && s.watcher.Written(ctx, open) != nil {
				return
			}
			if _, err := far.Write(b[:1]); err != nil {
				return
			}
		}
	}()
	s.close = sync.OnceFunc(func() {
		cancel()
		near.Close()
		if <-done; s.watcher != nil {
			s.watcher.Ended(open)
		}
	})
	return s, nil
}

func (h *blockHost) WatchWrites(replica net.Conn, w virt.WriteWatcher) {
	replica.(*blockStream).watcher = w
}

func (h *blockHost) OpenCopier(_ context.Context, replica, third, _ net.Conn) (virt.ReplicaCopier, error) {
	return blockCopier{h, replica.(*blockStream).disk, third}, nil
}

type blockCopier struct {
	host *blockHost
	from *[diskRegions]byte
	to   net.Conn
}

func (blockCopier) Used(context.Context) ([]virt.Extent, error) {
	return []virt.Extent{{Length: diskRegions * regionBytes}}, nil
}

func (blockCopier) Close() error                       { return nil }
func (c blockCopier) Patch(ranges []virt.Extent) error { return c.Copy(ranges) }

func (c blockCopier) Copy(ranges []virt.Extent) error {
	for _, e := range ranges {
		for n := e.Offset / regionBytes; n*regionBytes < e.Offset+e.Length; n++ {
			c.host.mu.Lock()
			value := c.from[n]
			c.host.mu.Unlock()
			if err := writeBlock(c.to, byte(n), value); err != nil {
				return err
			}
		}
	}
	return nil
}

func writeBlock(conn net.Conn, region, value byte) error {
	if _, err := conn.Write([]byte{region, value}); err != nil {
		return err
	}
	_, err := io.ReadFull(conn, make([]byte, 1))
	return err
}
