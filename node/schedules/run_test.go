package schedules

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// testCloud is a state with a clock. It can lose its leader after some commands.
type testCloud struct {
	*resttest.Cloud
	now      time.Time
	commands int // that it still accepts; negative for any number
}

func (c *testCloud) Propose(ctx context.Context, cmd cluster.Command) (cluster.Result, error) {
	if c.commands == 0 {
		return cluster.Result{}, errors.New("not the leader")
	}
	c.commands--
	return c.Cloud.Propose(ctx, cmd)
}

// newTestCloud has volumes, and a daily schedule of their project that is due now.
func newTestCloud(t *testing.T, volumes int, keep cluster.BackupRetention) *testCloud {
	c := &testCloud{Cloud: resttest.NewCloud(t), now: time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC), commands: -1}
	demo := c.Projs["demo"]
	c.Must(&cluster.PutQuota{Quota: cluster.Quota{Project: demo, Limits: map[cluster.QuotaName]int64{cluster.QuotaVolumes: cluster.Unlimited}}})
	c.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "t", Name: "t", Dir: "/t", RecoveryKey: "k", Repository: "r", Home: c.Node.ID}})
	for i := range volumes {
		c.Must(&cluster.CreateVolume{Volume: cluster.Volume{
			ID: cluster.VolumeID(fmt.Sprint("v", i)), Project: demo, User: c.Users["demo"], SizeGiB: 1, Type: cluster.DefaultVolumeType,
		}})
	}
	c.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
		ID: "s", Name: "s", Project: demo, Target: "t", Of: cluster.ScheduledSources{Project: true}, Calendar: "daily", Keep: keep,
		Managed: true, NextRun: cluster.At(c.now),
	}})
	return c
}

func (c *testCloud) pass(view *cluster.View) (time.Duration, bool) {
	return pass(context.Background(), c, view, c.now, slog.New(slog.DiscardHandler))
}

// settle runs passes until there is no work, and returns the time until there is more.
func (c *testCloud) settle(t *testing.T) time.Duration {
	t.Helper()
	for range 10 {
		if wait, worked := c.pass(c.Local()); !worked {
			return wait
		}
	}
	t.Fatal("the loop does not come to rest")
	return 0
}

// finish ends the backups that are being created, with a failure unless that is empty.
func (c *testCloud) finish(failure string) {
	for b := range c.Local().BackupsCreating() {
		c.Must(&cluster.StartBackup{ID: b.ID, Node: c.Node.ID, Manifest: string(b.ID)})
		c.Must(&cluster.ReportBackup{ID: b.ID, Manifest: string(b.ID), Done: true, Error: failure})
	}
}

func (c *testCloud) backups() []*cluster.Backup {
	return slices.Collect(c.Local().Backups(cluster.BackupQuery{}))
}

// The cluster was down for three due times. Each leader of the run is deposed after one command,
// and then acts again on its old view. Every volume gets one backup.
func TestPass_RunsMissedTimesOnceAcrossLeaders(t *testing.T) {
	const volumes = 2*cluster.MaxScheduledBatch + 1
	c := newTestCloud(t, volumes, cluster.BackupRetention{})
	c.now = c.now.Add(3*24*time.Hour - 10*time.Second)
	for range 5 {
		view := c.Local()
		c.commands = 1
		c.pass(view)
		c.finish("")
		c.commands = 1
		c.pass(view)
	}
	c.commands = -1
	if wait := c.settle(t); wait != 10*time.Second {
		t.Errorf("the loop waits for %v", wait)
	}
	sources := map[string]bool{}
	for _, b := range c.backups() {
		sources[b.Source.ID] = true
	}
	if len(c.backups()) != volumes || len(sources) != volumes {
		t.Errorf("%d volumes have %d backups", len(sources), len(c.backups()))
	}
}

// Backups succeed for four days and then fail for three. The failures push no good backup out and
// do not pile up. A damaged backup does not count, either.
func TestPass_KeepsTheGoodBackupsOfEachSource(t *testing.T) {
	c := newTestCloud(t, 2, cluster.BackupRetention{Daily: 2})
	for day, failure := range []string{"", "", "", "", "full", "full", "full"} {
		c.settle(t)
		if c.finish(failure); day == 3 {
			for b := range c.Local().Backups(cluster.BackupQuery{Source: "v1"}) {
				c.Must(&cluster.ReportBackupVerified{ID: b.ID, Node: c.Node.ID, Damage: "a chunk is missing"})
				break
			}
		}
		c.settle(t)
		c.now = c.now.Add(24 * time.Hour)
	}
	left := map[string][]string{}
	for _, b := range c.backups() {
		if b.Status != cluster.BackupDeleting {
			left[b.Source.ID] = append(left[b.Source.ID], fmt.Sprint(b.Times.Created.Std().Day(), ":", b.Status))
		}
	}
	const want = "map[v0:[7:error 4:available 3:available] v1:[7:error 4:error 3:available 2:available]]"
	if got := fmt.Sprint(left); got != want {
		t.Errorf("left are %s, want %s", got, want)
	}
	if s, _ := c.Local().BackupSchedule("s"); !strings.HasPrefix(s.RunSummary(), "2 backups failed.") {
		t.Errorf("the fault is %q", s.RunSummary())
	}
}

