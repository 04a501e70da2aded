package node

import (
	"context"
	"net/netip"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/provider"
	"github.com/kilonova/kilonova/httpapi/restore"
	"github.com/kilonova/kilonova/node/backups"
	"github.com/kilonova/kilonova/node/restorecheck"
	"github.com/kilonova/kilonova/node/restores"
	"github.com/kilonova/kilonova/node/schedules"
	"github.com/kilonova/kilonova/virt"
)

// leadBackups supervises backups and runs their schedules and restore tests, for one term of leadership.
func (n *node) leadBackups(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { schedules.Run(ctx, n.state, n.cfg.Log) })
	wg.Go(func() { restorecheck.Lead(ctx, n.state, restore.ForTest, n.cfg.Log) })
	wg.Go(func() { restores.LeadStandbys(ctx, n.state, restore.AdvanceStandby, n.cfg.Log) })
	wg.Go(func() { restores.LeadHandovers(ctx, n.state) })
	backups.Lead(ctx, n.state, n.members.alive, n.cfg.Log)
}

// openBackups returns the loop that takes this node's backups.
func (n *node) openBackups(h *host) *backups.Loop {
	driver, _ := h.driver.(virt.Backups)
	firmware, _ := h.driver.(virt.FirmwareFiles)
	replicas, _ := h.driver.(virt.CopyReader)
	metrics := backups.NewMetrics(n.metrics, func() *cluster.View {
		if !n.state.raft.IsLeader() {
			return nil
		}
		return n.state.Local()
	})
	return backups.New(backups.Config{
		Node: n.id.Node, Version: n.cfg.Version, Cluster: n.state, Driver: driver, Firmware: firmware, Volumes: h.volumes,
		DataDir: n.cfg.DataDir, Replicas: replicas, Metrics: metrics, Log: n.cfg.Log,
	})
}

// watchRestoreTests reports the guests of restore tests that come up on this node.
func (n *node) watchRestoreTests(ctx context.Context) {
	w := &restorecheck.Watcher{Node: n.id.Node, Cluster: n.state, Log: n.cfg.Log}
	w.Agents, _ = n.host.driver.(restorecheck.Agents)
	w.Answers = func(ctx context.Context, port cluster.PortID, address, asker netip.Addr) (bool, error) {
		dir, err := netns.OpenDir(netns.DefaultDir)
		if err != nil {
			return false, err
		}
		defer dir.Close()
		return provider.GuestAnswers(ctx, dir.Host(), string(port), address, asker)
	}
	w.Run(ctx)
}
