package reconcile

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// How often and how much.
const (
	takenAtOnce  = 256                    // events and results between two passes
	callTimeout  = 30 * time.Second       // one call of the driver
	startTimeout = 60 * time.Second       // building or starting; this limit and the next grow with the memory
	saveTimeout  = 10 * time.Minute       // writing a guest's memory to disk, or reading it; then it is asked again, and libvirt is still at it
	busyPause    = 200 * time.Millisecond // until it is looked again whether an instance is busy
	maxAttempts  = 3                      // then the instance goes to error
	lateAtMost   = 30 * time.Second       // a hypervisor that answers again may yet do what it was told before
	reviveEvery  = 10 * time.Second       // a guest that stands still because its disk fails is let run again
	retryAfter   = time.Second            // doubled with each attempt, up to retryAtMost
	retryAtMost  = 30 * time.Second
	unsureAtMost = 5 * time.Second // when nobody answered: as soon as somebody does, it should go on
	maxDetail    = 4096            // bytes of an error that the state keeps
)

// Cluster is the replicated state as the loop uses it.
type Cluster interface {
	// Latest returns the newest view and a channel that is closed when there is a newer one.
	Latest() (*cluster.View, <-chan struct{})

	// Read returns a view that holds everything acknowledged before the call.
	Read(ctx context.Context) (*cluster.View, error)

	// Propose commits a command.
	Propose(ctx context.Context, c cluster.Command) (cluster.Result, error)
}

// Images puts base images on this node.
type Images interface {
	// Base returns where an image stands on this node's disk, and in what format; ok is false when it does not.
	Base(img cluster.BootImage) (path, format string, ok bool)

	// Prepare fetches an image until Base has it. It tells its progress in words.
	Prepare(ctx context.Context, img cluster.BootImage, progress func(note string)) error
}

// Volumes knows the volumes that are attached to an instance.
type Volumes interface {
	// Disks describes the volumes that an instance has, or is to have, on a node. A volume that is not ready there is
	// an error with code Unavailable.
	Disks(v *cluster.View, in *cluster.Instance, node cluster.NodeID) ([]virt.Disk, error)
}

// Lease is this node's right to run guests.
type Lease interface {
	// MayStart says why no guest may be started now; nil: it may.
	MayStart() error

	// Ordering is called before the hypervisor is told to start an instance, and says why it must not be told. Its answer is given to answered.
	Ordering(id cluster.InstanceID) (answered func(error), err error)

	// Fenced tells whether an instance that does not run was ended for want of a lease, or may have been, rather than by its guest.
	Fenced(in *cluster.Instance) bool

	// Started says that an instance runs again.
	Started(id cluster.InstanceID)
}

// Replicas knows the copies of this node's disks that other nodes keep.
type Replicas interface {
	// BeforeStart sees to it that a copy does not count any more which a guest that is started now would go on without. Where the copy can go on with the guest, it gives what starts that in
	// the driver's place, once; nil: the driver does. Stale: the cluster decided otherwise about the guest, or its copy, a moment ago.
	BeforeStart(ctx context.Context, in *cluster.Instance) (start func(context.Context) error, err error)

	// BeforeUnpause does the same for a guest that stands still.
	BeforeUnpause(ctx context.Context, in *cluster.Instance) error
}

// Config is what a Loop is made of.
type Config struct {
	Network  Network  // nil: nobody waits for tap devices
	Replicas Replicas // nil: there are none
	Disks    Disks    // nil: disks are not checked
	Power    Power    // nil: no start waits
	Lease    Lease    // nil: nothing needs one
	Node     cluster.NodeID
	Cluster  Cluster
	Driver   virt.Driver
	Images   Images
	Busy     func(cluster.InstanceID) bool // disks of the instance are being made here: nothing of it is removed; nil: never
	Volumes  Volumes                       // nil: there are none
	Log      *slog.Logger
	Starts   int           // guests that are built or started at the same time
	Grace    time.Duration // that a guest has to shut down before its power is cut, if its image does not say; 0: a minute

	// BeforeRemoveDisks is called before virt.Driver.RemoveDisks, and may move the disks away. It may be nil.
	BeforeRemoveDisks func(ctx context.Context, id cluster.InstanceID, through, keep uint64)

	// ReleaseDisks calls remove for the disks of a tombstone, unless that could destroy their last copy. It may be nil.
	ReleaseDisks func(ctx context.Context, t virt.Tombstone, remove func() error) error

	// StopPending reports whether root has stopped an instance on this host, and the state does not say
	// so yet. The loop neither starts nor reports such an instance. It may be nil.
	StopPending func(*cluster.Instance) bool

	Incarnation string // names this boot of the host; see Resume
	LastKnown   string // the incarnation that Settled was told last
	Settled     func() // called when all that ran before a reboot of the host runs again
	Changed     func() // called, without waiting, when a domain is not as it was; nil: nobody wants to know

	// Fitted is called, without waiting, when the running guest of an instance has got a volume for the sake of what a view says, or has let go of it; nil:
	// nobody wants to know.
	Fitted func(view *cluster.View, in *cluster.Instance, volume cluster.VolumeID, has bool)
}

