package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// replicaOf says where the copy of a server's disks is and what it is good for. "": it asks for none, or the user is no administrator, who alone are told
// where things are. OpenStack has no word for it, so the cluster's own API is asked, at the node that serves the compute API.
func (c *cloud) replicaOf(ctx context.Context, s servers.Server) (string, error) {
	l, err := c.cluster()
	if err != nil {
		return "", err
	}
	var out clusterapi.Copies
	err = l.call(ctx, http.MethodGet, "/instances/"+s.ID+"/replica", nil, &out)
	var refusal *apiError
	if err = doing("get the replica of server "+s.ID, err); errors.As(err, &refusal) && (refusal.status == http.StatusForbidden || refusal.status == http.StatusNotFound) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	return replicaText(&out), nil
}

func replicaText(c *clusterapi.Copies) string {
	r := c.Replica
	switch {
	case r == nil && c.Asked && c.Why != "":
		return "none: " + c.Why
	case r == nil && c.Asked:
		return "none yet"
	case r == nil:
		return ""
	case r.State != cluster.ReplicaCurrent && r.Why != "":
		return fmt.Sprintf("%s on %s: %s", r.State, r.Node, r.Why)
	}
	return fmt.Sprintf("%s on %s", r.State, r.Node)
}
