package lead

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
)

// maxBalancerMoves is how many load balancers one command moves.
const maxBalancerMoves = 256

// moveBalancers moves the load balancers that have no suitable node, or whose node is draining.
func (l *Leader) moveBalancers(ctx context.Context, view *cluster.View) {
	var ids []cluster.LoadBalancerID
	for b := range view.LoadBalancers() {
		if len(ids) < maxBalancerMoves && view.BalancerNode(b) != b.Node {
			ids = append(ids, b.ID)
		}
	}
	if len(ids) == 0 {
		return
	}
	l.attempt(ctx, newTask("move load balancers to other nodes"), func() error {
		if err := l.propose(ctx, &cluster.PlaceLoadBalancers{IDs: ids}); err != nil {
			return err
		}
		l.Log.Info("moved load balancers to other nodes", "load_balancers", ids)
		return nil
	})
}
