package libvirt

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	rpc "github.com/digitalocean/go-libvirt"
	"github.com/google/uuid"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/sysfs"
)

// A PCI function is bound to vfio-pci before its first guest starts, and stays so until the host
// reboots. If libvirt gave it back after each stop, the host would read a tenant's disk and activate
// its volume groups, and some GPUs do not survive a change of drivers.

// hostHardware is what the driver knows of the host's CPUs and devices.
type hostHardware struct {
	sysfs.Host
	shared   atomic.Pointer[cluster.CPUSet] // of the latest ShareCPUs
	confined atomic.Bool                    // no running guest is known to be outside of those
}

func (d *Driver) addressSpaceFor(g virt.Guest) addressSpace {
	if g.Claim == nil {
		return addressSpace{}
	}
	var bytes uint64
	for _, device := range g.Claim.Devices {
		for _, address := range device.Addresses() {
			bytes += d.hardware.MemoryBytes(address)
		}
	}
	return newAddressSpace(bytes, max(g.MemoryMiB, g.Hardware.HotAdd.MemoryMiB), d.hardware.PhysicalBits())
}

// vgpuFunctions returns the addresses of a claim's vGPUs that are passed through as PCI functions.
func (d *Driver) vgpuFunctions(claim *cluster.HardwareClaim) (addresses []string) {
	if claim == nil {
		return nil
	}
	for _, device := range claim.Devices {
		if device.Type != "" && d.hardware.IsVGPUFunction(device.Address) {
			addresses = append(addresses, device.Address)
		}
	}
	return addresses
}

// prepareHardware checks that the host still has what a domain has claimed and does not use it
// itself, since addresses can change with each boot. It then makes the devices ready for QEMU.
func (d *Driver) prepareHardware(ctx context.Context, dom rpc.Domain) error {
	v, err := d.look(ctx, dom, rpc.DomainXMLInactive)
	if err != nil || v.Metadata.Claim.JSON == "" {
		return err
	}
	var claim cluster.HardwareClaim
	if err := json.Unmarshal([]byte(v.Metadata.Claim.JSON), &claim); err != nil {
		return fmt.Errorf("read hardware claim: %w", err)
	}
	if on, err := d.active(ctx, dom); on || err != nil {
		return err
	}
	host := d.hardware.Inventory()
	if why := cmp.Or(claim.Missing(&host), claim.Unusable(&host)); why != "" {
		return &virt.HardwareError{Reason: why}
	}
	for i, device := range claim.Devices {
		switch {
		case device.Type != "":
			err = d.hardware.CreateMediated(device.Address, device.Type, mediatedUUID(claim.Instance, i))
		case !isUSB(device):
			err = d.bindVFIO(ctx, device.Addresses())
		}
		if err != nil {
			return fmt.Errorf("prepare device %s: %w", device.Address, err)
		}
	}
	if slices.ContainsFunc(claim.Devices, isUSB) {
		return d.numberUSBDevices(ctx, dom, &claim)
	}
	return nil
}

func (d *Driver) bindVFIO(ctx context.Context, addresses []string) error {
	for _, address := range addresses {
		if strings.Contains(d.hardware.Driver(address), "vfio") { // Some devices have their own variant of it.
			continue
		}
		name := "pci_" + strings.NewReplacer(":", "_", ".", "_").Replace(address)
		err := tell(ctx, d.rpc, "bind device to vfio-pci", func(l *rpc.Libvirt) error { return l.NodeDeviceDetachFlags(name, nil, 0) })
		if err != nil {
			return err
		}
	}
	return nil
}

// numberUSBDevices names the devices that are in the claimed ports now, among others of their kind.
func (d *Driver) numberUSBDevices(ctx context.Context, dom rpc.Domain, claim *cluster.HardwareClaim) error {
	definition, err := d.readDomain(ctx, dom, rpc.DomainXMLInactive|rpc.DomainXMLSecure)
	if err != nil {
		return err
	}
	for i, device := range claim.Devices {
		for _, h := range definition.Devices.Hostdevs {
			if h.SubsysUSB != nil && h.Alias != nil && h.Alias.Name == fmt.Sprint(usbAlias, i) {
				bus, number := d.hardware.USBNumbers(device.Address)
				h.SubsysUSB.Source.Address = &libvirtxml.DomainAddressUSB{Bus: &bus, Device: &number}
			}
		}
	}
	text, err := definition.Marshal()
	if err != nil {
		return fmt.Errorf("render definition: %w", err)
	}
	defer d.views.forget(claim.Instance)
	return d.define(ctx, text)
}

// mediatedUUID names the mediated device with an index in an instance's claim. All of an instance's
// differ only in their last byte, so that they can be found without the claim.
func mediatedUUID(id cluster.InstanceID, index int) string {
	name := uuid.NewSHA1(uuid.NameSpaceOID, []byte("mediated device of "+id))
	name[len(name)-1] = byte(index)
	return name.String()
}

// removeMediated removes the mediated devices of an instance whose guest is off.
func (d *Driver) removeMediated(id cluster.InstanceID) error {
	for _, name := range d.hardware.Mediated() {
		if strings.HasPrefix(name, strings.TrimSuffix(mediatedUUID(id, 0), "00")) {
			if err := d.hardware.RemoveMediated(name); err != nil {
				return fmt.Errorf("remove mediated device %s of %s: %w", name, id, err)
			}
		}
	}
	return nil
}
