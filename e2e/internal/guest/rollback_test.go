package guest

import (
	"strings"
	"testing"
)

// A guest has written 20 records, and is rolled back to a snapshot that has between 5 and 7.
func TestRollback_ExcusesOneBootWithinItsBounds(t *testing.T) {
	const a, b, c, ineffective = "0000aaaa", "0000bbbb", "0000cccc", "did not continue from there"
	done, refused, unknown := (*Rollback).Done, (*Rollback).Cancel, func(*Rollback) {}
	for name, tc := range map[string]struct {
		during      string
		outcome     func(*Rollback)
		after, want string
	}{
		"it finds the floor":                  {"", done, tells(2, 5, b, 9), ""},
		"it finds the ceiling":                {"", done, tells(2, 7, b, 9), ""},
		"it boots before the answer":          {tells(2, 6, b, 9), done, tells(3, 9, c, 12), ""},
		"it stays off":                        {"", done, "", ""},
		"it reboots before the rollback":      {tells(2, 20, b, 25), done, tells(2, 6, c, 9), ""},
		"the first boot writes nothing":       {"", done, tells(2, 6, b, 6) + tells(2, 6, c, 9), ""},
		"the boot's beginning is not heard":   {"", done, "count 9 " + b + "\n" + tells(3, 9, c, 12), ""},
		"an unanswered rollback is not done":  {"", unknown, tells(2, 20, b, 25), ""},
		"an unanswered rollback is done late": {"", unknown, tells(2, 20, b, 25) + tells(2, 6, c, 9), ""},

		"it goes back too far":                 {"", done, tells(2, 4, b, 9), "finds 4"},
		"it does not go back far enough":       {"", done, tells(2, 8, b, 9), "finds 8"},
		"later writes are lost":                {"", done, tells(2, 5, b, 500) + tells(3, 6, c, 9), "finds 6"},
		"they are lost without an answer":      {"", unknown, tells(2, 5, b, 500) + tells(3, 6, c, 9), "finds 6"},
		"it is rolled back twice":              {"", done, tells(2, 5, b, 9) + tells(2, 5, c, 9), "both number 2"},
		"the snapshot's records are lost":      {"", done, tells(2, 5, b, 5) + tells(2, 3, c, 9), "finds 3"},
		"the rollback only reboots":            {"", done, tells(2, 20, b, 25), ineffective},
		"it only reboots, before the answer":   {tells(2, 20, b, 25), done, "count 26 " + b + "\n", ineffective},
		"the rollback does nothing":            {"", done, "count 21 " + a + "\n", ineffective},
		"the rollback takes effect much later": {"", done, tells(2, 20, b, 25) + tells(2, 6, c, 9), ineffective},
		"a refused rollback is done":           {"", refused, tells(2, 5, b, 9), "finds 5"},
	} {
		first := tells(1, 0, a, 20)
		for host, earlier := range map[string]string{"node1": first, "node2": ""} {
			var logs WriteLogs
			logs.Hear("guest", "node1", first)
			r := logs.RollBack("guest", Span{5, 7})
			logs.Hear("guest", host, earlier+tc.during)
			tc.outcome(r)
			logs.Hear("guest", host, earlier+tc.during+tc.after)
			if got := strings.Join(logs.Violations("guest"), "; "); (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) {
				t.Errorf("%s, on %s: got %q, want %q", name, host, got, tc.want)
			}
		}
	}
}

func TestRollback_DoesNotExcuseAnEarlierLoss(t *testing.T) {
	var logs WriteLogs
	logs.Hear("guest", "node1", tells(1, 0, "0000aaaa", 20)+tells(2, 6, "0000bbbb", 9))
	if logs.RollBack("guest", Span{5, 7}); len(logs.Violations("guest")) == 0 {
		t.Error("the loss is excused")
	}
}

// The bounds of a second snapshot come from the records since the first rollback.
func TestSpan_FollowsRollbacks(t *testing.T) {
	var logs WriteLogs
	logs.Hear("guest", "node1", tells(1, 0, "0000aaaa", 20))
	logs.RollBack("guest", Span{5, 7}).Done()
	if got := logs.Span("guest"); got != (Span{5, 20}) {
		t.Errorf("before the boot: %v", got)
	}
	logs.Hear("guest", "node1", tells(2, 6, "0000bbbb", 12))
	if got := logs.Span("guest"); got != (Span{12, 12}) {
		t.Errorf("after the boot: %v", got)
	}
	logs.RollBack("guest", Span{9, 10}).Done()
	logs.Hear("guest", "node1", tells(3, 8, "0000cccc", 12))
	if len(logs.Violations("guest")) == 0 {
		t.Error("the first rollback excuses a loss in the second")
	}
}

func TestExpectWriteErrors_ExcusesOnlyThoseOfTheFault(t *testing.T) {
	const during = "KILONOVA-GUEST UNWRITTEN count=3 EIO\nKILONOVA-GUEST LOST record 1\n"
	var logs WriteLogs
	logs.ExpectWriteErrors("guest", true)
	logs.Hear("guest", "node1", during)
	logs.ExpectWriteErrors("guest", false)
	logs.Hear("guest", "node1", during+"KILONOVA-GUEST UNWRITTEN count=9 EIO\n")
	if got := strings.Join(logs.Violations("guest"), "; "); got != "node1: LOST record 1; node1: UNWRITTEN count=9 EIO" {
		t.Error(got)
	}
}
