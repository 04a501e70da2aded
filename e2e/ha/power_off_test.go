package ha

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt/virttest"
)

// A site is switched off twice under a replicated HA guest, which has to wait for longer than a lease
// for one that ignores its power button. It shuts down cleanly, and returns with its replica.
func TestPowerOff_ASiteReturnsAsItWas(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small, hooks := harness.BuildSmall(t), t.TempDir()
	// The lab's hosts have no init system, so the hook only asks the test.
	if err := os.WriteFile(filepath.Join(hooks, "poweroff"), []byte("#!/bin/sh\ntouch "+hooks+"/$(hostname).asked\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--hooks-dir", hooks}}, 20*time.Minute)
	s.CreateGuestResources(small)
	first := s.Nodes[0]
	db, image := s.BootGuest("db", first), s.NewImage(first, "deaf", "raw")
	s.Kilonova(first, "server", "set", "db", "--start-order", "1", "--start-delay", "3s", "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	s.Must(s.Upload(first, image, virttest.BootSector()))
	request := s.PlainServer("deaf")
	request["imageRef"], request["availability_zone"] = image, "nova:"+s.Nodes[1].Name()
	deaf := s.WaitStatus(first, s.CreateServer(first, request), "ACTIVE", harness.BootLimit)
	s.Kilonova(first, "server", "set", "deaf", "--shutdown-timeout", "2s", "--on-shutdown-timeout", "fail")
	failsWith(s, first, "left running", "server", "stop", "deaf", "--wait")
	s.Kilonova(first, "server", "set", "deaf", "--shutdown-timeout", "20s")
	replica := db.AwaitReplica("")
	db.AwaitProtected()
	files := rootDiskFiles(s, replica, db.ID)

	returns := func(s *harness.Cluster, before guest.Console) {
		onAllHosts(s, func(n *cloud.Node) error { return errors.Join(n.PowerOn(s.Ctx), n.WaitReady(s.Ctx)) })
		db := db.On(s)
		db.Reboots(before)
		s.Eventually("the other guest runs", harness.BootLimit, func() error {
			if on := (&harness.Guest{Cluster: s, Server: deaf}).Hosts(); len(on) != 1 {
				return fmt.Errorf("it runs on %v", on)
			}
			return nil
		})
		if text, err := s.Console(first, db.ID); strings.Count(text, "GUEST POWEROFF") != len(before.Boots) {
			s.T.Errorf("the guest did not shut down cleanly (%v):\n%s", err, text)
		}
		if on := db.AwaitReplica(""); on != replica || db.Refresh().Host != first.Name() {
			s.T.Errorf("the server has moved to %s, or its replica to %s", db.Host, on.Name())
		} else if now := rootDiskFiles(s, on, db.ID); now != files {
			s.T.Errorf("the replica %s was rebuilt as %s", files, now)
		}
	}
	s.Run("the cluster is shut down while its leader changes", func(s *harness.Cluster) {
		before := db.On(s).Report()
		shutDownSite(s, hooks)
		returns(s, before)
	})
	s.Run("all hosts power off by themselves", func(s *harness.Cluster) {
		before := db.On(s).Report()
		var watcher sync.WaitGroup
		watcher.Go(func() { reportsGoingDown(s, first) })
		defer watcher.Wait()
		onAllHosts(s, func(n *cloud.Node) error {
			out, err := n.Kilonova(s.Ctx, "node", "prepare-poweroff")
			s.T.Logf("%s: %s", n.Name(), out)
			return errors.Join(err, switchOff(s, n))
		})
		returns(s, before)
	})
	equalsReplica(db, 1)
}

func shutDownSite(s *harness.Cluster, hooks string) {
	leader := s.AwaitLeader()
	via := s.Other(leader.Name())
	s.Kilonova(via, "cluster", "shutdown", "--power-off", "--no-wait")
	s.Must(errors.Join(leader.Daemon.Stop(time.Minute), leader.StartDaemon(), leader.WaitReady(s.Ctx)))
	failsWith(s, via, "still on: deaf", "cluster", "shutdown")
	asked := func() []string { files, _ := filepath.Glob(filepath.Join(hooks, "*.asked")); return files }
	if len(asked()) > 0 {
		s.T.Fatalf("hosts power off while a guest runs: %v", asked())
	}
	if out := s.Kilonova(via, "cluster", "shutdown", "--force"); !strings.Contains(out, "power was cut: deaf\n") {
		s.T.Errorf("the forced shutdown says:\n%s", out)
	}
	s.Eventually("all hosts power off", harness.ActLimit, func() error {
		if len(asked()) != len(s.Nodes) {
			return fmt.Errorf("only %v have asked", asked())
		}
		return nil
	})
	onAllHosts(s, func(n *cloud.Node) error { return switchOff(s, n) })
}

func reportsGoingDown(s *harness.Cluster, n *cloud.Node) {
	for ; n.Host.IsOn() && s.Ctx.Err() == nil; time.Sleep(time.Second) {
		if out, _ := n.Kilonova(s.Ctx, "node", "show", n.Name()); strings.Contains(out, "the host is going down") {
			return
		}
	}
	s.T.Errorf("%s did not report that it was going down", n.Name())
}

// switchOff does what systemd does once the guests are off.
func switchOff(s *harness.Cluster, n *cloud.Node) error {
	stopped := n.Daemon.Stop(time.Minute)
	_, synced := n.Host.Run(s.Ctx, "sync", "--file-system", n.Host.DataDir())
	return errors.Join(stopped, synced, n.Host.PowerCut())
}

// rootDiskFiles tells one replica from the next, because one that is compared gets new file names.
func rootDiskFiles(s *harness.Cluster, n *cloud.Node, id string) string {
	out, err := n.Host.Run(s.Ctx, "find", filepath.Join(n.Host.DataDir(), "instances", id), "-name", "disk.root")
	if err != nil || out == "" {
		s.T.Fatalf("the files on %s are %q (%v)", n.Name(), out, err)
	}
	return out
}

func failsWith(s *harness.Cluster, on *cloud.Node, want string, args ...string) {
	s.T.Helper()
	if out, err := on.Kilonova(s.Ctx, args...); err == nil || !strings.Contains(out+err.Error(), want) {
		s.T.Fatalf("%v should fail with %q: %v\n%s", args, want, err, out)
	}
}

func onAllHosts(s *harness.Cluster, do func(*cloud.Node) error) {
	errs := make([]error, len(s.Nodes))
	var wg sync.WaitGroup
	for i, n := range s.Nodes {
		wg.Go(func() { errs[i] = do(n) })
	}
	wg.Wait()
	s.Must(errors.Join(errs...))
}
