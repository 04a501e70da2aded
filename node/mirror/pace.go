package mirror

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// The limits between which the builds to one node yield, in bytes per second. At the upper one they have none.
const (
	leastPace = 16 << 20
	mostPace  = 4 << 30
)

const (
	// toleratedSlowdown is how many times their usual latency guests may have before builds yield.
	toleratedSlowdown = 1.5

	// leastRequests is how many requests a host's guests must make between two readings for a slowdown to count.
	leastRequests = 5

	// blameFor is how many looks builds stay at the least pace before they stop blaming themselves.
	blameFor = 10

	// forgetAfter ends the pace of a node to which nothing is built any more, and the use of a reading.
	forgetAfter = 10 * time.Second
)

// Slowdowns asks other nodes for the result of their Pace.Slowdown.
type Slowdowns interface {
	Slowdown(ctx context.Context, node cluster.NodeID) (float64, error)
}

// Pace makes this node's builds yield while the guests here, or on a build's other node, wait longer for
// their disks than usual. Create it with NewPace, then call Run. A nil Pace never yields.
type Pace struct {
	driver virt.DiskTimer // may be nil
	peers  Slowdowns
	wake   chan struct{}

	mu       sync.Mutex
	ceilings map[cluster.NodeID]*ceiling
	slowdown float64 // at the last reading

	reading  sync.Mutex
	requests map[cluster.InstanceID]virt.Requests
	read     time.Time
	rest     time.Duration // until the next reading
}

// NewPace returns a Pace.
func NewPace(driver virt.DiskTimer, peers Slowdowns) *Pace {
	return &Pace{driver: driver, peers: peers, slowdown: 1, wake: make(chan struct{}, 1), ceilings: map[cluster.NodeID]*ceiling{}}
}

// ceiling is the speed of each build to one node.
type ceiling struct {
	speed     float64
	tolerated float64
	blamed    int // looks in a row at the least pace with slow guests
	asked     time.Time
}

// follow slows down at once if guests are slow, and otherwise speeds up in small steps. Guests that stay
// slow at the least pace have another cause, such as their own load, so that level becomes the usual one.
func (c *ceiling) follow(slowdown float64) {
	switch {
	case slowdown <= c.tolerated:
		c.speed, c.blamed = min(mostPace, c.speed*1.25), 0
		c.tolerated = max(toleratedSlowdown, min(c.tolerated, slowdown*toleratedSlowdown*toleratedSlowdown))
	case c.speed > leastPace:
		c.speed = max(leastPace, c.speed/min(4, slowdown))
	default:
		c.blamed++
		if c.blamed >= blameFor {
			c.tolerated = slowdown * toleratedSlowdown
		}
	}
}

// limit lowers the speed limit of a build to a node, which is 0 if there is none.
func (p *Pace) limit(to cluster.NodeID, speed int64) int64 {
	if p == nil {
		return speed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	c := p.ceilings[to]
	if c == nil {
		c = &ceiling{speed: mostPace, tolerated: toleratedSlowdown}
		p.ceilings[to] = c
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
	c.asked = time.Now()
	if c.speed < mostPace && (speed == 0 || int64(c.speed) < speed) {
		return int64(c.speed)
	}
	return speed
}

// Run follows the guests' latency while there are builds, until ctx ends.
func (p *Pace) Run(ctx context.Context) {
	for ctx.Err() == nil {
		p.mu.Lock()
		maps.DeleteFunc(p.ceilings, func(_ cluster.NodeID, c *ceiling) bool { return time.Since(c.asked) > forgetAfter })
		nodes := slices.Sorted(maps.Keys(p.ceilings))
		p.mu.Unlock()
		if len(nodes) == 0 {
			backoff.SleepOrWake(ctx, time.Hour, p.wake)
			continue
		}
		for _, node := range nodes {
			p.look(ctx, node)
		}
		backoff.Sleep(ctx, lookEvery)
	}
}

// look counts a node that does not answer as one without slow guests. Its builds notice that themselves.
func (p *Pace) look(ctx context.Context, node cluster.NodeID) {
	ctx, cancel := context.WithTimeout(ctx, endsWithin)
	defer cancel()
	here := p.Slowdown(ctx)
	there, _ := p.peers.Slowdown(ctx, node)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ceilings[node].follow(max(here, there))
}

// Slowdown returns how many times longer than usual this node's guests have just waited for their disks,
// or 1 if that is not known. Readings take at most a tenth of the hypervisor's time.
func (p *Pace) Slowdown(ctx context.Context) float64 {
	if p == nil || p.driver == nil {
		return 1
	}
	if p.reading.TryLock() {
		p.readRequests(ctx)
		p.reading.Unlock()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.slowdown
}

func (p *Pace) readRequests(ctx context.Context) {
	age, began, slowdown := time.Since(p.read), time.Now(), 1.0
	if age < p.rest {
		return
	}
	now, _ := p.driver.DiskRequests(ctx) // Without a reading, nothing is known.
	if age < p.rest+forgetAfter {
		slowdown = slowdownBetween(p.requests, now)
	}
	p.requests, p.read, p.rest = now, time.Now(), max(lookEvery*4/5, 10*time.Since(began))
	p.mu.Lock()
	defer p.mu.Unlock()
	p.slowdown = slowdown
}

// slowdownBetween divides the time that the requests between two readings took by what they would have
// taken at each guest's mean since its start.
func slowdownBetween(before, now map[cluster.InstanceID]virt.Requests) float64 {
	var count uint64
	var took, usual float64
	for id, n := range now {
		if b := before[id]; b.Count > 0 && n.Count > b.Count && n.Time >= b.Time {
			count += n.Count - b.Count
			took += float64(n.Time - b.Time)
			usual += float64(n.Count-b.Count) * float64(b.Time) / float64(b.Count)
		}
	}
	if count < leastRequests || usual == 0 {
		return 1
	}
	return took / usual
}

// Slowdown implements peer.SlowdownReporter.
func (r *Receiver) Slowdown(ctx context.Context) float64 { return r.Pace.Slowdown(ctx) }
