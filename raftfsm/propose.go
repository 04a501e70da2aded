package raftfsm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// enqueueTimeout bounds how long raft's main loop may take to accept an entry. It is stuck for longer only when
// the disk is.
const enqueueTimeout = 2 * time.Second

// An entry waits for the crowd of the last one when that was minSharedBatch commands or more, and never for longer than maxBatchDelay.
const (
	minSharedBatch = 8
	maxBatchDelay  = 10 * time.Millisecond
)

// The stages of a proposal. It leaves waiting once.
const (
	waiting   int32 = iota
	taken           // is in an entry
	withdrawn       // its proposer gave up before that
)

// proposal is a command on its way into the log.
type proposal struct {
	encoded []byte
	stage   atomic.Int32
	done    chan outcome // holds one
}

type outcome struct {
	result cluster.Result
	err    error
}

// Propose has a command agreed upon and applied. Result.Err is set when it was refused, which is an outcome like
// any other. Only the leader can; elsewhere a NotLeaderError says who leads. Its other errors are errNotApplied,
// errUnknownOutcome, and for a command that cannot be encoded, or is too large, what the codec says. A command
// that some node could not read is refused with the error of cluster.View.CheckFloor or CheckVersion.
func (r *Raft) Propose(ctx context.Context, c cluster.Command) (cluster.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	if err := r.mayServe(); err != nil {
		return cluster.Result{}, err
	}
	view := r.View()
	if err := cmp.Or(view.CheckFloor(c.Op), view.CheckVersion(c.Op)); err != nil {
		return cluster.Result{}, err
	}
	c.Time = min(c.Time, r.latestTime())
	encoded, err := cluster.EncodeCommand(c)
	if err != nil {
		return cluster.Result{}, err
	}
	if err := ctx.Err(); err != nil {
		return cluster.Result{}, notApplied(err)
	}
	p := &proposal{encoded: encoded, done: make(chan outcome, 1)}
	select {
	case r.queue <- p:
	default:
		return cluster.Result{}, notApplied(errors.New("too many changes are waiting"))
	}
	return r.await(ctx, p)
}

func (r *Raft) await(ctx context.Context, p *proposal) (cluster.Result, error) {
	select {
	case o := <-p.done:
		return o.result, o.err
	case <-ctx.Done():
		if p.stage.CompareAndSwap(waiting, withdrawn) {
			return cluster.Result{}, notApplied(ctx.Err())
		}
		return cluster.Result{}, unknown(ctx.Err())
	case <-r.closing:
	}
	// The coalescer answers what it took before it ends; only what it never saw has no answer.
	select {
	case <-r.coalescerDone:
	case <-ctx.Done():
	}
	select {
	case o := <-p.done:
		return o.result, o.err
	default:
	}
	if p.stage.CompareAndSwap(waiting, withdrawn) {
		return cluster.Result{}, notApplied(errStopped)
	}
	return cluster.Result{}, unknown(errStopped)
}

// mayServe tells whether this node is the leader and fit to answer.
func (r *Raft) mayServe() error {
	if err := r.fault.get(); err != nil {
		return notApplied(errStopped)
	}
	if r.terms.now.Load() == nil {
		return r.notLeader()
	}
	if r.trans.muted.Load() {
		return notApplied(errMuted)
	}
	return nil
}

// coalesce puts what is proposed into entries, one at a time, until the Raft is closed.
func (r *Raft) coalesce() {
	defer close(r.coalescerDone)
	var carried *proposal // did not fit into the last entry
	var c batchForecast
	for {
		first := carried
		carried = nil
		if first == nil {
			select {
			case first = <-r.queue:
			default:
				if first = r.idle(); first == nil {
					return
				}
			}
		}
		var batch []*proposal
		batch, carried = r.gather(first, c)
		if len(batch) > 0 {
			start := time.Now()
			r.commit(batch)
			c = c.after(len(batch), len(r.queue), time.Since(start))
		}
	}
}

// idle waits for the next proposal, or returns nil when the Raft is closed.
func (r *Raft) idle() *proposal { return r.linger(nil) }

// linger waits for the next proposal, or returns nil when it is over or the Raft is closed. Meanwhile no entry tells the followers what is
// committed.
func (r *Raft) linger(over <-chan time.Time) *proposal {
	r.notice.idle.Store(true)
	r.notice.poke()
	defer r.notice.idle.Store(false)
	select {
	case p := <-r.queue:
		return p
	case <-over:
		return nil
	case <-r.closing:
		return nil
	}
}

// batchForecast is what the last entry predicts about the next one.
type batchForecast struct {
	size int           // commands that are expected
	took time.Duration // until it was applied
}

// after is the crowd behind an entry of so many commands, while so many others wait. Those come on top of who is about to be back: counted as those, they would close the
// entry before, and the crowd would stay in parts that take turns.
func (c batchForecast) after(answered, waiting int, took time.Duration) batchForecast {
	if answered >= minSharedBatch {
		answered += waiting
	}
	return batchForecast{max(answered, c.size/2), took}
}

// delay is how long the next entry stays open for more commands. The proposers of the last entry
// are likely to send their next commands soon, and an entry that closes before they do costs the
// same disk write for few commands. There is no delay after small batches.
func (c batchForecast) delay() time.Duration {
	if c.size < minSharedBatch {
		return 0
	}
	return min(c.took, maxBatchDelay)
}

// gather takes what is waiting, as far as it fits into one entry. What it returns as left over goes first next.
func (r *Raft) gather(first *proposal, c batchForecast) (batch []*proposal, left *proposal) {
	var over <-chan time.Time
	if d := c.delay(); d > 0 {
		timer := time.NewTimer(d)
		defer timer.Stop()
		over = timer.C
	}
	size := 0
	for p := first; ; {
		if len(batch) > 0 && size+len(p.encoded) > cluster.MaxEntryBytes {
			return batch, p
		}
		if p.stage.CompareAndSwap(waiting, taken) {
			batch, size = append(batch, p), size+len(p.encoded)
		}
		select {
		case p = <-r.queue:
			continue
		default:
		}
		if over == nil || len(batch) >= c.size {
			return batch, nil
		}
		if p = r.linger(over); p == nil {
			return batch, nil
		}
	}
}

// commit has one entry agreed upon and answers those who proposed it.
func (r *Raft) commit(batch []*proposal) {
	start := time.Now()
	results, err := r.agree(batch)
	r.metrics.commit.Observe(time.Since(start).Seconds())
	r.metrics.batch.Observe(float64(len(batch)))
	for i, p := range batch {
		if err != nil {
			p.done <- outcome{err: err}
		} else {
			p.done <- outcome{result: results[i]}
		}
	}
}

func (r *Raft) agree(batch []*proposal) ([]cluster.Result, error) {
	if err := r.mayServe(); err != nil {
		return nil, err
	}
	encoded := make([][]byte, len(batch))
	for i, p := range batch {
		encoded[i] = p.encoded
	}
	entry, err := cluster.JoinEntry(encoded)
	if err != nil {
		return nil, err
	}
	r.early.expect(entry)
	f := r.raft.Apply(entry, enqueueTimeout)
	if err := f.Error(); err != nil {
		return nil, r.translate(err)
	}
	switch answer := f.Response().(type) {
	case []cluster.Result:
		if len(answer) != len(batch) {
			panic(fmt.Sprintf("raftfsm: %d results for %d commands", len(answer), len(batch)))
		}
		return answer, nil
	case error:
		return nil, unknown(errStopped)
	default:
		panic(fmt.Sprintf("raftfsm: the state machine returned %T", answer))
	}
}
