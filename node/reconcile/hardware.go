package reconcile

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// guestFirmware returns the UEFI variables and TPM contents that an instance is built with.
func guestFirmware(in *cluster.Instance, view *cluster.View) virt.GuestFirmware {
	f := virt.GuestFirmware{Epoch: in.FirmwareEpoch()}
	if state, ok := view.FirmwareState(in.ID); ok {
		f.Committed = &state
	}
	return f
}

// shapeNIC gives a NIC the model and the queues of its instance, so that one which is attached later
// is like the others.
func shapeNIC(nic *virt.NIC, spec *cluster.Spec) {
	h := spec.Hardware()
	if h.Firmware != "" {
		nic.Model = spec.Boot.Properties["hw_vif_model"]
	}
	if queues := NICQueues(spec); queues > 1 {
		nic.Queues = queues
	}
	nic.PackedRing, nic.ReceiveRing = h.PackedRing, h.Defaults.ReceiveRing
}

// NICQueues returns how many pairs of queues each NIC of an instance has, which is at least one. The
// hypervisor can open a NIC's tap device only if the device is multi-queue exactly when this is
// more than one. A resize or a rebuild can change the number.
func NICQueues(spec *cluster.Spec) int {
	if model := spec.Boot.Properties["hw_vif_model"]; model != "" && model != "virtio" {
		return 1
	}
	queues := int(spec.Flavor.OriginalSize().VCPUs)
	if h := spec.Hardware(); !h.Multiqueue {
		queues = min(queues, h.Defaults.MaxNICQueues)
	}
	return max(1, queues)
}
