package cli

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/guestid"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// sourceServer reads a server of another OpenStack cloud. That gives out a disk only as an image, so
// one is made there for each disk, and deleted again.
type sourceServer struct {
	*cloud
	server     servers.Server
	details    sourceDetails
	settings   serverSettings
	tempDir    string
	machine    *vmimport.Machine
	properties map[string]string // of its image or boot volume
}

// rootOrigin is the origin of a disk that is not a volume.
const rootOrigin = "the server's root disk"

// describeServers describes the servers of the login's project.
func (c *cloud) describeServers(ctx context.Context, tempDir string) (all []*vmimport.Machine, settings map[string]serverSettings, err error) {
	const embeddedFlavors = "2.47"
	list := serverResource
	list.service = func(c *cloud) (*gophercloud.ServiceClient, error) { return atVersion(c.compute, embeddedFlavors)() }
	found, err := list.list(ctx, c, url.Values{})
	if err != nil {
		return nil, nil, err
	}
	groups, err := serverGroups(ctx, atVersion(c.compute, "2.64"), "")
	if hasStatus(err, http.StatusNotAcceptable) { // That microversion has added their rules.
		groups, err = serverGroups(ctx, atVersion(c.compute, embeddedFlavors), "")
	}
	if err != nil {
		return nil, nil, err
	}
	settings = map[string]serverSettings{}
	for _, server := range found {
		s := &sourceServer{cloud: c, server: server, tempDir: tempDir, properties: map[string]string{}}
		s.machine = &vmimport.Machine{
			ID: "openstack " + server.ID, Name: server.Name, VCPUs: s.size("vcpus"), MemoryMiB: s.size("ram"), Running: server.Status != "SHUTOFF",
		}
		err := atVersion(c.compute, embeddedFlavors).call(ctx, http.MethodGet, "servers/"+server.ID, nil, "server", &s.details)
		if err = cmp.Or(err, s.describeDisks(ctx), s.describeNICs(ctx), s.describeSettings(ctx, groups)); err != nil {
			s.machine.Refuse("It cannot be read: %v.", explain(err))
		}
		all, settings[s.machine.ID] = append(all, s.machine), s.settings
	}
	return all, settings, nil
}

func (s *sourceServer) size(field string) int64 {
	n, _ := s.server.Flavor[field].(float64)
	return int64(n)
}

// lastStart identifies the newest action that may have let the guest write.
func (s *sourceServer) lastStart(ctx context.Context) (string, error) {
	var actions []struct {
		Action  string
		Request string `json:"request_id"`
	}
	err := service(s.compute).call(ctx, http.MethodGet, "servers/"+s.server.ID+"/os-instance-actions", nil, "instanceActions", &actions)
	for _, a := range actions { // The newest comes first.
		if !slices.Contains([]string{"createImage", "lock", "unlock"}, a.Action) {
			return a.Request, err
		}
	}
	return "", err
}

func (s *sourceServer) describeDisks(ctx context.Context) error {
	m := s.machine
	version, err := s.lastStart(ctx)
	if err != nil {
		return err
	}
	m.Unchanged = func(ctx context.Context) error {
		now, err := s.lastStart(ctx)
		if err == nil && now != version {
			err = fmt.Errorf("%s was %w", oneLine(m.Name), vmimport.ErrChanged)
		}
		return err
	}
	if s.size("ephemeral") > 0 {
		m.Refuse("It has an ephemeral disk, which OpenStack does not give out.")
	}
	if s.size("swap") > 0 {
		m.Warn("Its swap disk is left out.")
	}
	if image, _ := s.server.Image["id"].(string); image != "" {
		if err := s.describeRoot(ctx, image, version); err != nil {
			return err
		}
	}
	if err := s.describeVolumes(ctx, version); err != nil {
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

func (s *sourceServer) describePlatform() {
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

func (s *sourceServer) describeRoot(ctx context.Context, image, version string) error {
	var fields map[string]any
	if err := service(s.image).call(ctx, http.MethodGet, "images/"+image, nil, "", &fields); err != nil {
		s.machine.Warn("Its image cannot be read, so it gets BIOS and virtio.")
	}
	for key, value := range fields {
		s.properties[key], _ = value.(string)
	}
	if s.size("disk") == 0 {
		s.machine.Refuse("Its flavor does not give the size of its root disk.")
	}
	s.machine.Disks = append(s.machine.Disks, identified(s.rootDisk(version).Disk, s.properties))
	return nil
}

func (s *sourceServer) describeVolumes(ctx context.Context, version string) error {
	var attachments []struct{ Device, VolumeID string }
	if err := service(s.compute).call(ctx, http.MethodGet, "servers/"+s.server.ID+"/os-volume_attachments", nil, "volumeAttachments", &attachments); err != nil {
		return err
	}
	slices.SortFunc(attachments, func(a, b struct{ Device, VolumeID string }) int {
		return cmp.Or(cmp.Compare(len(a.Device), len(b.Device)), strings.Compare(a.Device, b.Device))
	})
	var all []volumes.Volume
	boot := -1
	for i, a := range attachments {
		var v volumes.Volume
		if err := service(s.volume).call(ctx, http.MethodGet, "volumes/"+a.VolumeID, nil, "volume", &v); err != nil {
			return err
		}
		// With disks on several buses, the first device need not be the root. Only administrators see which is.
		if root := s.server.RootDeviceName; root != nil && *root == a.Device || boot < 0 && v.Bootable == "true" {
			boot = i
		}
		all = append(all, v)
	}
	if boot > 0 && len(s.machine.Disks) == 0 {
		all = slices.Concat(all[boot:boot+1], all[:boot], all[boot+1:])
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
		s.machine.Disks = append(s.machine.Disks, identified(s.volumeDisk(v, version).Disk, v.VolumeImageMetadata))
	}
	return nil
}

func (s *sourceServer) describeNICs(ctx context.Context) error {
	ports, err := readList[neutronPort](ctx, s.cloud.network, "ports", "ports", url.Values{"device_id": {s.server.ID}})
	if err != nil {
		return err
	}
	s.details.sortPorts(ports)
	s.settings.ports = ports
	for _, port := range ports {
		var n struct{ Name string }
		if err := service(s.cloud.network).call(ctx, http.MethodGet, "networks/"+port.Network, nil, "network", &n); err != nil {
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
