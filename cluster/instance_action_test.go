package cluster

import (
	"strings"
	"testing"
)

// A server is locked and unlocked while it is resized. Both are told among its actions, without steps, as Nova has it, and the resize
// goes on and ends as if nothing had been.
func TestLock_IsAnActionAndDisturbsNone(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpResize, Flavor: larger()})
	locked, open := "owner", ""
	by := By{Request: "req-lock", User: root, Project: home}
	w.do(&UpdateInstance{ID: "a", Locked: &locked, By: &by})
	w.do(&PlaceMove{ID: "a", Operation: "o1", Node: "n2"})
	w.says("a", PowerShutdown)
	w.do(&UpdateInstance{ID: "a", Locked: &open, By: &by})
	w.advance("a", AdvanceOperation{Done: true})
	w.says("a", PowerRunning)
	const want = "create: compute__do_build_and_run_instance=Success\n" +
		"resize: compute_prep_resize=Success compute_finish_resize=Success\nlock:\nunlock:\n"
	if got := w.actions("a"); got != want {
		t.Errorf("the actions are\n%swant\n%s", got, want)
	}
	if a := last(w.s.View().Actions("a")); a.Request != by.Request || a.User != root || a.Project != home || a.Message != "" {
		t.Errorf("the last one is %+v", a)
	}
}

// A volume grows while its server is on its way to another node. Both are told of, and neither ends the other.
func TestExtendVolume_LeavesTheMoveOfItsServerUnderWay(t *testing.T) {
	w := places(t)
	w.goes(OpMigrate)
	w.do(&ExtendVolume{ID: "v", SizeGiB: 2, InUse: true})
	w.steps(AdvanceOperation{Done: true})
	kinds := map[string]string{}
	for a := range w.s.View().Actions("a") {
		kinds[a.Kind] = a.Message
	}
	if message, told := kinds[actionExtendVolume]; !told || message != "" || kinds["migrate"] != "" {
		t.Errorf("the actions and their errors are %v", kinds)
	}
}

// A server's volume is to grow, and before it has the server is rebooted. Each has an end of its own.
func TestExtendVolume_EndsWhenTheFileHasGrown(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(someVolume("v"))
	w.do(attach("v", "a"))
	w.made("v")
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	before := w.actions("a")
	w.do(&ExtendVolume{ID: "v", SizeGiB: 9, InUse: true})
	w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: "HARD"})
	w.says("a", PowerRunning)
	if got, want := w.actions("a"), before+"extend_volume: compute_extend_volume=\nreboot: compute_reboot_instance=Success\n"; got != want {
		t.Errorf("while the file is as large as before:\n%swant\n%s", got, want)
	}
	w.do(&ReportVolumes{Node: first, Volumes: []VolumeReport{{ID: "v", Generation: w.volume("v").Generation, SizeGiB: 9}}})
	if got, want := w.actions("a"), before+"extend_volume: compute_extend_volume=Success\nreboot: compute_reboot_instance=Success\n"; got != want {
		t.Errorf("afterwards:\n%swant\n%s", got, want)
	}
}

// A volume is taken from a server and another one given to it; meanwhile the server is rebooted, and its node says so first. Each of the
// three is over when it is done, and no sooner.
func TestVolumeActions_EndWhenTheGuestHasDoneIt(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	for _, v := range []string{"old", "new"} {
		w.do(someVolume(v))
	}
	w.do(attach("old", "a"))
	w.made("old")
	w.guestSays("old", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&DetachVolume{Volume: "old", Instance: "a"})
	w.do(attach("new", "a"))
	w.made("new")
	w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: "HARD"})
	w.says("a", PowerRunning)
	const before = "create: compute__do_build_and_run_instance=Success\nattach_volume: compute_attach_volume=Success\n"
	if got, want := w.actions("a"), before+"detach_volume: compute_detach_volume=\nattach_volume: compute_attach_volume=\n"+
		"reboot: compute_reboot_instance=Success\n"; got != want {
		t.Errorf("while the guest has the one and has not got the other:\n%swant\n%s", got, want)
	}
	w.guestSays("new", "a", func(r *AttachmentReport) { r.Error = "no slot" })
	w.guestSays("new", "a", func(r *AttachmentReport) { r.Detached = true })
	w.guestSays("old", "a", func(r *AttachmentReport) { r.Detached = true })
	if got, want := w.actions("a"), before+"detach_volume: compute_detach_volume=Success\nattach_volume: compute_attach_volume=Error\n"+
		"reboot: compute_reboot_instance=Success\n"; got != want {
		t.Errorf("afterwards:\n%swant\n%s", got, want)
	}
}

// A volume is taken off before the guest has got it. That it was to come has failed, and what is said of it later is about its going.
func TestVolumeActions_ADetachEndsTheAttachBeforeIt(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(someVolume("v"))
	w.do(attach("v", "a"))
	w.made("v")
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Detached = true })
	if got, want := w.actions("a"), "create: compute__do_build_and_run_instance=Success\nattach_volume: compute_attach_volume=Error\n"+
		"detach_volume: compute_detach_volume=Success\n"; got != want {
		t.Errorf("the actions are\n%swant\n%s", got, want)
	}
}