func (c *testCloud) schedule() *cluster.BackupSchedule {
	s, _ := c.Local().BackupSchedule("s")
	return s
}

// One of two backups fails, and so does its first retry. Only that source is tried again.
func TestPass_RetriesOnlyTheSourcesThatFailed(t *testing.T) {
	c := newTestCloud(t, 2, cluster.BackupRetention{})
	c.settle(t)
	first := c.backups()[0]
	c.Must(&cluster.StartBackup{ID: first.ID, Node: c.Node.ID, Manifest: string(first.ID)})
	c.Must(&cluster.ReportBackup{ID: first.ID, Manifest: string(first.ID), Done: true})
	for _, delay := range []time.Duration{10 * time.Minute, time.Hour} {
		c.finish("the target is down")
		c.now = c.now.Add(delay - time.Second)
		if wait := c.settle(t); wait.Round(time.Millisecond) != time.Second || c.schedule().RunSummary() == "" {
			t.Fatalf("the loop waits for %v, and the run is %+v", wait, c.schedule().Run)
		}
		c.now = c.schedule().Run.RetryAt.Std()
		stale := c.Local()
		c.settle(t)
		c.pass(stale)
	}
	c.finish("")
	c.settle(t)
	all := c.backups()
	if run := c.schedule().Run; len(all) != 2 || all[0].Status != cluster.BackupAvailable || all[1].ID != first.ID || c.schedule().RunSummary() != "" || run.RetryAt != 0 {
		t.Errorf("there are %d backups, and the run is %+v", len(all), run)
	}
}

func TestPass_RetriesThreeTimes(t *testing.T) {
	c := newTestCloud(t, 1, cluster.BackupRetention{})
	for range 20 {
		c.settle(t)
		c.finish("the target is down")
		c.now = c.now.Add(time.Hour)
	}
	if run := c.schedule().Run; run.Number != 1 || run.Retries != 3 || run.RetryAt != 0 || c.schedule().RunSummary() == "" {
		t.Errorf("the run is %+v", run)
	}
}

// A leader that is a little behind must not repeat a run. After one that was a month ahead, the schedule
// runs each day again, and the retention leaves the backups whose order is not known.
func TestCorrect_RecoversFromAClockThatWasAhead(t *testing.T) {
	c := newTestCloud(t, 1, cluster.BackupRetention{Last: 1})
	today := c.now
	step := func(at time.Time) {
		c.now = at
		correct(t.Context(), c, c.now, slog.New(slog.DiscardHandler))
		c.settle(t)
		c.finish("")
		c.settle(t)
	}
	step(today)
	step(today.Add(-time.Minute))
	if s := c.schedule(); s.NextRun != cluster.At(today.AddDate(0, 0, 1)) {
		t.Fatalf("the next run is at %v", s.NextRun.Std())
	}
	step(today.AddDate(0, 1, 0))
	step(today.Add(time.Hour))
	step(today.AddDate(0, 0, 1))
	good := slices.Collect(c.Local().Backups(cluster.BackupQuery{Status: cluster.BackupAvailable}))
	if s := c.schedule(); s.Run.Number != 3 || s.NextRun != cluster.At(today.AddDate(0, 0, 2)) || len(good) != 2 {
		t.Errorf("after %d runs there are %d backups, and the next run is at %v", s.Run.Number, len(good), s.NextRun.Std())
	}
	if !slices.ContainsFunc(slices.Collect(c.Local().Events("", 0)), func(e *cluster.LogEvent) bool { return e.Action == "backup_schedule.rescheduled" }) {
		t.Error("there is no event")
	}
}

