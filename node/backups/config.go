package backups

import (
	"context"
	"log/slog"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/volumes"
	"github.com/kilonova/kilonova/virt"
)

// Volumes reads volumes, snapshots and images without a hypervisor. See volumes.Loop.
type Volumes interface {
	Checkpoints(v *cluster.Volume) (volumes.Checkpointer, volumes.Ref, error)
	ReadIdle(ctx context.Context, view *cluster.View, d cluster.PlannedDisk) (volumes.Source, func(), error)
	CheckRestored(ctx context.Context, in *cluster.Instance) error
}

// Config holds the dependencies of a Loop.
type Config struct {
	Node     cluster.NodeID
	Version  string // of this build, for backups of the cluster's state
	DataDir  string // of this node
	Cluster  loop.Cluster
	Driver   virt.Backups       // nil if the hypervisor cannot read disks
	Firmware virt.FirmwareFiles // nil if guests have no such state
	Replicas virt.CopyReader    // nil if the hypervisor has no replicas
	Volumes  Volumes
	Metrics  *Metrics
	Log      *slog.Logger
}

// Limits of the loop.
const (
	maxBackups = 2 // that one node takes at the same time, and as many copies

	// minBytesPerSecond is the least average speed of a backup, after a grace period of one hour.
	minBytesPerSecond = 1 << 20

	maxErrorBytes = 1024 // of an error that is stored or shown

	verifyBatch = 50   // backups that are verified together, which reads their shared chunks once
	maxRemoved  = 1000 // abandoned manifests in one report
)

// timing holds the intervals of the loop, which tests shorten.
type timing struct {
	pace     time.Duration // between two passes
	tick     time.Duration // between passes while nothing changes
	open     time.Duration // for a target's first answer
	moment   time.Duration // for the checkpoints, while a guest is frozen or paused
	stall    time.Duration // without progress, after which a backup fails
	progress time.Duration // between two reports of progress
	linger   time.Duration // for a cancelled task that may hang in a system call
	retryFor time.Duration // for which one request to a target is retried during an outage
	outage   time.Duration // for which a backup waits for a target that cannot be opened

	attempts backoff.Policy // between the attempts of one backup
	retries  backoff.Policy // after a failed task

	probe        time.Duration // between checks of a target that works
	probeFaulty  time.Duration // and of one that does not
	deleteWithin time.Duration // after which a deletion that keeps failing is reported
	abandonedFor time.Duration // during which an abandoned manifest may still appear
	collect      time.Duration // between garbage collections
	recollect    time.Duration // before garbage is collected that a running backup protected
	verify       time.Duration // between runs that verify the backups that are due
	unused       time.Duration // for which a chunk stays after a collection has found it unused
	turn         time.Duration // for which a repeated collection waits for the backups that are running
	trust        time.Duration // for which scheduled backups rely on a check that their chunks exist
}

const day = 24 * time.Hour

var defaultTiming = timing{
	pace: 20 * time.Millisecond, tick: time.Second, open: 30 * time.Second, stall: 10 * time.Minute,
	moment: volumes.MomentLimit, progress: 2 * time.Second, linger: 3 * time.Second,
	retryFor: 5 * time.Minute, outage: 10 * time.Minute,
	attempts: backoff.Policy{Min: 3 * time.Second, Max: time.Minute},
	retries:  backoff.Policy{Min: time.Second, Max: time.Hour},
	probe:    time.Minute, probeFaulty: 10 * time.Second, deleteWithin: 10 * time.Minute, abandonedFor: time.Hour,
	collect: day, recollect: time.Hour, verify: 7 * day, unused: day, turn: time.Hour, trust: time.Hour,
}
