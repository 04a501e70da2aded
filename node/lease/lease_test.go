package lease

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
)

// sleeperEnv makes the test's own program a guest that does nothing.
const sleeperEnv = "KILONOVA_TEST_SLEEPER"

func TestMain(m *testing.M) {
	if os.Getenv(sleeperEnv) != "" {
		time.Sleep(time.Minute)
		os.Exit(0)
	}
	goleak.VerifyTestMain(m)
}

// seeds is how many histories are told, each of five minutes.
const seeds = 15

// Nodes are cut off, daemons hang, leaders change and clocks differ. The guest never runs twice, and in the end it runs.
func TestLease_GuestNeverRunsTwice(t *testing.T) {
	for seed := range uint64(seeds) {
		if testing.Short() && seed%3 != 0 {
			continue
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			if o := run(t, seed, ""); !o.sound() {
				t.Errorf("it ran twice at %d instants; a lease that was over was held at %d; it runs in the end: %v", o.twice, o.stale, o.runs)
			}
		})
	}
}

// What the story above would not notice would prove nothing.
func TestLease_PlantedBugsAreFound(t *testing.T) {
	for _, bug := range []string{bugHaste, bugDog, bugReceipt} {
		found := false
		for seed := uint64(0); seed < seeds && !found; seed++ {
			o := run(t, seed, bug)
			found = o.twice > 0 || bug == bugReceipt && o.stale > 0
		}
		if !found {
			t.Errorf("nobody noticed that %s", bug)
		}
	}
}

// A node that the leader is about to lose gets nothing until that is settled; one that was heard of in time is left alone.
func TestWarden_GrantsNothingToTheCondemned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2, "")
		defer w.close()
		w.must(&cluster.BeginTerm{Term: "t1", Leader: nodeID(0)})
		view, _ := w.nodes[0].Latest()
		var asked []cluster.NodeID
		answer := error(cluster.Errorf(cluster.Unavailable, "who knows"))
		warden := NewMonitor("t1", time.Now(), func(_ context.Context, op cluster.Op) error {
			if lose, ok := op.(*cluster.LoseNode); ok {
				asked = append(asked, lose.Node)
			}
			return answer
		})
		patiently := func(_ string, do func() error) { _ = do() }
		time.Sleep(quick.Dead - time.Second)
		for _, h := range w.nodes {
			if _, err := warden.Renew(h.id, time.Now(), as(view)); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Minute)
		if _, err := warden.Renew(nodeID(0), time.Now(), as(view)); err != nil {
			t.Fatal(err)
		}
		warden.Attend(t.Context(), view, patiently)
		if len(asked) != 1 || asked[0] != nodeID(1) {
			t.Fatalf("it took for dead %v", asked)
		}
		if _, err := warden.Renew(nodeID(1), time.Now(), as(view)); !errors.Is(err, ErrDeclaringDead) {
			t.Errorf("while nobody knows whether it is lost: %v", err)
		}
		answer = nil
		warden.Attend(t.Context(), view, patiently)
		if _, err := warden.Renew(nodeID(1), time.Now(), as(view)); err != nil {
			t.Errorf("when it is lost: %v", err)
		}
		if _, err := warden.Renew("stranger", time.Now(), as(view)); cluster.CodeOf(err) != cluster.NotFound {
			t.Errorf("a stranger: %v", err)
		}
	})
}

// A node asks, and before it is answered it is lost and the leader hears so. Its grant is from a state in which it is lost, or it would go on as if nothing had been.
func TestWarden_GrantsByAStateWithTheLoss(t *testing.T) {
	w := NewMonitor("t1", time.Now(), nil)
	_, _ = w.Renew(nodeID(0), time.Now(), func() *cluster.View {
		if w.mu.TryLock() {
			w.mu.Unlock()
			t.Error("a node can be lost between the look at the state and the grant")
		}
		return cluster.NewState().View()
	})
}

