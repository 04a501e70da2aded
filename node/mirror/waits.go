package mirror

import "github.com/kilonova/kilonova/cluster"

// Waiting says of each mirrored guest whether its replica owes an answer at this moment. Sampling
// that gives the share of time spent on the replica, and adds nothing to the write path.
func (k *Sender) Waiting() map[cluster.InstanceID]bool {
	waiting := map[cluster.InstanceID]bool{}
	for stream := range k.accepting.Range {
		l := stream.(*diskStream)
		p := l.pipe.Load()
		l.mu.Lock()
		connected := l.open != nil
		l.mu.Unlock()
		waiting[l.in.ID] = waiting[l.in.ID] || connected && p != nil && p.waits(0)
	}
	return waiting
}
