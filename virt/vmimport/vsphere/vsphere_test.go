package vsphere

import (
	"testing"

	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/types"
)

// A machine starts with its host only if the host's list is enabled and powers that machine on. A
// disconnected host has no configuration.
func TestStartsWithHost_NeedsAnEnabledEntry(t *testing.T) {
	vm := types.ManagedObjectReference{Type: "VirtualMachine", Value: "vm-1"}
	for _, c := range []struct {
		enabled     bool
		key, action string
		want        bool
	}{{true, "vm-1", "PowerOn", true}, {false, "vm-1", "powerOn", false}, {true, "vm-2", "powerOn", false}, {true, "vm-1", "none", false}} {
		start := &types.HostAutoStartManagerConfig{Defaults: &types.AutoStartDefaults{Enabled: &c.enabled},
			PowerInfo: []types.AutoStartPowerInfo{{Key: types.ManagedObjectReference{Type: vm.Type, Value: c.key}, StartAction: c.action}}}
		if got := startsWithHost(vm, []mo.HostSystem{{}, {Config: &types.HostConfigInfo{AutoStart: start}}}); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
