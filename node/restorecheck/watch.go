package restorecheck

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/node/loop"
)

const (
	watchEvery   = 2 * time.Second
	checkTimeout = 30 * time.Second
)

// Agents tells whether an agent runs in a guest.
type Agents interface {
	AgentConnected(ctx context.Context, id cluster.InstanceID) (bool, error)
}

// Watcher reports the guests of restore tests that come up on this node.
type Watcher struct {
	Node    cluster.NodeID
	Cluster loop.Replica
	Agents  Agents // nil if the hypervisor has none

	// Answers reports whether the guest of a port answers for an address. asker is another address of the subnet.
	Answers func(ctx context.Context, port cluster.PortID, address, asker netip.Addr) (bool, error)

	Log *slog.Logger
}

// Run watches until ctx ends.
func (w *Watcher) Run(ctx context.Context) {
	for backoff.Sleep(ctx, watchEvery) {
		view, _ := w.Cluster.Latest()
		for t := range view.RestoreTests() {
			in, ok := view.Instance(t.Server)
			if !ok || t.Done || in.Node != w.Node || in.Status.VM != cluster.VMActive {
				continue
			}
			if sign := w.check(ctx, view, in); sign != "" {
				err := loop.Propose(ctx, w.Cluster, &cluster.AdvanceRestoreTest{Backup: t.Backup, Server: t.Server, Step: cluster.RestoreTestPass, Message: sign})
				if err != nil && !loop.Superseded(err) && ctx.Err() == nil {
					w.Log.Warn("failed to record the result of a restore test, will retry", "backup", t.Backup, "err", err)
				}
			}
		}
	}
}

// check returns what shows that a guest is up, or the empty string. A check that fails shows nothing.
func (w *Watcher) check(ctx context.Context, view *cluster.View, in *cluster.Instance) string {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	if w.Agents != nil {
		if up, _ := w.Agents.AgentConnected(ctx, in.ID); up {
			return "The guest's agent started."
		}
	}
	for p := range view.PortsOfDevice(string(in.ID)) {
		for _, ip := range p.FixedIPs {
			subnet, _ := view.Subnet(ip.Subnet)
			address, _ := netip.ParseAddr(ip.Address)
			asker, err := netip.ParseAddr(subnet.Gateway)
			if err != nil {
				asker = address.Next()
			}
			up, err := w.Answers(ctx, p.ID, address, asker)
			if up {
				return fmt.Sprintf("The guest answered at %s.", address)
			} else if err != nil {
				w.Log.Debug("failed to ask the guest of a restore test for its address, will retry", "port", p.ID, "err", err)
			}
		}
	}
	return ""
}
