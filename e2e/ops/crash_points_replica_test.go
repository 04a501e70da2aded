package ops

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// replicateOneGuest gives a guest a replica of its disk and its volume.
func (sc *crashCluster) replicateOneGuest(s *harness.Cluster) {
	l := sc.lives[slices.IndexFunc(sc.lives, func(l *harness.Guest) bool { return !sc.volumed[l.ID] })]
	body := harness.Object{"metadata": harness.Object{cluster.KeyReplicas: "2"}}
	s.Must(s.Do(s.Ctx, s.Nodes[0], postRequest("/compute/v2.1/servers/"+l.ID+"/metadata", body), nil, http.StatusOK))
	l.AwaitReplica("")
	sc.replicated = l.ID
}

// compareReplica pauses the replicated guest and compares both of its disks with their copies. It
// follows every wave, because the faults of other guests' cases hit its two nodes as well.
func (sc *crashCluster) compareReplica(s *harness.Cluster) {
	l := sc.lives[slices.IndexFunc(sc.lives, func(l *harness.Guest) bool { return l.ID == sc.replicated })]
	l.Cluster = s
	l.Action("pause", nil)
	l.AwaitStatus("PAUSED")
	var twins []audit.Twin
	s.Eventually("each replicated disk has one copy", harness.ActLimit, func() error {
		a, err := sc.account(s)
		if err != nil {
			return err
		}
		if twins = a.Twins(); len(twins) != 2 {
			return fmt.Errorf("the pairs are %+v", twins)
		}
		return nil
	})
	for _, w := range twins {
		s.Must(w.Compare(s.Ctx, s.Node(w.Disk.Host).Host, s.Node(w.Copy.Host).Host))
	}
	l.Action("unpause", nil)
	l.AwaitStatus("ACTIVE")
}
