package vsphere

import (
	"fmt"
	"strings"

	"github.com/vmware/govmomi/vim25/types"

	"github.com/kilonova/kilonova/virt/vmimport"
)

func readPlatform(m *vmimport.Machine, c *types.VirtualMachineConfigInfo) {
	m.Chipset, m.UUID, m.ThreadsPerCore = vmimport.VMwareChipset, c.Uuid, int64(c.Hardware.SimultaneousThreads)
	for _, option := range c.ExtraConfig {
		o := option.GetOptionValue()
		if m.PassOverVMware(o.Key, fmt.Sprint(o.Value)); o.Key == "nvram" {
			m.UEFIVariables = fmt.Sprint(o.Value)
		}
	}
	if c.VAppConfig != nil {
		m.PassOver("vApp options")
	}
	if c.NestedHVEnabled != nil && *c.NestedHVEnabled {
		m.PassOver("nested virtualization")
	}
	for _, a := range []*types.ResourceAllocationInfo{c.CpuAllocation, c.MemoryAllocation} {
		if a != nil && (a.Reservation != nil && *a.Reservation > 0 || a.Limit != nil && *a.Limit > 0) {
			m.PassOver("reservations and limits")
		}
	}
	if c.BootOptions == nil {
		return
	}
	for _, device := range c.BootOptions.BootOrder {
		if kind := strings.TrimSuffix(strings.TrimPrefix(kindOf(device), "MachineBootOptionsBootable"), "Device"); kind == "Disk" {
			m.BootDisks++
		} else if m.BootDisks == 0 {
			m.BootsFirst = append(m.BootsFirst, kind)
		}
	}
}

// kindOf returns the name of a device's type, such as "Vmxnet3".
func kindOf(device any) string {
	return strings.TrimPrefix(fmt.Sprintf("%T", device), "*types.Virtual")
}

// passOver names a device that is left behind, unless every server has its like.
func passOver(m *vmimport.Machine, device types.BaseVirtualDevice) {
	switch device.(type) {
	case types.BaseVirtualController, *types.VirtualKeyboard, *types.VirtualPointingDevice, *types.VirtualMachineVideoCard, *types.VirtualMachineVMCIDevice:
	case *types.VirtualCdrom, *types.VirtualFloppy:
		if file, ok := device.GetVirtualDevice().Backing.(types.BaseVirtualDeviceFileBackingInfo); ok {
			m.LeaveMedium(file.GetVirtualDeviceFileBackingInfo().FileName)
		}
	default:
		m.PassOver(kindOf(device))
	}
}
