package sim

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/sim"
)

// One guest has CPU 2, a GPU and half of the huge pages of cell 0. The check finds each way in which
// a second one can overlap with it.
func TestCheckHardware_FindsEachKindOfOverlap(t *testing.T) {
	claim := func(cpu int, gpu string, cell int, mib int64) []string {
		return sim.Claimed(&cluster.HardwareClaim{PageKiB: 2048, Devices: []cluster.ClaimedDevice{{Address: gpu}},
			Cells: []cluster.ClaimedCell{{GuestCell: cluster.GuestCell{MemoryMiB: mib}, Host: cell, Pins: []int{cpu}}}})
	}
	for _, c := range []struct {
		second   []string
		overlaps bool
	}{
		{claim(3, "b", 0, 512), false},
		{claim(3, "b", 1, 1024), false},
		{claim(2, "b", 0, 512), true},
		{claim(3, "a", 0, 512), true},
		{claim(3, "b", 0, 514), true},
	} {
		err := sim.CheckDedicated(map[cluster.InstanceID][]string{"first": claim(2, "a", 0, 512), "second": c.second}, 1024)
		if (err != nil) != c.overlaps {
			t.Errorf("%v: %v", c.second, err)
		}
	}
}
