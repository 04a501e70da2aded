package raftfsm

import (
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// Raft counts only entries, but an entry may hold one command or thousands. These limits in bytes
// bound the replay at a start and the size of the log file when entries are large.
const (
	// minBacklogBytes is the least backlog that causes a snapshot.
	minBacklogBytes = 8 << 20

	// maxTrailingBytes is about how much of the log stays after a snapshot, for followers that lag.
	maxTrailingBytes = 16 << 20

	// The cluster counts as quiet if the backlog grew by less than quietBytes in backlogCheck.
	backlogCheck = 2 * time.Second
	quietBytes   = 256 << 10
)

// backlog is what was applied since the last snapshot, and would be replayed after a restart.
type backlog struct {
	entries, bytes atomic.Int64
	snapshotBytes  atomic.Int64  // the size of the last snapshot
	large          chan struct{} // holds one: bytes has reached minBacklogBytes
}

func (b *backlog) add(l *raft.Log) {
	b.entries.Add(1)
	if b.bytes.Add(int64(len(l.Data))) >= minBacklogBytes {
		select {
		case b.large <- struct{}{}:
		default:
		}
	}
}

func (b *backlog) reset() (entries, bytes int64) { return b.entries.Swap(0), b.bytes.Swap(0) }

// snapshotDue decides by the backlog, its recent growth and the size of the last snapshot. A busy
// cluster waits until the backlog is as large as the snapshot, which keeps the cost of snapshots
// for each command the same at any size. A quiet one has time to take it sooner, when
// the backlog would add about a fifth to the time of a restart.
func snapshotDue(bytes, growth, snapshotBytes int64) bool {
	return bytes >= minBacklogBytes && (bytes >= snapshotBytes || growth < quietBytes && bytes >= snapshotBytes/12)
}

// trailingEntries is how many entries stay after a snapshot of such a backlog, at most limit.
func trailingEntries(entries, bytes int64, limit uint64) uint64 {
	if bytes == 0 {
		return limit
	}
	return min(limit, uint64(max(1, entries*maxTrailingBytes/bytes)))
}

// watchBacklog has Raft take a snapshot at its next check when one is due.
func (r *Raft) watchBacklog() {
	b := &r.fsm.backlog
	for {
		select {
		case <-b.large:
		case <-r.closing:
			return
		}
		for before := b.bytes.Load(); before >= minBacklogBytes; before = b.bytes.Load() {
			select {
			case <-time.After(backlogCheck):
			case <-r.closing:
				return
			}
			r.reload(func(c *raft.ReloadableConfig) {
				if now := b.bytes.Load(); snapshotDue(now, now-before, b.snapshotBytes.Load()) {
					c.SnapshotThreshold = 1
				}
			})
		}
	}
}

// snapshotBegins restores the usual threshold, and tells Raft how much of the log to keep.
func (r *Raft) snapshotBegins(entries, bytes int64) {
	r.reload(func(c *raft.ReloadableConfig) {
		c.SnapshotThreshold, c.TrailingLogs = r.cfg.seams.snapEvery, trailingEntries(entries, bytes, r.cfg.seams.trailing)
	})
}

// reload changes the configuration of the running Raft.
func (r *Raft) reload(change func(*raft.ReloadableConfig)) {
	r.reloading.Lock()
	defer r.reloading.Unlock()
	running := r.trans.raft.Load()
	if running == nil {
		return
	}
	before := running.ReloadableConfig()
	after := before
	if change(&after); after == before {
		return
	}
	if err := running.ReloadConfig(after); err != nil {
		r.cfg.Log.Debug("raft: failed to change the configuration", "err", err)
	}
}
