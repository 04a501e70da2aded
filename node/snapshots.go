package node

import (
	"context"

	"github.com/kilonova/kilonova/node/snapshots"
	"github.com/kilonova/kilonova/virt"
)

// runSnapshots does this node's work on snapshots of servers until ctx ends.
func (n *node) runSnapshots(ctx context.Context) {
	driver, _ := n.host.driver.(virt.Backups)
	firmware, _ := n.host.driver.(virt.FirmwareFiles)
	snapshots.Run(ctx, snapshots.Config{
		Node: n.id.Node, Cluster: n.state, Driver: driver, Firmware: firmware, Volumes: n.host.volumes,
		Images: n.host.images, Sources: n.transport.bulk, Log: n.cfg.Log,
	})
}
