package lead

import (
	"context"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// volumesAtOnce is how many volumes that nobody has leave a drained node at the same time.
const volumesAtOnce = 2

// copyVolumes finds places for the copies of volumes that ask for one and that no guest writes to, also for those that are to leave a drained node: a few at a time from each node. It looks at
// every volume, so not at each change.
func (l *Leader) copyVolumes(ctx context.Context, view *cluster.View) {
	if view == l.allSingle || time.Since(l.doubled) < replicasEvery {
		return
	}
	l.doubled, l.allSingle = time.Now(), view
	now := cluster.At(l.doubled)
	under, zones := map[cluster.NodeID]int{}, l.hasSeveralZones(view)
	for v := range view.Volumes() {
		if view.WantsCopy(v) {
			l.allSingle = nil // whether it gets one is a matter of time, too
		}
		if view.VolumeCopyComes(v) {
			under[v.File.Node]++
		}
	}
	for v := range view.Volumes() {
		if ctx.Err() != nil {
			return
		}
		strays := view.VolumeCopyStrays(v)
		place := func() task { return newTask("place volume replica", "volume", v.ID) }
		if under[v.File.Node] >= volumesAtOnce || strays && (!zones || !l.retries.due(place())) || !view.MayCopyVolume(v, now) {
			continue
		}
		if held := v.File.Copy.Node; view.FailoverHeld(held) && l.away(view, held) {
			continue
		}
		l.attempt(ctx, place(), func() error {
			_, err := l.Chooser.copyVolume(view, v, func(op cluster.Op) error { return l.propose(ctx, op) })
			if err == nil {
				under[v.File.Node]++
			}
			return err
		})
	}
}

// copyVolume chooses the node of a volume's next replica, and proposes it.
func (c *Chooser) copyVolume(view *cluster.View, v *cluster.Volume, propose func(cluster.Op) error) (cluster.NodeID, error) {
	strays := view.VolumeCopyStrays(v)
	request := placement.ForVolume(v).PreferringOutside(view.ZoneToAvoid(v.File.Node))
	if strays {
		request = request.OnlyOutside(view.ZoneToAvoid(v.File.Node))
	}
	to, why, release := c.placeVolume(request)
	defer release()
	if to == "" && !v.File.Copy.Serves() {
		to = v.File.Copy.Node // which has no room for two, perhaps, and needs none: the old one goes
	}
	if to == "" && (!strays || view.ZoneToAvoid(v.File.Copy.By) != view.ZoneToAvoid(v.File.Node)) {
		to = v.File.Copy.By // no other is left
	}
	if to == "" {
		return "", noOtherNodeError(why)
	}
	return to, propose(&cluster.CopyVolume{ID: v.ID, Node: to})
}

// placeVolume chooses a node for a volume's file that has neither that nor its copy. Without one, why says so.
func (c *Chooser) placeVolume(request placement.Request) (to cluster.NodeID, why string, release func()) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refresh()
	requests := []placement.Request{request}
	decisions := c.decide(requests)
	return decisions[0].Node, strings.Join(decisions[0].Explanation.Reasons, ", "), c.releaser(requests, decisions)
}
