package nbdstream

import "time"

// An early copy costs CPU time, and saves at most the time that the replica needs for a write.
const (
	// Early copies begin if the replica's fastest write takes slowWrite, and end if it takes half of that.
	slowWrite = time.Millisecond

	// timePerKiB is the part of a write's time that is not counted, because an early copy adds as much.
	timePerKiB = 4 * time.Microsecond

	leastWrites = 8
)

// Observation is what an Ahead has seen of some writes.
type Observation struct {
	Offered, Matched int

	defers  bool // only early copies can wait for the guest's flush
	writes  int
	fastest time.Duration // The others may have waited for a CPU.
}

func (o *Observation) add(took time.Duration, bytes int64) {
	if took -= time.Duration(bytes>>10) * timePerKiB; o.writes == 0 || took < o.fastest {
		o.fastest = took
	}
	o.writes++
}

// Gains reports whether the observed writes are faster with early copies.
func (o Observation) Gains() bool {
	return o.defers || o.fastest >= slowWrite || o.Offered > 0 && o.fastest >= slowWrite/2
}

// Observe returns what was seen since its last result, or false if that is too little for a decision.
func (a *Ahead) Observe() (o Observation, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.seen.writes < leastWrites {
		return o, false
	}
	o, a.seen = a.seen, o
	o.defers = a.deferral.on
	return o, true
}
