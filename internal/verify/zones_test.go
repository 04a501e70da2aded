package verify

import (
	"strings"
	"testing"
)

func TestJudgeZones_GivesTheShortestRoundTripToEachOtherZone(t *testing.T) {
	got := judgeZones([]host{
		{Name: "a1", Zone: "a"}, {Name: "a2", Zone: "a", RoundTrip: 0.1},
		{Name: "b1", Zone: "b", RoundTrip: 0.9}, {Name: "b2", Zone: "b", RoundTrip: 0.4}, {Name: "b3", Zone: "b"},
		{Name: "c1", Zone: "c", RoundTrip: 20}, {Name: "w", Zone: "d", Role: "witness", RoundTrip: 30},
	}, "a1")
	if len(got) != 2 || got[0].Result != OK || !strings.Contains(got[0].Detail, "0.40 ms") || got[1].Result != warning {
		t.Errorf("the findings are %+v", got)
	}
}
