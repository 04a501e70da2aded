package cluster

import (
	"errors"
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/internal/testenv"
	"pgregory.net/rapid"
)

// shop is a few nodes that do what the state asks of them, each in its own time, with files whose content is a number that guests raise.
type shop struct {
	t       *rapid.T
	s       *state
	index   uint64
	files   map[string]int      // by node and directory
	newest  map[VolumeID]int    // what guests have written
	domains map[InstanceID]*run // that run
	mail    []Op                // what nodes have to say; it comes late, in any order, and twice
	ops     int
}

// run is a guest that runs.
type run struct {
	node       NodeID
	epoch, gen uint64
	disks      map[VolumeID]string
}

func (w *shop) do(op Op) {
	w.index++
	before := w.s.View()
	if _, err := w.s.Apply(w.index, []Command{{Time: Time(w.index) << 20, Op: op}}); err != nil {
		w.t.Fatal(err)
	}
	if err := errors.Join(w.s.View().Verify(), unannounced(before, w.s.View(), op)); err != nil {
		w.t.Fatalf("after %s %+v: %v", op.Kind(), op, err)
	}
}

func (w *shop) say(op Op) { w.mail = append(w.mail, op) }

func at(node NodeID, v *Volume, place uint64) string { return string(node) + "/" + v.FolderAt(place) }

// copied copies a file to where it is to go.
func (w *shop) copied(v *Volume) string {
	to := at(v.File.Next.Node, v, v.File.Next.Place)
	if _, there := w.files[to]; !there {
		w.files[to] = w.files[at(v.File.Node, v, v.File.Place)]
	}
	return to
}

// tend has a node do one thing to the files that it has, or is to have.
func (w *shop) tend(node NodeID) {
	view := w.s.View()
	for v := range view.VolumesOn(node) {
		if v.File.SizeGiB == 0 {
			w.files[at(node, v, v.File.Place)] = w.newest[v.ID]
			w.say(&ReportVolumes{Node: node, Volumes: []VolumeReport{{ID: v.ID, Generation: v.Generation, SizeGiB: v.SizeGiB}}})
		}
	}
	for v := range view.VolumesComing(node) {
		if view.VolumeMayCome(v) {
			w.copied(v)
			w.say(&ReportVolumes{Node: node, Volumes: []VolumeReport{{ID: v.ID, Generation: v.Generation, Came: v.File.Next.Place}}})
		}
	}
	for v := range view.VolumesCopiedTo(node) {
		if place, due := view.VolumeCopyDue(v, node); due {
			w.files[at(node, v, place)] = w.files[at(v.File.Node, v, v.File.Place)]
			w.say(&ReportVolumes{Node: node, Volumes: []VolumeReport{{ID: v.ID, Copied: place, SizeGiB: v.File.SizeGiB}}})
		}
	}
	for r := range view.OrphanedFiles(node) {
		path := string(node) + "/" + r.Folder()
		for id, d := range w.domains {
			if d.disks[r.Volume] == path {
				w.t.Fatalf("%s is removed under %s", path, id)
			}
		}
		delete(w.files, path)
		w.say(&ReportVolumes{Node: node, Cleared: []ClearedPlace{{r.Volume, r.Place}}})
	}
}

// guest has whoever has to do with an instance do the next thing.
func (w *shop) guest(in *Instance) {
	view, d := w.s.View(), w.domains[in.ID]
	for n := range view.Nodes() {
		if g, ok := view.Tombstone(n.ID, in.ID); ok {
			if d != nil && d.node == n.ID && d.epoch <= g.Epoch {
				delete(w.domains, in.ID)
			}
			w.say(&ReportInstances{Node: n.ID, Reports: []InstanceReport{{ID: in.ID, Epoch: g.Epoch, Gone: true}}})
			return
		}
	}
	wanted, hold := in.Desired()
	switch {
	case in.Op != nil && in.Op.Step == StepMigrating:
		w.migrate(view, in, d)
	case hold || in.Op != nil && in.Op.Step == StepPlacing:
	case in.Op != nil && in.Op.Step == StepCopying:
		for v := range view.VolumesOf(in.ID) {
			if view.VolumeLeaves(v, in) {
				w.copied(v)
			}
		}
		w.say(&AdvanceOperation{Node: in.Op.Move.To, ID: in.ID, Operation: in.Op.ID, Step: in.Op.Step, Done: true})
	case wanted == WantOff:
		delete(w.domains, in.ID)
		w.report(in, PowerShutdown)
	default:
		w.plug(view, in, d)
	}
}

