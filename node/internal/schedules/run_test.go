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
	res, err := c.Cloud.Propose(ctx, cmd)
	if err == nil && res.Err != nil {
		err = res.Err
	}
	return res, err
}

func (c *testCloud) Latest() (*cluster.View, <-chan struct{}) { return c.Local(), nil }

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
	if s, _ := c.Local().BackupSchedule("s"); !strings.HasPrefix(s.Run.Summary(), "2 backups failed.") {
		t.Errorf("the fault is %q", s.Run.Summary())
	}
}
