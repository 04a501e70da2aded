package gossip

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/kilonova/kilonova/cluster"
)

const (
	// readingLife is how long it counts what a node said of its clock: in a large cluster each node is probed every few minutes only.
	readingLife = 30 * time.Minute
	// slowestReading is how long an answer may have been on its way to tell the time.
	slowestReading = time.Second
	// middleLife is how long the middle is taken to stay with the same clock.
	middleLife = time.Second
)

// Clocks compares the clocks of the nodes. The answer to a probe brings the time at which it was sent, 8 bytes more than without; older versions neither send nor
// mind them. Only nodes that Config.Peers names count. It is a hint all the same: who holds the key can forge answers.
//
// Make it with NewClocks and give it to Open. It is safe for concurrent use.
type Clocks struct {
	now func() time.Time

	mu     sync.Mutex
	nodes  map[cluster.NodeID]bool // whose clocks count
	told   map[cluster.NodeID]reading
	middle reading // is found out once a second and for each new reading; the zero value: it is not known
}

// reading is what another node's clock showed at a moment.
type reading struct {
	at    time.Time // here, by the clock that nobody sets
	there time.Time

	roundTrip time.Duration
}

// NewClocks knows this machine's clock alone.
func NewClocks() *Clocks { return &Clocks{now: time.Now, told: map[cluster.NodeID]reading{}} }

// count makes these the nodes whose clocks count, and forgets what others said.
func (c *Clocks) count(nodes map[cluster.NodeID]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes = nodes
	maps.DeleteFunc(c.told, func(id cluster.NodeID, _ reading) bool { return !nodes[id] })
}

// Middle is what the clock in the middle shows now, of this node's and those that were heard of; the earlier one of two. It is this node's when none was heard.
func (c *Clocks) Middle() time.Time {
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	past := now.Sub(c.middle.at)
	if past < 0 || past >= middleLife {
		c.middle, past = reading{at: now, there: c.find(now)}, 0
	}
	return c.middle.there.Add(past)
}

// find looks for the middle, and forgets old readings.
func (c *Clocks) find(now time.Time) time.Time {
	all := []time.Time{now.Round(0)} // Round takes the reading away that counts from the start of the machine
	for id, r := range c.told {
		if past := now.Sub(r.at); past <= readingLife {
			all = append(all, r.there.Add(past))
		} else {
			delete(c.told, id)
		}
	}
	slices.SortFunc(all, time.Time.Compare)
	return all[(len(all)-1)/2]
}

// Ahead is how far this machine's clock is ahead of the middle one; negative: behind.
func (c *Clocks) Ahead() time.Duration {
	return c.now().Round(0).Sub(c.Middle())
}

var _ memberlist.PingDelegate = (*Clocks)(nil)

// AckPayload implements memberlist.PingDelegate.
func (c *Clocks) AckPayload() []byte {
	return binary.BigEndian.AppendUint64(nil, uint64(c.now().UnixNano()))
}

// NotifyPingComplete implements memberlist.PingDelegate.
func (c *Clocks) NotifyPingComplete(other *memberlist.Node, rtt time.Duration, payload []byte) {
	if len(payload) != 8 || rtt > slowestReading {
		return
	}
	there := time.Unix(0, int64(binary.BigEndian.Uint64(payload))).Add(rtt / 2)
	c.mu.Lock()
	defer c.mu.Unlock()
	if id := cluster.NodeID(other.Name); c.nodes[id] {
		if last := c.told[id].roundTrip; last > 0 {
			rtt = min(rtt, last+last/4) // A busy host answers late, which says nothing about the link.
		}
		c.told[id], c.middle = reading{c.now(), there, rtt}, reading{}
	}
}

// RoundTrip returns about the least time that recent probes of a node have taken, or 0 if there was none.
func (c *Clocks) RoundTrip(id cluster.NodeID) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.told[id].roundTrip
}
