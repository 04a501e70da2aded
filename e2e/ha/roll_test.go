package ha

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// All three hosts are rebooted, and then their daemons are restarted, under a replicated guest that
// writes and has a TCP connection. It keeps its memory, its writes, the connection and its replica.
func TestRoll_RebootsAllHostsUnderAGuest(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	hooks := t.TempDir()
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--hooks-dir", hooks}}, 30*time.Minute)
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	l := s.BootGuest("kept", s.Nodes[0], "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	l.Command("yes | dd of=/dev/vda bs=1M seek=600 count=20 iflag=fullblock oflag=direct conv=notrunc 2>/dev/null; (nc -l -p 7777 -e cat >/dev/null 2>&1 &)")
	l.AwaitReplica("")
	var conn net.Conn
	s.Eventually("the guest accepts a connection", harness.ActLimit, func() (err error) {
		conn, err = net.DialTimeout("tcp", net.JoinHostPort(l.IP(), "7777"), time.Second)
		return err
	})
	defer conn.Close()
	echoes := bufio.NewReader(conn)
	for _, kind := range []string{"reboot", "upgrade"} {
		// The lab's hosts have no init system, so the hook asks the test, and waits for it.
		script := fmt.Sprintf("#!/bin/sh\nasked=%s/$(hostname).asked; touch $asked; while [ -e $asked ]; do sleep 0.2; done\n", hooks)
		s.Must(os.WriteFile(filepath.Join(hooks, kind), []byte(script), 0o700))
		before, home := l.Report(), l.Host
		s.Kilonova(s.Nodes[0], "cluster", "roll", "--"+kind)
		if served := serveRoll(s, l, hooks, kind == "reboot"); len(served) != len(s.Nodes) {
			t.Errorf("the %s hook ran on %v", kind, served)
		}
		l.KeepsRunning(before)
		if l.Refresh().Host != home {
			t.Errorf("after the %s the server is on %s instead of %s", kind, l.Host, home)
		}
		s.Must(conn.SetDeadline(time.Now().Add(time.Minute)))
		fmt.Fprintln(conn, kind)
		if line, err := echoes.ReadString('\n'); line != kind+"\n" {
			t.Fatalf("after the %s the connection gives %q: %v", kind, line, err)
		}
		if r, err := l.ShowReplica(); err != nil || r.State != "current" {
			t.Errorf("after the %s the server is on %s and its replica is %+v (%v)", kind, l.Host, r, err)
		}
		equalsReplica(l, 1)
	}
}

// serveRoll reboots the hosts or restarts the daemons whose hooks ask for it, until the roll is complete.
func serveRoll(s *harness.Cluster, l *harness.Guest, hooks string, reboot bool) (served []string) {
	s.Eventually("the roll is complete", 20*time.Minute, func() error {
		for _, n := range s.Nodes {
			asked := filepath.Join(hooks, n.Name()+".asked")
			if _, err := os.Stat(asked); err != nil {
				continue
			}
			served = append(served, n.Name())
			if r, err := l.ShowReplica(); reboot && (err != nil || r.State != "current" || r.Node == n.Name()) {
				s.T.Errorf("%s reboots while the replica is %+v (%v)", n.Name(), r, err)
			}
			if s.Must(n.Daemon.Stop(time.Minute)); reboot {
				s.Must(n.Host.PowerCut())
				time.Sleep(harness.ReplicaDeadAfter + 5*time.Second)
				s.Must(n.PowerOn(s.Ctx))
			} else {
				s.Must(n.StartDaemon())
			}
			s.Must(os.Remove(asked))
			s.Must(n.WaitReady(s.Ctx))
		}
		var got struct{ Roll clusterapi.Roll }
		err := s.Get(s.Ctx, s.Nodes[0], "/cluster/v1/roll", &got)
		if got.Roll.Status == "failed" {
			s.T.Fatalf("the roll has stopped: %s", got.Roll.Fault)
		}
		if err == nil && got.Roll.Status != "done" {
			err = fmt.Errorf("it is %+v", got.Roll)
		}
		return err
	})
	return served
}
