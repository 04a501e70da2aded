package scrub

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

const (
	idleEvery   = time.Second      // between two searches for a scrub that is due
	reportEvery = 15 * time.Second // after which the progress is stored, and the next instance is chosen

	// reportedFailure is the number of failures in a row that becomes a status and an event.
	reportedFailure = 4
)

var retryDelays = backoff.Policy{Min: 2 * time.Second, Max: 10 * time.Minute}

// Volumes are the files of volumes on this node.
type Volumes interface {
	CopyPath(v *cluster.Volume, c cluster.ReplicaVolume) (string, error)
}

// Config holds the dependencies of a Scrubber.
type Config struct {
	Node    cluster.NodeID
	Cluster loop.Replica
	Driver  virt.CopyReader
	Volumes Volumes
	Peers   peer.Scrubs // asks the node of the request's copy
	Log     *slog.Logger

	// StoppedCleanly reports whether a guest that is off has left equal copies.
	StoppedCleanly func(context.Context, *cluster.Instance) bool
}

// Scrubber is one node's part in scrubs. Create it with New, then call Run.
type Scrubber struct {
	Config

	// Only Run uses these.
	retries map[cluster.InstanceID]retry
	paused  time.Time // when the last pause of a guest ended

	mu       sync.Mutex
	nextRead time.Time
}

// retry is the state of a scrub that has failed.
type retry struct {
	failures  int
	at        time.Time
	requested bool
}

// New returns a Scrubber.
func New(c Config) *Scrubber { return &Scrubber{Config: c, retries: map[cluster.InstanceID]retry{}} }

// Run scrubs the instances of this node until ctx ends.
func (s *Scrubber) Run(ctx context.Context) {
	for ctx.Err() == nil {
		view, _ := s.Cluster.Latest()
		if in := s.next(view); in != nil {
			s.advance(ctx, view, in)
		} else {
			backoff.Sleep(ctx, idleEvery)
		}
	}
}

// next returns the most urgent instance that is due, or nil. Third copies come first, then requests,
// then scrubs that are under way, and then the instance that has waited longest.
func (s *Scrubber) next(view *cluster.View) *cluster.Instance {
	maps.DeleteFunc(s.retries, func(id cluster.InstanceID, r retry) bool {
		in, ok := view.Instance(id)
		return !ok || in.Node != s.Node || in.Scrub().Requested != r.requested
	})
	var due []*cluster.Instance
	for in := range view.ProtectedOn(s.Node) {
		if in.Node == s.Node && view.ScrubDue(in, time.Now()) && !time.Now().Before(s.retries[in.ID].at) && view.Shutdown() == nil {
			due = append(due, in)
		}
	}
	if len(due) == 0 {
		return nil
	}
	rank := func(in *cluster.Instance) (n int) {
		if !view.AwaitsComparison(in) {
			n += 4
		}
		if !in.Scrub().Requested {
			n += 2
		}
		if in.Scrub().Progress.Disk == "" {
			n++
		}
		return n
	}
	return slices.MinFunc(due, func(a, b *cluster.Instance) int {
		return cmp.Or(rank(a)-rank(b), cmp.Compare(a.Scrub().Last.Ended, b.Scrub().Last.Ended))
	})
}

// advance continues the scrub of an instance for a while, and reports how far it has come.
func (s *Scrubber) advance(ctx context.Context, view *cluster.View, in *cluster.Instance) {
	c := &comparison{Scrubber: s, ScrubProgress: in.Scrub().Progress, view: view, in: in}
	copies := view.ScrubCopies(in)
	detached := slices.ContainsFunc(c.Findings, func(f cluster.ScrubFinding) bool {
		return !slices.ContainsFunc(disksOf(in), func(d disk) bool { return d.id == f.Disk })
	})
	same := cluster.SameFiles(c.Copies, copies)
	c.Unbroken = c.Unbroken && same
	if c.Disk == "" || detached || len(c.Findings) > 0 && !same || !c.Unbroken && view.AwaitsComparison(in) {
		c.ScrubProgress = cluster.ScrubProgress{Unbroken: true}
	}
	c.Copies = copies
	report, steps := &cluster.ReportScrub{ID: in.ID}, 0
	var err error
	for began := time.Now(); err == nil && !report.Done && time.Since(began) < reportEvery; {
		first := c.Disk == ""
		if report.Done, err = c.step(ctx); err == nil {
			if steps++; first { // The state shows at once that it has begun.
				break
			}
		}
	}
	failures := s.retries[in.ID].failures + 1
	if steps > 0 {
		failures = 1
	}
	if err != nil && failures >= reportedFailure {
		report.Error = cluster.OneLine(err.Error())
	}
	if report.Progress = c.ScrubProgress; steps > 0 || report.Error != "" {
		err = cmp.Or(s.report(ctx, report), err)
	}
	if delete(s.retries, in.ID); err == nil || ctx.Err() != nil {
		return
	}
	s.retries[in.ID] = retry{failures, time.Now().Add(retryDelays.After(failures)), in.Scrub().Requested}
	if !loop.Superseded(err) {
		s.Log.Warn("failed to scrub the copies of a server, will retry", "instance", in.ID, "err", err)
	}
}

// report commits a report, and waits until this node's view has it.
func (s *Scrubber) report(ctx context.Context, r *cluster.ReportScrub) error {
	res, err := loop.Submit(ctx, s.Cluster, cluster.Command{Op: r})
	for err == nil {
		view, changed := s.Cluster.Latest()
		if view.Index() >= res.Index {
			break
		}
		backoff.SleepOrWake(ctx, time.Hour, changed)
		err = ctx.Err()
	}
	return err
}
