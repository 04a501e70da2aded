package e2e

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/cloud"
	"github.com/kilonova/kilonova/e2e/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// Commits whose nodes know less than those of today: the third command set, before keys could be rotated and disks have replicas, and the eighth.
const (
	firstSet  = "a7f665311ad386d1521396adfdee966b3fca2dbb" // is not run: who has it has the whole history
	thirdSet  = "c5e8d417f2baf708258d1fd0e06e755ad9fc762a"
	eighthSet = "95d0b0eac750220639399bce64a13611e8fd70ab"
)

// Three nodes run a former build of Kilonova, and guests. One after the other gets today's. The guests run on in their processes, whoever is asked in between
// answers the same and carries out what is asked of him, and what only today's build knows waits for the last node.
func TestUpgrade_OneNodeAfterTheOther(t *testing.T) {
	t.Parallel()
	if !wholeProgramme() {
		t.Skip("make test-operations tells this; TestUpgrade_NewCommandsWaitForTheLastNode of package node tells it within one build")
	}
	today := needHosts(t)
	u := &upgrade{former: buildFormer(t, thirdSet), today: today}
	small := buildSmall(t)
	s := newStage(t, cloud.Options{Nodes: 3, Binary: u.former})
	s.furnishOps(small)
	s.run("guests count on two nodes of the former build", func(s *stage) {
		u.kept = []*life{s.begin("first", s.Nodes[0]), s.begin("second", s.Nodes[1])}
		u.processes = s.qemus(u.servers())
	})
	last := s.leader()
	order := append(slices.DeleteFunc(slices.Clone(s.Nodes), func(n *cloud.Node) bool { return n == last }), last)
	for i, n := range order {
		s.run(fmt.Sprintf("node %d of 3 is upgraded", i+1), func(s *stage) { u.swap(s, n, u.today) })
		if n != last {
			s.run("what is new is refused", func(s *stage) {
				if err := u.rotate(s, n); err == nil || !strings.Contains(err.Error(), "upgrade it first") {
					s.t.Errorf("a rotation of the key, which the others do not know: %v", err)
				}
			})
		}
	}
	s.run("what is new is done", func(s *stage) {
		s.eventually("a rotation of the key begins", memberLimit, func() error { return u.rotate(s, last) }) // when every node has said what it knows
	})
	s.run("guests move as ever", func(s *stage) {
		l := u.kept[0].on(s)
		before, from := l.told(), l.Host
		l.acts("os-migrateLive", map[string]any{"host": nil, "block_migration": "auto"})
		l.lands(before)
		if l.Host == from {
			s.t.Errorf("it is still on %s: %s", from, l.lastMessage())
		}
	})
}

// Three nodes get today's build one after the other while clients create servers through the others. Everything that was acknowledged is there, and nodes of two builds
// that have applied the same entries have the same state.
func TestUpgrade_WhileServersAreMade(t *testing.T) {
	t.Parallel()
	today := needHosts(t)
	s := newStage(t, cloud.Options{Nodes: 3, Driver: "sim", DiskMiB: 1024, Binary: buildFormer(t, eighthSet), Flags: []string{"--sim-boot-delay", "50ms"}})
	p := s.supply(s.Nodes[0])
	promised := map[string]string{}
	for i, n := range s.Nodes {
		s.run(fmt.Sprintf("node %d of 3 is upgraded", i+1), func(s *stage) {
			work := s.load(p, slices.DeleteFunc(slices.Clone(s.Nodes), func(o *cloud.Node) bool { return o == n })...)
			s.must(n.Daemon.Stop(stopGrace))
			n.Binary = today
			s.must(n.Start(s.ctx))
			s.must(s.WaitEnabled(s.ctx))
			more := len(work.acknowledged()) + 20
			s.eventually("more servers are promised", memberLimit, func() error {
				if now := len(work.acknowledged()); now < more {
					return fmt.Errorf("%d are, of %d", now, more)
				}
				return nil
			})
			s.must(work.end())
			maps.Copy(promised, work.acknowledged())
			s.agrees()
		})
	}
	all, err := s.servers(s.Nodes[0])
	s.must(err)
	for _, v := range all {
		delete(promised, v.ID)
	}
	if len(promised) > 0 {
		t.Errorf("%d servers were acknowledged, and are not there: %v", len(promised), promised)
	}
}

