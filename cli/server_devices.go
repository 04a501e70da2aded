package cli

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var deviceColumns = []column[clusterapi.Devices]{
	{"Disk bus", "disk_bus", func(d clusterapi.Devices) any { return d.DiskBus }},
	{"SCSI model", "scsi_model", func(d clusterapi.Devices) any { return d.SCSIModel }},
	{"NIC model", "nic_model", func(d clusterapi.Devices) any { return d.NICModel }},
	{"CD-ROM bus", "cdrom_bus", func(d clusterapi.Devices) any { return d.CDROMBus }},
	{"Firmware", "firmware", func(d clusterapi.Devices) any { return d.Firmware }},
	{"Secure Boot", "secure_boot", func(d clusterapi.Devices) any { return d.SecureBoot }},
	{"Boot order", "boot_order", func(d clusterapi.Devices) any { return d.BootOrder }},
	{"CPU topology", "cpu_topology", func(d clusterapi.Devices) any { return d.CPUTopology }},
	{"CPU flags", "cpu_flags", func(d clusterapi.Devices) any { return d.CPUFlags }},
	{"Nested", "nested", func(d clusterapi.Devices) any { return d.Nested }},
	{"Time zone", "time_zone", func(d clusterapi.Devices) any { return d.TimeZone }},
}

func newServerDevicesCommand(f *cloudFlags) *cobra.Command {
	var want clusterapi.Devices
	var virtio bool
	cmd := f.command("devices SERVER", "Show or change a server's firmware, boot order, buses, CPU and time zone", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		s, err := serverResource.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		l, err := c.cluster()
		if err != nil {
			return err
		}
		if virtio {
			want.DiskBus, want.SCSIModel, want.NICModel = cmp.Or(want.DiskBus, "virtio"), cmp.Or(want.SCSIModel, "virtio-scsi"), cmp.Or(want.NICModel, "virtio")
		}
		devices, err := call(cmd.Context(), l, clusterapi.ShowDevices.At(s.ID))
		if err != nil {
			return err
		}
		if was := devices; want != (clusterapi.Devices{}) {
			if devices, err = callWith(cmd.Context(), l, clusterapi.ChangeDevices.At(s.ID), want); err != nil {
				return doing("change the devices of server "+s.Name, err)
			}
			c.noteDeviceChange(s.ID, was, devices)
		}
		return printOne(c.out, deviceColumns, devices)
	})
	cmd.Long = `Shows a server's hardware settings, or changes those of a stopped server. The value "default" resets
the boot order, the CPU settings and the time zone. "kilonova server nic" changes a single NIC.

An imported server starts with the devices that it had, and is faster with virtio. Install the
drivers in the guest first. Its disks and network interfaces may get other names.`
	cmd.Example = `  kilonova server stop --wait db && kilonova server devices db --virtio && kilonova server start db
  kilonova server devices win-1 --boot-order cdrom,disk --time-zone Europe/Berlin --nested off`
	cmd.Aliases = []string{"hardware"}
	cmd.Flags().BoolVar(&virtio, "virtio", false, "use virtio for all disks and NICs")
	cmd.Flags().StringVar(&want.DiskBus, "disk-bus", "", "bus of all disks: virtio, scsi, sata, ide or usb")
	cmd.Flags().StringVar(&want.SCSIModel, "scsi-model", "", "SCSI controller: virtio-scsi, vmpvscsi, lsisas1068, lsisas1078 or lsilogic")
	cmd.Flags().StringVar(&want.NICModel, "nic-model", "", "model of all NICs: virtio, vmxnet3, e1000, e1000e, rtl8139, pcnet or ne2k_pci")
	cmd.Flags().StringVar(&want.CDROMBus, "cdrom-bus", "", "bus of the CD-ROM drives and the config drive: sata, scsi, ide or usb")
	cmd.Flags().StringVar(&want.Firmware, "firmware", "", "bios or uefi")
	cmd.Flags().StringVar(&want.SecureBoot, "secure-boot", "", "on or off; suspend BitLocker first")
	cmd.Flags().StringVar(&want.BootOrder, "boot-order", "", "list of disk, cdrom, network, single NICs such as nic2, and IDs of volumes")
	cmd.Flags().StringVar(&want.CPUTopology, "cpu-topology", "", "sockets, cores and threads, such as 1x4x2")
	cmd.Flags().StringVar(&want.CPUFlags, "cpu-flags", "", "CPU features to require or hide, such as +aes,-hle")
	cmd.Flags().StringVar(&want.Nested, "nested", "", "on or off: whether the guest can run a hypervisor")
	cmd.Flags().StringVar(&want.TimeZone, "time-zone", "", "time zone of the hardware clock, such as Europe/Berlin, for Windows")
	return cmd
}

// noteDeviceChange says what a change may do to the guest, and how to undo it.
func (c *cloud) noteDeviceChange(id string, was, now clusterapi.Devices) {
	if was.Firmware != now.Firmware {
		c.Note("Warning: The guest boots only if its disk has a boot loader for %s.", strings.ToUpper(now.Firmware))
	}
	if was.SecureBoot != now.SecureBoot {
		c.Note("Warning: The UEFI variables and the TPM are kept, but BitLocker will ask for its recovery key unless it is suspended.")
	}
	undo := ""
	for _, col := range deviceColumns {
		if old := col.of(was); old != col.of(now) {
			undo += fmt.Sprintf(" --%s %s", strings.ReplaceAll(col.key, "_", "-"), old)
		}
	}
	if undo != "" {
		c.Note("To go back, stop the server and run: kilonova server devices %s%s", id, undo)
	}
}
