package ops

import (
	"slices"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
)

// fixedCases returns the cases of the release check: one of each operation, and more of suspend and
// resume. Those share the first wave, so that libvirtd also dies while it saves or restores other guests.
func fixedCases() []crashpoint.Case {
	at := func(operation string, fault crashpoint.Fault, point string, side crashpoint.Side) crashpoint.Case {
		return crashpoint.Case{Operation: operation, Fault: fault, Point: point, Side: side, Hit: 1}
	}
	return []crashpoint.Case{
		at("suspend", libvirtd, "reconcile/save/before", crashpoint.Home),
		at("suspend", libvirtd, "reconcile/save/after", crashpoint.Home),
		at("resume", libvirtd, "reconcile/start/before", crashpoint.Home),
		at("resume", libvirtd, "reconcile/start/after", crashpoint.Home),
		at("suspend", daemon, "reconcile/save/after", crashpoint.Home),
		at("resume", daemon, "reconcile/start/after", crashpoint.Home),
		at("retype-volume", daemon, "volumes/retype-volume/after", crashpoint.Home),
		at("live-migrate-swap", daemon, "operate/swap/closed", crashpoint.Away),
		at("life-of-volume", crashpoint.Leader, "volumes/take-volume/after", crashpoint.Away),
		at("rebuild-volume", daemon, "volumes/make-volume/after", crashpoint.Home),
		at("move-snapshot", daemon, "volumes/take-snapshot/after", crashpoint.Either),
		at("snapshot", daemon, "operate/capturing/after-import", crashpoint.Home),
		at("rebuild", libvirtd, "reconcile/build/after", crashpoint.Home),
		at("resize", daemon, "operate/copying/after-import", crashpoint.Away),
		at("migrate", crashpoint.Leader, "operate/copying/done", crashpoint.Away),
		at("snapshot-volumes", daemon, "volumes/make-snapshots/after", crashpoint.Home),
		at("confirm", daemon, "propose/committed", crashpoint.Either),
		at("revert", crashpoint.Leader, "reconcile/start/before", crashpoint.Away),
		at("live-migrate", libvirtd, "operate/migrating/sent", crashpoint.Home),
	}
}

// A new operation must not be left out of the release check.
func TestFixedCases_CoverEveryOperation(t *testing.T) {
	for _, op := range serverOps() {
		if !slices.ContainsFunc(fixedCases(), func(c crashpoint.Case) bool { return c.Operation == op.name }) {
			t.Errorf("%s has no case in fixedCases", op.name)
		}
	}
}
