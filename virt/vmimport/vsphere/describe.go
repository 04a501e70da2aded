package vsphere

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/vmware/govmomi/vim25/mo"
	"github.com/vmware/govmomi/vim25/types"

	"github.com/kilonova/kilonova/virt/vmimport"
)

// describer describes the machines of one datacenter.
type describer struct {
	*Source
	datacenter string            // its inventory path
	networks   map[string]string // names by key
}

func (d *describer) machine(vm mo.VirtualMachine) *vmimport.Machine {
	m := &vmimport.Machine{ID: "vsphere " + vm.Self.Value, Name: unescape(vm.Name), Running: vm.Runtime.PowerState != types.VirtualMachinePowerStatePoweredOff}
	c := vm.Config
	if c == nil {
		m.Refuse("Its configuration cannot be read. Its host or datastore may be disconnected.")
		return m
	}
	m.ID = "vsphere " + cmp.Or(c.InstanceUuid, c.Uuid)
	m.VCPUs, m.MemoryMiB = int64(c.Hardware.NumCPU), int64(c.Hardware.MemoryMB)
	if c.Hardware.NumCoresPerSocket != nil {
		m.CoresPerSocket = int64(*c.Hardware.NumCoresPerSocket)
	}
	m.UEFI, m.Windows = c.Firmware == "efi", strings.HasPrefix(c.GuestId, "win")
	m.SecureBoot = c.BootOptions != nil && c.BootOptions.EfiSecureBootEnabled != nil && *c.BootOptions.EfiSecureBootEnabled
	m.Unchanged = func(ctx context.Context) error {
		return d.login.retry(ctx, isTransient, func() error { return d.checkUnchanged(ctx, vm) })
	}
	readPlatform(m, c)
	m.Live = func(o vmimport.LiveOptions) vmimport.Live { return &live{describer: d, LiveOptions: o, vm: vm.Self} }
	if hasOnlySnapshot(vm, vmimport.SnapshotPrefix) {
		m.Refuse(vmimport.RefusalLeftover)
		for disk, flat := range flatDisks(c) { // The disks are described as they will be without it.
			disk.Backing = cmp.Or(flat.Parent, flat)
		}
	} else if vm.Snapshot != nil {
		m.Refuse("It has snapshots. Delete them at the source, which merges them into its disks.")
	}
	devices := map[int32]types.BaseVirtualDevice{}
	var disks []*types.VirtualDisk
	for _, device := range c.Hardware.Device {
		devices[device.GetVirtualDevice().Key] = device
		switch device := device.(type) {
		case *types.VirtualDisk:
			disks = append(disks, device)
		case types.BaseVirtualEthernetCard:
			m.NICs = append(m.NICs, d.nic(device))
		case *types.VirtualTPM:
			m.TPM = true
		case *types.VirtualPCIPassthrough:
			m.Warn("Its PCI device is left out.")
		default:
			passOver(m, device)
		}
	}
	sortDisks(disks, c.BootOptions)
	for _, disk := range disks {
		m.Disks = append(m.Disks, d.disk(m, disk, devices[disk.ControllerKey], version(vm)))
	}
	settings := map[string]string{"disk.enableuuid": fmt.Sprint(c.Flags.DiskUuidEnabled != nil && *c.Flags.DiskUuidEnabled)}
	for _, option := range c.ExtraConfig {
		o := option.GetOptionValue()
		settings[strings.ToLower(o.Key)] = fmt.Sprint(o.Value)
	}
	m.ImplyVMware(c.Version, settings)
	return m
}

// sortDisks puts the disks of an explicit boot order first. The others are in the order of their
// keys, which vSphere derives from the controller and the unit.
func sortDisks(disks []*types.VirtualDisk, boot *types.VirtualMachineBootOptions) {
	rank := map[int32]int{}
	if boot != nil {
		for i, device := range boot.BootOrder {
			if disk, ok := device.(*types.VirtualMachineBootOptionsBootableDiskDevice); ok {
				rank[disk.DeviceKey] = i - len(boot.BootOrder)
			}
		}
	}
	slices.SortFunc(disks, func(a, b *types.VirtualDisk) int {
		return cmp.Or(cmp.Compare(rank[a.Key], rank[b.Key]), cmp.Compare(a.Key, b.Key))
	})
}

