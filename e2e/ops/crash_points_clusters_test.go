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

// onNewCluster runs a subtest on a cluster of its own with nine running guests, and reports whether
// it passed.
func onNewCluster(t *testing.T, name string, test func(*crashCluster, *harness.Cluster)) bool {
	return t.Run(name, func(t *testing.T) {
		sc := newCrashCluster(t)
		s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Env: sc.env, DiskMiB: hostDisk}, placesLimit)
		sc.superviseLibvirt(s)
		sc.createResources(s)
		test(sc, s)
	})
}

// runWaves runs the cases in waves on one or more clusters, and returns those whose crash point
// was not reached. A cluster on which a wave fails is replaced, so that one run shows many failures.
func runWaves(t *testing.T, cases []crashpoint.Case, size int) (missed []crashpoint.Case) {
	groups := waves(cases, size, *placesSeed)
	queue := make(chan int, len(groups))
	for i := range groups {
		queue <- i
	}
	close(queue)
	missedIn := make([][]crashpoint.Case, len(groups))
	drain := func(sc *crashCluster, s *harness.Cluster) {
		for i := range queue {
			name, began := fmt.Sprintf("wave %d of %d", i+1, len(groups)), time.Now()
			s.Run(name, func(s *harness.Cluster) { missedIn[i] = sc.runWave(s, groups[i]) })
			s.LogDuration(fmt.Sprintf("%s, %d cases", name, len(groups[i])), began)
		}
	}
	var workers sync.WaitGroup
	var failed atomic.Int32
	for range min(max(*placesClusters, 1), len(groups)) {
		workers.Go(func() {
			for len(queue) > 0 && failed.Load() < maxFailedClusters && !onNewCluster(t, "cluster", drain) {
				failed.Add(1)
			}
		})
	}
	workers.Wait()
	if len(queue) > 0 {
		t.Fatalf("%d of %d waves were not run", len(queue), len(groups))
	}
	return slices.Concat(missedIn...)
}
