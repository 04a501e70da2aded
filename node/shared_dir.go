package node

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// sharedDirFacts tells whether the node can use the directory for shared volumes, and what is wrong
// if it cannot. Until the first check has ended, the record stays as it is, so that a restart does not
// take the node's work on shared volumes away.
func (i *inventory) sharedDirFacts(ctx context.Context, have *cluster.Node) (usable bool, trouble string) {
	s := i.sharedDir.Status(ctx)
	if !s.Known {
		return have.SharesVolumes(), ""
	}
	return s.Usable, s.Trouble
}

// wait is pause, but also ends when the state of the shared directory or of a pool changes.
func (i *inventory) wait(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-i.leaves:
		i.goingDown = true
	case <-timer.C:
	case <-i.sharedDir.Changed():
	case <-i.pools.Changed():
	case <-i.cephPools.Changed():
	case <-i.san.Changed():
	case <-i.networking.changed:
	case <-ctx.Done():
		return false
	}
	return true
}

// allTroubles joins a node's problems, so that none hides another.
func allTroubles(troubles ...string) string {
	return strings.Join(slices.DeleteFunc(troubles, func(s string) bool { return s == "" }), "; ")
}
