package cli

import (
	"cmp"
	"context"
	"crypto/sha512"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/imagedata"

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
	s.machine.Disks = append(s.machine.Disks, identified(s.rootDisk(version), s.properties))
	return nil
}

func (s *sourceServer) rootDisk(version string) vmimport.Disk {
	root := vmimport.Disk{Name: "root", Origin: rootOrigin, Bytes: s.size("disk") << 30, Version: version}
	return s.throughImage(root, func(ctx context.Context, name string) (string, error) {
		var made struct {
			ID string `json:"image_id"`
		}
		body := attributes{"createImage": attributes{"name": name}}
		err := atVersion(s.compute, "2.47").call(ctx, http.MethodPost, "servers/"+s.server.ID+"/action", body, "", &made)
		return made.ID, err
	})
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
		s.machine.Disks = append(s.machine.Disks, identified(s.volumeDisk(v, version), v.VolumeImageMetadata))
	}
	return nil
}

func (s *sourceServer) volumeDisk(v volumes.Volume, version string) vmimport.Disk {
	disk := vmimport.Disk{Name: cmp.Or(v.Name, v.ID), Origin: "volume " + v.ID, Bytes: int64(v.Size) << 30, Version: version + v.ID}
	return s.throughImage(disk, func(ctx context.Context, name string) (string, error) {
		var made struct {
			ID string `json:"image_id"`
		}
		body := attributes{"os-volume_upload_image": attributes{"image_name": name, "force": true, "disk_format": "qcow2"}}
		err := service(s.volume).call(ctx, http.MethodPost, "volumes/"+v.ID+"/action", body, "os-volume_upload_image", &made)
		return made.ID, err
	})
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

const temporaryImagePrefix = "kilonova-import-"

// throughImage makes a disk readable. save begins to save it to an image with a name, and returns the image's ID.
func (s *sourceServer) throughImage(disk vmimport.Disk, save func(ctx context.Context, image string) (string, error)) vmimport.Disk {
	imageName := temporaryImagePrefix + shortHash(s.server.ID, disk.Origin)
	disk.Open = func(ctx context.Context) (_ *vmimport.Content, err error) {
		left, err := imageResource.list(ctx, s.cloud, url.Values{"name": {imageName}}) // An interrupted run may have left one.
		for _, image := range left {
			err = errors.Join(err, imageResource.delete(ctx, s.cloud, image.ID))
		}
		if err != nil {
			return nil, err
		}
		id, err := save(ctx, imageName)
		if err != nil {
			return nil, doing("save it to an image at the source", err)
		}
		defer func() {
			bounded, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
			defer cancel()
			if err := imageResource.delete(bounded, s.cloud, id); err != nil {
				s.note("Warning: the temporary image %s is left in the source cloud: %v", imageName, err)
			}
		}()
		return s.download(ctx, id, disk)
	}
	return disk
}

// download waits for an image and opens a temporary copy of it.
func (s *sourceServer) download(ctx context.Context, id string, disk vmimport.Disk) (content *vmimport.Content, err error) {
	err = s.withImage(ctx, id, disk.Name, func(file sourceImageFile) error {
		d, err := vmimport.OpenImage(file.Name(), file.format)
		if err != nil || d.Bytes > disk.Bytes {
			return errors.Join(err, fmt.Errorf("the image is not a disk of at most %d bytes", disk.Bytes))
		}
		if d.Bytes < disk.Bytes && disk.Origin != rootOrigin { // A flavor gives only the largest size of a root disk.
			return fmt.Errorf("the image has a disk of %d bytes, but %s has %d", d.Bytes, disk.Origin, disk.Bytes)
		}
		content, err = d.Open(ctx) // It keeps the file open.
		return err
	})
	return content, err
}

// sourceImageFile is a downloaded image that matches its checksum.
type sourceImageFile struct {
	*os.File
	size   int64
	format string
}

// stallGuard restarts a timer with each write.
type stallGuard struct {
	timer *time.Timer
	limit time.Duration
}

func (g stallGuard) Write(data []byte) (int, error) {
	g.timer.Reset(g.limit)
	return len(data), nil
}

// withImage waits for an image, and downloads it to a file that is removed when use returns.
func (s *sourceServer) withImage(ctx context.Context, id, name string, use func(sourceImageFile) error) error {
	var image struct {
		Status    string
		Size      int64
		Format    string `json:"disk_format"`
		Algorithm string `json:"os_hash_algo"`
		Hash      string `json:"os_hash_value"`
	}
	err := s.wait(ctx, "image of "+name, importWait, func(ctx context.Context) (string, bool, error) {
		err := explain(service(s.image).call(ctx, http.MethodGet, "images/"+id, nil, "", &image))
		if image.Status == "killed" {
			err = errors.New("the source could not save the disk to an image")
		}
		return image.Status, image.Status == "active", err
	})
	images, serviceErr := s.image()
	if err = errors.Join(err, serviceErr); err != nil {
		return err
	}
	reading, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	body, err := imagedata.Download(reading, images, id).Extract()
	if err != nil {
		return doing("download its image", err)
	}
	defer body.Close()
	f, err := os.CreateTemp(s.tempDir, "kilonova-import-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	defer f.Close()
	guard := stallGuard{limit: cmp.Or(s.silence, importWait)}
	guard.timer = time.AfterFunc(guard.limit, func() { cancel(fmt.Errorf("the source has sent nothing for %v", guard.limit)) })
	bar, sum := newProgress(s.notes, "downloading "+name, image.Size), sha512.New()
	n, err := io.Copy(io.MultiWriter(f, bar, sum, guard), io.LimitReader(body, image.Size+1))
	guard.timer.Stop()
	if bar.close(); err != nil || n != image.Size {
		return errors.Join(cmp.Or(context.Cause(reading), err), fmt.Errorf("%d of the image's %d bytes were downloaded", n, image.Size))
	}
	if image.Algorithm == "sha512" && image.Hash != "" && image.Hash != hex.EncodeToString(sum.Sum(nil)) {
		return errors.New("the downloaded image does not match its checksum")
	}
	return use(sourceImageFile{f, n, image.Format})
}
