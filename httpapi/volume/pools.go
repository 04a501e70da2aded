package volume

import (
	"net/http"

	"github.com/kilonova/kilonova/cluster"
)

// listPools shows the storage of each node. A capacity that the node has not reported is "unknown".
func (c *call) listPools() error {
	if err := c.admin("scheduler_extension:scheduler_stats:get_pools"); err != nil {
		return err
	}
	detail, err := c.flag("detail")
	if err != nil {
		return err
	}
	q := c.R.URL.Query()
	t, typed := c.View.VolumeType(q.Get("volume_type"))
	all := []any{}
	for n := range c.View.Hypervisors() {
		for _, backend := range c.backendsOf(n) {
			name := poolName(n, backend)
			holdsType := typed && t.Backend().Name() == backend && t.MissingCapability() == ""
			if q.Has("name") && q.Get("name") != name || q.Has("volume_type") && !holdsType || !c.reaches(n, backend) {
				continue
			}
			pool := map[string]any{"name": name}
			if detail {
				pool["capabilities"] = c.poolCapabilities(n, backend)
			}
			all = append(all, pool)
		}
	}
	return c.reply(http.StatusOK, map[string]any{"pools": all})
}

func poolName(n *cluster.Node, backend string) string { return n.Name + "@" + backend + "#" + backend }

func (c *call) poolCapabilities(n *cluster.Node, backend string) map[string]any {
	out := map[string]any{
		"pool_name": backend, "volume_backend_name": backend, "total_capacity_gb": "unknown", "free_capacity_gb": "unknown",
		"storage_protocol": c.protocolOf(backend), "driver_version": n.Version, "vendor_name": vendor,
		"QoS_support": false, "multiattach": true, "thin_provisioning_support": true, "reserved_percentage": 0,
	}
	b, _ := c.View.Pool(backend)
	switch status, reported := c.View.PoolStatus(b, n.ID); {
	case b.Default():
		out["total_capacity_gb"] = n.Capacity.Limit().DiskGiB
	case !reported || status.CapacityBytes == 0:
		return out
	case b.ClusterWide():
		out["total_capacity_gb"], out["free_capacity_gb"] = status.CapacityBytes>>30, status.FreeBytes>>30
		return out
	default:
		out["total_capacity_gb"] = status.CapacityBytes >> 30
	}
	out["free_capacity_gb"], out["allocated_capacity_gb"] = max(0, c.View.PoolFreeGiB(b, n.ID)), c.View.PoolAllocatedGiB(b, n.ID)
	return out
}
