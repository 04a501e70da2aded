package reconcile

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// guestFirmware returns the UEFI variables and TPM contents that an instance is built with.
func guestFirmware(in *cluster.Instance, view *cluster.View) virt.GuestFirmware {
	f := virt.GuestFirmware{Epoch: in.FirmwareEpoch(), Certificates2023: in.Spec.Boot.Certificates2023}
	if state, ok := view.FirmwareState(in.ID); ok {
		f.Committed = &state
	}
	return f
}

// shapeNIC gives a NIC its model and its queues.
func shapeNIC(nic *virt.NIC, spec *cluster.Spec, port *cluster.Port) {
	h := spec.Hardware()
	nic.Model = spec.NICModel(port)
	if queues := PortQueues(spec, port); queues > 1 {
		nic.Queues = queues
	}
	nic.PackedRing, nic.ReceiveRing = h.PackedRing, h.Defaults.ReceiveRing
}

// PortQueues returns how many pairs of queues a NIC of an instance has, which is at least one. The
// hypervisor can open a NIC's tap device only if the device is multi-queue exactly when this is
// more than one. A resize or a rebuild can change the number.
func PortQueues(spec *cluster.Spec, port *cluster.Port) int {
	if spec.NICModel(port) != "virtio" {
		return 1
	}
	queues := int(spec.Flavor.OriginalSize().VCPUs)
	if h := spec.Hardware(); !h.Multiqueue {
		queues = min(queues, h.Defaults.MaxNICQueues)
	}
	return max(1, queues)
}

// orderBootDevices replaces the default boot order with that of cluster.View.BootDevices.
func orderBootDevices(g *virt.Guest, ids []string) {
	if len(ids) == 0 {
		return
	}
	for i, d := range g.Layout.Disks {
		g.Layout.Disks[i].BootOrder = slices.Index(ids, d.ID) + 1
	}
	for i, n := range g.NICs {
		g.NICs[i].BootOrder = slices.Index(ids, string(n.Port)) + 1
	}
}
