package mirror

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/virt"
)

// open starts the other node, and the daemon of the guest's. The function that it gives ends all that runs, of which nothing is remembered.
func (w *world) open() (end func()) {
	ctx, cancel := context.WithCancel(w.t.Context())
	done := make(chan struct{})
	go func() { defer close(done); w.receiver.Run(ctx) }()
	return func() {
		cancel()
		w.apply(&cluster.UpdateInstance{ID: vm}) // wakes whoever waits for a change
		<-done
		_ = w.guest.EndMirror(w.t.Context(), vm)
		w.guest.mirrors.Wait()
		synctest.Wait()
		w.receiver.mu.Lock()
		defer w.receiver.mu.Unlock()
		if n := len(w.receiver.taken); n != 0 {
			w.t.Errorf("the other node remembers %d connections that have ended", n)
		}
	}
}

// goOn lets time pass; the guest writes, the leader leads, and the promise is checked.
func (w *world) goOn(d time.Duration) {
	w.t.Helper()
	for end := time.Now().Add(d); time.Now().Before(end); {
		w.lead()
		w.check()
		time.Sleep(50 * time.Millisecond)
	}
}

// writes lets the guest write until the function that it gives is called.
func (w *world) writes() (end func()) {
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-stop:
				return
			case <-time.After(100 * time.Millisecond):
				w.guest.write()
			}
		}
	}()
	return func() {
		w.guest.mu.Lock()
		w.guest.over = true
		w.guest.mu.Unlock()
		close(stop)
		<-done
	}
}

func (w *world) is(when string, want cluster.ReplicaState) {
	w.t.Helper()
	if r := w.instance().Replica; r == nil || r.State != want {
		w.t.Fatalf("%s the replica is %+v, want %s", when, r, want)
	}
}

// A guest's disk is copied to another node. The way there is cut: the guest stands still until the state says that the copy is not current, and goes
// on. Healed, it has a copy again.
func TestKeeper_HoldsTheGuestUntilTheCopyDoesNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		w.set(&w.cut, true)
		w.goOn(3 * time.Second)
		w.is("just cut", cluster.ReplicaCurrent)
		told := w.guest.toldOf()
		w.goOn(time.Second)
		if w.guest.toldOf() != told {
			t.Error("the guest goes on before its copy is stale")
		}
		w.goOn(12 * time.Second)
		if r := w.instance().CurrentReplica(); r != nil || w.guest.toldOf() == told {
			t.Fatalf("the guest was told of %d writes, of %d then, and its copy is %+v", told, w.guest.toldOf(), r)
		}
		w.set(&w.cut, false)
		w.goOn(20 * time.Second)
		w.is("healed", cluster.ReplicaCurrent)
	})
}

// Of a guest's disks one is copied long before the other. The copy is current when both are.
func TestKeeper_ACopyIsCurrentWithItsLastDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		for range 200 {
			w.guest.write()
		}
		w.guest.disks[virt.DiskEphemeral].pace = 50 * time.Millisecond
		defer w.open()()
		defer w.daemon()()
		defer w.writes()()
		w.goOn(5 * time.Second)
		if s, err := w.guest.Mirrored(t.Context(), vm); err != nil || s[virt.DiskRoot] != virt.MirrorReady || s[virt.DiskEphemeral] != virt.MirrorCopying {
			t.Fatalf("the mirrors are %v, %v", s, err)
		}
		w.is("with one disk", cluster.ReplicaBuilding)
		w.goOn(time.Minute)
		w.is("with both", cluster.ReplicaCurrent)
	})
}

// A guest has several disks, and the copy of one is out of reach: what is written to that waits, until the state says that the whole copy is not
// current. Then all go on without it. Healed, it is brought up to date.
func TestKeeper_OneDiskWithoutItsCopyHoldsForAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		first := w.instance().Replica.Epoch
		w.tear(virt.DiskEphemeral)
		w.goOn(3 * time.Second)
		w.is("just torn", cluster.ReplicaCurrent)
		told := w.guest.toldOf()
		w.goOn(time.Second)
		if w.guest.toldOf() != told {
			t.Error("the guest goes on before its copy is stale")
		}
		w.goOn(12 * time.Second)
		if r := w.instance().CurrentReplica(); r != nil || w.guest.toldOf() == told {
			t.Fatalf("the guest was told of %d writes, of %d then, and its copy is %+v", told, w.guest.toldOf(), r)
		}
		w.tear("")
		w.goOn(20 * time.Second)
		w.is("healed", cluster.ReplicaCurrent)
		if r := w.instance().Replica; r.Epoch != first || r.Round != 2 {
			t.Errorf("it was not brought up to date: %+v", r)
		}
	})
}

