package reconcile

import (
	"cmp"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

const (
	shutdownGrace = 60 * time.Second // Nova's shutdown_timeout: then the power is cut

	// pressEvery is how often the power button is pressed, as Nova's shutdown_retry_interval. A guest
	// that is still booting does not notice it.
	pressEvery = 10 * time.Second
)

// presses is what the loop remembers of a guest's power button.
type presses struct {
	asked   time.Time // when the guest was asked to shut down
	pressAt time.Time // when it is asked again; zero: the reason for asking it has passed
	unheard time.Time // since when it cannot be asked, although the hypervisor answers
}

// grace is how long an instance may take to shut down: what it says, or else this node.
func (l *Loop) grace(in *cluster.Instance) time.Duration {
	return in.ShutdownTimeout(cmp.Or(l.Grace, shutdownGrace))
}

// politely asks the guest to shut down first, and cuts the power when it had its time. A guest whose QEMU hangs cannot even be asked, and has that time, too.
func (l *Loop) politely(in *cluster.Instance, m *memory, now time.Time) virt.StopMode {
	grace := l.grace(in)
	switch {
	case grace == 0,
		m.shuttingDown() && now.Sub(m.asked) >= grace,
		!m.shuttingDown() && !m.unheard.IsZero() && now.Sub(m.unheard) >= max(grace, shutdownGrace): // several listings have failed by then if it is the hypervisor that hangs
		return virt.Destroy
	}
	return virt.Shutdown
}

// shutsDownFirst reports whether a running guest is asked to shut down before it is replaced by
// another boot. A hard reboot, an unrescue and a delete cut the power at once, as in Nova.
func shutsDownFirst(in *cluster.Instance) bool {
	switch in.Status.Task {
	case cluster.TaskRebooting, cluster.TaskRescuing:
		return true
	case cluster.TaskRebuilding:
		return in.Op == nil && in.Mode.SkipShutdown != in.Epoch // neither an evacuation nor a whole rollback
	}
	return false
}

// shutDownBeforeRebuild presses the power button in place of removing the domain of an instance that
// is rebuilt, until the guest is off or has had its time. Its volumes outlast the rebuild.
func (l *Loop) shutDownBeforeRebuild(in *cluster.Instance, actions []virt.Action) []virt.Action {
	first := actions[0]
	if first.Kind != virt.ActionRemove || first.Observed != virt.PowerRunning || in == nil || in.Node != l.Node ||
		!shutsDownFirst(in) || l.politely(in, l.remember(in.ID), time.Now()) != virt.Shutdown {
		return actions
	}
	first.Kind, first.Stop, first.Why = virt.ActionStop, virt.Shutdown, "it is being rebuilt"
	return []virt.Action{first}
}

// shuttingDown reports whether the guest was asked to shut down for the present operation.
func (m *memory) shuttingDown() bool { return !m.asked.IsZero() && !m.pressAt.IsZero() }

// nextShutdownStep returns when the power button is pressed again, or else the power is cut.
func (l *Loop) nextShutdownStep(in *cluster.Instance, m *memory, now time.Time) time.Time {
	end := m.asked.Add(l.grace(in))
	if m.pressAt.After(now) && m.pressAt.Before(end) {
		return m.pressAt
	}
	return end
}

// press notes whether the guest heard that it is to shut down. A repeated press that fails is no
// failure of the instance: the power is cut in time anyway.
func (m *memory) press(o *outcome, now time.Time) {
	switch {
	case o.stopFailed:
		m.asked, m.pressAt = time.Time{}, time.Time{}
	case m.shuttingDown() && (o.asked || o.unheard):
		m.pressAt, o.err = now.Add(pressEvery), nil
	case o.asked:
		m.asked, m.pressAt = now, now.Add(pressEvery)
	}
	switch {
	case o.err == nil:
		m.unheard = time.Time{}
	case o.unheard && m.unheard.IsZero():
		m.unheard = now
	}
}

// mayObey tells whether a guest may yet go off that was asked to for the sake of something that is over. It is started then: it did not
// go by itself.
func (l *Loop) mayObey(in *cluster.Instance, m *memory, now time.Time) bool {
	if now.Sub(m.asked) >= 2*l.grace(in) {
		m.asked = time.Time{}
	}
	return !m.asked.IsZero()
}
