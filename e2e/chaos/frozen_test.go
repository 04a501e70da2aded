package chaos

import (
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/node/lease"
	"github.com/kilonova/kilonova/virt"
)

var (
	oldQEMU      = lab.QEMU{Host: "n1", UUID: "i", PID: 1}
	frozenQEMU   = lab.QEMU{Host: "n1", UUID: "i", PID: 1, Frozen: true}
	newQEMU      = lab.QEMU{Host: "n2", UUID: "i", PID: 2}
	incomingQEMU = lab.QEMU{Host: "n2", UUID: "i", PID: 2, Incoming: true}
)

// A QEMU is frozen. It may resume, unless another host has booted its instance meanwhile.
func TestTakeovers_FindAWrongResumeAndABrokenPromise(t *testing.T) {
	frozenTarget := incomingQEMU
	frozenTarget.Frozen = true
	for name, c := range map[string]struct {
		lists      [][]lab.QEMU
		violations int
	}{
		"it resumes":                      {[][]lab.QEMU{{frozenQEMU}, {oldQEMU}}, 0},
		"it is taken over":                {[][]lab.QEMU{{frozenQEMU, newQEMU}, {newQEMU}}, 0},
		"a migration's source resumes":    {[][]lab.QEMU{{frozenQEMU, incomingQEMU}, {oldQEMU, incomingQEMU}}, 0},
		"a migration's target resumes":    {[][]lab.QEMU{{oldQEMU, frozenTarget}, {incomingQEMU}}, 0},
		"it resumes beside its successor": {[][]lab.QEMU{{frozenQEMU, newQEMU}, {oldQEMU, newQEMU}}, 2},
		"it resumes after its successor":  {[][]lab.QEMU{{frozenQEMU, newQEMU}, {frozenQEMU}, {oldQEMU}}, 1},
		"it is frozen too late":           {[][]lab.QEMU{{oldQEMU, newQEMU}, {frozenQEMU, newQEMU}}, 1},
	} {
		var seen takeovers
		got := seen.observe([]lab.QEMU{oldQEMU})
		for _, all := range c.lists {
			got = append(append(got, seen.observe(all)...), doubled(all)...)
		}
		if len(got) != c.violations {
			t.Errorf("%s: %q", name, got)
		}
	}
}

// After a cut of all links, only the same QEMU, frozen and then running, is accepted.
func TestCheckOutlasted_FindsAReboot(t *testing.T) {
	if err := checkOutlasted(oldQEMU, []lab.QEMU{frozenQEMU}, []lab.QEMU{oldQEMU}); err != nil {
		t.Error(err)
	}
	for name, c := range map[string][2][]lab.QEMU{
		"it ran without a lease": {nil, {oldQEMU}},
		"it was rebooted":        {{frozenQEMU}, {newQEMU}},
		"it stays frozen":        {{frozenQEMU}, nil},
	} {
		if checkOutlasted(oldQEMU, c[0], c[1]) == nil {
			t.Errorf("%s, and that is not found", name)
		}
	}
}

// One of two simulated guests is still frozen after the last fault.
func TestLeftFrozen_FindsAGuestThatNeverResumes(t *testing.T) {
	if got := leftFrozen(map[string]map[string]*audit.Held{"n1": {"a": {}, "b": {Frozen: true}}}); len(got) != 1 {
		t.Errorf("found %q", got)
	}
}

// A simulated guest's long lease ends at 12 s, and another host runs the instance for two seconds.
// The stand-in for the watchdog excuses that only while the deadline in the lease file has passed.
func TestEnforce_GoesByDeadlines(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		deadline, takeover, resume time.Duration
		powerOff                   bool
		violations                 int
	}{
		"it is frozen first":               {5 * s, 7 * s, 30 * s, false, 0},
		"the takeover is too early":        {5 * s, 4 * s, 30 * s, false, 1},
		"it resumes after the takeover":    {5 * s, 7 * s, 8 * s, false, 1},
		"a promise is broken":              {25 * s, 20 * s, 30 * s, false, 1},
		"it also ends with the long lease": {25 * s, 20 * s, 30 * s, true, 0},
	} {
		history, boot := audit.NewRunHistory(), time.Now()
		take := func(host string, power virt.Power, b audit.Boot) {
			history.Take(host, audit.Entry{ID: "i", Record: &audit.Held{Power: power, Boots: []audit.Boot{b}}})
		}
		take("n1", virt.PowerRunning, audit.Boot{On: boot, Since: boot})
		take("n2", virt.PowerRunning, audit.Boot{On: boot.Add(c.takeover), Since: boot.Add(c.takeover)})
		take("n2", virt.PowerOff, audit.Boot{On: boot.Add(c.takeover), Ran: 2 * s})
		p := &peer{Node: &cloud.Node{Host: &lab.Host{Name: "n1"}}, cluster: &testCluster{runHistory: history}}
		for now := s; now < c.resume; now += s {
			p.enforce(lease.Notice{Until: 12 * s, Instances: []cluster.InstanceID{"i"},
				Deadlines: []lease.Deadline{{ID: "i", Until: c.deadline, PowerOff: c.powerOff}}}, boot, now)
		}
		p.enforce(lease.Notice{Until: time.Hour}, boot, c.resume)
		if got := history.Twice(); len(got) != c.violations {
			t.Errorf("%s: %q", name, got)
		}
	}
}
