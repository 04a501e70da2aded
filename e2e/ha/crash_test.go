package ha

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A replicated HA guest dies in several ways, and boots again each time with all that it had written.
// When it powers itself off, it stays off.
func TestCrash_AnHAGuestIsRestarted(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 2})
	s.CreateGuestResources(small)
	home := s.Nodes[1]
	l := s.BootGuest("fragile", home, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	l.Via = s.Nodes[0]
	leaseFor(l, "--lease-stop", "2m", "--lease-kill", "5s") // It must outlast the daemon's restart.
	l.AwaitReplica("")
	count := 0
	for _, step := range []struct {
		name string
		do   func(l *harness.Guest, pid int) error
	}{
		{"SIGKILL", func(_ *harness.Guest, pid int) error { return syscall.Kill(pid, syscall.SIGKILL) }},
		{"SIGTERM", func(_ *harness.Guest, pid int) error { return syscall.Kill(pid, syscall.SIGTERM) }},
		{"kernel panic", func(l *harness.Guest, _ int) error {
			l.Command("(sleep 2; echo c >/proc/sysrq-trigger) </dev/null >/dev/null 2>&1 &")
			return nil
		}},
		{"SIGKILL while the daemon is down", func(l *harness.Guest, pid int) error {
			return errors.Join(home.Daemon.Kill(), syscall.Kill(pid, syscall.SIGKILL), home.StartDaemon(), home.WaitReady(l.Ctx))
		}},
	} {
		s.Run(step.name, func(s *harness.Cluster) {
			l := l.On(s)
			count++
			crashes(l, func(pid int) error { return step.do(l, pid) })
			l.AwaitReplica("")
			if events := s.Kilonova(l.Via, "events", "--limit", "500"); strings.Count(events, "server.crashed") != count {
				s.T.Errorf("want %d crashes in the events:\n%s", count, events)
			}
		})
	}
	s.Run("it powers itself off", func(s *harness.Cluster) {
		l.On(s).Command("(sleep 2; echo o >/proc/sysrq-trigger) </dev/null >/dev/null 2>&1 &")
		s.WaitStatus(l.Via, l.ID, "SHUTOFF", harness.ActLimit)
	})
	s.Run("its daemon starts on a full disk", func(s *harness.Cluster) {
		const fill = `for n in 1G 32M 1M 4K; do while fallocate -l $n "$(mktemp -p "$0")"; do :; done; done`
		_, err := home.Host.Run(s.Ctx, "sh", "-c", fill, home.Host.DataDir())
		s.Must(err)
		s.RestartWith(home, "")
		s.Remove(home, l.ID)
	})
}

// crashes has an HA guest's QEMU end, and waits until the guest has booted again on the same host.
func crashes(l *harness.Guest, end func(pid int) error) {
	before, host := l.Report(), l.Node(l.Host).Host
	all, err := host.QEMUs()
	l.Must(err)
	began := time.Now()
	l.Must(end(all[0].PID))
	l.Eventually("it is started again", harness.ActLimit, func() error {
		now, err := host.QEMUs()
		if err == nil && (len(now) != 1 || now[0].PID == all[0].PID) {
			err = fmt.Errorf("its QEMUs are %+v", now)
		}
		return err
	})
	l.LogDuration("until it had a new QEMU", began)
	l.AwaitStatus("ACTIVE")
	l.Reboots(before)
}
