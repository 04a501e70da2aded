package cli

import (
	"cmp"
	"net/http"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var deviceColumns = []column[clusterapi.Devices]{
	{"Disk bus", "disk_bus", func(d clusterapi.Devices) any { return d.DiskBus }},
	{"SCSI model", "scsi_model", func(d clusterapi.Devices) any { return d.SCSIModel }},
	{"NIC model", "nic_model", func(d clusterapi.Devices) any { return d.NICModel }},
}

func newServerDevicesCommand(f *cloudFlags) *cobra.Command {
	var want clusterapi.Devices
	var virtio bool
	cmd := f.command("devices SERVER", "Show or change the models of a server's disk controller and NICs", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		s, err := serverResource.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		l, err := c.cluster()
		if err != nil {
			return err
		}
		if virtio {
			want = clusterapi.Devices{DiskBus: cmp.Or(want.DiskBus, "virtio"), SCSIModel: cmp.Or(want.SCSIModel, "virtio-scsi"), NICModel: cmp.Or(want.NICModel, "virtio")}
		}
		var got struct{ Devices clusterapi.Devices }
		path := "/instances/" + s.ID + "/devices"
		if err := l.call(cmd.Context(), http.MethodGet, path, nil, &got); err != nil {
			return err
		}
		if was := got.Devices; want != (clusterapi.Devices{}) {
			if err := l.call(cmd.Context(), http.MethodPut, path, attributes{"devices": want}, &got); err != nil {
				return doing("change the devices of server "+s.Name, err)
			}
			c.note("To go back, stop the server and run: kilonova server devices %s --disk-bus %s --scsi-model %s --nic-model %s", s.ID, was.DiskBus, was.SCSIModel, was.NICModel)
		}
		return printOne(c.out, deviceColumns, got.Devices)
	})
	cmd.Long = `Shows the models of a server's disk controller and NICs, or changes those of a stopped server.

An imported server starts with the devices that it had, and is faster with virtio. Install the
drivers in the guest first. Its disks and network interfaces may get other names.`
	cmd.Example = `  kilonova server stop --wait db && kilonova server devices db --virtio && kilonova server start db`
	cmd.Flags().BoolVar(&virtio, "virtio", false, "use virtio for all disks and NICs")
	cmd.Flags().StringVar(&want.DiskBus, "disk-bus", "", "bus of all disks: virtio, scsi, sata, ide or usb")
	cmd.Flags().StringVar(&want.SCSIModel, "scsi-model", "", "SCSI controller: virtio-scsi, vmpvscsi, lsisas1068, lsisas1078 or lsilogic")
	cmd.Flags().StringVar(&want.NICModel, "nic-model", "", "model of all NICs: virtio, vmxnet3, e1000, e1000e, rtl8139, pcnet or ne2k_pci")
	return cmd
}
