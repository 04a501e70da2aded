package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/cephpools"
	"github.com/kilonova/kilonova/node/sanpools"
	"github.com/kilonova/kilonova/node/shareddir"
	"github.com/kilonova/kilonova/virt/volume"
)

// cephSpaceEvery is how often a node asks Ceph how full a pool is.
const cephSpaceEvery = time.Minute

// poolMonitors check the pools of each kind.
type poolMonitors struct {
	sharedDir *shareddir.Monitor
	pools     *shareddir.Pools
	cephPools *cephpools.Monitor
	san       *sanpools.Pools
}

// openDirectories returns the monitors of the shared directory and of the named pools.
func (n *node) openDirectories(files *volume.Store, outdated func(context.Context, string, time.Time) error) (*shareddir.Monitor, *shareddir.Pools) {
	shared := shareddir.New(shareddir.Config{Dir: n.cfg.SharedDir, Store: files, Cluster: n.state, Log: n.cfg.Log, AllowLocal: n.cfg.Hypervisor.Simulated()})
	return shared, shareddir.NewPools(shareddir.PoolsConfig{
		Node: n.id.Node, ClusterID: n.id.ClusterID, DataDir: n.dir.path, Simulated: n.cfg.Hypervisor.Simulated(),
		Cluster: n.state, Shared: shared, Peers: n.transport.bulk, Outdated: outdated, Log: n.cfg.Log,
	})
}

// monitorPools checks and reports the pools of all kinds until ctx ends.
func (i *inventory) monitorPools(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { i.sharedDir.Run(ctx) })
	wg.Go(func() { i.cephPools.Run(ctx) })
	if i.cfg.Witness {
		return
	}
	wg.Go(func() { i.pools.Run(ctx) })
	wg.Go(func() { i.san.Run(ctx) })
	measured := map[string]time.Time{} // by the ID of a Ceph pool
	for backoff.Sleep(ctx, inventoryEvery) {
		for record := range i.consensus.Local().CephPools() {
			p, err := i.cephPools.Pool(record.Name)
			if err == nil {
				err = p.Usable()
			}
			switch {
			case errors.Is(err, cephpools.ErrNotChecked):
			case err != nil:
				delete(measured, record.ID)
				i.pools.Report(ctx, cluster.PoolStatus{Pool: record.Name, Problem: err.Error()})
			case time.Since(measured[record.ID]) >= cephSpaceEvery:
				measured[record.ID] = time.Now()
				i.pools.Report(ctx, i.measureCeph(ctx, p))
			}
		}
	}
}

// measureCeph returns the status of a usable Ceph pool. Its sizes stay if Ceph does not tell them.
func (i *inventory) measureCeph(ctx context.Context, p *cephpools.Pool) cluster.PoolStatus {
	ctx, cancel := context.WithTimeout(ctx, inventoryTimeout)
	defer cancel()
	used, free, err := p.Client.Space(ctx)
	if was, ok := i.consensus.Local().PoolStatus(p.Record.Backend(), i.self); ok && err != nil {
		used, free = was.UsedBytes, was.FreeBytes
	}
	return cluster.PoolStatus{Pool: p.Record.Name, CapacityBytes: used + free, UsedBytes: used, FreeBytes: free}
}
