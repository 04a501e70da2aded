package upgrade

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// Three nodes get today's build one after the other while clients create servers through the others. Everything that was acknowledged is there, and nodes of two builds
// that have applied the same entries have the same state.
func TestUpgrade_WhileServersAreMade(t *testing.T) {
	t.Parallel()
	today := harness.NeedHosts(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Driver: "sim", DiskMiB: 1024, Binary: buildRelease(t, lastRelease), Flags: []string{"--sim-boot-delay", "50ms"}})
	p := s.CreateSimResources(s.Nodes[0])
	promised := map[string]string{}
	for i, n := range s.Nodes {
		s.Run(fmt.Sprintf("node %d of 3 is upgraded", i+1), func(s *harness.Cluster) {
			work := s.Load(p, slices.DeleteFunc(slices.Clone(s.Nodes), func(o *cloud.Node) bool { return o == n })...)
			s.Must(n.Daemon.Stop(harness.StopGrace))
			n.Binary = today
			s.Must(n.Start(s.Ctx))
			s.Must(s.WaitEnabled(s.Ctx))
			more := len(work.Acknowledged()) + 20
			s.Eventually("more servers are promised", harness.MemberLimit, func() error {
				if now := len(work.Acknowledged()); now < more {
					return fmt.Errorf("%d are, of %d", now, more)
				}
				return nil
			})
			s.Must(work.End())
			maps.Copy(promised, work.Acknowledged())
			agrees(s)
		})
	}
	all, err := s.Servers(s.Nodes[0])
	s.Must(err)
	for _, v := range all {
		delete(promised, v.ID)
	}
	if len(promised) > 0 {
		t.Errorf("%d servers were acknowledged, and are not there: %v", len(promised), promised)
	}
}

// agrees waits until all nodes have applied the same entries, and looks whether that has made the same state of them.
func agrees(s *harness.Cluster) {
	s.T.Helper()
	states := make([]clusterapi.State, len(s.Nodes))
	s.Eventually("all nodes have applied the same entries", harness.MemberLimit, func() error {
		for i, n := range s.Nodes {
			var got struct{ State clusterapi.State }
			err := s.Do(s.Ctx, n, cloud.Request{Path: "/cluster/v1/state", Header: map[string]string{"X-Kilonova-Consistency": "stale"}}, &got, http.StatusOK)
			if err != nil {
				return err
			}
			if states[i] = got.State; states[i].Index != states[0].Index {
				return fmt.Errorf("%s is at %d, and %s at %d", n.Name(), states[i].Index, s.Nodes[0].Name(), states[0].Index)
			}
		}
		return nil
	})
	for i, n := range s.Nodes {
		if states[i].Hash != states[0].Hash || len(states[i].Violations) > 0 {
			s.T.Errorf("at index %d the state of %s is %+v, and that of %s %+v", states[i].Index, n.Name(), states[i], s.Nodes[0].Name(), states[0])
		}
	}
}

// upgrade is what the parts of the story hand on.
type upgrade struct {
	former, today string // programs
	kept          []*harness.Guest
	processes     map[string]lab.QEMU
	made          int
}

func (u *upgrade) servers() (all []harness.Server) {
	for _, l := range u.kept {
		all = append(all, l.Server)
	}
	return all
}

// swap stops a node's daemon and starts another build of it, with guests running on, and sees that the cluster is whole.
func (u *upgrade) swap(s *harness.Cluster, n *cloud.Node, binary string) {
	before := map[*harness.Guest]int{}
	for _, l := range u.kept {
		before[l] = l.Report().Count
	}
	s.Must(n.Daemon.Stop(harness.StopGrace))
	n.Binary = binary
	s.Must(n.Start(s.Ctx))
	s.Must(s.WaitEnabled(s.Ctx))
	for _, l := range u.kept {
		l.On(s).KeepsRunning(l.Report())
		if now := l.Report().Count; now < before[l] {
			s.T.Errorf("%s had counted to %d and is at %d", l.Name, before[l], now)
		}
	}
	for id, was := range u.processes {
		if now := s.QEMUs(u.servers())[id]; now != was {
			s.T.Errorf("the guest of server %s was %+v and is %+v", id, was, now)
		}
	}
	u.works(s, n)
}

// works has a server made through a node, sees it from the others, and deletes it through another one.
func (u *upgrade) works(s *harness.Cluster, via *cloud.Node) {
	u.made++
	l := s.BootGuest(fmt.Sprintf("meanwhile-%d", u.made), via)
	for _, n := range s.Nodes {
		v, err := s.Show(n, l.ID)
		s.Must(err)
		if v.Status != "ACTIVE" || v.Host != l.Host {
			s.T.Errorf("%s says that it is %s on %s", n.Name(), v.Status, v.Host)
		}
	}
	l.Via = s.Other(via.Name())
	l.Release()
}

// buildFormer builds a former commit, once on a machine. It needs the repository's history.
func buildFormer(t *testing.T, commit string) string {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	git := func(args ...string) *exec.Cmd {
		return exec.CommandContext(t.Context(), "git", append([]string{"-C", root}, args...)...)
	}
	if err := git("cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		testenv.Missing(t, "this clone has no commit %s: fetch the whole history", commit)
	}
	binary := filepath.Join(lab.CacheDir(), "former-"+commit[:12])
	// Tests in other processes may need the same build.
	_ = os.MkdirAll(lab.CacheDir(), 0o755) // The next call reports a failure.
	lock, err := os.Create(binary + ".lock")
	if err == nil {
		defer lock.Close()
		err = syscall.Flock(int(lock.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(binary); err == nil {
		return binary
	}
	source := t.TempDir()
	archive := filepath.Join(source, "former.tar")
	for _, cmd := range []*exec.Cmd{
		git("archive", "--output", archive, commit),
		exec.CommandContext(t.Context(), "tar", "-C", source, "-xf", archive),
	} {
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %v: %s", cmd.Args, err, out)
		}
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-o", binary+".new", ".")
	build.Dir, build.Env = source, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build commit %s: %v: %s", commit, err, out)
	}
	if err := os.Rename(binary+".new", binary); err != nil {
		t.Fatal(err)
	}
	return binary
}
