package raftfsm

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

func TestSnapshotDue_FollowsTheSizeOfTheStateUnderLoad(t *testing.T) {
	const mib = 1 << 20
	for name, c := range map[string]struct {
		bytes, growth, snapshot int64
		want                    bool
	}{
		"a small backlog":                {mib, 0, 0, false},
		"busy, with a small state":       {10 * mib, 5 * mib, 2 * mib, true},
		"busy, with a large state":       {50 * mib, 5 * mib, 100 * mib, false},
		"busy for long, a large state":   {100 * mib, 5 * mib, 100 * mib, true},
		"quiet, with a very large state": {10 * mib, 1000, 200 * mib, false},
		"quiet, with a large state":      {10 * mib, 1000, 100 * mib, true},
	} {
		if got := snapshotDue(c.bytes, c.growth, c.snapshot); got != c.want {
			t.Errorf("%s: %t", name, got)
		}
	}
}

// A few large entries cause one snapshot, after which only the newest of them stay in the log.
func TestBacklog_LargeEntriesCauseASnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t)
		r := l.found()
		const entries = 8
		for i := range entries { // Apply refuses them, but they are in the log.
			l.must(r, project(i))
			op := &cluster.PutProject{Project: cluster.Project{Description: strings.Repeat("x", 3<<20)}}
			if _, err := r.Propose(t.Context(), cluster.Command{ID: cluster.RequestID(fmt.Sprint("large-", i)), Time: now, Op: op}); err != nil {
				t.Fatal(err)
			}
		}
		for round := range 2 { // Small entries in the second round cause no other snapshot.
			time.Sleep(time.Minute)
			if snapshots, err := r.disk.snaps.List(); err != nil || len(snapshots) != 1 {
				t.Fatalf("round %d: %d snapshots, %v", round, len(snapshots), err)
			}
			l.must(r, project(100+round))
		}
		first, err := r.disk.log.FirstIndex()
		if kept := r.raft.LastIndex() - first; err != nil || kept >= 2*entries || kept < entries {
			t.Errorf("%d entries are left in the log, %v", kept, err)
		}
		l.stop(r)
		if r = l.open(1); !hasProject(r.View(), 0) || !hasProject(r.View(), 100) {
			t.Error("projects are missing after a restart")
		}
	})
}
