package usage

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/peer"
)

// errHangs as the fixture's network makes GuestLoads wait for its timeout.
var errHangs = errors.New("the node hangs")

func (f *fixture) GuestLoads(ctx context.Context, _ cluster.NodeID) (map[cluster.InstanceID]peer.GuestLoad, error) {
	if errors.Is(f.network, errHangs) {
		<-ctx.Done()
	}
	return f.here.GuestLoads(), f.network
}

// Another node reads the load of a guest. Then the guest's node hangs, and a client still gets a reply.
func TestGuestSurvey_DoesNotWaitForANodeThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		f.sample(2)
		survey := NewGuestSurvey(f.recorder("other", filepath.Join(t.TempDir(), "usage")), f)
		go survey.Run(t.Context())
		in, _ := f.Local().Instance("vm")
		if got := survey.Loads(t.Context())(in); got.CPU == nil || *got.CPU != 0.5 || got.Memory != 64 || got.Uptime != 60 {
			t.Errorf("the load is %+v, want half of the CPUs and 64 bytes after 60 s", got)
		}
		time.Sleep(time.Minute)
		synctest.Wait()
		f.network = errHangs
		began := time.Now()
		if got := survey.Loads(t.Context())(in); got != (clusterapi.Load{}) || time.Since(began) > guestSurveyWait {
			t.Errorf("after %v the load is %+v, want none within %v", time.Since(began), got, guestSurveyWait)
		}
	})
}

// A node refuses, then cannot be reached, and then answers again. Gossip notices nothing.
func TestReader_FindsASilentNodeBeforeGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		reader := NewReader(f.recorder("other", filepath.Join(t.TempDir(), "usage")), f)
		since := func(network error) time.Time {
			f.network = network
			time.Sleep(surveyLife)
			return reader.Silent(t.Context())[f.Node.ID]
		}
		if !since(nil).IsZero() || !since(cluster.Errorf(cluster.Conflict, "no samples")).IsZero() {
			t.Error("a node without samples counts as silent")
		}
		unreachable := errors.New("connection refused")
		if first := since(unreachable); first.IsZero() || !since(unreachable).Equal(first) {
			t.Error("the node is not silent since the first survey that it missed")
		}
		if !since(nil).IsZero() {
			t.Error("the node is still silent")
		}
	})
}