// agrees waits until all nodes have applied the same entries, and looks whether that has made the same state of them.
func (s *stage) agrees() {
	s.t.Helper()
	states := make([]clusterapi.State, len(s.Nodes))
	s.eventually("all nodes have applied the same entries", memberLimit, func() error {
		for i, n := range s.Nodes {
			var got struct{ State clusterapi.State }
			err := s.Do(s.ctx, n, cloud.Request{Path: "/cluster/v1/state", Header: map[string]string{"X-Kilonova-Consistency": "stale"}}, &got, http.StatusOK)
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
		if states[i].Hash != states[0].Hash || len(states[i].Broken) > 0 {
			s.t.Errorf("at index %d the state of %s is %+v, and that of %s %+v", states[i].Index, n.Name(), states[i], s.Nodes[0].Name(), states[0])
		}
	}
}

// upgrade is what the parts of the story hand on.
type upgrade struct {
	former, today string // programs
	kept          []*life
	processes     map[string]lab.QEMU
	made          int
}

func (u *upgrade) servers() (all []server) {
	for _, l := range u.kept {
		all = append(all, l.server)
	}
	return all
}

// swap stops a node's daemon and starts another build of it, with guests running on, and sees that the cluster is whole.
func (u *upgrade) swap(s *stage, n *cloud.Node, binary string) {
	before := map[*life]int{}
	for _, l := range u.kept {
		before[l] = l.told().Count
	}
	s.must(n.Daemon.Stop(stopGrace))
	n.Binary = binary
	s.must(n.Start(s.ctx))
	s.must(s.WaitEnabled(s.ctx))
	for _, l := range u.kept {
		l.on(s).goesOn(l.told())
		if now := l.told().Count; now < before[l] {
			s.t.Errorf("%s had counted to %d and is at %d", l.Name, before[l], now)
		}
	}
	for id, was := range u.processes {
		if now := s.qemus(u.servers())[id]; now != was {
			s.t.Errorf("the guest of server %s was %+v and is %+v", id, was, now)
		}
	}
	u.works(s, n)
}

// works has a server made through a node, sees it from the others, and deletes it through another one.
func (u *upgrade) works(s *stage, via *cloud.Node) {
	u.made++
	l := s.begin(fmt.Sprintf("meanwhile-%d", u.made), via)
	for _, n := range s.Nodes {
		v, err := s.show(n, l.ID)
		s.must(err)
		if v.Status != "ACTIVE" || v.Host != l.Host {
			s.t.Errorf("%s says that it is %s on %s", n.Name(), v.Status, v.Host)
		}
	}
	l.via = s.other(via.Name())
	l.release()
}

// rotate asks a node for what the former build does not know.
func (u *upgrade) rotate(s *stage, at *cloud.Node) error {
	_, err := at.Host.Run(s.ctx, s.binary(), "cluster", "rotate-gossip-key", "--data-dir", at.Host.DataDir())
	return err
}

// buildFormer builds a former commit, once on a machine. Without the history there is none.
func buildFormer(t *testing.T, commit string) string {
	t.Helper()
	root, err := filepath.Abs("..")
	if err != nil {
		t.Fatal(err)
	}
	git := func(args ...string) *exec.Cmd {
		return exec.CommandContext(t.Context(), "git", append([]string{"-C", root}, args...)...)
	}
	if err := git("cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		if git("cat-file", "-e", firstSet+"^{commit}").Run() == nil {
			t.Fatalf("the history is here, and has no commit %s: name one that is in it", commit)
		}
		t.Skipf("this copy of the repository has no commit %s: fetch the whole history", commit)
	}
	binary := filepath.Join(lab.CacheDir(), "former-"+commit[:12])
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