// A target has a backup of each of five days when a schedule begins to copy it and to keep two. It copies
// only those two, and does not copy again what its retention has deleted.
func TestPass_CopiesOnlyWhatTheRetentionKeeps(t *testing.T) {
	c := newTestCloud(t, 1, cluster.BackupRetention{})
	day := func() {
		c.settle(t)
		c.finish("")
		c.settle(t)
		c.now = c.now.Add(24 * time.Hour)
	}
	for range 5 {
		day()
	}
	c.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "u", Name: "u", Dir: "/u", RecoveryKey: "k", Repository: "r2", Home: c.Node.ID}})
	c.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
		ID: "copy", Name: "copy", Target: "u", Of: cluster.ScheduledSources{Target: "t"}, Calendar: "daily",
		Keep: cluster.BackupRetention{Daily: 2}, Managed: true, NextRun: cluster.At(c.now),
	}})
	for i, want := range []int{2, 3, 4} { // Each day's own backup is copied on the next.
		day()
		copies := slices.Collect(c.Local().Backups(cluster.BackupQuery{Target: "u"}))
		kept := slices.Collect(c.Local().Backups(cluster.BackupQuery{Target: "u", Status: cluster.BackupAvailable}))
		if len(copies) != want || len(kept) != 2 || kept[0].Times.Created != copies[0].Times.Created {
			t.Fatalf("after day %d there are %d copies, of which %d are kept", i, len(copies), len(kept))
		}
	}

	// Manual backups have a retention of their own at the second site.
	c.Must(&cluster.DeleteBackupSchedule{ID: "s"})
	day()
	before := slices.Collect(c.Local().Backups(cluster.BackupQuery{Target: "u", Status: cluster.BackupAvailable}))
	for i := range 3 {
		c.Must(&cluster.CreateBackup{ID: cluster.BackupID(fmt.Sprint("manual", i)), Volume: "v0"})
		c.finish("")
		day()
	}
	for _, b := range before {
		if now, _ := c.Local().Backup(b.ID); now.Status != cluster.BackupAvailable {
			t.Errorf("the copy of a scheduled backup is %s", now.Status)
		}
	}
}

// available returns the days of a source's available backups on a target, the newest first.
func (c *testCloud) available(source, target string) string {
	var days []int
	for b := range c.Local().Backups(cluster.BackupQuery{Source: source, Target: target, Status: cluster.BackupAvailable}) {
		days = append(days, b.Times.Created.Std().Day())
	}
	return fmt.Sprint(days)
}

func (c *testCloud) days(t *testing.T, n int) {
	for range n {
		c.settle(t)
		c.finish("")
		c.settle(t)
		c.now = c.now.Add(24 * time.Hour)
	}
}

// A volume is deleted after three nights. Each further night takes one backup from its series, until the last is left.
func TestPass_ThinsOutTheBackupsOfADeletedSource(t *testing.T) {
	for _, keep := range []cluster.BackupRetention{{Last: 3}, {Daily: 3}} {
		c := newTestCloud(t, 2, keep)
		c.days(t, 3)
		c.Must(&cluster.DeleteVolume{ID: "v0"})
		for _, want := range []string{"[3 2]", "[3]", "[3]", "[3]"} {
			if c.days(t, 1); c.available("v0", "t") != want {
				t.Fatalf("%+v leaves the days %s, want %s", keep, c.available("v0", "t"), want)
			}
		}
		recoverable := slices.Collect(c.Local().Backups(cluster.BackupQuery{Status: cluster.BackupDeleted}))
		if got := c.available("v1", "t"); got != "[7 6 5]" || len(recoverable) != 2 {
			t.Errorf("%+v leaves the other volume the days %s, and %d backups can be recovered", keep, got, len(recoverable))
		}
	}
}

// A schedule that copies a target expires orphaned backups. It does not copy the original again, which stays.
func TestPass_ExpiresTheLastBackupOfADeletedSourceOnRequest(t *testing.T) {
	c := newTestCloud(t, 2, cluster.BackupRetention{Last: 1})
	c.days(t, 1)
	c.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "u", Name: "u", Dir: "/u", RecoveryKey: "k", Repository: "r2", Home: c.Node.ID}})
	c.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
		ID: "copy", Name: "copy", Target: "u", Of: cluster.ScheduledSources{Target: "t"}, Calendar: "daily",
		Options: &cluster.ScheduleOptions{ExpireOrphaned: 60 * time.Hour}, Managed: true, NextRun: cluster.At(c.now),
	}})
	c.Must(&cluster.DeleteBackupSchedule{ID: "s"})
	c.Must(&cluster.DeleteVolume{ID: "v0"})
	for day, want := range []string{"[1]", "[1]", "[]", "[]"} {
		c.days(t, 1)
		if got := c.available("v0", "u"); got != want || c.available("v0", "t") != "[1]" || c.available("v1", "u") != "[1]" {
			t.Fatalf("after day %d the copies are %s, want %s", day, got, want)
		}
	}
	if n := len(slices.Collect(c.Local().Backups(cluster.BackupQuery{Source: "v0", Status: cluster.BackupDeleted}))); n != 1 {
		t.Errorf("%d copies were deleted", n)
	}
}
