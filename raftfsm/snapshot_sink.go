package raftfsm

import (
	"errors"
	"os"

	"github.com/hashicorp/raft"
)

// snapshotSyncBytes is how much of a snapshot is written between two syncs.
const snapshotSyncBytes = 4 << 20

// syncingSink writes a snapshot to the disk piece by piece. Raft's sink syncs only at the end, and
// the log's syncs would then wait behind the whole snapshot.
type syncingSink struct {
	raft.SnapshotSink
	path     string // of the file that the sink writes
	unsynced int
}

// Write implements raft.SnapshotSink.
func (s *syncingSink) Write(b []byte) (int, error) {
	n, err := s.SnapshotSink.Write(b)
	if s.unsynced += n; err != nil || s.unsynced < snapshotSyncBytes {
		return n, err
	}
	s.unsynced = 0
	f, err := os.Open(s.path)
	if err != nil {
		return n, err
	}
	return n, errors.Join(f.Sync(), f.Close())
}