// A volume is taken from a server a moment after its move to another node began. The record of the move stays open until it is there.
func TestDetachVolume_LeavesTheMoveOfItsServerUnderWay(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.do(someVolume("v"))
	w.do(attach("v", "a"))
	w.made("v")
	w.guestSays("v", "a", func(r *AttachmentReport) { r.Attached = true })
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
	before := w.actions("a")
	w.do(&DetachVolume{Volume: "v", Instance: "a"})
	if got, want := w.actions("a"), before+"detach_volume: compute_detach_volume=\n"; got != want {
		t.Errorf("the actions are\n%swant\n%s", got, want)
	}
}

// A server is deleted while it is getting a volume. Nothing of it is under way when it is gone.
func TestDelete_EndsWhatVolumesWereAbout(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(someVolume("v"))
	w.do(attach("v", "a"))
	w.made("v")
	w.do(&DeleteInstance{ID: "a"})
	w.do(&ForgetInstance{ID: "a"})
	if got, want := w.actions("a"), "create: compute__do_build_and_run_instance=Success\nattach_volume: compute_attach_volume=Error\n"+
		"delete: compute_terminate_instance=Success\n"; got != want {
		t.Errorf("the actions are\n%swant\n%s", got, want)
	}
}

// cards tells what is recorded of an instance after its creation.
func (w *testCluster) cards() string {
	_, after, _ := strings.Cut(w.actions("a"), "\n")
	return after
}

// A running server gets a card, and loses it again. Each is over when the guest has done it, or has refused, and then it says why.
func TestCardActions_EndWhenTheGuestHasDoneIt(t *testing.T) {
	const attach, detach = "attach_interface: compute_attach_interface=", "detach_interface: compute_detach_interface="
	w := newTestCluster(t)
	w.active("a")
	add := func(id string) { w.do(&AttachPort{ID: "a", By: operator, Port: NewPort{New: somePort(id, id)}}) }
	mac := func(id PortID) string { p, _ := w.s.View().Port(id); return p.MAC }
	add("p")
	if got, want := w.cards(), attach+"\n"; got != want {
		t.Errorf("before the guest has the card:\n%swant\n%s", got, want)
	}
	in := w.instance("a")
	if r := (InstanceReport{ID: "a", Generation: in.Generation, Epoch: in.Epoch, Power: PowerRunning, Boot: in.Status.Boot}); !ReportChanges(in, r) {
		t.Error("its node does not say that the guest has it")
	}
	w.says("a", PowerRunning)
	if got, want := w.cards(), attach+"Success\n"; got != want {
		t.Errorf("when the guest has it:\n%swant\n%s", got, want)
	}
	add("q")
	w.do(&DetachPort{ID: "a", Port: "q", Card: mac("q"), Refused: "no slot is free"})
	if in := w.instance("a"); len(in.Ports) != 2 {
		t.Errorf("it has the ports %v", in.Ports)
	}
	if a := last(w.s.View().Actions("a")); a.Kind != "attach_interface" || a.Events[0].Result != resultError || a.Events[0].Details != "no slot is free" {
		t.Errorf("a card that the guest refuses: %+v", a)
	}
	gone := mac("p")
	w.do(&DetachPort{ID: "a", By: operator, Port: "p"})
	w.do(&DetachPort{ID: "a", Card: gone, Refused: "the guest does not let go"})
	w.says("a", PowerRunning)
	if got, want := w.cards(), attach+"Success\n"+attach+"Error\n"+detach+"Error\n"; got != want {
		t.Errorf("in the end:\n%swant\n%s", got, want)
	}
}

// A server is put in error before its guest has got a card, and nobody looks after it any more: the card did not come.
func TestCardActions_EndWithAServerInError(t *testing.T) {
	w := newTestCluster(t)
	w.active("a")
	w.do(&AttachPort{ID: "a", By: operator, Port: NewPort{New: somePort("p", "p")}})
	w.do(&ResetInstance{ID: "a", By: operator, State: VMError})
	if got, want := w.cards(), "attach_interface: compute_attach_interface=Error\nresetState:\n"; got != want {
		t.Errorf("the actions are\n%swant\n%s", got, want)
	}
}

// An administrator resets a server's state and hurries and aborts its migration, and its owner deletes it softly. All stand among its actions, under
// Nova's names. While a node of an earlier build takes part, the records are as that makes them.
func TestActions_OfAdministratorsAreRecorded(t *testing.T) {
	w := newTestCluster(t)
	w.enrol("n2", "192.0.2.2")
	w.active("a")
	w.do(&ResetInstance{ID: "a", By: operator, State: VMActive})
	w.do(&BeginMove{ID: "a", By: operator, Operation: "o1", What: OpLive})
	w.do(&SignalMove{ID: "a", By: operator, Operation: "o1", Signal: SignalForce})
	w.do(&SignalMove{ID: "a", By: operator, Operation: "o1", Signal: SignalAbort})
	w.do(&DeleteInstance{ID: "a", Reclaim: 1 << 60})
	want := "resetState:\nlive-migration: conductor_live_migrate_instance=Error\nlive_migration_force_complete:\nlive_migration_cancel:\ndelete: compute_soft_delete_instance=\n"
	if got := w.cards(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
