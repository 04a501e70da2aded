package network

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// restorePause follows each check of the filter, in case other software keeps removing it.
const restorePause = 50 * time.Millisecond

// tunnelFilter is what the host's filter for VXLAN packets was last made from.
type tunnelFilter struct {
	mu      sync.Mutex
	applied vswitch.Filter
	clashes []uint32 // the VNIs that both the cluster and the operator's own devices use
	err     error
}

// maySendVXLAN reports whether other hosts accept a node's VXLAN packets. A node that builds no
// networks has no filter either, so every process on it could send some. One that has guests on
// private networks has built them before, and its kernel keeps them and the filter after a failed start.
func maySendVXLAN(view *cluster.View, n *cluster.Node) bool {
	return !n.Witness && (!failedToStart(n) || view.HasPrivateGuests(n.ID))
}

// failedToStart reports whether a node's daemon has said that it cannot build networks.
func failedToStart(n *cluster.Node) bool {
	return !n.Host.Network.Ready && len(n.Host.Network.Problems) > 0
}

// filterTunnels admits VXLAN packets from the cluster's nodes only. A cluster that uses no VXLAN
// leaves the port to other software. Unless restore is set, an unchanged filter is left alone.
func (l *Loop) filterTunnels(ctx context.Context, restore bool) {
	f := &l.filter
	f.mu.Lock()
	defer f.mu.Unlock()
	l.mu.Lock()
	view, _ := l.Cluster.Latest()
	want := vswitch.Filter{Members: l.planner.members, Tunnels: l.planner.tunnels, Port: l.planner.port, UsesVNI: view.UsesVNI}
	l.mu.Unlock()
	want.Encrypted = view.TunnelEncryption().Required
	clashes := func() []uint32 {
		return slices.DeleteFunc(l.host.ForeignVNIs(), func(vni uint32) bool { return !view.UsesVNI(vni) })
	}
	same := want.Tunnels == f.applied.Tunnels && want.Encrypted == f.applied.Encrypted &&
		want.Port == f.applied.Port && slices.Equal(want.Members, f.applied.Members)
	if !restore && same && slices.Equal(clashes(), f.clashes) {
		return
	}
	f.err = l.host.Protect(context.WithoutCancel(ctx), want)
	want.UsesVNI = nil // it would keep the view in memory
	f.applied, f.clashes = want, clashes()
}

// restoreFilter loads the filter again as soon as somebody removes it, until ctx ends. It does not
// wait for Run, which can be busy for minutes.
func (l *Loop) restoreFilter(ctx context.Context) {
	changed := make(chan struct{}, 1)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watcher.Go(func() {
		err := l.host.WatchFilter(ctx, func() {
			select {
			case changed <- struct{}{}:
			default:
			}
		})
		if err != nil {
			l.Log.Warn("failed to watch the host's nftables rules, will check the tunnel filter periodically", "err", err)
		}
	})
	for {
		select {
		case <-changed:
			l.filterTunnels(ctx, true)
			time.Sleep(restorePause)
		case <-ctx.Done():
			return
		}
	}
}

func (f *tunnelFilter) current() vswitch.Filter {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.applied
}

func (f *tunnelFilter) problems() []string {
	f.mu.Lock()
	defer f.mu.Unlock()
	var problems []string
	if f.err != nil {
		problems = append(problems, "the filter for VXLAN packets could not be set up: "+f.err.Error())
	}
	if len(f.clashes) > 0 {
		problems = append(problems, fmt.Sprintf("a VXLAN device of this host has the VNI %d, which a private network or a router has too: "+
			"give the device another VNI or port, and keep it out of the setting vni-range", f.clashes[0]))
	}
	return problems
}