// The answer comes too late: the node was lost, and the leader does not know that it was itself who said so. The node is not left without a lease for the rest of the term.
func TestWarden_AbsolvesWhomItLostUnawares(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2, "")
		defer w.close()
		w.must(&cluster.BeginTerm{Term: "t1", Leader: nodeID(0)})
		heard := false
		warden := NewMonitor("t1", time.Now(), func(_ context.Context, op cluster.Op) error {
			w.mu.Lock()
			defer w.mu.Unlock()
			_, err := w.commit(cluster.Command{Time: cluster.At(time.Now()), Op: op})
			if !heard {
				return cluster.Errorf(cluster.Unavailable, "who knows")
			}
			return err
		})
		attend := func() *cluster.View {
			view, _ := w.nodes[0].Latest()
			_, _ = warden.Renew(nodeID(0), time.Now(), as(view))
			warden.Attend(t.Context(), view, func(_ string, do func() error) { _ = do() })
			view, _ = w.nodes[0].Latest()
			return view
		}
		time.Sleep(time.Minute)
		view := attend()
		if n, _ := view.Node(nodeID(1)); n.Lost == nil {
			t.Fatal("it is not taken for dead")
		}
		if _, err := warden.Renew(nodeID(1), time.Now(), as(view)); !errors.Is(err, ErrDeclaringDead) {
			t.Errorf("while the leader does not know it: %v", err)
		}
		heard = true
		if _, err := warden.Renew(nodeID(1), time.Now(), as(attend())); err != nil {
			t.Errorf("when it can know: %v", err)
		}
	})
}

// Settings became shorter. A leader that has not heard a node yet waits as long as the longer ones allowed, and says so when they are over.
func TestWarden_WaitsForLeasesOfFormerSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2, "")
		defer w.close()
		w.must(&cluster.BeginTerm{Term: "t1", Leader: nodeID(0)})
		view, _ := w.nodes[0].Latest()
		former := view.Settings().Former
		if former <= quick.Dead {
			t.Fatalf("the world has nothing to remember: %v", former)
		}
		var asked []cluster.Op
		warden := NewMonitor("t1", time.Now(), func(_ context.Context, op cluster.Op) error {
			asked = append(asked, op)
			return nil
		})
		patiently := func(_ string, do func() error) { _ = do() }
		time.Sleep(former - time.Second)
		warden.Attend(t.Context(), view, patiently)
		if len(asked) > 0 {
			t.Fatalf("too early it asked for %+v", asked)
		}
		for _, h := range w.nodes {
			if _, err := warden.Renew(h.id, time.Now(), as(view)); err != nil {
				t.Fatal(err)
			}
		}
		warden.Attend(t.Context(), view, patiently)
		if len(asked) != 1 || !asked[0].(*cluster.PutSettings).Settled {
			t.Fatalf("when all have heard of it, it asked for %+v", asked)
		}
	})
}

// Settings became shorter. A node was granted the longer lease, and then the shorter one, of which it may never hear: it is not taken for dead before the longer
// one is over, and until then the longer ones are remembered.
func TestWarden_AShorterLeaseTakesNoneBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2, "")
		defer w.close()
		w.must(&cluster.BeginTerm{Term: "t1", Leader: nodeID(0)})
		view, _ := w.nodes[0].Latest()
		s, id := view.Settings(), w.nodes[1].id
		long := s
		long.Lease.Dead = 10 * s.Lease.Dead
		warden := NewMonitor("t1", time.Now(), nil)
		granted := time.Now()
		warden.heard[id] = renewal{at: granted, lease: long.Lease, due: granted.Add(long.Lease.Dead)}
		time.Sleep(time.Second)
		if _, err := warden.Renew(id, time.Now(), as(view)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Until(granted.Add(long.Lease.Dead)) - time.Millisecond)
		if warden.knows(id, s.Lease) || warden.beginDeclaringDead(id, s, time.Now()) {
			t.Error("it was forgotten that the node may hold a longer lease")
		}
		time.Sleep(time.Millisecond)
		if !warden.beginDeclaringDead(id, s, time.Now()) {
			t.Error("it is not taken for dead when all leases that it had are over")
		}
		warden.endDeclaringDead(id)
		if _, err := warden.Renew(id, time.Now(), as(view)); err != nil || !warden.knows(id, s.Lease) {
			t.Errorf("it holds the shorter lease alone, and that is not known: %v", err)
		}
	})
}

