package raftfsm

import (
	"io"

	"github.com/hashicorp/raft"
)

// A node that becomes a Raft member while it follows a stream gets the same part of the history from
// two senders. Raft expects one. It would install a snapshot that is older than the one it has, and
// then reject the entries that follow it for ever, because its log begins later. So requests are cut
// to what the node's newest snapshot does not cover. That snapshot holds only committed entries, which
// every leader that Raft accepts has, too.

// newestSnapshot returns nil if there is none, or if that cannot be found out.
func (d *disk) newestSnapshot() *raft.SnapshotMeta {
	known, err := d.snaps.List()
	if err != nil || len(known) == 0 {
		return nil
	}
	return known[0]
}

// skipCovered returns a request without the entries that are only in the snapshot, and that does not
// ask Raft to find one of them in the log. A request that contradicts the snapshot stays as it is.
func (d *disk) skipCovered(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	prev := req.PrevLogEntry
	if len(req.Entries) > 0 {
		prev = req.Entries[0].Index - 1
	} else if prev == 0 {
		return req // a heartbeat
	}
	if first, err := d.log.FirstIndex(); err != nil || prev >= max(first, d.log.whole.Load()) {
		return req
	}
	snap := d.newestSnapshot()
	if snap == nil || prev > snap.Index || req.PrevLogEntry == snap.Index && req.PrevLogTerm != snap.Term {
		return req
	}
	cut := *req
	for len(cut.Entries) > 0 && cut.Entries[0].Index <= snap.Index {
		if cut.Entries[0].Index == snap.Index && cut.Entries[0].Term != snap.Term {
			return req
		}
		cut.Entries = cut.Entries[1:]
	}
	// The request proves nothing about later entries in this node's log.
	last, _ := confirmed(req)
	cut.PrevLogEntry, cut.PrevLogTerm, cut.LeaderCommitIndex = 0, 0, min(req.LeaderCommitIndex, last)
	return &cut
}

// install hands Raft one snapshot at a time. One that is not newer than this node's is discarded, and
// Raft gets a heartbeat in its place, so that it still checks the sender's term.
func (t *transport) install(c raft.RPC, req *raft.InstallSnapshotRequest) {
	select {
	case t.installing <- struct{}{}:
		defer func() { <-t.installing }()
	case <-t.stream.ctx.Done():
		return
	}
	sender, answer := c.RespChan, make(chan raft.RPCResponse, 1)
	c.RespChan = answer
	if snap := t.disk.newestSnapshot(); snap != nil && req.LastLogIndex <= snap.Index && req.LastLogTerm <= snap.Term {
		if _, err := io.Copy(io.Discard, c.Reader); err != nil {
			sender <- raft.RPCResponse{Response: new(raft.InstallSnapshotResponse), Error: err}
			return
		}
		c.Command, c.Reader = &raft.AppendEntriesRequest{RPCHeader: req.RPCHeader, Term: req.Term}, nil
	}
	t.deliver(c)
	select {
	case a := <-answer:
		if r, ok := a.Response.(*raft.AppendEntriesResponse); ok {
			a.Response = &raft.InstallSnapshotResponse{RPCHeader: r.RPCHeader, Term: r.Term, Success: r.Success}
		}
		sender <- a
	case <-t.stream.ctx.Done():
	}
}
