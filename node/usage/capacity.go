package usage

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	// capacityIntervals is the time between two samples of the capacities, in a Recorder's intervals.
	capacityIntervals = 10

	// copyEvery is how often a voter fills its gaps from the other voters.
	copyEvery = 6 * time.Hour

	// capacityPageSize histories fit into one reply of a peer, in base64.
	capacityPageSize = 50
)

// CapacityPeers calls the CapacityRecorders of other nodes.
type CapacityPeers interface {
	CapacityPage(ctx context.Context, node cluster.NodeID, from string, count int) (peer.CapacityPage, error)
}

// A CapacityRecorder keeps the histories of the cluster, its nodes, its projects and its pools.
// Each voter records them by itself and fills its gaps from the others, so they outlast any node.
// It implements clusterapi.CapacityReader and peer.CapacityStore.
type CapacityRecorder struct {
	reader *Reader
	peers  CapacityPeers
	file   string

	// Only Run uses these.
	sampled time.Time
	copied  map[cluster.NodeID]time.Time

	mu        sync.Mutex
	histories histories // by clusterapi.CapacitySubject.Key
}

// NewCapacityRecorder returns a CapacityRecorder with the histories of file, if that is readable.
func NewCapacityRecorder(reader *Reader, peers CapacityPeers, file string) *CapacityRecorder {
	return &CapacityRecorder{
		reader: reader, peers: peers, file: file,
		copied: map[cluster.NodeID]time.Time{}, histories: loadHistories(file, reader.local.cfg.Log),
	}
}

// Run records while this node is a voter, until ctx ends.
func (c *CapacityRecorder) Run(ctx context.Context) {
	local := c.reader.local
	var saved time.Time
	save := func() {
		if saved.Before(c.sampled) {
			c.mu.Lock()
			encoded := yearFormat.encode(c.histories)
			c.mu.Unlock()
			saveHistories(c.file, encoded, local.cfg.Log)
			saved = local.now()
		}
	}
	defer save()
	for backoff.Sleep(ctx, local.cfg.Interval) {
		c.pass(ctx)
		if local.now().Sub(saved).Abs() >= saveEvery {
			save()
		}
	}
}

// pass copies from the voters and takes a sample, if either is due.
func (c *CapacityRecorder) pass(ctx context.Context) {
	local := c.reader.local
	voters := c.voters()
	if !slices.Contains(voters, local.cfg.Node) {
		clear(c.copied)
		return
	}
	for _, node := range voters {
		if node != local.cfg.Node && local.now().Sub(c.copied[node]).Abs() >= copyEvery && c.copyFrom(ctx, node) == nil {
			c.copied[node] = local.now()
		}
	}
	if local.now().Sub(c.sampled).Abs() < capacityIntervals*local.cfg.Interval {
		return
	}
	if err := c.sample(ctx); err != nil {
		local.cfg.Log.Debug("failed to sample the capacities, will retry", "err", err)
	}
}

// voters returns the voters that are up.
func (c *CapacityRecorder) voters() (voters []cluster.NodeID) {
	for id, m := range c.reader.members.Members() {
		if m.Voter && m.Up {
			voters = append(voters, id)
		}
	}
	slices.Sort(voters)
	return voters
}

// sample records all subjects, and drops those that are gone. It needs a quorum, because a node
// that replays its log or is cut off would record the past.
func (c *CapacityRecorder) sample(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	view, err := c.reader.local.cfg.Cluster.Read(limited)
	if err != nil {
		return err
	}
	subjects, now := clusterapi.CapacitySubjects(view, c.reader.Latest(ctx)), c.reader.local.now()
	present := make(map[cluster.InstanceID]bool, len(subjects))
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range subjects {
		key := cluster.InstanceID(s.Key())
		present[key] = true
		c.histories.of(key).addGauges(s.Gauges, now)
	}
	maps.DeleteFunc(c.histories, func(key cluster.InstanceID, _ *history) bool { return !present[key] })
	c.sampled = now
	return nil
}

// addGauges records a sample of a subject. The hour stays empty, because its steps are too short.
func (h *history) addGauges(gauges []clusterapi.Gauge, now time.Time) {
	s := unknownSample()
	for i, g := range gauges {
		s[i] = g.Used
	}
	h.add(s, now, time.Second)
	h[hourSpan] = timeline{}
}

func (c *CapacityRecorder) copyFrom(ctx context.Context, node cluster.NodeID) error {
	for from := ""; ; {
		theirs, next, err := c.fetch(ctx, node, from, capacityPageSize)
		if err != nil {
			return err
		}
		c.mu.Lock()
		for key, h := range theirs {
			c.histories.of(key).fill(h)
		}
		c.mu.Unlock()
		if next <= from {
			return nil
		}
		from = next
	}
}

// fetch reads a page of any node's histories. They are copies, which the caller may change.
func (c *CapacityRecorder) fetch(ctx context.Context, node cluster.NodeID, from string, count int) (_ histories, next string, err error) {
	var page peer.CapacityPage
	if node == c.reader.local.cfg.Node {
		page = c.CapacityPage(from, count)
	} else {
		ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
		defer cancel()
		if page, err = c.peers.CapacityPage(ctx, node, from, count); err != nil {
			return nil, "", err
		}
	}
	all, err := decodeHistories(page.Histories)
	for _, h := range all {
		h.dropIfAhead(c.reader.local.now())
	}
	return all, page.Next, err
}

// CapacityPage implements peer.CapacityStore.
func (c *CapacityRecorder) CapacityPage(from string, count int) (page peer.CapacityPage) {
	c.mu.Lock()
	defer c.mu.Unlock()
	keys := slices.Sorted(maps.Keys(c.histories))
	first, _ := slices.BinarySearch(keys, cluster.InstanceID(from))
	part := histories{}
	for _, key := range keys[first:] {
		if len(part) == min(max(count, 1), capacityPageSize) {
			page.Next = string(key)
			break
		}
		part[key] = c.histories[key]
	}
	page.Histories = yearFormat.encode(part)
	return page
}

// CapacityHistory implements clusterapi.CapacityReader. It merges what all voters have, so that one
// which has just returned or joined shows no gap.
func (c *CapacityRecorder) CapacityHistory(ctx context.Context, s clusterapi.CapacitySubject, name string) (ranged, daily clusterapi.Usage, err error) {
	span, err := spanNamed(name)
	if err != nil {
		return ranged, daily, err
	}
	voters := c.voters()
	answers, errs := make([]histories, len(voters)), make([]error, len(voters))
	var wg sync.WaitGroup
	for i, node := range voters {
		wg.Go(func() { answers[i], _, errs[i] = c.fetch(ctx, node, s.Key(), 1) })
	}
	wg.Wait()
	if !slices.Contains(errs, nil) {
		return ranged, daily, cluster.Errorf(cluster.Unavailable, "No voter is responding, so the history is not available.")
	}
	merged, now := &history{}, c.reader.local.now()
	for _, answer := range answers {
		merged.fill(answer.orEmpty(cluster.InstanceID(s.Key())))
	}
	present := &history{} // for a step that has no sample yet
	present.addGauges(s.Gauges, now)
	merged.fill(present)
	render := func(span int) clusterapi.Usage {
		stored := merged[span].render(spans[span], len(s.Gauges), now.Add(-time.Second))
		out := clusterapi.Usage{Step: stored.Step, Times: stored.Times, Series: map[string][]*float64{}}
		for i, g := range s.Gauges {
			out.Series[g.Name] = stored.Series[seriesNames[i]]
		}
		return out
	}
	return render(span), render(yearSpan), nil
}
