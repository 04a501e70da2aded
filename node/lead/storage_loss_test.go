package lead

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// Nodes lose the shared directory for some seconds. The instance moves only if another node has had
// it throughout, or has had it again for five minutes.
func TestLead_FailsOverOnlyIfTheNodeAloneHasLostItsStorage(t *testing.T) {
	for name, c := range map[string]struct {
		own, other [2]time.Duration // from and until, in seconds
		want       cluster.NodeID
	}{
		"alone":                  {own: [2]time.Duration{1, 50}, want: otherNode},
		"briefly":                {own: [2]time.Duration{1, 40}, want: soleNode},
		"all, at their pace":     {[2]time.Duration{1, 390}, [2]time.Duration{30, 100}, soleNode},
		"the other is long well": {[2]time.Duration{1, 500}, [2]time.Duration{30, 100}, otherNode},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := sharing(t)
			ids := guardedOn(t, b, 50)
			in, _ := b.View().Instance(ids[0])
			b.apply(&cluster.ReportInstances{Node: soleNode, Reports: []cluster.InstanceReport{{
				ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning, Boot: in.Boot}}})
			for id, outage := range map[cluster.NodeID][2]time.Duration{soleNode: c.own, otherNode: c.other} {
				if well, _ := b.View().Node(id); outage[1] > 0 {
					lost := well.Clone()
					lost.Host.Traits, lost.Host.Trouble = nil, "the shared directory hangs"
					time.AfterFunc(outage[0]*time.Second, func() { b.apply(&cluster.UpdateNode{Node: *lost}) })
					time.AfterFunc(outage[1]*time.Second, func() { b.apply(&cluster.UpdateNode{Node: *well}) })
				}
			}
			b.leadMoves(10*time.Minute, Lifecycle{}, nil)
			if in, _ = b.View().Instance(in.ID); in.Node != c.want || c.want == soleNode && in.Op != nil {
				t.Errorf("%s: it is on %s, in %+v", name, in.Node, in.Op)
			}
		})
	}
}
