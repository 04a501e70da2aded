package clusterfile_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// A step takes a minute. Meanwhile a request to another handler, as on another node, applies nothing.
func TestApply_RunsOneFileAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		other := *s
		other.logIn("admin", "admin")
		req := request{File: "projects: {shop: }"}
		s.interrupt = func() {
			time.Sleep(time.Minute)
			_, refusal := other.try(req)
			s.want(refusal, "Another file is being applied")
		}
		s.apply(request{File: stateBackups})
		s.want(s.export(), "  state:", "NOT shop")
		began := time.Now()
		if other.apply(req); time.Since(began) > time.Second {
			t.Errorf("the next file has waited for %v", time.Since(began))
		}
	})
}

// The node that had the lock has died.
func TestApply_TakesOverALockThatIsNotRenewed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.Must(&cluster.LockFile{Holder: "dead"})
		began := time.Now()
		if s.apply(request{File: "projects: {shop: }"}); time.Since(began) < 20*time.Second || s.Local().FileLock().Holder != "" {
			t.Errorf("after %v, the lock is %+v", time.Since(began), s.Local().FileLock())
		}
		if _, err := s.Propose(t.Context(), cluster.Command{Op: &cluster.LockFile{Holder: "dead"}}); cluster.CodeOf(err) != cluster.Stale {
			t.Errorf("a late renewal gives %v", err)
		}
	})
}

// Another request takes the lock during a slow step. No further step begins.
func TestApply_StopsWithoutItsLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSite(t)
		s.interrupt = func() {
			s.Must(&cluster.LockFile{Holder: "next", Revision: s.Local().FileLock().Revision})
			time.Sleep(20 * time.Second)
		}
		_, refusal := s.try(request{File: stateBackups})
		s.want(refusal+s.Local().FileLock().Holder, "1 of 2 changes were made", "could not renew", "next")
	})
}
