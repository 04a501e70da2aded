package crash

import (
	"bytes"
	"context"
	"io"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
	"github.com/kilonova/kilonova/node/failpoint"
)

// trap is a fault in its place.
type trap struct {
	place     string // the point with the trial's scopes
	faultKind crashpoint.Fault
	peers     []*peer // where it is
	from      []int64 // as long as their traces were when it was put there
	file      string  // of a place that is made to wait

	mu     sync.Mutex
	sprung bool
}

// wasStruck tells whether the fault has happened.
func (p *trial) wasStruck() bool {
	t := p.runner.trap(p)
	if t == nil {
		return p.crashCase.Fault == crashpoint.None
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sprung
}

// watch waits until the fault happens, and does what is left to do then.
func (t *trap) watch(ctx context.Context, p *trial) {
	for pause(ctx, readyPoll) {
		if !t.springs() {
			continue
		}
		t.mu.Lock() // wasStruck waits for the election, which may outlast the operation.
		t.clear()
		if t.faultKind == crashpoint.Leader {
			if err := p.runner.cluster.usurp(ctx); err != nil && ctx.Err() == nil {
				p.runner.cluster.violation("%s: kill the leader: %v", p.crashCase, err)
			}
			_ = os.Remove(t.file) // whoever waits may have been the leader
		}
		t.sprung = true
		t.mu.Unlock()
		return
	}
}

// springs tells whether the fault happens now.
func (t *trap) springs() bool {
	switch t.faultKind {
	case kill:
		return slices.ContainsFunc(t.peers, func(p *peer) bool { return !p.has(t.place) })
	case crashpoint.Leader:
		return !absent(t.file)
	}
	for i, p := range t.peers {
		if slices.ContainsFunc(p.hits(t.from[i], p.traced()), func(h hit) bool {
			return h.point == failpoint.Injected && slices.Contains(h.scopes, t.place)
		}) {
			return true
		}
	}
	return false
}

// clear takes the trap away.
func (t *trap) clear() {
	for _, p := range t.peers {
		if err := p.disarm(t.place); err != nil {
			p.cluster.violation("%v", err)
		}
	}
}

// has tells whether a fault is still in its place.
func (p *peer) has(place string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.armed[place] != ""
}

// hit is one time that a daemon came by a place.
type hit struct {
	point  string
	scopes []string
}

// traced is how long the trace of a daemon is, in bytes.
func (p *peer) traced() int64 {
	info, err := os.Stat(p.trace())
	if err != nil {
		return 0
	}
	return info.Size()
}

// hits reads a part of the trace.
func (p *peer) hits(from, to int64) []hit {
	var all []hit
	for line := range bytes.Lines(readRange(p.trace(), from, to)) {
		if words := strings.Fields(string(line)); len(words) > 0 {
			all = append(all, hit{words[0], words[1:]})
		}
	}
	return all
}

// readRange reads the bytes of a file between two offsets, or nothing if it cannot. Logs and traces
// grow throughout a run and are polled often, so they are never read whole.
func readRange(path string, from, to int64) []byte {
	f, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer f.Close()
	text, _ := io.ReadAll(io.NewSectionReader(f, from, to-from))
	return text
}
