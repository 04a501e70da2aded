package cluster

import (
	"testing"
	"time"
)

// Each crash in a row waits longer. The sixth ends in error, and a hard reboot begins a new count.
func TestCrash_IsRestartedUpToALimit(t *testing.T) {
	w := haven(t)
	for _, seconds := range []time.Duration{0, 5, 10, 20, 40} {
		w.says("a", PowerCrashed)
		if in := w.is("crashed", "a", first, VMActive, TaskRebootHard, ""); in.Crashes.Delay() != seconds*time.Second {
			t.Fatalf("it waits %v, want %d s", in.Crashes.Delay(), seconds)
		}
		w.says("a", PowerCrashed) // The same crash counts once.
		w.says("a", PowerRunning)
	}
	w.says("a", PowerCrashed)
	w.says("a", PowerCrashed)
	w.is("after the limit", "a", first, VMError, TaskNone, "")
	w.do(&SetPower{ID: "a", Wanted: WantOn, Reboot: RebootHard})
	w.says("a", PowerRunning)
	w.says("a", PowerCrashed)
	w.is("after a reboot", "a", first, VMActive, TaskRebootHard, "")
}

// Only a crash of an HA guest is restarted, and only when all nodes apply that in the same way.
func TestCrash_OtherGuestsStayOff(t *testing.T) {
	w := haven(t)
	w.active("b")
	w.says("b", PowerCrashed)
	w.is("without HA", "b", first, VMStopped, TaskNone, "")
	w.says("a", PowerShutdown)
	w.is("powered off", "a", first, VMStopped, TaskNone, "")

	w = haven(t)
	w.knows("n2", commandSet16-1)
	w.says("a", PowerCrashed)
	w.is("with an older node", "a", first, VMStopped, TaskNone, "")
}

// An instance leaves a node that has lost its storage only for one that has it, and starts there only
// when its old guest is gone.
func TestFailOverInstance_NeedsADestinationAndWaitsForTheOldGuest(t *testing.T) {
	w := haven(t)
	op := &FailOverInstance{ID: "a", Epoch: w.instance("a").Epoch, Node: "n2"}
	w.refuse(op, Stale, "changed")
	w.editNode(first, func(n *Node) { n.Host.Traits = nil })
	w.editNode("n2", func(n *Node) { n.Host.Traits = nil })
	w.refuse(op, Conflict, "shared volumes")
	w.is("lost everywhere", "a", first, VMActive, TaskNone, "")
	w.editNode("n2", func(n *Node) { n.Host.Traits = []string{TraitSharedVolumes} })
	w.do(op)
	if _, hold := w.instance("a").Desired(); !hold {
		t.Fatal("it may start while its old guest runs")
	}
	w.refuse(&StopAwaiting{Node: first}, Conflict, "No operator has confirmed")
	w.refuse(&ReportGuestKilled{Node: "n2", ID: "a", Operation: w.instance("a").Op.ID}, Stale, "changed")
	w.do(&ReportGuestKilled{Node: first, ID: "a", Operation: w.instance("a").Op.ID})
	if _, hold := w.instance("a").Desired(); hold {
		t.Fatal("it still waits")
	}
	w.says("a", PowerRunning)
	w.is("failed over", "a", "n2", VMActive, TaskNone, "")
}
