package localguests

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/node/loop"
)

// Cluster is the replicated state.
type Cluster interface {
	loop.Replica
	Read(ctx context.Context) (*cluster.View, error)
}

// stop is a stop that the cluster may not know of yet.
type stop struct {
	Request cluster.RequestID       `json:"request"` // makes it take effect once
	Op      cluster.RecordLocalStop `json:"op"`
}

// Stops keeps root's stops until they are committed.
type Stops struct {
	file    string
	node    cluster.NodeID
	cluster Cluster
	log     *slog.Logger

	writing sync.Mutex
	unsaved atomic.Bool            // the file is out of date
	pending atomic.Pointer[[]stop] // Readers do not wait for the disk.
}

// OpenStops reads the stops that an earlier daemon left in a file. Call Run.
func OpenStops(file string, node cluster.NodeID, c Cluster, log *slog.Logger) (*Stops, error) {
	var pending []stop
	data, err := os.ReadFile(file)
	if err == nil {
		err = json.Unmarshal(data, &pending)
	}
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("read %s (if you delete it, guests that were stopped on this host may start again): %w", file, err)
	}
	s := &Stops{file: file, node: node, cluster: c, log: log}
	s.pending.Store(&pending)
	return s, nil
}

// Pending reports whether the instance has a stop that it does not show yet.
func (s *Stops) Pending(in *cluster.Instance) bool {
	return in.Wanted != cluster.WantOff && slices.ContainsFunc(*s.pending.Load(), func(p stop) bool { return p.appliesTo(in) })
}

func (p stop) appliesTo(in *cluster.Instance) bool {
	return p.Op.ID == in.ID && p.Op.Node == in.Node && p.Op.Epoch == in.Epoch && in.Wanted != cluster.WantDeleted
}

// add records a stop in place of any earlier one of the instance.
func (s *Stops) add(id cluster.InstanceID, epoch uint64) error {
	op := cluster.RecordLocalStop{ID: id, Node: s.node, Epoch: epoch, At: cluster.At(time.Now())}
	return s.replace(func(p stop) bool { return p.Op.ID == id }, stop{cluster.RequestID(uuid.NewString()), op})
}

// replace changes the stops. After an error the change is only in memory, and Run saves it later.
func (s *Stops) replace(old func(stop) bool, with ...stop) error {
	s.writing.Lock()
	defer s.writing.Unlock()
	next := append(slices.DeleteFunc(slices.Clone(*s.pending.Load()), old), with...)
	data, err := json.Marshal(next)
	if err == nil {
		err = durable.Replace(s.file, data)
	}
	s.pending.Store(&next)
	s.unsaved.Store(err != nil)
	return err
}

// Run commits the stops whenever there is a quorum, until ctx ends.
func (s *Stops) Run(ctx context.Context) {
	for backoff.Sleep(ctx, time.Second) {
		if s.unsaved.Load() {
			_ = s.replace(func(stop) bool { return false }) // The first failure was reported.
		}
		for _, p := range *s.pending.Load() {
			err := s.commit(ctx, p)
			if loop.Unknown(err) {
				break
			}
			if err != nil {
				s.log.Warn("failed to record a stop on this host, the server stays as the cluster wants it", "instance", p.Op.ID, "err", err)
			}
			if err := s.replace(func(o stop) bool { return o == p }); err != nil {
				s.log.Warn("failed to clear a recorded stop, will retry", "instance", p.Op.ID, "err", err)
			}
		}
	}
}

func (s *Stops) commit(ctx context.Context, p stop) error {
	if _, err := s.cluster.Read(ctx); err != nil { // It tells whether there is a quorum.
		return err
	}
	return loop.CommitAs(ctx, s.cluster, p.Request, &p.Op)
}