func (w *shop) report(in *Instance, p PowerState) {
	w.say(&ReportInstances{Node: in.Node, Reports: []InstanceReport{{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot, Power: p}}})
}

// migrate lets a guest arrive with its volumes, or fail to. It may write there before anybody knows.
func (w *shop) migrate(view *View, in *Instance, d *run) {
	end := &AdvanceOperation{Node: in.Node, ID: in.ID, Operation: in.Op.ID, Step: in.Op.Step}
	switch {
	case d != nil && d.node == in.Op.Move.To:
		end.Done = true
	case d == nil || rapid.IntRange(0, 3).Draw(w.t, "it fails") == 0:
		end.Error = "it failed"
	default:
		next := &run{node: in.Op.Move.To, epoch: in.Op.Move.Epoch, gen: d.gen, disks: map[VolumeID]string{}}
		for id := range d.disks {
			v, _ := view.Volume(id)
			if !view.VolumeLeaves(v, in) {
				w.t.Fatalf("volume %s stays behind: %+v", id, v.File)
			}
			next.disks[id] = w.copied(v)
		}
		w.domains[in.ID] = next
		end.Done = true
	}
	w.say(end)
	if end.Error != "" {
		w.deliver(len(w.mail) - 1) // the guest goes on only when that is certain
	}
}

// plug gives a guest the disks that it is to have, if they are there, and starts it.
func (w *shop) plug(view *View, in *Instance, d *run) {
	next := &run{node: in.Node, epoch: in.Epoch, gen: in.Generation, disks: map[VolumeID]string{}}
	said := &ReportVolumes{Node: in.Node}
	for v, a := range view.VolumesOf(in.ID) {
		r := AttachmentReport{Volume: v.ID, Instance: in.ID, Epoch: in.Epoch, Attached: a.State == Attaching, Detached: a.State == Detaching}
		switch {
		case a.State == Detaching:
		case v.File.Node != in.Node && a.State == Attaching && in.Status.VM != VMBuilding:
			continue
		case v.File.Node != in.Node || v.File.SizeGiB == 0:
			return
		default:
			path := at(in.Node, v, v.File.Place)
			if w.files[path] != w.newest[v.ID] {
				w.t.Fatalf("%s gets volume %s from %s, which holds %d: %d was written", in.ID, v.ID, path, w.files[path], w.newest[v.ID])
			}
			next.disks[v.ID] = path
		}
		said.Attachments = append(said.Attachments, r)
	}
	w.domains[in.ID] = next
	w.say(said)
	w.report(in, PowerRunning)
}

// write has every guest write to all its disks.
func (w *shop) write() {
	owners := map[VolumeID]InstanceID{}
	for id, d := range w.domains {
		for v, path := range d.disks {
			if other, twice := owners[v]; twice || w.files[path] != w.newest[v] {
				w.t.Fatalf("%s writes to %s of volume %s, which holds %d of %d; %q has it, too", id, path, v, w.files[path], w.newest[v], other)
			}
			owners[v] = id
			w.files[path]++
			w.newest[v] = w.files[path]
		}
	}
}

func (w *shop) deliver(i int) {
	op := w.mail[i]
	if rapid.IntRange(0, 4).Draw(w.t, "it comes again") != 0 {
		w.mail = append(w.mail[:i:i], w.mail[i+1:]...)
	}
	w.do(op)
}

