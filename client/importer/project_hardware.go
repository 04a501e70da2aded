package importer

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// This file finds the virtual hardware that the servers of a project have run with. An image's
// properties may have changed since, so they are only the last resort.

// machineType returns what stands for one of QEMU's machine types here.
func machineType(name string) string {
	if strings.Contains(name, "q35") {
		return vmimport.Q35
	}
	return vmimport.I440FX
}

// withHardware returns a boot volume's image metadata with the hardware that properties describe.
func withHardware(metadata, properties map[string]string) map[string]string {
	all := map[string]string{}
	for key, value := range metadata {
		if !clusterapi.IsBootProperty(key) {
			all[key] = value
		}
	}
	for key, value := range properties {
		if clusterapi.IsBootProperty(key) && !strings.HasPrefix(key, "os_glance") {
			all[key] = value
		}
	}
	return all
}

// bootMetadata returns the image metadata of a boot volume with a machine type of this cluster, and
// whether that is only assumed.
func (m *Move) bootMetadata(metadata map[string]string) (all map[string]string, assumed bool) {
	all = map[string]string{}
	maps.Copy(all, metadata)
	switch named := all["hw_machine_type"]; {
	case m.fromKilonova || cluster.ImageArchitecture(all) == cluster.ArchArm64:
	case all["os_secure_boot"] == "required":
		all["hw_machine_type"] = vmimport.Q35
	default:
		all["hw_machine_type"], assumed = machineType(cmp.Or(named, m.options.MachineType)), named == "" && m.options.MachineType == ""
	}
	return all, assumed
}

// planHardware is bootMetadata with the notes of the plan.
func (r *projectReader) planHardware(server string, metadata map[string]string, fromSnapshot bool) map[string]string {
	all, assumed := r.move.bootMetadata(metadata)
	if all["hw_tpm_version"] != "" || all["hw_firmware_type"] == "uefi" {
		r.lose("The server %s loses its UEFI variables and TPM state, which OpenStack does not give out.", server)
	}
	if fromSnapshot {
		r.lose("The source tells the hardware of a server with a local root disk only in its snapshot. The server gets that hardware.")
	} else if assumed {
		r.lose("The source does not tell the machine type of server %s, so it gets Nova's default, pc. See --machine-type.", server)
	}
	return all
}

// takeHardware gives a root volume the hardware that its server's snapshot describes.
func (m *Move) takeHardware(ctx context.Context, d *diskCopy, snapshot *glanceImage) error {
	if !slices.Contains(m.last.SnapshotRoots, d.saved.ID) {
		return nil
	}
	var v volumes.Volume
	path := "volumes/" + m.idHere(string(d.saved.ID))
	if err := m.Volume().Get(ctx, path, "volume", &v); err != nil {
		return err
	}
	all, _ := m.bootMetadata(withHardware(v.VolumeImageMetadata, snapshot.properties))
	actions := []attributes{{"os-set_image_metadata": attributes{"metadata": all}}}
	for key := range v.VolumeImageMetadata {
		if _, stays := all[key]; !stays {
			actions = append(actions, attributes{"os-unset_image_metadata": attributes{"key": key}})
		}
	}
	for _, body := range actions {
		if err := m.Volume().Call(ctx, http.MethodPost, path+"/action", body, "", nil); err != nil {
			return client.Doing("give it the hardware of its snapshot", err)
		}
	}
	if all["hw_firmware_type"] == "uefi" && d.saved.ImageMetadata["hw_firmware_type"] != "uefi" {
		m.Note("The server %s has run with UEFI. It keeps that, but loses its UEFI variables and TPM state.", d.Name)
	}
	return nil
}
