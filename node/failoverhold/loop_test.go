package failoverhold

import (
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

type fakeLease struct{ lapsed, protects atomic.Bool }

func (l *fakeLease) Held() bool            { return !l.lapsed.Load() }
func (l *fakeLease) ProtectsNothing() bool { return !l.protects.Load() }

// start runs the loop of the node n2, in a cluster in which n3 does nothing.
func start(t *testing.T) (*resttest.Cloud, *fakeLease) {
	c, lease := resttest.NewCloud(t), &fakeLease{}
	c.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{
		ID: "t", Hash: cluster.Hash{1}, Uses: 2, Expires: cluster.At(time.Now().Add(time.Hour))}})
	for _, number := range []string{"2", "3"} {
		n := c.Node.Clone()
		n.ID, n.Name, n.Address, n.Host.Ready = cluster.NodeID("n"+number), "n"+number, "192.0.2.10"+number, true
		c.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: *n})
	}
	go (&Loop{Node: "n2", Cluster: c, Lease: lease, Log: slog.New(slog.DiscardHandler)}).Run(t.Context())
	return c, lease
}

// The state shows no protected guest, but the watchdog still has one on its list.
func TestLoop_ConfirmsAPauseOnlyAfterTheWatchdog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, lease := start(t)
		lease.protects.Store(true)
		c.Must(&cluster.PauseFailover{})
		for _, want := range []int{3, 2} {
			time.Sleep(time.Second)
			if got := len(c.Local().PauseUnconfirmed()); got != want {
				t.Errorf("%d nodes have not confirmed, want %d", got, want)
			}
			lease.protects.Store(false)
		}
	})
}

// A node is back once it has a lease. The wait for another ends on time despite a new leader.
func TestLoop_EndsTheWaitAfterAColdStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, lease := start(t)
		after := func(d time.Duration, n2, n3 bool) {
			t.Helper()
			time.Sleep(d)
			if v := c.Local(); v.FailoverHeld("n2") != n2 || v.FailoverHeld("n3") != n3 {
				t.Errorf("the cold start is %+v", v.ColdStart())
			}
		}
		lease.lapsed.Store(true)
		c.Must(&cluster.BeginTerm{Term: "t1", Leader: c.Node.ID, Cold: true})
		after(time.Second, true, true)
		lease.lapsed.Store(false)
		after(time.Minute, false, true)
		c.Must(&cluster.BeginTerm{Term: "t2", Leader: "n2"})
		after(cluster.DefaultColdStartWait-time.Minute-time.Second, false, true)
		after(2*time.Second, false, false)
	})
}
