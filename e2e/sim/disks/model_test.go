package disks

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// write flushes n more records to a disk, and returns each state that it has had.
func write(m *model, d *disk, has content, n int) (states []content) {
	for i := range n {
		r := m.newRecord(d, has, uint64(i))
		m.flush(d, m.promised(d), r)
		has, states = r.after, append(states, r.after)
	}
	return states
}

// A guest must find what it has flushed, until a user replaces the disk by name.
func TestJudge_AcceptsOnlyWhatWasPromised(t *testing.T) {
	m := newModel()
	d := m.disk("id", "data")
	states := write(m, d, content{}, 30)
	newest, older := states[29], states[20]
	skipped := newest
	skipped[states[25].newest().slot] = older[states[25].newest().slot]
	expect := func(what string, read content, want check) {
		t.Helper()
		var got check
		if v := m.judge(d, m.promised(d), read); v != nil {
			got = v.Check
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	expect("the newest state", newest, "")
	expect("a write that was not flushed", m.newRecord(d, newest, 0).after, "")
	expect("an older state", older, checkOlder)
	expect("an empty disk", content{}, checkOlder)
	expect("a later write on an older state", m.newRecord(d, older, 0).after, checkOlder)
	expect("one region that a repair skipped", skipped, checkMixed)

	m.giveUp([]*disk{d}, 1)
	m.replace([]*disk{d}, map[*disk]expectation{d: {least: older.newest()}})
	expect("the snapshot of a rollback", older, "")
	expect("less than that snapshot", states[10], checkOlder)

	branch := write(m, d, older, 5)
	afterLoss := m.expectAncestor(d, states[10].newest())
	m.giveUp([]*disk{d}, 1)
	m.replace([]*disk{d}, map[*disk]expectation{d: afterLoss})
	expect("a backup from before the rollback's snapshot", states[15], "")
	expect("a backup since the rollback", branch[2], "")
	expect("a backup of what the rollback has abandoned", newest, checkAbandoned)
	expect("a later write on that backup", m.newRecord(d, newest, 0).after, checkAbandoned)

	rollback := expectation{least: older.newest(), before: states[22].newest().serial, next: m.nextSerial(), former: branch[4].newest()}
	m.giveUp([]*disk{d}, 1)
	m.replace([]*disk{d}, map[*disk]expectation{d: rollback})
	expect("a write during the snapshot", states[21], "")
	expect("a write since the rollback", m.newRecord(d, older, 0).after, "")
	expect("a rollback that did nothing", branch[4], checkNotReplaced)
	expect("a later write on that", m.newRecord(d, branch[4], 0).after, checkNotReplaced)

	rollback.least = states[22].newest()
	m.giveUp([]*disk{d}, 1)
	m.replace([]*disk{d}, eitherOutcome(map[*disk]expectation{d: rollback}))
	expect("a failed rollback that took effect", states[22], "")
	expect("a failed rollback that did not", branch[4], "")
	expect("neither", branch[3], checkOlder)
}

// A discarded record may stay only until the guest's next write.
func TestWhole_AllowsOnlyAnnouncedDiscards(t *testing.T) {
	m := newModel()
	d := m.disk("id", "data")
	before := write(m, d, content{}, 12)[11]
	after := before
	if after[5] = nil; after.whole() {
		t.Error("a record may vanish")
	}
	if before.newest().discards = 5; !before.whole() || !after.whole() {
		t.Error("a discard may not be under way")
	}
	later := write(m, d, after, 1)[0]
	if later[5] = before[5]; later.whole() {
		t.Error("a discarded record may return")
	}
}

// The last file with a flushed write is missed, whatever older files, snapshots and clones remain.
func TestLost_FindsAWriteThatNoFileHas(t *testing.T) {
	m := newModel()
	w := &world{model: m, hosts: []*host{{dir: t.TempDir()}}}
	states := write(m, m.disk("id", "data"), content{}, 30)
	clone := write(m, m.disk("clone", "clone"), states[29], 20)
	for name, c := range map[string]content{
		"id-current": states[29], "id-outdated": states[28], "id-snapshot": states[29], "new-clone": states[29], "clone": clone[19],
	} {
		data := make([]byte, 3*recordBytes)
		for _, r := range c {
			data = append(data, r.encode()...)
		}
		if err := os.WriteFile(filepath.Join(w.hosts[0].dir, name), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if v := w.lost(); v != nil {
		t.Fatal(v)
	}
	if err := os.Remove(filepath.Join(w.hosts[0].dir, "id-current")); err != nil {
		t.Fatal(err)
	}
	if v := w.lost(); v == nil || v.What != "record 30 of data" {
		t.Errorf("it reports %v", v)
	}
}

// A copy owes what was flushed before its request, unless a user gave the disk up while it was made.
func TestPromisedDuring_IsWhatWasFlushedBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		d := m.disk("id", "data")
		tick := func() time.Time { time.Sleep(time.Second); defer time.Sleep(time.Second); return time.Now() }
		before := write(m, d, content{}, 5)[4]
		requested := tick()
		write(m, d, before, 5)
		finished := tick()
		m.giveUp([]*disk{d}, 1)
		if got := m.promisedDuring(d, requested, finished).flushed; got != before.newest() {
			t.Errorf("the copy owes record %d", got.number())
		}
		if got := m.promisedDuring(d, requested, tick()).flushed; got != nil {
			t.Errorf("a copy during a restore owes record %d", got.number())
		}
	})
}
