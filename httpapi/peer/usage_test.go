package peer

import (
	"errors"
	"testing"
)

// A node of an earlier version has no routes for usage. That differs from a node that is down.
func TestUsage_TellsAnOlderNodeFromAnUnreachableOne(t *testing.T) {
	h := newHouse(t)
	if _, err := h.peer.UsageHistory(t.Context(), "n1", "i1", "hour"); !errors.Is(err, ErrNoUsage) {
		t.Errorf("an older node gave %v", err)
	}
	if _, err := h.peer.UsageHistory(t.Context(), "n2", "i1", "hour"); err == nil || errors.Is(err, ErrNoUsage) {
		t.Errorf("an unreachable node gave %v", err)
	}
}
