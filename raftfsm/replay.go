package raftfsm

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// replay brings the state machine to where this node knew the cluster to be, before raft starts: the newest
// snapshot, then the entries that were known to be committed when the last one was written. Otherwise a restarted
// node could show nothing of its past until a leader told it again what is committed.
//
// Raft could do that itself (RestoreCommittedLogs), but 1.8.0 then overlooks changes of the members among those
// entries, and a node whose log begins with one finds no cluster. So raft starts from the snapshot, as it always
// does, and fsm passes over the entries that it has applied already.
func (m *fsm) replay(d *disk) error {
	from, err := m.restoreNewest(d.snaps)
	if err != nil {
		return err
	}
	commit, err := d.log.knownCommit()
	if err != nil {
		return err
	}
	first, err := d.log.FirstIndex()
	if err != nil {
		return err
	}
	if commit > from && first > from+1 {
		return fmt.Errorf("replay the log: entries %d to %d are missing: %w", from+1, first-1, errCorrupt)
	}
	// The next entries are read and decoded on another processor while these are applied: that is a third of the work.
	batches, applied := make(chan []entry, 1), m.index
	var unread error
	go func() {
		defer close(batches)
		for next := from + 1; next <= commit && unread == nil && m.fault.get() == nil; {
			var batch []entry
			batch, unread = readBatch(d.log, applied, next, commit)
			next += uint64(len(batch))
			batches <- batch
		}
	}()
	for batch := range batches {
		m.applyAll(batch)
	}
	if unread != nil {
		return fmt.Errorf("replay the log: %w", unread)
	}
	return m.fault.get()
}

// replayBytes is how much of the log is replayed at a time: nothing is applied while the first batch is read, and each ends with a view, after which the
// tables copy what they change.
const replayBytes = 256 << 10

// readBatch reads entries from first on, at most to last, and decodes those after the one that was applied.
func readBatch(log *logStore, applied, first, last uint64) ([]entry, error) {
	var batch []entry
	for index, size := first, 0; index <= last && size < replayBytes; index++ {
		l := new(raft.Log)
		if err := log.GetLog(index, l); err != nil {
			return nil, err
		}
		batch, size = append(batch, decodeAfter(applied, l)), size+len(l.Data)
	}
	return batch, nil
}

// restoreNewest restores the newest snapshot and gives the log index that it stands for; 0 when there is none.
func (m *fsm) restoreNewest(snaps *snapshots) (uint64, error) {
	all, err := snaps.List()
	if err != nil {
		return 0, fmt.Errorf("list snapshots: %w", err)
	}
	if len(all) == 0 {
		return 0, nil
	}
	meta, source, err := snaps.Open(all[0].ID)
	if err != nil {
		return 0, fmt.Errorf("open snapshot %s: %w", all[0].ID, err)
	}
	if err := errors.Join(m.Restore(source), source.Close()); err != nil {
		return 0, fmt.Errorf("snapshot %s: %w", all[0].ID, err)
	}
	m.backlog.snapshotBytes.Store(meta.Size)
	return meta.Index, nil
}
