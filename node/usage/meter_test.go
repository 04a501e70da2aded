package usage

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/kilonova/kilonova/virt"
)

// A guest is read every ten seconds while its devices come and go and it is restarted.
func TestMeter_ResetsGiveNoSpikes(t *testing.T) {
	disk := func(name string, in uint64) virt.DeviceUsage {
		return virt.DeviceUsage{Name: name, In: in, Out: 2 * in}
	}
	reading := func(run int64, cpu time.Duration, disks ...virt.DeviceUsage) virt.Usage {
		return virt.Usage{Run: run, CPUs: 2, CPUTime: cpu * time.Second, Disks: disks, DisksUnknown: disks == nil}
	}
	partial := func(cpu time.Duration) virt.Usage {
		u := reading(2, cpu)
		u.Partial = true
		return u
	}
	var m meter
	for i, step := range []struct {
		what string
		u    virt.Usage
		want string // CPU, bytes read and bytes written per second
	}{
		{"first reading", reading(1, 500, disk("a", 9000)), "NaN NaN NaN"},
		{"steady", reading(1, 505, disk("a", 9100)), "0.25 10 20"},
		{"a used disk is attached", reading(1, 505, disk("a", 9200), disk("b", 1e9)), "0 10 20"},
		{"both disks count", reading(1, 530, disk("a", 9300), disk("b", 1e9+100)), "1 20 40"},
		{"a disk is detached", reading(1, 535, disk("a", 9400)), "0.25 10 20"},
		{"busy", reading(1, 540), "0.25 NaN NaN"},
		{"no longer busy", reading(1, 545, disk("a", 9600)), "0.25 10 20"},
		{"counters fall", reading(1, 1, disk("a", 5)), "NaN 0 0"},
		{"restarted, with higher counters", reading(2, 900, disk("a", 1e9)), "NaN NaN NaN"},
		{"steady again", reading(2, 900, disk("a", 1e9+100)), "0 10 20"},
		{"partial", partial(900), "0 10 20"},
		{"partial again", partial(900), "0 NaN NaN"},
	} {
		s := m.read(step.u, epoch.Add(time.Duration(i)*10*time.Second))
		if got := fmt.Sprint(s[cpu], s[diskRead], s[diskWrite]); got != step.want {
			t.Errorf("%s: got %s, want %s", step.what, got, step.want)
		}
	}
	if got := m.totals(); got.cpu != 45*time.Second || got.read != 800 || got.written != 1600 {
		t.Errorf("the totals are %+v", got)
	}
}

// Two disks have requests, then the reading is partial, and then they are idle.
func TestMeter_GivesIOPSAndTheMeanLatency(t *testing.T) {
	disks := func(n uint64) virt.Usage {
		requests := func(count uint64, each time.Duration) virt.Requests {
			return virt.Requests{Count: n * count, Time: time.Duration(n*count) * each}
		}
		return virt.Usage{CPUs: 1, Disks: []virt.DeviceUsage{
			{Name: "a", In: n * 1000, Reads: requests(30, time.Millisecond), Writes: requests(10, 8*time.Millisecond)},
			{Name: "b", Out: n * 500, Reads: requests(10, 5*time.Millisecond)},
		}}
	}
	const busy = `4 1 2000 8000 {"cpu":0,"disk":150,"network":0,"iops":5,"latency":3200,"throttled":0}`
	var m meter
	m.read(disks(7), epoch)
	for i, step := range []struct {
		u    virt.Usage
		want string
	}{
		{disks(8), busy},
		{virt.Usage{CPUs: 1, Partial: true, DisksUnknown: true}, busy},
		{disks(8), `0 0 NaN NaN {"cpu":0,"disk":0,"network":0,"iops":0,"throttled":0}`},
	} {
		s := m.read(step.u, epoch.Add(time.Duration(i+1)*10*time.Second))
		load, err := json.Marshal(m.load())
		if got := fmt.Sprintf("%.0f %.0f %.0f %.0f %s", s[readIOPS], s[writeIOPS], s[readLatency], s[writeLatency], load); got != step.want || err != nil {
			t.Errorf("reading %d: got %s, %v; want %s", i, got, err, step.want)
		}
	}
}

// QEMU's other threads encrypt a guest's packets. That loads the host, but the guest's vCPUs are not busy.
func TestMeter_CPUIsThatOfTheVCPUs(t *testing.T) {
	var m meter
	m.read(virt.Usage{CPUs: 2, VCPUs: []virt.VCPUUsage{{Thread: 1}, {Thread: 2}}}, epoch)
	busy := virt.Usage{CPUs: 2, CPUTime: 20 * time.Second, VCPUs: []virt.VCPUUsage{{Thread: 1, Ran: 5 * time.Second}, {Thread: 2}}}
	if s := m.read(busy, epoch.Add(10*time.Second)); s[cpu] != 0.25 || *m.load().CPU != 1 {
		t.Errorf("the series has %v, and the load is %v", s[cpu], *m.load().CPU)
	}
}
