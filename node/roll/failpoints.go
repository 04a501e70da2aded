package roll

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
)

// The failpoints of this package. Their scope is the kind of the roll: "upgrade", "update" or "reboot".
const (
	pointDecided  = "roll/step/decided"  // the leader has chosen the next step, and not proposed it
	pointRecorded = "roll/hook/recorded" // the attempt is on disk, and its hook has not started
	pointStarted  = "roll/hook/started"  // the hook's shell has started
	pointEnded    = "roll/hook/ended"    // the hook's result is known, and not reported
)

// Points lists the failpoints of this package.
func Points() []string { return []string{pointDecided, pointRecorded, pointStarted, pointEnded} }

func hit(ctx context.Context, r *cluster.NodeRoll, point string) error {
	return failpoint.Hit(failpoint.Within(ctx, hookName(r)), point)
}
