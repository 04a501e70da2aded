package mirror

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Refusers implements virt.WriteTracker.
func (g *guest) Refusers(_ context.Context, _ cluster.InstanceID, of []virt.DiskID, _ virt.LUKSHeaders) (refusers, error) {
	all := refusers{}
	for _, id := range of {
		all[id] = func(context.Context) (net.Conn, error) { return answers(refusal) }
	}
	return all, nil
}

// TrackWrites implements virt.WriteTracker. This guest never migrates.
func (g *guest) TrackWrites(context.Context, cluster.InstanceID, map[virt.DiskID]string) error {
	return virt.ErrUnsupported
}

// reboot ends the guest and at once the daemon, calls meanwhile, and starts the next daemon.
func (w *world) reboot(daemon func(), kill bool, meanwhile func()) (end func()) {
	w.guest.set(func() { w.guest.held = true })
	w.guest.end(kill)
	daemon()
	if kill { // Its last write has reached only the local disk.
		w.guest.set(func() { w.guest.disks[virt.DiskRoot].written++ })
	}
	meanwhile()
	w.guest.set(func() { w.guest.held = false })
	return w.daemon()
}

// editRecord replaces the record of the clean stop.
func (w *world) editRecord(edit func([]byte) []byte) {
	path := filepath.Join(w.stops, string(vm))
	text, _ := os.ReadFile(path)
	if err := os.WriteFile(path, edit(text), 0o600); err != nil {
		w.t.Error(err)
	}
}

// A guest stops and its host reboots. The replica is kept only if the record proves it equal.
func TestSender_TrustsOnlyAnIntactRecordOfACleanStop(t *testing.T) {
	report := func(w *world, s cluster.ReplicaState) {
		in := w.instance()
		w.must(&cluster.ReportReplica{Node: here, ID: vm, Epoch: in.Epoch, Replica: in.Replica.Epoch, Round: in.Replica.Round, State: s})
	}
	for name, meanwhile := range map[string]func(*world){
		"intact":        func(*world) {},
		"killed":        func(*world) {},
		"missing":       func(w *world) { os.RemoveAll(w.stops) },
		"torn":          func(w *world) { w.editRecord(func(b []byte) []byte { return b[:len(b)-1] }) },
		"disk written":  func(w *world) { w.guest.set(func() { w.guest.disks[virt.DiskRoot].at = time.Now() }) },
		"disk replaced": func(w *world) { w.guest.set(func() { w.guest.disks[virt.DiskEphemeral].made++ }) },
		"earlier round": func(w *world) { report(w, cluster.ReplicaBuilding); report(w, cluster.ReplicaCurrent) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t)
				defer w.open()()
				end := w.daemon()
				defer w.writes()()
				w.goOn(5 * time.Second)
				first := w.instance().Replica.Epoch
				defer w.reboot(end, name == "killed", func() { meanwhile(w); w.set(&w.noQuorum, true) })()
				w.goOn(100 * time.Millisecond) // The reconciler finds the quorum before the sender does.
				w.set(&w.noQuorum, false)
				w.goOn(10 * time.Second)
				w.is("after the reboot", cluster.ReplicaCurrent)
				if kept := w.instance().Replica.Epoch == first; kept != (name == "intact") {
					t.Errorf("the replica was kept: %t", kept)
				}
			})
		})
	}
}

// After a cold start, the replica's host takes longer than a replica is usually awaited. The guest
// runs meanwhile, and the same replica then catches up.
func TestSender_AwaitsALateReplicaAfterAColdStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		w.must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t3", Hash: cluster.Hash{3}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
		w.must(&cluster.EnrolNode{Token: "t3", Secret: cluster.Hash{3}, Node: hypervisor("n3", "n3", "192.0.2.3")})
		defer w.open()()
		end := w.daemon()
		defer w.writes()()
		w.goOn(5 * time.Second)
		first, told := w.instance().Replica.Epoch, 0
		defer w.reboot(end, false, func() {
			told = w.guest.toldOf()
			w.set(&w.cut, true)
			w.must(&cluster.BeginTerm{Term: "t1", Leader: here, Cold: true})
		})()
		w.goOn(leastWaited + 10*time.Second)
		w.is("without its host", cluster.ReplicaBuilding)
		if w.guest.toldOf() == told || !w.instance().Replica.Behind {
			t.Errorf("the guest has written %d times, and the replica is %+v", w.guest.toldOf()-told, w.instance().Replica)
		}
		w.must(&cluster.EndColdStartWait{Node: there, Index: w.Local().ColdStart().Index})
		w.goOn(3 * time.Second)
		w.set(&w.cut, false)
		w.goOn(10 * time.Second)
		w.is("with its host", cluster.ReplicaCurrent)
		if w.instance().Replica.Epoch != first {
			t.Error("the replica was rebuilt")
		}
	})
}

// After a cold swap, the replica's name of the disk is removed at any moment. That is no change of the disk.
func TestUnchanged_OutlastsTheRemovalOfAnotherName(t *testing.T) {
	at := time.Unix(1000, 0)
	marks := func(linked bool, written, changed time.Duration) map[virt.DiskID]virt.DiskMark {
		return map[virt.DiskID]virt.DiskMark{virt.DiskRoot: {File: "7", Written: at.Add(written), Changed: at.Add(changed), Linked: linked}}
	}
	linked, alone := fingerprint(marks(true, 0, 0)), fingerprint(marks(false, 0, 0))
	if !unchanged(linked, marks(false, 0, 1)) || !unchanged(alone, marks(false, 0, 0)) {
		t.Error("a file that nobody has written to counts as changed")
	}
	if unchanged(linked, marks(false, 1, 1)) || unchanged(alone, marks(false, 0, 1)) || unchanged(alone, nil) || unchanged("", marks(true, 0, 0)) {
		t.Error("a change is overlooked")
	}
}
