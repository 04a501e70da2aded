package mirror

import (
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// quietFor is how long a current replica must have carried nothing before its worker stops asking the
// hypervisor at each look. It is also the time between two questions from then on.
const quietFor = 10 * time.Second

// quietSpell is what a worker knew at its last look. A mirror fails only over a write, and each write, like each
// end of a connection, passes this daemon.
type quietSpell struct {
	in      *cluster.Instance
	traffic uint64
	since   time.Time // when either last changed, or the worker had something to do
	asked   time.Time
}

// isQuiet reports whether nothing can have happened to the mirrors that the worker must ask about now.
func (c *replicaLink) isQuiet() bool {
	q := &c.quiet
	if _, in := c.latest(); in != q.in || c.traffic.Load() != q.traffic || c.anySilent() || c.growing() {
		q.in, q.traffic, q.since = in, c.traffic.Load(), time.Now()
	}
	if time.Since(q.since) >= quietFor && time.Since(q.asked) < quietFor {
		return true
	}
	q.asked = time.Now()
	return false
}

// stir makes the worker ask at each look again.
func (c *replicaLink) stir() { c.quiet.since = time.Now() }
