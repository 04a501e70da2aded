package node

import (
	"context"
	"os"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/hostdisk"
	"github.com/kilonova/kilonova/node/internal/storagewatch"
)

var (
	poolUsedDesc     = prometheus.NewDesc("kilonova_pool_used_bytes", "Used space of a pool, as this node last reported it.", []string{"pool"}, nil)
	poolFreeDesc     = prometheus.NewDesc("kilonova_pool_free_bytes", "Free space of a pool, as this node last reported it.", []string{"pool"}, nil)
	storageAlertDesc = prometheus.NewDesc("kilonova_storage_alert",
		"1 for a warning and 2 for a critical alert of the kind space, unavailable, disk or mirror. Leader only.", []string{"node", "kind", "subject"}, nil)
)

// watchDisks manages the host's disks only in a systemd service, since systemd makes the mounts.
func (n *node) watchDisks(s *servers) *storagewatch.Disks {
	_, err := os.Stat("/run/systemd/system") // See sd_booted(3).
	host := hostdisk.Local(err == nil && os.Getenv("NOTIFY_SOCKET") != "" && n.cfg.Hypervisor.Driver != "sim")
	disks := &storagewatch.Disks{Host: host, Node: n.id.Node, DataDir: n.dir.path, Cluster: n.state, Log: n.cfg.Log}
	s.after.begin(disks.Run)
	return disks
}

func (n *node) leadPoolAlerts(ctx context.Context) {
	storagewatch.WatchPools(ctx, n.state, func(id cluster.NodeID) bool {
		up, _ := n.members.Liveness(id)
		return up
	}, n.cfg.Log)
}

func collectPoolSpace(w gaugeWriter, view *cluster.View, self cluster.NodeID) {
	for _, pool := range view.Pools() {
		if s, ok := view.PoolStatus(pool, self); ok && s.Problem == "" {
			w.number(poolUsedDesc, float64(s.UsedBytes), s.Pool)
			w.number(poolFreeDesc, float64(s.FreeBytes), s.Pool)
		}
	}
}

func collectStorageAlerts(w gaugeWriter, alerts []clusterapi.StorageAlert) {
	for _, a := range alerts {
		level := 1.0
		if a.Critical {
			level = 2
		}
		w.number(storageAlertDesc, level, a.Node, a.Kind, a.Subject)
	}
}
