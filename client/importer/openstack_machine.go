package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestid"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// This file turns the servers of another OpenStack cloud into machines.

// cloudMachine is a server that is being described as a machine.
type cloudMachine struct {
	*sourceServer
	machine    *vmimport.Machine
	settings   serverSettings
	properties map[string]string // of its image or boot volume
}

// describeServers describes the servers of the login's project.
func (c *sourceCloud) describeServers(ctx context.Context) (all []*vmimport.Machine, settings map[string]serverSettings, err error) {
	const embeddedFlavors = "2.47"
	found, err := readList[servers.Server](ctx, c.Compute().At(embeddedFlavors), "servers/detail", "servers", nil)
	if err != nil {
		return nil, nil, err
	}
	groups, err := serverGroups(ctx, c.Compute().At("2.64"), "")
	if client.HasStatus(err, http.StatusNotAcceptable) { // That microversion has added their rules.
		groups, err = serverGroups(ctx, c.Compute().At(embeddedFlavors), "")
	}
	if err != nil {
		return nil, nil, err
	}
	settings = map[string]serverSettings{}
	for _, server := range found {
		read, err := c.readServer(ctx, server.ID, embeddedFlavors)
		if err != nil {
			read.server = server
		}
		s := &cloudMachine{sourceServer: read, properties: map[string]string{}, machine: &vmimport.Machine{
			ID: "openstack " + server.ID, Name: server.Name, VCPUs: read.size("vcpus"), MemoryMiB: read.size("ram"),
			Running: read.server.Status != "SHUTOFF",
		}}
		if err == nil {
			err = cmp.Or(s.describeDisks(ctx), s.describeNICs(ctx), s.describeSettings(ctx, groups))
		}
		if err != nil {
			s.machine.Refuse("It cannot be read: %v.", err)
		}
		all, settings[s.machine.ID] = append(all, s.machine), s.settings
	}
	return all, settings, nil
}

func (s *cloudMachine) describeDisks(ctx context.Context) error {
	m := s.machine
	m.Unchanged = func(ctx context.Context) error {
		now, err := s.lastStart(ctx)
		if err == nil && now != s.started {
			err = fmt.Errorf("%s was %w", terminal.OneLine(m.Name), vmimport.ErrChanged)
		}
		return err
	}
	if s.size("ephemeral") > 0 {
		m.Refuse("It has an ephemeral disk, which OpenStack does not give out.")
	}
	if s.size("swap") > 0 {
		m.Warn("Its swap disk is left out.")
	}
	if s.imageID() != "" && !s.rootIsVolume {
		if err := s.describeRoot(ctx); err != nil {
			return err
		}
	}
	if err := s.describeVolumes(ctx); err != nil {
		return err
	}
	p := s.properties
	if arch := cluster.ImageArchitecture(p); arch != "" && arch != "x86_64" && arch != "i686" {
		m.Refuse("Its architecture is %s.", arch)
	}
	m.UEFI, m.SecureBoot, m.TPM, m.Windows = p["hw_firmware_type"] == "uefi", p["os_secure_boot"] == "required", p["hw_tpm_version"] != "", p["os_type"] == "windows"
	s.describePlatform()
	controller := vmimport.Controller(cmp.Or(p["hw_disk_bus"], "virtio"))
	if controller == "scsi" {
		controller = vmimport.Controller(cmp.Or(p["hw_scsi_model"], "virtio-scsi"))
	}
	for i := range m.Disks {
		m.Disks[i].Controller = controller
	}
	m.Warn("Each disk is saved to a temporary image in the source cloud, which is deleted afterwards.")
	return nil
}

// importedProperties are the image properties of a source server that the import reads.
var importedProperties = strings.Fields(`hw_architecture hw_firmware_type hw_tpm_version hw_disk_bus hw_scsi_model hw_vif_model
	hw_machine_type hw_cpu_cores hw_cpu_threads hw_smbios_uuid hw_smbios_serial hw_disk_serial hw_disk_wwn
	hw_disk_logical_sector_size hw_disk_physical_sector_size`)

