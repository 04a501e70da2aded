package clusterapi

import (
	"context"
	"errors"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/hostdisk"
)

// listDisksTimeout outlasts the host's own limits for disks that do not answer.
const listDisksTimeout = 50 * time.Second

// HostDisk is a whole disk of a host.
type HostDisk hostdisk.Disk

// HostDisks reaches the disks of any node's host.
type HostDisks interface {
	ListDisks(ctx context.Context, node cluster.NodeID) ([]hostdisk.Disk, error)

	// FormatDisks formats and mounts empty disks for a pool, or finishes an earlier call.
	FormatDisks(ctx context.Context, node cluster.NodeID, pool string, devices []string) error
}

func (s *server) checkDiskAccess(n *cluster.Node) error {
	switch {
	case s.Disks == nil:
		return cluster.Errorf(cluster.Conflict, "The disks of node %s cannot be managed through this node.", n.Name)
	case n.ID != s.Self && !s.Members.Members()[n.ID].Up:
		return cluster.Errorf(cluster.Conflict, "Node %s is down.", n.Name)
	}
	return nil
}

// hostAnswer keeps a node's refusal, and explains a failure to reach it.
func hostAnswer(n *cluster.Node, err error, code cluster.Code) error {
	if _, refused := errors.AsType[*cluster.Error](err); refused || err == nil {
		return err
	}
	return cluster.Errorf(code, "Node %s did not answer: %v. Repeat the request.", n.Name, err)
}

var ListHostDisks = route("GET /nodes/{node}/disks", forAdmins, classSlow, (*call).listHostDisks,
	spec{reply: "disks", summary: "List a host's disks", doc: "../operations/pools.md#watch-the-disks"})

func (c *call) listHostDisks() ([]HostDisk, error) {
	n, err := c.pathNode()
	if err == nil {
		err = c.checkDiskAccess(n)
	}
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), listDisksTimeout)
	defer cancel()
	found, err := c.Disks.ListDisks(ctx, n.ID)
	disks := make([]HostDisk, len(found))
	for i, d := range found {
		disks[i] = HostDisk(d)
	}
	return disks, hostAnswer(n, err, cluster.Conflict)
}

// addDevicePool formats the devices only if the state would accept their mount point as the pool.
func (c *call) addDevicePool(req StoragePoolChange) (StoragePool, error) {
	switch {
	case req.Dir != "" || req.SharedDir != "" || len(req.Nodes) != 1:
		return StoragePool{}, cluster.Errorf(cluster.Invalid, "Devices need exactly one node, and no directory.")
	case len(req.Devices) > 2:
		return StoragePool{}, cluster.Errorf(cluster.Invalid, "A pool needs one device, or two for a mirror.")
	}
	if err := c.readView(); err != nil {
		return StoragePool{}, err
	}
	req.Dir = hostdisk.MountPoint(req.Name)
	if rest.Repeats(c.r, c.view) {
		return c.addStoragePool(req)
	}
	_, nodes, err := planStoragePool(c.view, req)
	if err == nil {
		err = c.checkDiskAccess(nodes[0])
	}
	if err != nil {
		return StoragePool{}, err
	}
	if err := c.Disks.FormatDisks(c.r.Context(), nodes[0].ID, req.Name, req.Devices); err != nil {
		return StoragePool{}, hostAnswer(nodes[0], err, cluster.Unavailable)
	}
	return c.addStoragePool(req)
}
