package cluster

import (
	"cmp"
	"maps"
)

// DeviceModels are the kinds of a guest's disk controller and NICs, under the values of the image
// properties hw_disk_bus, hw_scsi_model and hw_vif_model.
type DeviceModels struct {
	DiskBus   string `json:"disk_bus,omitempty"`
	SCSIModel string `json:"scsi_model,omitempty"`
	NICModel  string `json:"nic_model,omitempty"`
}

// DeviceModels returns the models that the spec's disks and NICs have by default.
func (s *Spec) DeviceModels() DeviceModels {
	p := s.Boot.Properties
	return DeviceModels{cmp.Or(p["hw_disk_bus"], BusVirtio), cmp.Or(p["hw_scsi_model"], VirtioSCSI), cmp.Or(p["hw_vif_model"], BusVirtio)}
}

// ChangeDeviceModels gives a stopped instance other devices. Empty fields stay as they are. A disk
// bus applies to all disks, also to volumes that were attached with another one, and a NIC model
// to all NICs.
type ChangeDeviceModels struct {
	ID     InstanceID   `json:"id"`
	Models DeviceModels `json:"models"`

	Settings HardwareSettings `json:"settings,omitzero"`
	Admin    bool             `json:"admin,omitempty"` // an administrator asks for the settings
}

// Kind implements Op.
func (*ChangeDeviceModels) Kind() Kind { return 70 }

var changeDevicesTransition = transition{action: "changeDevices", from: []VMState{VMStopped}, during: []TaskState{TaskNone}}

func (s instanceState) changeDeviceModels(o *ChangeDeviceModels) ([]string, *Error) {
	old, err := s.permitted(o.ID, &changeDevicesTransition)
	switch {
	case err != nil:
		return nil, err
	case old.Op != nil || old.Mode.Restore != "":
		return nil, Errorf(Conflict, "Instance %s is in another operation", o.ID)
	case o.Settings != HardwareSettings{}:
		return s.changeSettings(old, o)
	case old.Spec.Boot.Layout == nil:
		return nil, Errorf(Conflict, "The server was created before release 0.2.0, and its devices cannot be changed.")
	}
	in := old.Clone()
	if err := in.Spec.setDeviceModels(o.Models); err != nil {
		return nil, err
	}
	if err := s.reconnectDevices(in, o.Models); err != nil {
		return nil, err
	}
	in.Generation++
	s.saveInstance(in)
	return []string{string(in.ID)}, nil
}

// reconnectDevices follows setDeviceModels with the instance's volumes and ports.
func (s instanceState) reconnectDevices(in *Instance, m DeviceModels) *Error {
	volumes := s.t.attachedDisks(in)
	for i := range volumes {
		if !volumes[i].CDROM && m.DiskBus != "" {
			volumes[i].Bus = ""
		}
	}
	disks := arrangeDisks(listDisks(in, volumes), true)
	if err := in.Spec.Boot.Layout.checkCapacity(disks); err != nil {
		return err
	}
	for _, v := range s.volume().volumesOf(in.ID) {
		v = v.Clone()
		if a, _ := v.AttachmentTo(in.ID); !a.CDROM && m.DiskBus != "" {
			a.Bus = ""
			s.volume().saveVolume(v)
		}
	}
	s.storeDiskNames(in, disks)
	if m.NICModel != "" {
		s.resetNICModels(in)
	}
	return nil
}

func (s *Spec) setDeviceModels(m DeviceModels) *Error {
	old, properties := s.Boot.Layout, map[string]string{}
	maps.Copy(properties, s.Boot.Properties)
	if old.IDE { // The machine stays the same without its IDE disks.
		properties["hw_machine_type"] = cmp.Or(properties["hw_machine_type"], "pc")
	}
	if m.SCSIModel != "" && SCSICapacityOf(m.SCSIModel).Disks == 0 {
		return Errorf(Invalid, "The SCSI controller %.64q is not supported.", m.SCSIModel)
	}
	if m.DiskBus == BusIDE && !old.IDE {
		return Errorf(Invalid, "The server's machine type has no IDE bus.")
	}
	if err := checkNICModel(m.NICModel); err != nil {
		return err
	}
	for name, value := range map[string]string{"hw_disk_bus": m.DiskBus, "hw_scsi_model": m.SCSIModel, "hw_vif_model": m.NICModel} {
		if value != "" {
			properties[name] = value
		}
	}
	l, err := NewDiskLayout(properties)
	if err != nil || HostBus(properties) != "" {
		return Errorf(Invalid, "The disk bus %.64q is not supported.", m.DiskBus)
	}
	l.ISO, l.Drives = old.ISO, old.Drives
	for _, d := range old.Local {
		if m.DiskBus != "" && d.ID != ISODiskID {
			d.Bus = ""
		}
		l.Local = append(l.Local, d)
	}
	s.Boot.Properties, s.Boot.Layout = properties, l
	return nil
}
