package clusterapi

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Devices are the models of a server's disk controller and NICs, below the key "devices". A request
// may leave out those that stay.
type Devices struct {
	DiskBus   string `json:"disk_bus,omitempty"`   // virtio, scsi, sata, ide or usb
	SCSIModel string `json:"scsi_model,omitempty"` // as the image property hw_scsi_model
	NICModel  string `json:"nic_model,omitempty"`  // as the image property hw_vif_model
}

func (c *backupCall) showDevices() (any, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return nil, err
	}
	return map[string]Devices{"devices": Devices(in.Spec.DeviceModels())}, nil
}

func (c *backupCall) changeDevices() (any, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return nil, err
	}
	body, err := rest.DecodeStrict[struct {
		Devices Devices `json:"devices"`
	}](c.r)
	switch {
	case err != nil:
		return nil, err
	case !c.view.AllKnow(cluster.VolumeImportCommands):
		return nil, cluster.Errorf(cluster.Conflict, "The devices of a server cannot be changed until all nodes are upgraded.")
	}
	if _, err := c.change(&cluster.ChangeDeviceModels{ID: in.ID, Models: cluster.DeviceModels(body.Devices)}); err != nil {
		return nil, err
	}
	return c.showDevices()
}
