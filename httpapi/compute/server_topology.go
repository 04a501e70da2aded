package compute

import (
	"context"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// topologyWait is how long a request waits for the cluster to create a topology.
const topologyWait = 4 * time.Second

// allocateNetwork connects the server to the project's automatically allocated network, and creates
// that if necessary.
//
// The command is proposed outside the request's idempotency key. A repeated request finds the
// network and skips this step, and its server must then get the same command ID as the first time.
func (o *order) allocateNetwork(fixedIP string) error {
	if o.check != nil {
		return bad("A check cannot allocate a network.")
	}
	project := o.Caller.ProjectID()
	unable := func(err error) error {
		return bad("Unable to automatically allocate a network for project %s: %s", project, err)
	}
	if err := o.View.MayAllocateTopology(project); err != nil {
		return unable(err)
	}
	o.R = o.R.WithContext(context.WithoutCancel(o.R.Context())) // A client that leaves must not get only the network.
	ctx, cancel := context.WithTimeout(o.R.Context(), topologyWait)
	defer cancel()
	res, err := o.Backend.Propose(ctx, cluster.Command{
		ID: cluster.RequestID(rest.NewUUID()), Time: cluster.At(o.Now()), Op: &cluster.AllocateTopology{Project: project, Seed: rest.NewUUID()},
	})
	if res.Err != nil {
		err = res.Err
	}
	switch cluster.CodeOf(err) {
	case cluster.Invalid, cluster.Conflict, cluster.NoRoom, cluster.OverQuota:
		return unable(err)
	}
	if err != nil {
		return err
	}
	o.View = o.Backend.Local()
	n, ok := o.View.Network(cluster.NetworkID(res.IDs[0]))
	if !ok {
		return conflict("The automatically allocated network %s was deleted in the meantime.", res.IDs[0])
	}
	return o.connect(n, fixedIP)
}
