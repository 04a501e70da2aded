package backups

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A replicated guest with a volume is backed up, rolled back and drained off its host. Both commands tell all of that in
// one order, with who asked or what caused it, and the statement counts its disks, its replica and its backup.
func TestStory_OfAGuestAndItsStatement(t *testing.T) {
	f := newFixture(t, t.TempDir())
	run := func(command string) string { return f.Kilonova(f.Via, strings.Fields(command)...) }
	f.await(f.request(), "available")
	run("snapshot create writer first")
	run("snapshot rollback writer first --yes")
	f.AwaitStatus("ACTIVE")
	f.AwaitReplica("")
	run("volume extend data --size 2 --wait")
	f.AwaitReplica("")
	run("node drain " + f.Refresh().Host)

	story := func(command string) (lines []string) {
		var events []struct{ Sentence, Cause string }
		f.Must(json.Unmarshal([]byte(run(command+" -o json")), &events))
		for _, e := range events {
			lines = append(lines, strings.TrimSpace(e.Sentence+" "+e.Cause))
		}
		return lines
	}
	f.Eventually("the history is complete", harness.ActLimit, func() error {
		history, events := story("server history writer"), story("events --server writer")
		rest := strings.Join(history, "\n")
		for _, words := range []string{
			"admin asked to create server writer.", "Server writer is running. a request of admin", "admin asked to attach a volume to server writer.",
			"admin asked to create backup", "is complete. a request of admin", "root asked to roll back to server snapshot first.",
			"Server snapshot first was restored to its server.", "admin asked to extend volume data.", "Server writer was migrated. the drain of its host",
		} {
			var found bool
			if _, rest, found = strings.Cut(rest, words); !found || !slices.Equal(history, events) {
				return fmt.Errorf("no %q in its place in %q, or the events differ: %q", words, history, events)
			}
		}
		return nil
	})
	t.Log(run("server history writer"), run("project usage"))

	printed := run("project usage -o csv --filter type=server --no-header -c name,vcpu_hours,disk_gib_hours,replica_gib_hours,backup_gib_hours")
	reader := csv.NewReader(strings.NewReader(printed[max(0, strings.Index(printed, "writer,")):]))
	if row, err := reader.Read(); err != nil || row[0] != "writer" || slices.Contains(row, "0") {
		t.Errorf("the statement has %q: %v", printed, err)
	}
}
