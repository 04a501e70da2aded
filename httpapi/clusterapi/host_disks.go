package clusterapi

import (
	"context"
	"errors"
	"net/http"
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

func (s *server) listHostDisks(r *http.Request) (any, error) {
	_, n, err := s.find(r)
	if err == nil {
		err = s.checkDiskAccess(n)
	}
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), listDisksTimeout)
	defer cancel()
	found, err := s.Disks.ListDisks(ctx, n.ID)
	disks := make([]HostDisk, len(found))
	for i, d := range found {
		disks[i] = HostDisk(d)
	}
	return map[string]any{"disks": disks}, hostAnswer(n, err, cluster.Conflict)
}

// addDevicePool formats the devices only if the state would accept their mount point as the pool.
func (s *server) addDevicePool(r *http.Request, c StoragePoolChange) (any, error) {
	switch {
	case c.Dir != "" || c.SharedDir != "" || len(c.Nodes) != 1:
		return nil, cluster.Errorf(cluster.Invalid, "Devices need exactly one node, and no directory.")
	case len(c.Devices) > 2:
		return nil, cluster.Errorf(cluster.Invalid, "A pool needs one device, or two for a mirror.")
	}
	view, err := rest.View(r, s.Backend)
	if err != nil {
		return nil, err
	}
	if c.Dir = hostdisk.MountPoint(c.Name); rest.Repeats(r, view) {
		return s.addStoragePool(r, c)
	}
	_, nodes, err := planStoragePool(view, c)
	if err == nil {
		err = s.checkDiskAccess(nodes[0])
	}
	if err != nil {
		return nil, err
	}
	if err := s.Disks.FormatDisks(r.Context(), nodes[0].ID, c.Name, c.Devices); err != nil {
		return nil, hostAnswer(nodes[0], err, cluster.Unavailable)
	}
	return s.addStoragePool(r, c)
}