// A lease counts from before the question, a node without one starts nothing, and a restarted daemon goes on with that of the one before.
func TestHolder_CountsFromTheQuestion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2, "")
		defer w.close()
		h := w.nodes[1]
		if err := h.holder.MayStart(); cluster.CodeOf(err) != cluster.Unavailable {
			t.Errorf("without a lease: %v", err)
		}
		before := h.clock()
		slow := &slowGrant{host: h}
		holder, err := NewHolder(Config{Node: h.id, Cluster: slow, Driver: daemon{h}, Board: h.board, Boot: "b", Clock: h.clock, Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		if err := holder.ask(t.Context(), time.Minute); err != nil {
			t.Fatal(err)
		}
		if got, want := holder.Left(), quick.Stop-(h.clock()-before); got != want {
			t.Errorf("it lasts %v, want %v", got, want)
		}
		if holder.MayStart() != nil {
			t.Error("with a lease it may not start")
		}
		again, err := NewHolder(Config{Node: h.id, Cluster: h, Driver: daemon{h}, Board: h.board, Boot: "b", Clock: h.clock, Log: slog.New(slog.DiscardHandler)})
		if err != nil || again.Left() != holder.Left() {
			t.Errorf("after a restart it lasts %v, %v", again.Left(), err)
		}
		rebooted, err := NewHolder(Config{Node: h.id, Cluster: h, Driver: daemon{h}, Board: h.board, Boot: "c", Clock: h.clock, Log: slog.New(slog.DiscardHandler)})
		if err != nil || rebooted.Held() {
			t.Errorf("after a reboot it lasts %v, %v", rebooted.Left(), err)
		}
	})
}

// A daemon that ends leaves a whole lease to the next one, however long its end took. Without guests that are guarded it asks nobody.
func TestHolder_HandsOverAWholeLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2, "")
		defer w.close()
		ctx, cancel := context.WithCancel(t.Context())
		var wg sync.WaitGroup
		wg.Go(func() { w.reign(ctx) })
		defer wg.Wait()
		defer cancel()
		time.Sleep(time.Minute) // the guest runs on the first one by then
		for i, guards := range []bool{true, false} {
			h := w.nodes[i]
			h.end()
			time.Sleep(quick.Stop / 2)
			before := h.holder.Left()
			if err := h.holder.HandOver(); err != nil {
				t.Error(err)
			}
			n, err := h.board.Read()
			left := n.Until - h.clock()
			if err != nil || guards && left < quick.Stop*9/10 || !guards && left != before {
				t.Errorf("node %d: %v are left on the board, %v were before: %v", i, left, before, err)
			}
		}
	})
}

// The leader falls silent just before it would have renewed a lease. What is left of that outlasts the succession, or, of the shortest ones, nearly does; and a long
// lease is not renewed more often than need be.
func TestRenewEvery_LeavesTimeForAnotherLeader(t *testing.T) {
	for stop, want := range map[time.Duration]time.Duration{
		3 * time.Second: 2700 * time.Millisecond, 3400 * time.Millisecond: electionTime, 4 * time.Second: 3200 * time.Millisecond, 12 * time.Second: 9600 * time.Millisecond,
	} {
		if left := stop - renewEvery(stop); left != want {
			t.Errorf("of %v, %v are left, want %v", stop, left, want)
		}
	}
}

// slowGrant takes two seconds for an answer.
type slowGrant struct{ *host }

func (s *slowGrant) RenewLease(context.Context) (cluster.Grant, error) {
	time.Sleep(2 * time.Second)
	view, _ := s.Latest()
	return cluster.Grant{Index: view.Index(), Stop: quick.Stop, Kill: quick.Kill}, nil
}

