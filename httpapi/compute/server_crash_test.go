package compute_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A crashed HA server shows that it restarts, and its owner can stop it meanwhile.
func TestServers_ACrashedHAServerCanBeStopped(t *testing.T) {
	l := newLab(t)
	id := l.server("demo", "s", object{"metadata": object{cluster.KeyHA: "true"}})
	l.reports(id, cluster.PowerCrashed)
	if got := l.status(id); got != "HARD_REBOOT" {
		t.Errorf("it is %s", got)
	}
	l.act("demo", "2.1", id, object{"os-stop": nil})
	if got := l.instance(id).Wanted; got != cluster.WantOff {
		t.Errorf("it is to be %s", got)
	}
}

// Only servers that are created after the setting reserve the overhead, and quotas do not count it.
func TestServers_OnlyNewOnesReserveTheOverhead(t *testing.T) {
	l := newLab(t)
	size := l.instance(l.server("demo", "old", nil)).Spec.Flavor.MemoryMiB
	settings := l.Local().Settings()
	settings.GuestOverheadMiB = 100
	l.Must(&cluster.PutSettings{Settings: settings})
	in := l.instance(l.server("demo", "new", nil))
	if got := l.Local().Allocated(in.Node).MemoryMiB; got != 2*size+100 || in.Spec.Size().MemoryMiB != size {
		t.Errorf("two servers of %d MiB reserve %d MiB, and quotas count %+v for the new one", size, got, in.Spec.Size())
	}
}
