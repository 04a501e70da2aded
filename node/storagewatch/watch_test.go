package storagewatch

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/hostdisk"
	"github.com/kilonova/kilonova/internal/poolusage"
)

// wantEvents applies the changes, and compares the actions and messages of their events.
func wantEvents(t *testing.T, cloud *resttest.Cloud, c *changes, want ...string) {
	t.Helper()
	for _, command := range c.commands {
		cloud.Must(command)
	}
	var got []string
	for e := range cloud.Local().Events("", c.view.LastEventID()) {
		got = append(got, e.Action+" "+e.Message)
	}
	if !slices.Equal(got, want) {
		t.Errorf("the events are %q, want %q", got, want)
	}
}

func report(c *resttest.Cloud, pool string, node cluster.NodeID, percent int64, problem string) {
	c.Must(&cluster.ReportPool{Status: cluster.PoolStatus{
		Pool: pool, Node: node, CapacityBytes: 100 << 30, UsedBytes: percent << 30, FreeBytes: (100 - percent) << 30, Problem: problem,
	}})
}

func allUp(cluster.NodeID) bool { return true }

func nothingLarge(*cluster.PoolStatus, int) string { return "" }

// The alert of a full pool names its largest three. Files that grow change it only with the percentage.
func TestPools_AlertNamesTheLargest(t *testing.T) {
	c := resttest.NewCloud(t)
	size := int64(0)
	l := &largest{known: map[[2]string]sentence{}, read: func(context.Context, cluster.NodeID, string) (r poolusage.Report, _ error) {
		size += 1 << 30
		for _, name := range []string{"a", "b", "c", "d"} {
			r.Largest = append(r.Largest, poolusage.Item{Owner: poolusage.Owner{Kind: poolusage.SetAside, Name: name}, Bytes: size})
		}
		return r, nil
	}}
	pass := func() *changes {
		return poolChanges(c.Local(), allUp, func(s *cluster.PoolStatus, percent int) string { return l.in(t.Context(), s, percent) })
	}
	report(c, "local", c.Node.ID, 80, "")
	wantEvents(t, c, pass(), "storage_pool.space_low node-1: pool local is 80% full; "+
		"the largest are a (set-aside, 1.0 GiB), b (set-aside, 1.0 GiB), c (set-aside, 1.0 GiB)")
	if again := pass().commands; len(again) > 0 {
		t.Errorf("the next pass proposes %+v", again[0])
	}
}

// A pool wavers around each threshold, and loses its mount in between.
func TestPools_AnnounceEachThresholdOnce(t *testing.T) {
	c := resttest.NewCloud(t)
	step := func(percent int64, problem string, want ...string) {
		t.Helper()
		report(c, "local", c.Node.ID, percent, problem)
		wantEvents(t, c, poolChanges(c.Local(), allUp, nothingLarge), want...)
		if again := poolChanges(c.Local(), allUp, nothingLarge).commands; len(again) > 0 {
			t.Errorf("the next pass proposes %+v", again[0])
		}
	}
	step(79, "")
	step(80, "", "storage_pool.space_low node-1: pool local is 80% full")
	step(75, "")
	step(89, "")
	step(90, "", "storage_pool.space_critical node-1: pool local is 90% full")
	step(85, "")
	step(0, "it hangs", "storage_pool.unavailable node-1: pool local cannot be used: it hangs")
	step(98, "", "storage_pool.recovered node-1: pool local can be used again")
	step(84, "")
	step(74, "", "storage_pool.space_recovered node-1: pool local is 74% full")
}

// Two nodes report a shared pool. One goes down, and its last report no longer counts.
func TestPools_ASharedPoolHasOneAlert(t *testing.T) {
	c := resttest.NewCloud(t)
	other := c.Node
	other.ID, other.Name, other.Address = "n2", "node-2", "192.0.2.2"
	c.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "join", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	c.Must(&cluster.EnrolNode{Token: "join", Secret: cluster.Hash{1}, Node: other})
	for _, step := range [][2]string{
		{"", "storage_pool.space_critical pool shared is 98% full"},
		{"it hangs", "storage_pool.unavailable pool shared cannot be used on node-1, node-2: it hangs"},
	} {
		report(c, "shared", c.Node.ID, 98, step[0])
		report(c, "shared", other.ID, 97, step[0])
		wantEvents(t, c, poolChanges(c.Local(), allUp, nothingLarge), step[1])
	}
	report(c, "shared", c.Node.ID, 10, "")
	wantEvents(t, c, poolChanges(c.Local(), func(id cluster.NodeID) bool { return id != other.ID }, nothingLarge),
		"storage_pool.recovered pool shared can be used again", "storage_pool.space_recovered pool shared is 10% full")

	c.Must(&cluster.ReportStorageAlert{Alert: cluster.StorageAlert{Kind: cluster.AlertSpace, Subject: "removed"}})
	wantEvents(t, c, poolChanges(c.Local(), func(cluster.NodeID) bool { return false }, nothingLarge), "storage_pool.space_recovered pool removed is gone")
}

func TestDisks_AreAskedAgainSoonOnlyAfterATimeout(t *testing.T) {
	for detail, want := range map[string]time.Duration{"asleep": smartEvery, hostdisk.NoAnswer: smartRetry} {
		if got := untilNextList([]hostdisk.Disk{{}, {HealthDetail: detail}}, nil); got != want {
			t.Errorf("after %q the next check is in %s, want %s", detail, got, want)
		}
	}
}

// Neither sleep nor the new device names after a reboot end or repeat an alert.
func TestDisks_AnnounceAFaultOnce(t *testing.T) {
	c := resttest.NewCloud(t)
	step := func(device, health string, array hostdisk.Array, want ...string) {
		t.Helper()
		found := &changes{view: c.Local()}
		found.judgeDisks(c.Node.ID, []hostdisk.Disk{{Device: device, Model: "M", Serial: "S1", Health: health, HealthDetail: "worn"}})
		found.judgeArrays(c.Node.ID, []hostdisk.Array{array})
		wantEvents(t, c, found, want...)
	}
	step("sda", hostdisk.HealthWarning, hostdisk.Array{Device: "md0", ID: "u"})
	step("sda", hostdisk.HealthFailing, hostdisk.Array{Device: "md0", ID: "u", Pool: "safe", Degraded: true, Working: []string{"sdb"}},
		"node.disk_failing disk sda (M, serial number S1) is failing: worn", "node.mirror_degraded mirror md0 of pool safe is degraded, and has only sdb")
	step("sdc", hostdisk.HealthUnknown, hostdisk.Array{Device: "md1", Inactive: true})
	step("sdc", hostdisk.HealthFailing, hostdisk.Array{Device: "md1", ID: "u", Degraded: true, Rebuilding: true})
	step("sdc", hostdisk.HealthFailing, hostdisk.Array{Device: "md1", ID: "u"}, "node.mirror_recovered array md1 is complete again")
	removed := &changes{view: c.Local()}
	removed.judgeDisks(c.Node.ID, nil)
	wantEvents(t, c, removed, "node.disk_recovered disk S1 is gone")
}
