package ha

import (
	"fmt"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node/operate"
)

// A live migration onto the replica is held at a step while a daemon is killed, or while the replica
// falls behind. Wherever the guest ends up, it has lost no write, and gets an equal replica again.
func TestReplica_SwapSurvivesFaults(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	points := harness.NewFailpoints(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Env: points.Env}, time.Hour)
	s.CreateGuestResources(small)
	l := s.BootGuest("swapped", s.Nodes[0], "--property", "kilonova:replicas=2")
	for _, c := range []struct{ point, fault string }{
		{operate.PointMigrateSending, "replica falls behind"},
		{operate.PointSwapClosed, "destination is killed"},
		{operate.PointSwapTracked, "destination is killed"},
		{operate.PointMigrateSent, "source is killed"},
		{operate.PointMigrateResumed, "source is killed"},
	} {
		s.Run(c.fault+" at "+c.point, func(s *harness.Cluster) {
			on := l.On(s)
			to, from := on.AwaitReplica(""), on.Node(on.Refresh().Host)
			on.Via = bystander(on)
			before := on.Report()
			release := points.Hold(s, c.point, on)
			on.Action("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"})
			points.Held(s, on)
			victim := map[bool]*cloud.Node{true: from, false: to}[c.fault == "source is killed"]
			s.Must(victim.Daemon.Kill())
			if c.fault == "replica falls behind" {
				awaitOutdatedReplica(on)
			}
			release()
			s.Must(victim.StartDaemon())
			s.Must(victim.WaitReady(s.Ctx))
			on.AwaitStatus("ACTIVE")
			s.T.Logf("it was on %s and is on %s", from.Name(), on.Host)
			if c.fault == "replica falls behind" && on.Host != from.Name() {
				s.T.Error("it moved onto a replica that was behind")
			}
			on.KeepsRunning(before)
			on.AwaitReplica("")
			equalsReplica(on, 1)
		})
	}
}

func awaitOutdatedReplica(l *harness.Guest) {
	l.Eventually("its replica is not current", harness.ActLimit, func() error {
		r, err := l.ShowReplica()
		if err == nil && r.State == "current" {
			err = fmt.Errorf("its replica is %+v", r)
		}
		return err
	})
}
