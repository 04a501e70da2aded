package ops

import (
	"context"
	"os/exec"
	"path/filepath"
	"sync"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/backoff"
)

// killAndRestartLibvirt injects the fault of a libvirtd that dies.
func (sc *crashCluster) killAndRestartLibvirt(s *harness.Cluster, n *cloud.Node, whileDown func()) {
	s.T.Helper()
	sc.libvirtMu.Lock()
	defer sc.libvirtMu.Unlock()
	s.Must(n.KillLibvirt(s.Ctx))
	whileDown()
	s.Eventually("libvirtd runs again", harness.ActiveLimit, func() error { return n.StartLibvirt(s.Ctx) })
}

// superviseLibvirt fails the test if a libvirtd exits without being killed by it, because one of
// Kilonova's calls may be the cause. It restarts that libvirtd, so that the wave does not time out.
func (sc *crashCluster) superviseLibvirt(s *harness.Cluster) {
	for _, n := range s.Nodes {
		n.Host.OnLibvirtExit = func(err error) { s.T.Error(err) }
	}
	ctx, cancel := context.WithCancel(s.Ctx)
	var supervisor sync.WaitGroup
	supervisor.Go(func() {
		for backoff.Sleep(ctx, harness.PollEvery) {
			sc.libvirtMu.Lock()
			for _, n := range s.Nodes {
				restartExitedLibvirt(ctx, s, n)
			}
			sc.libvirtMu.Unlock()
		}
	})
	s.T.Cleanup(func() {
		cancel()
		supervisor.Wait()
	})
}

func restartExitedLibvirt(ctx context.Context, s *harness.Cluster, n *cloud.Node) {
	if n.Libvirt == nil { // It could not be started, which has failed the test.
		return
	}
	select {
	case <-n.Libvirt.Done():
	default:
		return
	}
	log, _ := exec.CommandContext(ctx, "tail", "-n", "20", n.Libvirt.LogPath, filepath.Join(n.Host.LibvirtLogDir(), "libvirtd.log")).CombinedOutput()
	s.T.Errorf("libvirtd on %s exited by itself (%v) and is restarted. Its logs end with:\n%s", n.Name(), n.Libvirt.Wait(ctx), log)
	if err := n.StartLibvirt(ctx); err != nil && ctx.Err() == nil {
		s.T.Error(err)
	}
}