// A guest is paused while its writes wait for its copy: its hypervisor hears nothing before they are answered. The copy is given up all the same,
// and then the writes are answered here, until the mirror has ended.
func TestKeeper_AHypervisorThatHearsNothingIsAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		w.guest.mu.Lock()
		w.guest.deaf = true
		w.guest.mu.Unlock()
		w.set(&w.cut, true)
		w.goOn(time.Second)
		told := w.guest.toldOf()
		w.goOn(2 * time.Minute)
		if r := w.instance().CurrentReplica(); r != nil || w.guest.toldOf() == told {
			t.Fatalf("the guest was told of %d writes, of %d then, and its copy is %+v", told, w.guest.toldOf(), r)
		}
		w.set(&w.cut, false)
		w.goOn(30 * time.Second)
		w.is("healed", cluster.ReplicaCurrent)
	})
}

// A daemon ends while a copy is being filled, and its last word, that it is current, is still on its way. The next one lets the guest go on only
// after a word of its own, which that cannot come after.
func TestKeeper_TheLastWordOfAnEarlierDaemonDoesNoHarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		end := w.daemon()
		defer w.writes()()
		w.set(&w.mute, true)
		w.goOn(5 * time.Second)
		if s, err := w.guest.Mirrored(t.Context(), vm); err != nil || s[virt.DiskRoot] != virt.MirrorReady || s[virt.DiskEphemeral] != virt.MirrorReady {
			t.Fatalf("the mirror is %v, %v", s, err)
		}
		end()
		in := w.instance()
		w.is("unsaid", cluster.ReplicaBuilding)
		w.set(&w.cut, true)
		defer w.daemon()()
		w.goOn(5 * time.Second)
		w.apply(&cluster.ReportReplica{Node: here, ID: vm, Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: cluster.ReplicaCurrent})
		w.goOn(5 * time.Second)
		w.set(&w.mute, false)
		w.goOn(10 * time.Second)
		w.set(&w.cut, false)
		w.goOn(30 * time.Second)
		w.is("in the end", cluster.ReplicaCurrent)
	})
}

// A guest writes nothing, so its hypervisor does not connect again after the daemon has ended, and after the way to the copy was cut for a moment. The copy lacks nothing, and is
// kept. But when its node stays out of reach, it is given up.
func TestKeeper_TheCopyOfAnIdleDiskIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		end := w.daemon()
		w.guest.write()
		w.goOn(5 * time.Second)
		w.is("at first", cluster.ReplicaCurrent)
		first := w.instance().Replica.Epoch
		end()
		w.goOn(3 * time.Second)
		end = w.daemon()
		w.goOn(2 * time.Minute)
		if r := w.instance().Replica; r.Epoch != first || r.State != cluster.ReplicaCurrent {
			t.Fatalf("the copy is %+v", r)
		}
		w.guest.write()
		w.goOn(5 * time.Second)
		if r := w.instance().Replica; r.Epoch != first || r.State != cluster.ReplicaCurrent {
			t.Fatalf("after a write the copy is %+v", r)
		}
		end()
		w.set(&w.cut, true)
		defer w.daemon()()
		w.goOn(10 * time.Second)
		if r := w.instance().CurrentReplica(); r != nil {
			t.Fatalf("its node is out of reach, and the copy is %+v", r)
		}
	})
}

// The disk is full on the node of the copy, so that each connection breaks with the first write. The copy is given up, and the guest goes on.
func TestKeeper_ACopyThatCannotBeWrittenIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		w.replicas.mu.Lock()
		w.replicas.full = true
		w.replicas.mu.Unlock()
		w.goOn(time.Second)
		told := w.guest.toldOf()
		w.goOn(time.Minute)
		if r := w.instance().CurrentReplica(); r != nil || w.guest.toldOf() == told {
			t.Fatalf("the guest was told of %d writes, of %d then, and its copy is %+v", told, w.guest.toldOf(), r)
		}
	})
}

// A daemon that begins has not seen the newest state yet: a view in which the copy is still being filled, or in which an earlier one is stale. Neither is a
// reason to let the guest go on without the copy that it has.
func TestKeeper_AnOldViewIsNotActedOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		end := w.daemon()
		defer w.writes()()
		w.goOn(5 * time.Second)
		w.is("at first", cluster.ReplicaCurrent)
		in := w.instance()
		w.must(&cluster.ReportReplica{Node: here, ID: vm, Epoch: in.Epoch, Replica: in.Replica.Epoch, State: cluster.ReplicaStale})
		stale, _ := w.Latest()
		w.lead()
		building, _ := w.Latest()
		w.goOn(5 * time.Second)
		w.is("the next", cluster.ReplicaCurrent)
		epoch := w.instance().Replica.Epoch
		for _, old := range []*cluster.View{stale, building} {
			end()
			w.mu.Lock()
			w.old = old
			w.mu.Unlock()
			end = w.daemon()
			w.goOn(10 * time.Second)
			if r := w.instance().Replica; r.Epoch != epoch || r.State != cluster.ReplicaCurrent {
				t.Fatalf("the copy is %+v", r)
			}
		}
		end()
	})
}

