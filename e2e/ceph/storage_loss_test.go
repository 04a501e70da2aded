package ceph

import (
	"testing"
	"time"
)

// The leader's host is cut off from Ceph, so it cannot even fence itself. Its HA guest fails over with
// all that it had written.
func TestFence_AHostAloneLosesCeph(t *testing.T) {
	s, storage := newCluster(t, 3, 1)
	s.AwaitFaultTolerance()
	cut := s.AwaitLeader()
	server := serverOnCeph(s, "protected")
	server["host"], server["metadata"] = cut.Name(), map[string]string{"kilonova:ha": "true"}
	l := s.AwaitBooted(create(s, server))
	l.AwaitProtected()
	watcher := l.WatchQEMUs()
	defer watcher.Close()
	before, began := l.Report(), time.Now()
	s.Must(s.Lab.Drop(s.Ctx, cut.Host, storage.Host))
	l.AwaitFailover(cut, 150*time.Second, began)
	now := l.Reboots(before)
	s.Must(s.Lab.Heal(s.Ctx))
	l.NothingElsewhere()
	l.KeepsRunning(now)
	s.Must(watcher.Close())
}
