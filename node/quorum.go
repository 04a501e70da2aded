package node

import (
	"context"
	"net/http"

	"github.com/kilonova/kilonova/node/events"
	"github.com/kilonova/kilonova/node/guestio"
	"github.com/kilonova/kilonova/node/localguests"
)

// These files of the data directory hold what the node tells the cluster when it has a quorum again.
const (
	outageFile     = "quorum-outage.json"
	localStopsFile = "local-stops.json"
)

func (n *node) newQuorumWatch() *events.QuorumWatch {
	w := &events.QuorumWatch{
		Self: n.id.Node, Cluster: n.state, Members: n.members, DialMail: n.webhookClient().DialMail,
		File: n.dir.file(outageFile), Log: n.cfg.Log,
		Planned: n.host.power.ExpectsOutage,
	}
	w.Reaches = func(ctx context.Context) bool {
		// A healthy node sends nothing. Only a barrier ends an outage, because a vote counts as contact too.
		if lag := n.state.Lag(); lag >= 0 && lag < healthTimeout && w.LostSince().IsZero() {
			return true
		}
		ctx, cancel := context.WithTimeout(ctx, healthTimeout)
		defer cancel()
		_, err := n.state.barrier.wait(ctx)
		return err == nil
	}
	return w
}

func (n *node) openLocalStops() (err error) {
	h := n.host
	if h.localStops, err = localguests.OpenStops(n.dir.file(localStopsFile), n.id.Node, n.state, n.cfg.Log); err == nil {
		h.loop.StopPending = h.localStops.Pending
	}
	return err
}

// localGuests serves "kilonova node guest".
func (n *node) localGuests(consoles *guestio.Service) http.Handler {
	return (&localguests.Server{
		Driver: n.host.driver, Consoles: consoles, Stops: n.host.localStops, Frozen: n.host.lease.Frozen,
		ClusterID: n.id.ClusterID,
	}).Handler()
}