// Nobody asks for the copy any more, and it is gone from the state, when the daemon ends that was about to let the guest go on. The next one does it.
func TestKeeper_AGuestWhoseCopyIsForgottenGoesOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		end := w.daemon()
		defer w.writes()()
		w.goOn(5 * time.Second)
		w.is("at first", cluster.ReplicaCurrent)
		end()
		in := w.instance()
		w.must(&cluster.UpdateInstance{ID: vm, Metadata: &map[string]string{}})
		w.must(&cluster.ReportReplica{Node: here, ID: vm, Epoch: in.Epoch, Replica: in.Replica.Epoch, State: cluster.ReplicaStale})
		w.must(&cluster.PlaceReplica{ID: vm, Epoch: in.Epoch, Was: in.Replica.Epoch})
		w.goOn(5 * time.Second)
		told := w.guest.toldOf()
		defer w.daemon()()
		w.goOn(10 * time.Second)
		if w.guest.toldOf() == told {
			t.Error("the guest still waits for a copy that nobody knows")
		}
	})
}

// The node of the guest is cut off from all others. It cannot say that the copy is stale, so the guest stands still for good.
func TestKeeper_WithoutAQuorumTheGuestStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.underWay()()
		w.set(&w.noQuorum, true)
		w.set(&w.cut, true)
		w.goOn(time.Second)
		told := w.guest.toldOf()
		w.goOn(5 * time.Minute)
		if w.guest.toldOf() != told {
			t.Errorf("the guest was told of %d writes, of %d when it was cut off", w.guest.toldOf(), told)
		}
		// It is given up: also when its node is back, the guest is not let go on there.
		w.must(&cluster.BeginMove{ID: vm, Operation: "o1", What: cluster.OpEvacuate, By: cluster.By{Request: "req-2", User: "u1", Project: "p1"}})
		w.set(&w.noQuorum, false)
		for range 60 {
			w.check()
			time.Sleep(time.Second)
		}
		if w.guest.toldOf() != told {
			t.Error("the guest goes on, though its node was given up")
		}
		w.guest.mu.Lock()
		w.guest.over = true // its node ends it
		w.guest.mu.Unlock()
	})
}

// A guest that was off is started. Its copy does not count any more before that, and without a quorum it is not started.
func TestKeeper_AStartMakesTheCopyStaleFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		end := w.daemon()
		w.goOn(5 * time.Second)
		w.is("at first", cluster.ReplicaCurrent)
		k := NewSender(SenderConfig{Node: here, Cluster: w, Driver: w.guest, Log: quiet})
		w.set(&w.noQuorum, true)
		if _, err := k.BeforeStart(t.Context(), w.instance()); err == nil {
			t.Error("without a quorum it may start")
		}
		w.set(&w.noQuorum, false)
		for range 2 {
			if _, err := k.BeforeStart(t.Context(), w.instance()); err != nil {
				t.Error(err)
			}
			w.is("before a start", cluster.ReplicaStale)
		}
		end()
	})
}

// A server is deleted, or switched off, just when its guest is to be started. What its replica has of its volumes is their own copy from then on, or from when they are taken off, so the
// guest must not write any more.
func TestKeeper_NothingIsStartedThatIsDeletedOrOff(t *testing.T) {
	for _, ends := range []cluster.Op{&cluster.DeleteInstance{ID: vm}, &cluster.SetPower{ID: vm, Wanted: cluster.WantOff}} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			defer w.open()()
			k := NewSender(SenderConfig{Node: here, Cluster: w, Driver: w.guest, Log: quiet})
			in := w.instance()
			w.must(ends)
			if _, err := k.BeforeStart(t.Context(), in); cluster.CodeOf(err) != cluster.Stale {
				t.Errorf("after %s it may start: %v", ends.Kind(), err)
			}
		})
	}
}