func (d *describer) nic(device types.BaseVirtualEthernetCard) vmimport.NIC {
	card := device.GetVirtualEthernetCard()
	n := vmimport.NIC{MAC: card.MacAddress, Model: kindOf(device), LinkDown: card.Connectable != nil && !card.Connectable.StartConnected}
	if slot, ok := card.SlotInfo.(*types.VirtualDevicePciBusSlotInfo); ok {
		n.Slot = fmt.Sprint(slot.PciSlotNumber)
	}
	switch backing := card.Backing.(type) {
	case *types.VirtualEthernetCardNetworkBackingInfo:
		n.Network = unescape(backing.DeviceName)
	case *types.VirtualEthernetCardDistributedVirtualPortBackingInfo:
		n.Network = cmp.Or(d.networks[backing.Port.PortgroupKey], backing.Port.PortgroupKey)
		n.NetworkID = backing.Port.PortgroupKey // Different switches can have port groups of one name.
	case *types.VirtualEthernetCardOpaqueNetworkBackingInfo:
		n.Network = backing.OpaqueNetworkId
	}
	return n
}

func (d *describer) disk(m *vmimport.Machine, disk *types.VirtualDisk, controller types.BaseVirtualDevice, version string) vmimport.Disk {
	out := vmimport.Disk{Name: diskName(disk), Controller: controllerOf(controller), Bytes: max(disk.CapacityInBytes, disk.CapacityInKB<<10)}
	_, mapped := disk.Backing.(*types.VirtualDiskRawDiskMappingVer1BackingInfo)
	switch flat, ok := disk.Backing.(*types.VirtualDiskFlatVer2BackingInfo); {
	case mapped:
		m.Refuse("%s is a raw device mapping. Convert it to a virtual disk at the source.", out.Name)
	case !ok || flat.Parent != nil:
		m.Refuse("%s holds only the changes to another disk. Delete the snapshots or make a full clone at the source.", out.Name)
	case flat.KeyId != nil:
		m.Refuse("%s is encrypted. Decrypt it at the source.", out.Name)
	case flat.Sharing == string(types.VirtualDiskSharingSharingMultiWriter):
		m.Refuse("%s is shared with other machines.", out.Name)
	case flat.BackingObjectId != nil && *flat.BackingObjectId != "":
		m.Refuse("%s is on vSAN or a virtual volume, which has no file to read. Export the machine as an OVF, or move it to VMFS or NFS.", out.Name)
	default:
		out.Origin, out.WWN = flat.FileName, flat.Uuid
		if disk.VirtualDiskFormat == string(types.DatastoreSectorFormatNative_4k) {
			out.SectorBytes = 4096
		}
		out.Version = fmt.Sprint(version, flat.FileName, flat.ContentId, out.Bytes)
		out.Open = func(ctx context.Context) (*vmimport.Content, error) { return d.open(ctx, flat.FileName, out.Bytes) }
	}
	return out
}

func diskName(disk *types.VirtualDisk) string {
	if disk.DeviceInfo == nil {
		return fmt.Sprint(disk.Key)
	}
	return disk.DeviceInfo.GetDescription().Label
}

func controllerOf(device types.BaseVirtualDevice) vmimport.Controller {
	switch device.(type) {
	case *types.ParaVirtualSCSIController:
		return vmimport.PVSCSI
	case *types.VirtualLsiLogicSASController:
		return vmimport.LSISAS
	case *types.VirtualLsiLogicController:
		return vmimport.LSIParallel
	case *types.VirtualBusLogicController:
		return vmimport.BusLogic
	case *types.VirtualIDEController:
		return vmimport.IDE
	case *types.VirtualNVMEController:
		return vmimport.NVMe
	}
	return vmimport.SATA
}
