package bmcfence

import (
	"time"

	"github.com/kilonova/kilonova/cluster"
)

// bootTime is how long a host that an administrator powered on is left alone.
const bootTime = 15 * time.Minute

// suspended reports whether hosts are expected to be silent, so that none is fenced.
func suspended(view *cluster.View) bool {
	for n := range view.Nodes() {
		if n.Roll.Active() && n.Roll.Fault == "" && !n.Roll.Paused || view.FailoverHeld(n.ID) {
			return true
		}
	}
	return view.FailoverPaused()
}

// missedRenewal reports whether a node has been silent for longer than it waits between two renewals.
func missedRenewal(view *cluster.View, silence time.Duration) bool {
	l := view.Settings().Lease
	return silence > max(time.Second, min(l.Stop/4, l.Short().Stop*3/5))
}

// mayConfirm reports whether the reading "off" should confirm a node as dead.
func mayConfirm(view *cluster.View, b *cluster.BMC, silence time.Duration) bool {
	n, ok := view.Node(b.Node)
	return ok && !n.Roll.Active() && view.BMCMayConfirm(b.Node) && missedRenewal(view, silence) && !suspended(view)
}

// mayPowerOff reports whether a host's power should be cut.
func mayPowerOff(view *cluster.View, b *cluster.BMC, silence time.Duration, now time.Time) bool {
	n, _ := view.Node(b.Node)
	if !mayConfirm(view, b, silence) || n.Lost == nil || n.Dead() || silence < b.Delay || cluster.At(now) < b.PoweredOn.Add(bootTime) {
		return false
	}
	return b.PowerOff == cluster.BMCPowerOffAlways || b.PowerOff == cluster.BMCPowerOffNeeded && view.NeedsPowerOff(n)
}

// readEvery returns the pause between two readings of a silent host's BMC, which grows with the silence.
func readEvery(last cluster.BMCReading, silence time.Duration) time.Duration {
	if last.Status == cluster.BMCDenied {
		return recheckEvery
	}
	return min(max(time.Second, silence/10), time.Minute)
}