func (s *cloudMachine) describePlatform() {
	m, p := s.machine, s.properties
	// cloud-init keeps its cached settings for as long as the UUID is its former instance's ID.
	if m.UUID, m.Serial = p[guestid.SystemUUID], p[guestid.SystemSerial]; m.UUID == "" {
		m.Warn("Its SMBIOS UUID changes, so that cloud-init configures it again. Licences may depend on it.")
	}
	m.CoresPerSocket, _ = cluster.ParseNumber(p["hw_cpu_cores"])
	m.ThreadsPerCore, _ = cluster.ParseNumber(p["hw_cpu_threads"])
	switch machine := p["hw_machine_type"]; {
	case strings.Contains(machine, "q35"):
		m.Chipset = vmimport.Q35
	case machine != "":
		m.Chipset = vmimport.I440FX
	default:
		m.Warn("The source does not tell its chipset, which may change.")
	}
	for _, name := range slices.Sorted(maps.Keys(p)) {
		if strings.HasPrefix(name, "hw_") && !slices.Contains(importedProperties, name) {
			m.PassOver(name)
		}
	}
	specs, _ := s.server.Flavor["extra_specs"].(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(specs)) {
		m.PassOver(name)
	}
}

func (s *cloudMachine) describeRoot(ctx context.Context) error {
	switch image, err := s.readImage(ctx, s.imageID()); {
	case s.bootProperties() != nil:
		s.properties = s.bootProperties()
	case image != nil:
		s.properties = image.properties
	case err == nil || client.IsHidden(err):
		s.machine.Warn("Its image cannot be read, so it gets BIOS and virtio.")
	default:
		return err
	}
	if s.size("disk") == 0 {
		s.machine.Refuse("Its flavor does not give the size of its root disk.")
	}
	s.machine.Disks = append(s.machine.Disks, identified(s.throughImage(s.rootDisk(), s.server.ID, s.checkFirmware), s.properties))
	return nil
}

// checkFirmware compares the plan with the server's snapshot, which tells what the server has run with.
func (s *cloudMachine) checkFirmware(snapshot *glanceImage) error {
	if (snapshot.properties["hw_firmware_type"] == "uefi") == s.machine.UEFI {
		return nil
	}
	return errors.New("it has run with other firmware than its image names today, and would not boot: `kilonova import project` keeps its firmware")
}

func (s *cloudMachine) describeVolumes(ctx context.Context) error {
	all := make([]volumes.Volume, len(s.attachments))
	for i, a := range s.attachments {
		if err := s.Volume().Get(ctx, "volumes/"+a.VolumeID, "volume", &all[i]); err != nil {
			return err
		}
	}
	if !s.rootIsVolume && len(s.machine.Disks) == 0 {
		all = moveToFront(all, slices.IndexFunc(all, func(v volumes.Volume) bool { return v.Bootable == "true" }))
	}
	for _, v := range all {
		if len(s.machine.Disks) == 0 && v.VolumeImageMetadata != nil {
			s.properties = v.VolumeImageMetadata
		}
		if v.Encrypted || len(v.Attachments) > 1 {
			s.machine.Refuse("Volume %s is encrypted or shared with other servers.", cmp.Or(v.Name, v.ID))
		}
		if v.Description != "" || len(v.Metadata) > 0 {
			s.machine.Warn("The description and the metadata of volume %s are not kept.", cmp.Or(v.Name, v.ID))
		}
		s.machine.Disks = append(s.machine.Disks, identified(s.throughImage(volumeDisk(v, s.started), s.server.ID, nil), v.VolumeImageMetadata))
	}
	return nil
}

func (s *cloudMachine) describeNICs(ctx context.Context) error {
	s.settings.ports = s.ports
	for _, port := range s.ports {
		n, err := readNetwork(ctx, s.Cloud, port.Network)
		if err != nil {
			return err
		}
		s.machine.NICs = append(s.machine.NICs, vmimport.NIC{
			MAC: port.MAC, Model: cmp.Or(port.Model, s.properties["hw_vif_model"], "virtio"),
			Network: n.Name, NetworkID: port.Network, LinkDown: !port.Enabled,
		})
	}
	vmimport.SeparateNetworks(s.machine)
	return nil
}
