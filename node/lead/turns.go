package lead

import (
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// turns paces a scan that lets only a few instances proceed at a time. The scan is too expensive for each
// change of the state, but the next instance should not wait for a timer.
type turns struct {
	scanned time.Time
	holders []cluster.InstanceID // as of the last scan
}

// beginScan reports whether drainEvery has passed or a turn has become free. The caller then scans, and calls
// take for each instance that holds a turn.
func (t *turns) beginScan(view *cluster.View, holds func(*cluster.Instance) bool) bool {
	if time.Since(t.scanned) < drainEvery && !slices.ContainsFunc(t.holders, func(id cluster.InstanceID) bool {
		in, ok := view.Instance(id)
		return !ok || !holds(in)
	}) {
		return false
	}
	t.scanned, t.holders = time.Now(), nil
	return true
}

func (t *turns) take(in *cluster.Instance) { t.holders = append(t.holders, in.ID) }
