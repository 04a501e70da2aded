package ops

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// maxFailedClusters is the number of failures after which the remaining waves are not run.
const maxFailedClusters = 10

// onNewCluster runs a subtest on a cluster of its own with ten running guests, and reports whether
// it passed.
func onNewCluster(t *testing.T, name string, test func(*crashCluster, *harness.Cluster)) bool {
	return t.Run(name, func(t *testing.T) {
		sc := newCrashCluster(t)
		s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Env: sc.env, DiskMiB: hostDisk, Flags: []string{"--shared-dir", sc.shared}}, placesLimit)
		sc.superviseLibvirt(s)
		sc.createResources(s)
		test(sc, s)
	})
}

// runSchedule fills a schedule on the first cluster, and runs it on that one and any others. A cluster
// on which a wave fails is replaced, so that one run shows many failures.
func runSchedule(t *testing.T, schedule *crashpoint.Schedule) {
	runWaves := func(sc *crashCluster, s *harness.Cluster) {
		for cases, name := schedule.Next(); cases != nil; cases, name = schedule.Next() {
			began := time.Now()
			s.Run(name, func(s *harness.Cluster) {
				missed := sc.runWave(s, cases)
				for _, c := range cases {
					schedule.Record(c, !slices.Contains(missed, c))
				}
			})
			s.LogDuration(fmt.Sprintf("%s, %d cases", name, len(cases)), began)
		}
	}
	var workers sync.WaitGroup
	var failed atomic.Int32
	work := func() {
		for schedule.Pending() && failed.Load() < maxFailedClusters && !onNewCluster(t, "cluster", runWaves) {
			failed.Add(1)
		}
	}
	onNewCluster(t, "cluster", func(sc *crashCluster, s *harness.Cluster) {
		schedule.Add(sc.chooseCases(s))
		for range *placesClusters - 1 {
			workers.Go(work)
		}
		runWaves(sc, s)
	})
	work()
	workers.Wait()
}