// The watchdog kills the QEMU that is named in the store, when the lease and the daemon's grace are over, and nothing else. What it killed
// is in the store, and it goes when there is nothing left to guard.
func TestWatch_KillsWhatOutlivesItsLease(t *testing.T) {
	b, err := OpenStore(filepath.Join(t.TempDir(), "board"))
	if err != nil {
		t.Fatal(err)
	}
	guarded, other, late := sleeper(t, "qemu-system-x86_64", vm), sleeper(t, "qemu-system-x86_64", "another"), sleeper(t, "editor", vm)
	post := func(until time.Duration, ids ...cluster.InstanceID) {
		t.Helper()
		if err := b.Post(Notice{Until: until, Grace: 200 * time.Millisecond, Stop: time.Second, Instances: ids}); err != nil {
			t.Fatal(err)
		}
	}
	post(BootTime()+500*time.Millisecond, vm)
	over := BootTime() + 700*time.Millisecond
	ended := make(chan error, 1)
	go func() { ended <- Watch(context.Background(), b, "/proc", BootTime, slog.New(slog.DiscardHandler)) }()
	<-guarded
	if early := over - BootTime(); early > 0 {
		t.Errorf("it was killed %v too early", early)
	}
	if !b.Watched() {
		t.Error("nobody has the board")
	}
	if err := Watch(context.Background(), b, "/proc", BootTime, slog.New(slog.DiscardHandler)); err != nil {
		t.Errorf("a second watchdog: %v", err) // it leaves the first alone
	}
	ids, err := b.Fenced()
	if err != nil || !slices.Equal(ids, []cluster.InstanceID{vm}) {
		t.Errorf("fenced: %v, %v", ids, err)
	}
	select {
	case <-other:
		t.Error("another guest was killed")
	case <-late:
		t.Error("what is no QEMU was killed")
	default:
	}
	if err := b.Forget(vm); err != nil {
		t.Error(err)
	}
	if ids, err := b.Fenced(); err != nil || len(ids) != 0 {
		t.Errorf("fenced after all: %v, %v", ids, err)
	}
	post(BootTime())
	if err := <-ended; err != nil {
		t.Errorf("it ended with %v", err)
	}
	if b.Watched() {
		t.Error("the board is still watched")
	}
}

// sleeper runs a process that looks like the QEMU of a guest, and gives a channel that is closed when it ends.
func sleeper(t *testing.T, name string, id cluster.InstanceID) <-chan struct{} {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), filepath.Base(name)) // the kernel calls the process by its file
	if err := os.Symlink(self, path); err != nil {
		t.Fatal(err)
	}
	cmd := &exec.Cmd{Path: path, Args: []string{name, "-uuid", string(id), "-x"}, Env: append(os.Environ(), sleeperEnv+"=1")}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan struct{})
	go func() { defer close(ended); _ = cmd.Wait() }()
	t.Cleanup(func() { _ = cmd.Process.Kill(); <-ended })
	return ended
}

// Some process waits for a disk that hangs, and whoever reads its command line waits with it. The watchdog looks for guests all the same.
func TestProcesses_AnothersHangingCommandLineHoldsNothingUp(t *testing.T) {
	proc := t.TempDir()
	for pid, name := range map[string]string{"1": "postgres", "2": "qemu-system-x86"} {
		if err := errors.Join(os.Mkdir(filepath.Join(proc, pid), 0o755), os.WriteFile(filepath.Join(proc, pid, "comm"), []byte(name+"\n"), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(unix.Mkfifo(filepath.Join(proc, "1", "cmdline"), 0o644), // nobody writes to it
		os.WriteFile(filepath.Join(proc, "2", "cmdline"), []byte("/usr/bin/qemu-system-x86_64\x00-uuid\x00a\x00"), 0o644)); err != nil {
		t.Fatal(err)
	}
	found, err := processes(proc, []cluster.InstanceID{"a"})
	if err != nil || len(found) != 1 || found[0].pid != 2 {
		t.Errorf("found %v, %v", found, err)
	}
}

// What stands in a store may be cut off, or anything at all.
func FuzzBoard(f *testing.F) {
	f.Add([]byte(`{"until":1,"instances":["a"]}`))
	f.Add([]byte(`{"until":1,"barred":["a"],"orders":[{"id":"a","index":7}]}`))
	f.Add([]byte(`{"until":`))
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, text []byte) {
		b, err := OpenStore(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(b.Dir(), noticeFile), text, 0o600); err != nil {
			t.Fatal(err)
		}
		if n, err := b.Read(); err == nil {
			if err := b.Post(n); err != nil {
				t.Errorf("what was read cannot be posted: %v", err)
			}
		}
	})
}