// A copy is full, and the word that it is current is on its way, when the guest is rebooted. What the new QEMU writes goes to one disk: the word comes too late.
func TestKeeper_AStartOvertakesTheWordThatTheCopyIsCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		w.lead()
		w.is("at first", cluster.ReplicaBuilding)
		word := &cluster.ReportReplica{Node: here, ID: vm, Epoch: 1, Replica: w.instance().Replica.Epoch, Round: w.instance().Replica.Round, State: cluster.ReplicaCurrent}
		k := NewSender(SenderConfig{Node: here, Cluster: w, Driver: w.guest, Log: quiet})
		if _, err := k.BeforeStart(t.Context(), w.instance()); err != nil {
			t.Fatal(err)
		}
		if res := w.apply(word); res.Err == nil || res.Err.Code != cluster.Stale {
			t.Errorf("the word is taken in after the start: %v", res.Err)
		}
		w.is("after the start", cluster.ReplicaStale)
	})
}

// Only the node that the instance is on may write its copy, and only the copy that the state names.
func TestReceiver_TakesWhatTheStateNames(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		defer w.open()()
		w.lead()
		r := w.instance().Replica
		for name, c := range map[string]peer.Copy{
			"another node":     {Instance: vm, Epoch: r.Epoch, Asker: there, Anew: true},
			"nobody":           {Instance: vm, Epoch: r.Epoch, Anew: true},
			"another replica":  {Instance: vm, Epoch: r.Epoch + 1, Asker: here, Anew: true},
			"another instance": {Instance: "x", Epoch: r.Epoch, Asker: here, Anew: true},
			"another disk":     {Instance: vm, Epoch: r.Epoch, Asker: here, Anew: true, Disk: string(virt.DiskSwap)},
			"what is not made": {Instance: vm, Epoch: r.Epoch, Asker: here},
		} {
			if _, err := w.receiver.Take(t.Context(), c); err == nil {
				t.Errorf("%s is let in", name)
			}
		}
		c := peer.Copy{Instance: vm, Epoch: r.Epoch, Asker: here, Anew: true}
		first, err := w.receiver.Take(t.Context(), c)
		if err != nil {
			t.Fatal(err)
		}
		c.Anew = false
		if _, err := w.receiver.Take(t.Context(), c); err != nil {
			t.Fatal(err)
		}
		if _, err := first.Write([]byte("x")); err == nil {
			t.Error("two write to one copy")
		}
		w.must(&cluster.ReportReplica{Node: here, ID: vm, Epoch: 1, Replica: r.Epoch, Round: r.Round, State: cluster.ReplicaCurrent})
		c.Anew = true
		if _, err := w.receiver.Take(t.Context(), c); cluster.CodeOf(err) != cluster.Stale {
			t.Errorf("a current copy is made anew: %v", err)
		}
	})
}

// Whatever is cut, out of reach, ended or started anew, in whatever order: at every instant a current copy has every write that the guest was told of. When all
// is well again, there is a current one.
func TestMirror_ACurrentCopyLacksNothing(t *testing.T) {
	seeds := uint64(40)
	if testing.Short() {
		seeds = 8
	}
	if testenv.Race { // The detector makes each seed ten times slower.
		seeds = 4
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dice := rand.New(rand.NewPCG(seed, 7))
				w := newWorld(t)
				defer w.open()()
				end := w.daemon()
				defer w.writes()()
				var records [][]byte
				for range 30 {
					switch dice.IntN(10) {
					case 0:
						w.set(&w.cut, dice.IntN(2) == 0)
					case 1:
						w.set(&w.noQuorum, dice.IntN(2) == 0)
					case 2:
						w.tear(append(slices.Clone(disks), "")[dice.IntN(len(disks)+1)])
					case 3:
						end()
						w.goOn(time.Duration(dice.IntN(8000)) * time.Millisecond)
						end = w.daemon()
					case 4:
						w.mu.Lock()
						words := slices.Clone(w.words)
						w.mu.Unlock()
						if len(words) > 0 { // one was under way all the time, or comes twice
							w.apply(words[dice.IntN(len(words))])
						}
					case 5, 6:
						w.guest.mu.Lock()
						w.guest.torn = dice.IntN(len(disks))
						w.guest.mu.Unlock()
						w.guest.end(dice.IntN(2) == 0)
					case 7, 8: // The host reboots, and may find the record of an earlier stop.
						end = w.reboot(end, dice.IntN(3) == 0, func() {
							w.set(&w.cut, dice.IntN(3) == 0)
							w.editRecord(func(text []byte) []byte {
								if len(text) > 0 {
									records = append(records, text)
								} else if len(records) > 0 {
									text = records[dice.IntN(len(records))]
								}
								return text
							})
						})
					}
					w.goOn(time.Duration(dice.IntN(8000)) * time.Millisecond)
				}
				w.set(&w.cut, false)
				w.set(&w.noQuorum, false)
				w.tear("")
				w.goOn(time.Minute)
				w.is("at the end", cluster.ReplicaCurrent)
				end()
			})
		})
	}
}
