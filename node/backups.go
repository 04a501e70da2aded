package node

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/internal/backups"
	"github.com/kilonova/kilonova/virt"
)

// BackupPoints lists the failpoints of backups and their maintenance. They are apart from Points,
// because only a cluster with a backup target reaches them.
func BackupPoints() []string { return backups.Points() }

// openBackups returns the loop that takes this node's backups.
func (n *node) openBackups(h *host) *backups.Loop {
	driver, _ := h.driver.(virt.Backups)
	firmware, _ := h.driver.(virt.FirmwareFiles)
	metrics := backups.NewMetrics(n.metrics, func() *cluster.View {
		if !n.state.raft.IsLeader() {
			return nil
		}
		return n.state.Local()
	})
	return backups.New(backups.Config{
		Node: n.id.Node, Version: n.cfg.Version, Cluster: n.state, Driver: driver, Firmware: firmware, Volumes: h.volumes,
		Metrics: metrics, Log: n.cfg.Log,
	})
}
