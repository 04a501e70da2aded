package cluster

import (
	"bytes"
	"errors"
	"testing"

	"pgregory.net/rapid"

	"github.com/kilonova/kilonova/internal/testenv"
)

func drawNewDiskMove(t *rapid.T, v *View) Op {
	o := &MoveDisks{ID: freshID(v, "m"), Pool: pick(t, "pool", "ssd", "fast", "local"), AllowNoHA: true, Admin: rapid.Bool().Draw(t, "admin")}
	if vol, ok := pickFrom(t, "volume", v.Volumes()); ok && rapid.Bool().Draw(t, "one volume") {
		o.Disks = []string{string(vol.ID)}
	} else {
		o.Instance = pick[InstanceID](t, "server", "a", "b")
	}
	return o
}

// drawDiskMoveWork takes the next step of a node that succeeds.
func drawDiskMoveWork(t *rapid.T, v *View) Op {
	m, ok := pickWhere(t, "move", v.DiskMoves(), (*DiskMove).running)
	if !ok {
		return drawNewDiskMove(t, v)
	}
	o := &ReportDiskMove{ID: m.ID, Node: m.Run.Node, State: DiskMoveDone}
	if m.Run.Live && m.State == DiskMoveCopying {
		o.State = DiskMoveSwitching
	}
	return o
}

// drawStrayDiskMoveOp draws a failure, a late or repeated report, a cancellation or a drain.
func drawStrayDiskMoveOp(t *rapid.T, v *View) Op {
	m, ok := pickFrom(t, "move", v.DiskMoves())
	if !ok {
		return drawNewDiskMove(t, v)
	}
	state := pick(t, "state", DiskMoveDone, DiskMoveFailed, DiskMoveSwitching, DiskMoveCopying)
	return pick[Op](t, "op", &ReportDiskMove{ID: m.ID, Node: m.Run.Node, State: state}, &ReportDiskMove{ID: m.ID, Node: drawNode(t), State: state},
		&CancelDiskMove{ID: m.ID}, &ReportDiskMove{ID: m.ID, Node: m.Run.Node, Cleaned: true},
		&DrainPool{PoolDrain{ID: "d", Pool: "ssd", Node: drawNode(t)}}, &EndPoolDrain{ID: "d"})
}

// checkDiskMoveStep checks what one command did to the moves. Only the target of a move whose node
// says so is sure to have every write, and the source is sure to have them until then.
func checkDiskMoveStep(t *rapid.T, before, after *View, op Op) {
	for was := range before.DiskMoves() {
		m, ok := after.DiskMove(was.ID)
		if !ok {
			continue
		}
		r, _ := op.(*ReportDiskMove)
		byNode := r != nil && r.ID == m.ID && r.Node == m.Run.Node
		v, exists := after.Volume(m.Volume)
		atTarget := exists && v.Backend() == m.Backend() && v.File.Place == m.Run.Place
		in, runs := after.Instance(m.Instance)
		runs = runs && in.Node == m.Run.Node && in.Epoch == m.Run.Epoch && !in.GivenUp()
		switch {
		case !was.Pending() && (m.Pending() || m.Switched() != was.Switched()):
			t.Fatalf("the outcome of %+v changed to %s", was, m.State)
		case !was.running():
		case atTarget != m.Switched():
			t.Fatalf("the move is %s, and its volume is %+v", m.State, v)
		case m.Switched() && (!byNode || r.State != DiskMoveDone || was.Run.Live != (was.State == DiskMoveSwitching)):
			t.Fatalf("%+v switched without its node", was)
		case was.State == DiskMoveSwitching && m.State != was.State && !byNode && runs:
			t.Fatalf("the switch ended behind its node's back: %s", m.Fault)
		case m.running() && !m.Run.Live && (runs && in.MayWrite() || m.Instance == "" && len(v.Attachments) > 0):
			t.Fatalf("a guest may write behind the plain copy of %+v", m)
		case m.running() && m.Run.Live && !runs:
			t.Fatalf("the guest has left the mirror of %+v", m)
		}
	}
}

// Disks move between a directory pool, the default pool and Ceph, among all other commands.
func TestDiskMoves_TheStateNamesThePlaceWithEveryWrite(t *testing.T) {
	testenv.NotWithRace(t)
	w := withServices(t)
	w.sizedPool("ssd", 30, "", first, "n2", "n3")
	w.do(&UpdateInstance{ID: "a", Metadata: &map[string]string{KeyHA: "true", KeyReplicas: "2"}})
	w.mirrored("n3")
	w.takeServerSnapshot("a", "s")
	var start bytes.Buffer
	must(w.s.View().WriteTo(&start))
	steps := 12
	if testenv.Long {
		steps = 80
	}
	draws := []func(*rapid.T, *View) Op{
		drawDiskMoveWork, drawDisturbance, drawNewDiskMove, drawGuestReport, drawDiskMoveWork, drawStrayDiskMoveOp,
		func(t *rapid.T, v *View) Op { return drawServiceCommand(t, v).Op },
	}
	rapid.Check(t, func(t *rapid.T) {
		s := must(readState(bytes.NewReader(start.Bytes())))
		for range steps {
			before := s.View()
			op := draws[spread(t, before, len(draws))](t, before)
			if op == nil {
				continue
			}
			results := must(s.Apply(before.Index()+1, []Command{{Time: before.Time() + 1e9, Op: op}}))
			t.Logf("%s %+v: %v", op.Kind(), op, results[0].Err)
			if err := errors.Join(s.View().Verify(), unannounced(before, s.View(), op)); err != nil {
				t.Fatal(err)
			}
			checkDiskMoveStep(t, before, s.View(), op)
		}
	})
}
