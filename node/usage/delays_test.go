package usage

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// One of two vCPUs waits, and then runs into its quota. One small disk is at its limit beside a busy one.
func TestMeter_FindsWaitsAndLimits(t *testing.T) {
	var m meter
	for i, step := range []struct {
		run         int64
		ran, waited time.Duration // of the first vCPU, in seconds
		writes      uint64        // of the limited disk
		sent        uint64
		want        string // the wait, and whether the vCPUs, disks and NICs were throttled
	}{
		{1, 100, 100, 0, 0, "NaN NaN NaN NaN"},
		{1, 101, 108, 100, 100, "0.4 0 0 0"},
		{1, 106, 113, 600, 100, "0.25 1 1 0"},
		{1, 106, 113, 600, 9600, "0 0 0 1"},
		{2, 900, 900, 9000, 99999, "NaN NaN NaN NaN"},
	} {
		s := m.read(virt.Usage{
			Run: step.run, CPUs: 2, CPULimit: 0.5,
			VCPUs: []virt.VCPUUsage{{Thread: 1, Ran: step.ran * time.Second, Waited: step.waited * time.Second}, {Thread: 2}},
			Disks: []virt.DeviceUsage{
				{Name: "a", Writes: virt.Requests{Count: step.writes}, Limit: cluster.DiskTuning{TotalOps: 50}},
				{Name: "b", Writes: virt.Requests{Count: uint64(i) * 1e6}},
			},
			NICs: []virt.DeviceUsage{{Out: step.sent, Limit: cluster.DiskTuning{WriteBytes: 1000}}},
		}, epoch.Add(time.Duration(i)*10*time.Second))
		if got := fmt.Sprint(s[cpuWait], s[cpuThrottled], s[diskThrottled], s[networkThrottled]); got != step.want {
			t.Errorf("reading %d: got %s, want %s", i, got, step.want)
		}
	}
}

type agentFunc func(cluster.InstanceID) ([]virt.FileSystem, error)

func (f agentFunc) FileSystems(_ context.Context, id cluster.InstanceID) ([]virt.FileSystem, error) {
	return f(id)
}

// An agent that has failed once is not asked with the others, and an old answer is not shown as current.
func TestAgents_OneThatHangsCostsOnlyItsOwnFigures(t *testing.T) {
	f := newFixture(t)
	release, hangs := make(chan struct{}), false
	f.here.cfg.Agents = agentFunc(func(id cluster.InstanceID) ([]virt.FileSystem, error) {
		if id == "vm" {
			return []virt.FileSystem{{MountPoint: "/", UsedBytes: 1, SizeBytes: 2}}, nil
		} else if hangs {
			<-release
		}
		return nil, errors.New("no answer")
	})
	f.here.agents = map[cluster.InstanceID]*agent{"vm": {}}
	for i := range 2 * promptCalls {
		f.here.agents[cluster.InstanceID(fmt.Sprint(i))] = &agent{}
	}
	f.here.askAgents(t.Context(), false)
	f.clock, hangs = f.clock.Add(maxAgentAge+time.Second), true
	if all := f.here.fileSystems("vm"); all != nil {
		t.Errorf("the old answer %v is current", all)
	}
	timeout := time.AfterFunc(10*time.Second, func() { close(release) })
	f.here.askAgents(t.Context(), false)
	if !timeout.Stop() || len(f.here.fileSystems("vm")) != 1 {
		t.Errorf("the prompt agent waited for the others, or has %v", f.here.fileSystems("vm"))
	}
}
