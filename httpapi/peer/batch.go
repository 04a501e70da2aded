package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// While maxSingleRequests proposals are on their way to the leader, further commands share a request.
// It is sent when another one is answered, when it is full, or after maxBatchWait.
const (
	batchPath         = "/v1/propose-batch"
	maxSingleRequests = 2
	maxBatchWait      = 5 * time.Millisecond
	maxBatchCommands  = 256
	maxBatchBytes     = cluster.MaxEntryBytes / 2
)

// batchResult is the leader's answer to one command of a batch.
type batchResult struct {
	Result    cluster.Result `json:"result"`
	NotLeader bool           `json:"not_leader,omitempty"`
	Error     *cluster.Error `json:"error,omitempty"`
}

// errNoBatches means that the leader has proposed nothing, because it runs a version without batches
// or cannot read one of the commands.
var errNoBatches = errors.New("the leader did not accept the batch of commands")

// batch is commands that share a request.
type batch struct {
	leader   cluster.NodeID
	commands [][]byte
	bytes    int
	waiting  int // callers that have not left

	send   func()
	cancel context.CancelFunc
	timer  *time.Timer

	done    chan struct{} // closed when results and err are set
	results []batchResult
	err     error
}

// batcher holds the batch that commands may still join.
type batcher struct {
	inFlight atomic.Int32 // requests with commands

	mu   sync.Mutex
	open *batch
}

// proposeInBatch sends a command with others. If sent is false, the caller has to send it alone.
func (c *Client) proposeInBatch(ctx context.Context, leader cluster.NodeID, encoded []byte) (res cluster.Result, sent bool, err error) {
	if c.batches.inFlight.Load() < maxSingleRequests || len(encoded) > maxBatchBytes {
		return res, false, nil
	}
	b, position := c.joinBatch(leader, encoded)
	select {
	case <-b.done:
	case <-ctx.Done():
		c.batches.leave(b)
		return res, true, fmt.Errorf("call node %s: %w", leader, ctx.Err())
	}
	if b.err != nil {
		return res, !errors.Is(b.err, errNoBatches), b.err
	}
	switch r := b.results[position]; {
	case r.NotLeader:
		return res, true, ErrNotLeader
	case r.Error != nil:
		return res, true, r.Error
	default:
		return r.Result, true, nil
	}
}

func (c *Client) joinBatch(leader cluster.NodeID, encoded []byte) (b *batch, position int) {
	q := c.batches
	q.mu.Lock()
	defer q.mu.Unlock()
	if b := q.open; b != nil && (b.leader != leader || b.bytes+len(encoded) > maxBatchBytes || len(b.commands) == maxBatchCommands) {
		q.sendOpen()
	}
	if q.open == nil {
		ctx, cancel := context.WithCancel(context.Background())
		b := &batch{leader: leader, cancel: cancel, done: make(chan struct{})}
		b.send = func() {
			b.results, b.err = c.sendBatch(ctx, leader, b.commands)
			cancel()
			close(b.done)
			q.finished()
		}
		b.timer = time.AfterFunc(maxBatchWait, func() {
			q.mu.Lock()
			defer q.mu.Unlock()
			if q.open == b {
				q.sendOpen()
			}
		})
		q.open = b
	}
	b = q.open
	b.commands, b.bytes, b.waiting = append(b.commands, encoded), b.bytes+len(encoded), b.waiting+1
	return b, len(b.commands) - 1
}

// sendOpen starts the request of the open batch, if there is one. The caller holds the lock.
func (q *batcher) sendOpen() {
	if b := q.open; b != nil {
		q.open = nil
		b.timer.Stop()
		q.inFlight.Add(1)
		go b.send()
	}
}

// finished records that a request was answered.
func (q *batcher) finished() {
	q.inFlight.Add(-1)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sendOpen()
}

// leave records that a caller no longer waits. The last one cancels the request.
func (q *batcher) leave(b *batch) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if b.waiting--; b.waiting > 0 {
		return
	}
	b.cancel()
	if q.open == b {
		q.open = nil
		b.timer.Stop()
	}
}

func (c *Client) sendBatch(ctx context.Context, leader cluster.NodeID, commands [][]byte) ([]batchResult, error) {
	body, err := cluster.JoinEntry(commands)
	if err != nil {
		return nil, fmt.Errorf("encode the commands: %w", err)
	}
	res, err := c.send(ctx, http.MethodPost, leader, batchPath, body)
	if err != nil {
		return nil, err
	}
	defer drain(res.Body)
	if res.StatusCode == http.StatusNotFound || res.StatusCode == http.StatusBadRequest {
		return nil, errNoBatches
	}
	if res.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("call node %s: it returned %s", leader, res.Status)
	}
	var results []batchResult
	if err := json.NewDecoder(res.Body).Decode(&results); err != nil {
		return nil, fmt.Errorf("read response of node %s to %s: %w", leader, batchPath, err)
	}
	if len(results) != len(commands) {
		return nil, fmt.Errorf("node %s returned %d results for %d commands", leader, len(results), len(commands))
	}
	return results, nil
}

// proposeBatch proposes all commands at once, as if each had come in a request of its own.
func (s *server) proposeBatch(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxCommandBytes))
	var commands []cluster.Command
	if err == nil {
		commands, err = cluster.DecodeEntry(body)
	}
	if err != nil || len(commands) > maxBatchCommands {
		w.WriteHeader(http.StatusBadRequest)
		return
	}
	results := make([]batchResult, len(commands))
	var wg sync.WaitGroup
	for i := range commands {
		wg.Go(func() {
			res, err := s.Agreement.ProposeHere(r.Context(), commands[i])
			switch {
			case err == nil:
				results[i].Result = res
			case errors.Is(err, ErrNotLeader):
				results[i].NotLeader = true
			default:
				results[i].Error = refusalFor(s.Log, err)
			}
		})
	}
	wg.Wait()
	reply(w, results)
}