// Loop reconciles one node. Make it with New, then call Run.
type Loop struct {
	Config
	outbox *outbox
	slots  startSlots

	// Owned by Run.
	due
	known    map[cluster.InstanceID]*cluster.Instance // as the last pass saw them
	observed map[cluster.InstanceID]virt.Domain       // as last listed, and changed by what was done since
	memory   map[cluster.InstanceID]*memory
	dirty    map[cluster.InstanceID]struct{}
	resume   map[cluster.InstanceID]struct{} // ran when the host went down, and do not run yet
	buried   map[cluster.InstanceID]uint64   // epochs whose removal was reported, until the state has taken it in
	seen     *cluster.View                   // what known is from
	answered bool                            // the hypervisor was listed once
	underway *listing                        // nil: the hypervisor is not being listed
	alarms   map[cluster.InstanceID]time.Time
	rebooted bool // the host was booted since LastKnown, and resume is not filled yet
	done     chan outcome
	listed   chan *listing
	workers  sync.WaitGroup

	mu          sync.Mutex
	quarantined map[cluster.InstanceID]string // why each is left alone
}

// memory is what the loop remembers of an instance between passes.
type memory struct {
	presses
	busy          bool
	fetching      func() // stops a worker that only fetches images; nil: there is none
	missing       bool   // this pass decided without its images; they may have come since, for another instance's sake
	unready       bool   // its volumes were not there yet when it was tried last
	epoch         uint64 // of the instance that is worked on
	attempts      int    // since something went well
	refusals      int    // those of them that say something about the instance
	retryAt       time.Time
	half          bool      // its last start broke off: if it stands still, nobody has paused it
	doubted       time.Time // until then a guest that is off was ended by what that start had asked for last, and runs again
	boot          uint64    // the Boot of the domain that runs; 0: as the state says
	revived       time.Time // when it was let run again, after its disk had failed
	volumesSynced time.Time // when its volumes were seen to last, while its domain was left alone
	forgot        uint64    // the generation whose guest was to go on from its memory, and was booted because that was gone
	claimed       uint64    // the epoch whose claim was sent, until its guest runs
	reported      reported
	resized       resizeWarning
	crash         crashWait
	since         int // the first listing that says something about it: see handed
}

// New makes a loop.
func New(c Config) *Loop {
	return &Loop{
		Config:   c,
		outbox:   newOutbox(c.Node, c.Cluster, c.Log),
		slots:    startSlots{ceph: make(chan struct{}, max(1, c.Starts)), others: make(chan struct{}, max(1, c.Starts))},
		known:    map[cluster.InstanceID]*cluster.Instance{},
		observed: map[cluster.InstanceID]virt.Domain{},
		memory:   map[cluster.InstanceID]*memory{},
		dirty:    map[cluster.InstanceID]struct{}{},
		resume:   map[cluster.InstanceID]struct{}{},
		alarms:   map[cluster.InstanceID]time.Time{},
		buried:   map[cluster.InstanceID]uint64{},
		rebooted: c.Incarnation != c.LastKnown,
		done:     make(chan outcome),
		listed:   make(chan *listing),

		quarantined: map[cluster.InstanceID]string{},
	}
}

// Quarantined names the domains that were found and left alone. It is safe for concurrent use.
func (l *Loop) Quarantined() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := make([]string, 0, len(l.quarantined))
	for id, why := range l.quarantined {
		out = append(out, string(id)+": "+why)
	}
	slices.Sort(out)
	return out
}

// Run reconciles until ctx ends, and returns when every worker is done. Domains go on running.
func (l *Loop) Run(ctx context.Context) {
	defer l.drain()
	l.workers.Add(1)
	go func() { defer l.workers.Done(); l.outbox.run(ctx) }()
	if !l.catchUp(ctx) {
		return
	}
	for {
		view, changed := l.Cluster.Latest()
		l.list(ctx)
		wake := l.pass(ctx, view)
		if !l.wait(ctx, changed, wake) {
			return
		}
	}
}

// wait returns when another pass is due, with everything that came until then taken in, or false when ctx has ended.
func (l *Loop) wait(ctx context.Context, changed <-chan struct{}, wake time.Duration) bool {
	timer := time.NewTimer(wake)
	defer timer.Stop()
	select {
	case <-changed:
	case e := <-l.Driver.Events():
		l.hint(e)
	case o := <-l.done:
		l.finish(o)
	case f := <-l.listed:
		l.take(f)
	case <-timer.C:
	case <-ctx.Done():
		return false
	}
	for range takenAtOnce {
		select {
		case e := <-l.Driver.Events():
			l.hint(e)
		case o := <-l.done:
			l.finish(o)
		case f := <-l.listed:
			l.take(f)
		default:
			return true
		}
	}
	return true
}

// catchUp waits until this node has seen everything that was acknowledged: what an old log says may have been moved
// or deleted long ago.
func (l *Loop) catchUp(ctx context.Context) bool {
	for {
		_, err := l.Cluster.Read(ctx)
		if err == nil {
			return true
		}
		l.Log.Info("waiting for the cluster before changing any instance", "err", err)
		if !backoff.Sleep(ctx, time.Second) {
			return false
		}
	}
}

// drain waits for the workers, whose context has ended.
func (l *Loop) drain() {
	idle := make(chan struct{})
	go func() { l.workers.Wait(); close(idle) }()
	for {
		select {
		case <-l.done:
		case <-l.listed:
		case <-idle:
			return
		}
	}
}