// calm lets everybody do and say what is to be done, so that the next thing is asked of a world that has come far.
func (w *shop) calm() {
	for range 3 {
		for in := range w.s.View().Instances() {
			w.guest(in)
		}
		for n := range w.s.View().Nodes() {
			w.tend(n.ID)
		}
		for _, op := range w.mail {
			w.do(op)
		}
		w.mail = nil
	}
}

func (w *shop) ask() Op {
	id, v := pick(w.t, "instance", InstanceID("a"), "b"), pick(w.t, "volume", VolumeID("v"), "w")
	in, _ := w.s.View().Instance(id)
	node := pick(w.t, "node", first, NodeID("n2"), "n3")
	if in.Op != nil && in.Op.Step == StepPlacing {
		return &PlaceMove{ID: id, Operation: in.Op.ID, Node: node}
	}
	if in.Op != nil && in.Op.Step == StepWaiting {
		n, _ := w.s.View().Node(in.Node) // A revert from a node that is confirmed dead returns to the older files.
		return &EndMove{ID: id, Revert: rapid.Bool().Draw(w.t, "revert") && !n.Dead()}
	}
	w.ops++
	switch rapid.IntRange(0, 8).Draw(w.t, "what") {
	case 6, 7:
		return &CopyVolume{ID: v, Node: node}
	case 8:
		return &SetNodeService{ID: node, Service: ServiceState{ForcedDown: rapid.Bool().Draw(w.t, "it is down")}}
	case 0:
		return &MoveVolume{ID: v, Node: node}
	case 1:
		return &DetachVolume{Volume: v, Instance: id}
	case 2, 3:
		return &AttachVolume{Volume: v, Attachment: Attachment{ID: AttachmentID(fmt.Sprint("at-", w.ops)), Instance: id}}
	}
	return &BeginMove{ID: id, Operation: OperationID(fmt.Sprint("o-", w.ops)), What: pick(w.t, "move", OpMigrate, OpLive)}
}

// Volumes are attached, detached, copied and sent about, and the instances that have them move cold and live, back and forth, while everything that nodes say comes late, out
// of order and twice. A guest never gets anything but what was written last, and no file goes that a guest has.
func TestVolumes_AGuestAlwaysHasWhatWasWrittenLast(t *testing.T) {
	testenv.NotWithRace(t)
	for range 5 { // a file that is copied while its guest runs on at the other end takes some 300 histories to be found
		rapid.Check(t, keepShop)
	}
}

func keepShop(t *rapid.T) {
	w := &shop{t: t, s: newState(), files: map[string]int{}, newest: map[VolumeID]int{}, domains: map[InstanceID]*run{}}
	for _, op := range foundation() {
		w.do(op)
	}
	w.do(&PutJoinToken{Token: JoinToken{ID: "t", Hash: Hash{9}, Uses: 2, Expires: 1 << 62}})
	w.do(&EnrolNode{Token: "t", Secret: Hash{9}, Node: someNode("n2", "192.0.2.2")})
	w.do(&EnrolNode{Token: "t", Secret: Hash{9}, Node: someNode("n3", "192.0.2.3")})
	copied := someVolume("w")
	copied.Volume.Metadata = map[string]string{KeyReplicas: "2"}
	for _, op := range []Op{create("a", first), create("b", "n2"), someVolume("v"), copied} {
		w.do(op)
	}
	for range 120 {
		switch rapid.IntRange(0, 11).Draw(t, "next") {
		case 0, 1:
			w.do(w.ask())
		case 2, 3:
			w.write()
		case 4, 5:
			w.tend(pick(t, "node", first, NodeID("n2"), "n3"))
		case 6, 7:
			in, _ := w.s.View().Instance(pick(t, "instance", InstanceID("a"), "b"))
			w.guest(in)
		case 8:
			w.calm()
		default:
			if len(w.mail) > 0 {
				w.deliver(rapid.IntRange(0, len(w.mail)-1).Draw(t, "mail"))
			}
		}
	}
}
