package mirror

import (
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const (
	// quietFor is how long a current replica must have carried nothing before its worker stops asking the
	// hypervisor at each look. It is also the time between two questions from then on, without events.
	quietFor = 10 * time.Second

	// watchedFor is that time while the hypervisor reports the changes of mirrors by events. A guest's discards cause
	// neither an event nor traffic.
	watchedFor = time.Minute
)

// quietSpell is what a worker knew at its last look. A mirror fails only over a write, and each write, like each
// end of a connection, passes this daemon.
type quietSpell struct {
	in      *cluster.Instance
	traffic uint64
	events  uint64    // see virt.JobWatcher
	since   time.Time // when one of them last changed, or the worker had something to do
	asked   time.Time
}

// isQuiet reports whether nothing can have happened to the mirrors that the worker must ask about now.
func (c *replicaLink) isQuiet() bool {
	q, events, pause := &c.quiet, uint64(0), quietFor
	if driver := c.sender.can.jobs; driver != nil {
		events = driver.JobEvents(c.in.ID)
	}
	if events != 0 {
		pause = watchedFor
	}
	if _, in := c.latest(); in != q.in || c.traffic.Load() != q.traffic || events != q.events || c.anyUnreachable() || c.growing() {
		q.in, q.traffic, q.events, q.since = in, c.traffic.Load(), events, time.Now()
	}
	if time.Since(q.since) >= quietFor && time.Since(q.asked) < pause {
		return true
	}
	q.asked = time.Now()
	return false
}

// stir makes the worker ask at each look again.
func (c *replicaLink) stir() { c.quiet.since = time.Now() }

// untilLook is the time until the worker's next look. The workers of quiet guests look at the same moments,
// because waking the process costs more than a look.
func (c *replicaLink) untilLook() time.Duration {
	if since := c.quiet.since; since.IsZero() || time.Since(since) < quietFor {
		return lookEvery
	}
	return time.Until(time.Now().Truncate(lookEvery).Add(lookEvery))
}

// anyUnreachable is anySilent without the lost writes, which come to be only when a connection ends.
func (c *replicaLink) anyUnreachable() bool {
	for _, l := range c.streams {
		if l.unreachable() {
			return true
		}
	}
	return false
}
