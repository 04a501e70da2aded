package setaside

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/reclaim"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	passEvery   = time.Second
	auditEvery  = 5 * time.Second
	callTimeout = 20 * time.Second
	stopWithin  = 3 * time.Second // for work that hangs on a file system once Run is to end
)

// The failpoints of this package. Their scope is the ID of the server or the volume.
const (
	pointLinked    = "set-aside/linked"    // a file has its second name, and still its first
	pointProved    = "set-aside/proved"    // the copy that stays has passed its check, and nothing is deleted yet
	pointRecovered = "set-aside/recovered" // the file of a recovered volume is written, and not reported
)

// Points lists the failpoints of this package.
func Points() []string { return []string{pointLinked, pointProved, pointRecovered} }

// Driver is the hypervisor as this package uses it. See virt.DiskKeeper.
type Driver interface {
	// OwnDisks lists the own disks that the host has of an instance, by epoch.
	OwnDisks(id cluster.InstanceID) (map[uint64][]virt.DiskID, error)

	OwnDiskFile(id cluster.InstanceID, epoch uint64, disk virt.DiskID) (path, format string, err error)
	SaveDisk(id cluster.InstanceID, epoch uint64, disk virt.DiskID, path string) error
}

// Volumes is this node's storage for volumes and snapshots.
type Volumes interface {
	// DirectoryOf returns the directory of a named pool that only this node uses, while that is usable.
	DirectoryOf(pool cluster.VolumeBackend) (string, error)

	// CopyPath returns where a copy of a local volume belongs.
	CopyPath(v *cluster.Volume, at cluster.ReplicaVolume) (string, error)

	// SnapshotPaths returns where this node's local files of a volume's or a server's snapshot belong.
	SnapshotPaths(view *cluster.View, id string) ([]string, error)

	// FindDamage opens a volume in any pool, and returns what is wrong with it, or "".
	FindDamage(ctx context.Context, v *cluster.Volume) (string, error)

	// WriteRecovered creates the file of a volume at a new location.
	WriteRecovered(ctx context.Context, v *cluster.Volume, place uint64, from disk.Source) error
}

// Peers reaches the nodes with the copies that stay.
type Peers interface {
	CheckCopy(ctx context.Context, node cluster.NodeID, r peer.CopyCheck) error
}

// Config holds the dependencies of a Store.
type Config struct {
	Node    cluster.NodeID
	Dir     string // the node's data directory
	Cluster loop.Cluster
	Driver  Driver // nil: the node has no hypervisor
	Volumes Volumes
	Peers   Peers
	Log     *slog.Logger

	// HasImage reports whether this node has all data of an image.
	HasImage func(root cluster.Hash) bool

	// CheckUnchanged returns an error if a disk of a stopped server has changed since its guest stopped.
	CheckUnchanged func(ctx context.Context, id cluster.InstanceID) error
}

// Store keeps the copies that a node has released. Create it with New, then call Run.
type Store struct {
	Config
	headroom func(capacity int64) int64 // Tests replace the function of that name.

	mu       sync.Mutex
	proofs   map[string]*proofState            // by the ID of the server, volume or snapshot
	dirs     map[string]*directory             // by the directory of their pool
	reported map[cluster.ReportLostCopy]uint64 // see reportLost

	started time.Time
	missing map[cluster.ReportLostCopy]uint64 // what audit found last
}

// New returns a Store.
func New(c Config) *Store {
	return &Store{Config: c, headroom: headroom, started: time.Now(), proofs: map[string]*proofState{}, dirs: map[string]*directory{},
		reported: map[cluster.ReportLostCopy]uint64{}}
}

// Run deletes the copies that are due, watches the pools and recovers volumes until ctx ends.
func (s *Store) Run(ctx context.Context) {
	defer reclaim.Register(s)()
	var workers sync.WaitGroup
	every := func(pause time.Duration, pass func(context.Context, *cluster.View)) {
		workers.Go(func() {
			for backoff.Sleep(ctx, pause) {
				view, _ := s.Cluster.Latest()
				pass(ctx, view)
			}
		})
	}
	every(passEvery, func(ctx context.Context, view *cluster.View) {
		for _, d := range s.directories(view) {
			if d.sweeping.CompareAndSwap(false, true) { // A pool that hangs delays no other.
				workers.Go(func() { defer d.sweeping.Store(false); s.sweep(ctx, d) })
			}
		}
	})
	every(passEvery, s.dropEmptyRecords)
	every(passEvery, s.updateAlerts)
	every(passEvery, s.recoverVolumes)
	every(auditEvery, s.audit)
	<-ctx.Done()
	stopping, cancel := context.WithTimeout(context.Background(), stopWithin)
	defer cancel()
	if abandon.On(stopping, func() error { workers.Wait(); return nil }) != nil {
		s.Log.Warn("work on copies that are set aside is blocked on storage, stopping without it")
	}
}

// root returns the directory of a pool that only this node uses.
func (s *Store) root(pool cluster.VolumeBackend) (string, error) {
	if pool.Default() {
		return s.Dir, nil
	}
	return s.Volumes.DirectoryOf(pool)
}

// read returns a view that includes every write acknowledged before the call.
func (s *Store) read(ctx context.Context) (*cluster.View, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return s.Cluster.Read(ctx)
}

// bounded runs work that may hang with a pool, and gives up on it after callTimeout.
func bounded(ctx context.Context, work func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return abandon.On(ctx, func() error { return work(ctx) })
}
