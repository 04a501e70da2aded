package clusterapi

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/guestid"
	"github.com/kilonova/kilonova/internal/usertext"
)

// Devices are a server's hardware settings, below the key "devices". A request may leave out those
// that stay.
type Devices struct {
	DiskBus   string `json:"disk_bus,omitempty"`   // virtio, scsi, sata, ide or usb
	SCSIModel string `json:"scsi_model,omitempty"` // as the image property hw_scsi_model
	NICModel  string `json:"nic_model,omitempty"`  // as the image property hw_vif_model
	CDROMBus  string `json:"cdrom_bus,omitempty"`  // sata, scsi, ide or usb

	Firmware    string `json:"firmware,omitempty"`     // bios or uefi
	SecureBoot  string `json:"secure_boot,omitempty"`  // on or off
	BootOrder   string `json:"boot_order,omitempty"`   // default, or a list with commas of disk, cdrom, network, nicN and IDs of volumes
	CPUTopology string `json:"cpu_topology,omitempty"` // default, or sockets, cores and threads, such as 1x4x2
	CPUFlags    string `json:"cpu_flags,omitempty"`    // default, or required and hidden features, such as +aes,-hle
	Nested      string `json:"nested,omitempty"`       // default, on or off: whether the guest can run a hypervisor
	TimeZone    string `json:"time_zone,omitempty"`    // default, or the IANA time zone of the hardware clock
}

var ShowDevices = route("GET /instances/{instance}/devices", forReaders, classRead, (*call).showDevices,
	spec{reply: "devices", summary: "Show the models of a server's devices"})

func (c *call) showDevices() (Devices, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return Devices{}, err
	}
	m, h := in.Spec.DeviceModels(), c.view.HardwareSettings(in)
	return Devices{
		DiskBus: m.DiskBus, SCSIModel: m.SCSIModel, NICModel: m.NICModel, CDROMBus: h.CDROMBus, Firmware: h.Firmware, SecureBoot: h.SecureBoot,
		BootOrder: h.BootOrder, CPUTopology: h.CPUTopology, CPUFlags: h.CPUFlags, Nested: h.Nested, TimeZone: h.TimeZone,
	}, nil
}

var ChangeDevices = lateBodyRoute("PUT /instances/{instance}/devices", forMembers, classWrite, (*call).changeDevices,
	spec{body: "devices", reply: "devices", summary: "Change the models of a stopped server's devices"})

func (c *call) changeDevices(read lateBody[Devices]) (Devices, error) {
	in, err := c.findServer(rest.Param(c.r, "instance"), c.project)
	if err != nil {
		return Devices{}, err
	}
	d, err := read()
	if err != nil {
		return Devices{}, err
	}
	if err := c.checkSectors(in, d.DiskBus); err != nil {
		return Devices{}, err
	}
	op := &cluster.ChangeDeviceModels{ID: in.ID, Models: cluster.DeviceModels{DiskBus: d.DiskBus, SCSIModel: d.SCSIModel, NICModel: d.NICModel}}
	if op.Settings, err = d.settings(); err != nil {
		return Devices{}, err
	}
	if op.Settings == c.view.HardwareSettings(in) { // A client sends back what it has read, perhaps during an upgrade.
		op.Settings = cluster.HardwareSettings{}
	}
	op.Admin = c.admin && op.Settings != cluster.HardwareSettings{}
	if _, err := c.change(op); err != nil {
		return Devices{}, err
	}
	return c.showDevices()
}

func (d *Devices) settings() (cluster.HardwareSettings, error) {
	word := cluster.ParseWord
	h := cluster.HardwareSettings{
		Firmware: word(d.Firmware), SecureBoot: word(d.SecureBoot), CDROMBus: word(d.CDROMBus), BootOrder: word(d.BootOrder),
		CPUTopology: word(d.CPUTopology), CPUFlags: word(d.CPUFlags), Nested: word(d.Nested), TimeZone: word(d.TimeZone),
	}
	if h.TimeZone != "" && h.TimeZone != cluster.SettingDefault {
		zone, err := usertext.TimeZone(d.TimeZone)
		if err != nil {
			return h, cluster.Errorf(cluster.Invalid, "Invalid time_zone: %v.", err).
				Plainly("Give a time zone such as Europe/Berlin.")
		}
		h.TimeZone = zone.String()
	}
	return h, nil
}

// checkSectors refuses a new bus for a server's disks if it lacks the sector size of one.
func (c *call) checkSectors(in *cluster.Instance, bus string) error {
	for _, d := range c.view.DisksOf(in) {
		properties := in.Spec.Boot.Properties
		if v, ok := c.view.Volume(cluster.VolumeID(d.ID)); ok && !d.CDROM {
			properties = v.ImageMetadata
		} else if d.ID != cluster.RootDiskID {
			continue
		}
		if err := guestid.CheckSectors(properties[guestid.LogicalSector], cluster.ParseWord(bus)); err != nil && bus != "" {
			return cluster.Errorf(cluster.Invalid, "Disk %s cannot be connected: %v.", d.Device, err)
		}
	}
	return nil
}
