package chaos

import (
	"slices"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// Each host has the QEMUs that it should. Then each mistake is made once, and found.
func TestStrays_FindWhatRunsWhereItShouldNot(t *testing.T) {
	servers := []audit.Server{{ID: "a", Status: "ACTIVE", Host: "n1"}, {ID: "p", Status: "PAUSED", Host: "n2"}, {ID: "o", Status: "SHUTOFF", Host: "n1"},
		{ID: "s", Status: "SHELVED_OFFLOADED"}, {ID: "e", Status: "ERROR"}}
	active, paused := lab.QEMU{Host: "n1", UUID: "a"}, lab.QEMU{Host: "n2", UUID: "p"}
	healthy := []lab.QEMU{active, paused}
	if got := strays(servers, healthy); len(got) != 0 {
		t.Errorf("of healthy hosts: %q", got)
	}
	for name, qemus := range map[string][]lab.QEMU{
		"it runs elsewhere, too":       append(slices.Clone(healthy), lab.QEMU{Host: "n2", UUID: "a"}),
		"it runs and should not":       append(slices.Clone(healthy), lab.QEMU{Host: "n1", UUID: "o"}),
		"it does not run and should":   {paused},
		"it runs twice on its host":    append(slices.Clone(healthy), active),
		"it is left frozen":            {{Host: "n1", UUID: "a", Frozen: true}, paused},
		"nobody knows it":              append(slices.Clone(healthy), lab.QEMU{Host: "n1", UUID: "x"}),
		"what was put away runs":       append(slices.Clone(healthy), lab.QEMU{Host: "n1", UUID: "s"}),
		"what has no place runs":       append(slices.Clone(healthy), lab.QEMU{Host: "n1", UUID: "e"}),
		"a paused one lost its QEMU":   {active},
		"a deleted one's QEMU is left": append(slices.Clone(healthy), lab.QEMU{Host: "n2", UUID: "d"}),
	} {
		if got := strays(servers, qemus); len(got) != 1 {
			t.Errorf("%s: %q", name, got)
		}
	}
}
