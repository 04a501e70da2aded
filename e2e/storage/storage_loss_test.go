package storage

import (
	"errors"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// One host is cut off from CephFS, and stays in the cluster. Its HA guest fails over with all that it
// had written, although the old QEMU still waits for the file system.
func TestCephFS_AHostAloneLosesIt(t *testing.T) {
	s, fs := newCluster(t, 2, 2)
	server := serverOnShared(s, "protected")
	server["metadata"] = map[string]string{"kilonova:ha": "true"}
	l := boot(s, server)
	l.AwaitProtected()
	watcher := l.WatchQEMUs()
	defer watcher.Close()
	cut, before, began := s.Node(l.Refresh().Host), l.Report(), time.Now()
	s.Must(s.Lab.Drop(s.Ctx, cut.Host, fs.Host))
	l.AwaitFailover(cut, 90*time.Second, began)
	// Guest.Reboots would count the killed QEMU, which cannot exit. The watcher counts those that can run.
	s.Eventually("it has booted from what it wrote", harness.BootLimit, func() error {
		now, err := l.ReadConsole()
		return errors.Join(err, now.BeganAnew(before))
	})
	s.Must(s.Lab.Heal(s.Ctx))
	s.Must(watcher.Close())
}
