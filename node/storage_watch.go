package node

import (
	"context"
	"os"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/hostdisk"
	"github.com/kilonova/kilonova/internal/poolusage"
	"github.com/kilonova/kilonova/node/storagewatch"
)

var (
	poolUsedDesc     = prometheus.NewDesc("kilonova_pool_used_bytes", "Used space of a pool, as this node last reported it.", []string{"pool"}, nil)
	poolFreeDesc     = prometheus.NewDesc("kilonova_pool_free_bytes", "Free space of a pool, as this node last reported it.", []string{"pool"}, nil)
	storageAlertDesc = prometheus.NewDesc("kilonova_storage_alert",
		"The worst alert of the kind space, unavailable, disk or mirror: 0 for none, 1 for a warning, 2 if critical. Shared pools have no node. Leader only.",
		[]string{"node", "kind"}, nil)
)

// watchDisks manages the host's disks only in a systemd service, since systemd makes the mounts.
func (n *node) watchDisks(s *servers) *storagewatch.Disks {
	_, err := os.Stat("/run/systemd/system") // See sd_booted(3).
	host := hostdisk.Local(err == nil && os.Getenv("NOTIFY_SOCKET") != "" && !n.cfg.Hypervisor.Simulated())
	disks := &storagewatch.Disks{Host: host, Node: n.id.Node, DataDir: n.dir.path, SharedDir: n.cfg.SharedDir, Cluster: n.state, Log: n.cfg.Log}
	s.after.begin(disks.Run)
	return disks
}

func (n *node) encryption() *storagewatch.Encryption {
	if n.cfg.Hypervisor.Simulated() && !n.cfg.Witness {
		return nil
	}
	return &storagewatch.Encryption{Host: hostdisk.Local(false), DataDir: n.dir.path, Cluster: n.state}
}

func (n *node) leadPoolAlerts(ctx context.Context) {
	storagewatch.WatchPools(ctx, n.state, func(id cluster.NodeID) bool {
		up, _ := n.members.Liveness(id)
		host, ok := n.state.Local().Node(id)
		return up && ok && !host.ExpectedAway()
	}, n.measurePool, n.cfg.Log)
}

func (n *node) poolContents() *storagewatch.Contents {
	return &storagewatch.Contents{
		Node: n.id.Node, DataDir: n.dir.path, SharedDir: n.cfg.SharedDir, Simulated: n.cfg.Hypervisor.Simulated(),
		Local: n.state.Local, Images: n.host.store,
	}
}

// measurePool is a storagewatch.ContentsReader for pools of all kinds.
func (n *node) measurePool(ctx context.Context, id cluster.NodeID, pool string) (poolusage.Report, error) {
	view := n.state.Local()
	if b, _ := view.Pool(pool); !b.Files() {
		return poolusage.Summarize(clusterapi.PoolVolumeSizes(view, b)), nil
	}
	return n.transport.client.PoolContents(ctx, id, pool)
}

func collectPoolSpace(w gaugeWriter, view *cluster.View, self cluster.NodeID) {
	for _, pool := range view.Pools() {
		if s, ok := view.PoolStatus(pool, self); ok && s.Problem == "" {
			w.number(poolUsedDesc, float64(s.UsedBytes), s.Pool)
			w.number(poolFreeDesc, float64(s.FreeBytes), s.Pool)
		}
	}
}

func collectStorageAlerts(w gaugeWriter, view *cluster.View) {
	names := map[cluster.NodeID]string{"": ""}
	for n := range view.Nodes() {
		names[n.ID] = n.Name
	}
	for _, kind := range []cluster.StorageAlertKind{cluster.AlertSpace, cluster.AlertUnavailable, cluster.AlertDisk, cluster.AlertMirror} {
		levels := map[cluster.NodeID]float64{}
		for a := range view.StorageAlerts() {
			if a.Kind == kind && a.Critical {
				levels[a.Node] = 2
			} else if a.Kind == kind {
				levels[a.Node] = max(levels[a.Node], 1)
			}
		}
		for id, name := range names {
			w.number(storageAlertDesc, levels[id], name, string(kind))
		}
	}
}
