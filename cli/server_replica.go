package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	replicaBuildsUsage = "maximum number of replicas that one node builds at the same time"
	replicaSpeedUsage  = "speed limit of one node's replica builds in MiB/s; with 0, they take what guests leave"
)

// replicaOf says where the copy of a server's disks is and what it is good for. "": it asks for none, or the user is no administrator, who alone are told
// where things are. OpenStack has no word for it, so the cluster's own API is asked, at the node that serves the compute API.
func (c *cloud) replicaOf(ctx context.Context, s servers.Server) (string, error) {
	l, err := c.cluster()
	if err != nil {
		return "", err
	}
	out, err := call(ctx, l, clusterapi.ShowReplica.At(s.ID))
	if err = doing("get the replica of server "+s.ID, err); client.IsHidden(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	text := replicaText(&out)
	if third := replicaText(&clusterapi.Copies{Replica: out.Third, Asked: out.AskedThird}); out.AskedThird {
		text += "; third copy: " + third
	} else if third != "" {
		text += "; its successor: " + third
	}
	switch {
	case out.Damage != "":
		text += "; on the server's own node, " + out.Damage + ` (see "kilonova server recover")`
	case out.KeptCopies > 0:
		text = cmp.Or(text, "none") + `; an earlier state is kept (see "kilonova server recover")`
	}
	return text, nil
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
	case r.Build != nil:
		return strings.TrimSuffix(fmt.Sprintf("%s on %s: %d %%, %s", r.State, r.Node, r.Build.Percent, cmp.Or(r.Build.Remaining(), r.Why)), ", ")
	case r.State != cluster.ReplicaCurrent && r.Why != "":
		return fmt.Sprintf("%s on %s: %s", r.State, r.Node, r.Why)
	}
	return fmt.Sprintf("%s on %s", r.State, r.Node)
}

// protectionOf says whether a server would fail over. It returns "" on a cloud that does not have the route.
func (c *cloud) protectionOf(ctx context.Context, s servers.Server) (string, error) {
	l, err := c.cluster()
	if err != nil {
		return "", err
	}
	p, err := call(ctx, l, clusterapi.ShowProtection.At(s.ID))
	err = doing("get the protection of server "+s.ID, err)
	switch {
	case client.IsHidden(err):
		return "", nil
	case err != nil:
		return "", err
	case p.HA == "off":
		return "off", nil
	case p.NeedsReplica:
		return "not protected: " + p.Reason + "; `kilonova server set " + s.ID + " --ha` adds a disk replica", nil
	case p.Pending && p.Replica != "off" && p.Replica != "current":
		return "not protected yet: its replica is being built", nil
	case p.Reason != "":
		return "not protected: " + p.Reason, nil
	}
	return "protected", nil
}
