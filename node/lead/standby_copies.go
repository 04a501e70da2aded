package lead

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/placement"
)

// refetchPatience is how long a copy that is being fetched again holds up the next one.
const refetchPatience = 10 * time.Minute

// refetches paces the copies of standbys that leave their nodes. They go one at a time, so that a standby
// lacks few copies, and each finds the capacity that was free when it was dropped.
type refetches struct {
	scanned time.Time
	last    string // the ID of the member that was dropped last
	dropped time.Time
}

// refetchStandbys drops the next copy from a node that is drained or confirmed dead, if another node can take
// it and its backups are verified. Its standby then fetches it again.
func (l *Leader) refetchStandbys(ctx context.Context, view *cluster.View) {
	r := &l.refetches
	if time.Since(r.scanned) < drainEvery || view.Shutdown() != nil || view.Restored().Held() {
		return
	}
	r.scanned = time.Now()
	if m, ok := view.StandbyMember(r.last); (!ok || m.Backup == "" && m.Fault == "") && time.Since(r.dropped) < refetchPatience {
		return
	}
	for n := range view.Nodes() {
		if !n.ShedsStandbys() || l.Hints()[n.ID].Silent && !n.DeadForGood() {
			continue
		}
		for _, c := range view.StandbyCopiesOn(n.ID) {
			if c.Stays == "" && l.Chooser.NoPlaceForStandbyCopy(c) == "" {
				l.refetch(ctx, n.ID, c)
				return
			}
		}
	}
}

func (l *Leader) refetch(ctx context.Context, node cluster.NodeID, c *cluster.StandbyCopy) {
	id := c.Members[0].ID
	l.attempt(ctx, newTask("fetch a standby's copy to another node", "member", id), func() error {
		for _, b := range c.Unverified {
			if !b.Stored.VerifyRequested {
				return l.propose(ctx, &cluster.VerifyBackup{ID: b.ID})
			}
		}
		if len(c.Unverified) > 0 {
			return nil
		}
		err := l.propose(ctx, &cluster.DropStandbyMember{ID: id, Leaves: node})
		if err == nil {
			l.refetches.last, l.refetches.dropped = id, time.Now()
		}
		return err
	})
}

// NoPlaceForStandbyCopy says why no other node can take a standby's copy, or "" if one can.
func (c *Chooser) NoPlaceForStandbyCopy(one *cluster.StandbyCopy) (why string) {
	_, why, release := c.placeStandbyCopy(one)
	release()
	return why
}

// placeStandbyCopy chooses the node to which a copy could be fetched, and holds its capacity.
func (c *Chooser) placeStandbyCopy(one *cluster.StandbyCopy) (to cluster.NodeID, why string, release func()) {
	c.hint()
	c.mu.Lock()
	defer c.mu.Unlock()
	view, m := c.refresh(), one.Members[0]
	var requests []placement.Request
	in, isServer := view.Instance(cluster.InstanceID(m.ID))
	if isServer = isServer && m.Kind == cluster.BackupOfServer; isServer {
		requests = append(requests, placement.ForStandbyCopy(view, in, one.Needs))
	} else if v, ok := view.Volume(cluster.VolumeID(m.ID)); ok {
		requests = append(requests, placement.ForVolume(v))
	} else {
		return "", "it is being deleted", func() {}
	}
	decisions := c.decide(requests)
	if isServer {
		c.withinReserve(view, requests, decisions, in.HA())
	}
	if to = decisions[0].Node; to == "" {
		why = noOtherNode(decisions[0].Explanation.Reasons...)
	}
	return to, why, c.releaser(requests, decisions)
}
