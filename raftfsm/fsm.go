package raftfsm

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/kilonova/kilonova/cluster"
)

// fsm applies committed entries to the State and publishes views. Raft calls it from one goroutine at a time.
type fsm struct {
	state  *cluster.State
	index  uint64 // of the last command entry in state
	fault  *fault
	latest atomic.Pointer[published]

	backlog    backlog
	onSnapshot func(entries, bytes int64) // receives the backlog that a snapshot ends; may be nil
}

// published is one step of the state's history.
type published struct {
	view    *cluster.View
	seen    uint64 // index of the last entry that raft showed us, whatever its type
	pace    pace
	changed chan struct{} // closed when there is a later step
}

func newFSM(f *fault) *fsm {
	m := &fsm{state: cluster.NewState(), fault: f, backlog: backlog{large: make(chan struct{}, 1)}}
	m.latest.Store(&published{view: m.state.View(), pace: pace{at: time.Now()}, changed: make(chan struct{})})
	return m
}

func (m *fsm) publish(view *cluster.View, seen uint64) {
	pace := m.latest.Load().pace.with(view.Time())
	old := m.latest.Swap(&published{view: view, seen: seen, pace: pace, changed: make(chan struct{})})
	close(old.changed)
}

// Apply implements raft.FSM.
func (m *fsm) Apply(l *raft.Log) any { return m.ApplyBatch([]*raft.Log{l})[0] }

// ApplyBatch implements raft.BatchingFSM. The answer to a command entry is a []cluster.Result, or an error when
// this replica has stopped: then nothing is applied any more, for skipping an entry would let replicas part.
func (m *fsm) ApplyBatch(logs []*raft.Log) []any {
	entries := make([]entry, len(logs))
	for i, l := range logs {
		entries[i] = decodeAfter(m.index, l)
	}
	return m.applyAll(entries)
}

// entry is an entry of the log with the commands that are to be applied of it.
type entry struct {
	*raft.Log
	commands []cluster.Command
	err      error // why they cannot be read
}

// decodeAfter decodes an entry, if it holds commands and is later than the one at an index.
func decodeAfter(index uint64, l *raft.Log) entry {
	e := entry{Log: l}
	if l.Type == raft.LogCommand && l.Index > index {
		e.commands, e.err = cluster.DecodeEntry(l.Data)
	}
	return e
}

// applyAll is ApplyBatch for entries that are decoded.
func (m *fsm) applyAll(logs []entry) []any {
	answers := make([]any, len(logs))
	applied := false
	for i, l := range logs {
		if err := m.fault.get(); err != nil {
			answers[i] = err
			continue
		}
		if l.Type != raft.LogCommand || l.Index <= m.index {
			continue // nothing to do, or done by replay
		}
		results, err := m.apply(l)
		if err != nil {
			err = fmt.Errorf("apply log entry %d of term %d: %w", l.Index, l.Term, err)
			m.fault.fail(err)
			answers[i] = err
			continue
		}
		answers[i], applied, m.index = results, true, l.Index
		m.backlog.add(l.Log)
	}
	switch {
	case m.fault.get() != nil:
	case applied:
		m.publish(m.state.View(), logs[len(logs)-1].Index)
	case len(logs) > 0:
		m.publish(m.latest.Load().view, logs[len(logs)-1].Index)
	}
	return answers
}

func (m *fsm) apply(e entry) ([]cluster.Result, error) {
	if e.err != nil {
		return nil, e.err
	}
	return m.state.Apply(e.Index, e.commands)
}

// Snapshot implements raft.FSM. It takes what is published: nothing is copied.
func (m *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := m.fault.get(); err != nil {
		return nil, err
	}
	if entries, bytes := m.backlog.reset(); m.onSnapshot != nil {
		m.onSnapshot(entries, bytes)
	}
	return snapshot{m.latest.Load().view, &m.backlog.snapshotBytes}, nil
}

// Restore implements raft.FSM. A snapshot that cannot be read ends this replica. One that is older than the state,
// which replay may have brought beyond it, changes nothing. Raft closes r.
func (m *fsm) Restore(r io.ReadCloser) error {
	state, err := cluster.ReadStateWith(r, func(decode func()) { go decode() })
	if err != nil {
		err = fmt.Errorf("read snapshot: %w", err)
		m.fault.fail(err)
		return err
	}
	view := state.View()
	if view.Index() < m.index {
		return nil
	}
	m.state, m.index = state, view.Index()
	m.backlog.reset()
	m.publish(view, view.Index())
	return nil
}

// snapshot is a view on its way to the disk.
type snapshot struct {
	view *cluster.View
	size *atomic.Int64 // receives the number of bytes
}

// Persist implements raft.FSMSnapshot.
func (s snapshot) Persist(sink raft.SnapshotSink) error {
	size, err := s.view.WriteTo(sink)
	if err != nil {
		return errors.Join(fmt.Errorf("write snapshot at %d: %w", s.view.Index(), err), sink.Cancel())
	}
	s.size.Store(size)
	if err := sink.Close(); err != nil {
		return fmt.Errorf("write snapshot at %d: %w", s.view.Index(), err)
	}
	return nil
}

// Release implements raft.FSMSnapshot.
func (s snapshot) Release() {}
