package firmware

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/node/reconcile"
	"github.com/kilonova/kilonova/virt"
)

const (
	pollEvery   = time.Second
	saveTimeout = 10 * time.Second

	// bytesPerSecond limits what one guest adds to the Raft log.
	bytesPerSecond = 32 << 10
)

// Config is the configuration of a Syncer.
type Config struct {
	Node    cluster.NodeID
	Cluster reconcile.Cluster
	Driver  virt.FirmwareFiles // nil: guests have no such state
	Log     *slog.Logger
}

// Syncer commits the firmware state of one node's guests. It is also the reconcile.Cluster for the
// node's reconciler, whose reports it holds back until the state is committed. Create it with New.
type Syncer struct {
	reconcile.Cluster
	cfg Config

	// mu is held from reading files until they are committed, so an older reading never replaces a newer one.
	mu sync.Mutex

	guests map[cluster.InstanceID]*progress // owned by Run
}

// progress is what Run remembers of one guest.
type progress struct {
	epoch    uint64
	modified time.Time // of the files whose content is committed; zero: unknown
	due      time.Time // no commit before
	warned   bool      // about the present run of failures
}

// unreadableError says that a retry is unlikely to get the state.
type unreadableError struct{ error }

// New returns a Syncer.
func New(c Config) *Syncer { return &Syncer{Cluster: c.Cluster, cfg: c} }

// Propose commits a command. Before reports, it commits the firmware state of the guests that they say are off.
func (s *Syncer) Propose(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	if reports, ok := c.Op.(*cluster.ReportInstances); ok && s.cfg.Driver != nil {
		for _, r := range reports.Reports {
			if err := s.saveBefore(ctx, r); err != nil {
				return cluster.Result{}, err
			}
		}
	}
	return s.Cluster.Propose(ctx, c)
}

func (s *Syncer) saveBefore(ctx context.Context, r cluster.InstanceReport) error {
	if r.Power != cluster.PowerShutdown && r.Power != cluster.PowerCrashed {
		return nil
	}
	view, _ := s.Latest()
	in, ok := view.Instance(r.ID)
	if !ok || in.Node != s.cfg.Node || !in.HasFirmwareState() {
		return nil
	}
	_, err := s.save(ctx, in)
	switch {
	case errors.As(err, &unreadableError{}): // waiting for it would hold back the reports of all instances
		s.cfg.Log.Warn("failed to save UEFI variables and TPM state, a move would use those saved last", "instance", in.ID, "err", err)
	case !errors.Is(err, virt.ErrNotFound):
		return err
	}
	return nil
}

// save commits the parts of an instance's state that have changed, and returns their size. The error
// is virt.ErrNotFound if this node has no state of the instance's present epoch.
func (s *Syncer) save(ctx context.Context, in *cluster.Instance) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	ctx, cancel := context.WithTimeout(ctx, saveTimeout)
	defer cancel()
	state, err := s.cfg.Driver.FirmwareState(ctx, in.ID, in.Epoch, in.FirmwareEpoch())
	switch {
	case errors.Is(err, virt.ErrNotFound), errors.Is(err, virt.ErrUnavailable):
		return 0, err
	case err != nil:
		return 0, unreadableError{err}
	}
	view, err := s.Read(ctx) // an earlier commit, whose outcome was unknown, may not be in the latest view
	if err != nil {
		return 0, fmt.Errorf("commit the firmware state of %s: %w", in.ID, err)
	}
	committed, _ := view.FirmwareState(in.ID)
	changes, changed := state.Changes(committed)
	if !changed {
		return 0, nil
	}
	op := &cluster.SaveFirmwareState{ID: in.ID, Node: s.cfg.Node, Epoch: in.Epoch, State: changes}
	err = loop.Propose(ctx, s.Cluster, op)
	if err == nil {
		return len(changes.Variables) + len(changes.TPM), nil
	}
	switch cluster.CodeOf(err) {
	case cluster.Stale, cluster.NotFound:
		return 0, virt.ErrNotFound
	case cluster.Invalid, cluster.TooLarge:
		return 0, unreadableError{err}
	}
	return 0, fmt.Errorf("commit the firmware state of %s: %w", in.ID, err)
}

// Run commits changes until ctx ends.
func (s *Syncer) Run(ctx context.Context) {
	if s.cfg.Driver == nil {
		return
	}
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			s.pass(ctx)
		case <-ctx.Done():
			return
		}
	}
}

func (s *Syncer) pass(ctx context.Context) {
	view, _ := s.Latest()
	before := s.guests
	s.guests = map[cluster.InstanceID]*progress{}
	for in := range view.InstancesOn(s.cfg.Node) {
		if in.Wanted == cluster.WantDeleted || !in.HasFirmwareState() {
			continue
		}
		p := before[in.ID]
		if p == nil || p.epoch != in.Epoch {
			p = &progress{epoch: in.Epoch}
		}
		s.guests[in.ID] = p
		err := s.follow(ctx, in, p)
		failed := err != nil && !errors.Is(err, virt.ErrNotFound) && ctx.Err() == nil
		if failed && !p.warned {
			s.cfg.Log.Warn("failed to save UEFI variables and TPM state, will retry", "instance", in.ID, "err", err)
		}
		p.warned = failed
	}
}

// follow commits one guest's state if its files have changed.
func (s *Syncer) follow(ctx context.Context, in *cluster.Instance, p *progress) error {
	began := time.Now()
	modified, err := s.cfg.Driver.FirmwareModified(in.ID)
	if err != nil || modified.IsZero() || modified.Equal(p.modified) || began.Before(p.due) {
		return err
	}
	size, err := s.save(ctx, in)
	if err != nil {
		return err
	}
	p.due = began.Add(time.Duration(size) * time.Second / bytesPerSecond)
	// File times are coarse: a write just after the reading may have the same time as one just before.
	if began.Sub(modified).Abs() >= pollEvery {
		p.modified = modified
	}
	return nil
}
