package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/terminal"
	"github.com/kilonova/kilonova/virt/vmimport"
)

const (
	// importWait is the longest wait for a volume or a server, which may include a copy between hosts.
	importWait = 24 * time.Hour

	// importVersionKey is the metadata key that identifies the content of a volume's source.
	importVersionKey = "imported_version"
)

// Run imports the machines that nothing is against, one after the other. A failure does not stop the
// batch, and the summaries are complete also with an error.
func (b *Batch) Run(ctx context.Context) ([]Summary, error) {
	result, errs := b.Summaries(), []error{b.Refused()}
	b.importEach(ctx, b.accepted(), func(ctx context.Context, p *importPlan) {
		b.reports.begin(p)
		err := b.importMachine(ctx, p)
		b.reports.end(p, err)
		if err != nil {
			errs = append(errs, fmt.Errorf("import %s: %w; run the command again to continue, or `kilonova import discard` to abandon it", terminal.OneLine(p.name), err))
			return
		}
		own := &result[slices.Index(b.plans, p)]
		own.ServerID = p.server.ID
		if p.warm != nil && p.warm.disks != nil {
			own.LastPass = p.warm.lastPassResult()
		}
	})
	return result, errors.Join(append(errs, ctx.Err())...)
}

func (b *Batch) importMachine(ctx context.Context, p *importPlan) error {
	if p.server == nil {
		if err := b.createImported(ctx, p); err != nil {
			return err
		}
	} else if len(p.volumes) == 0 {
		return nil
	}
	if p.server.Status == "BUILD" || p.server.Status == "ERROR" {
		if _, err := b.Settle(ctx, *p.server, "", importWait); err != nil { // It ends active or stopped.
			return fmt.Errorf("%w (if you delete that server, its volumes stay for the next run)", err)
		}
	}
	for _, v := range p.volumes { // From now on they hold the guest's data, and no longer the source's.
		for _, key := range []string{importKey, importVersionKey} {
			if err := b.Volume().Call(ctx, http.MethodDelete, "volumes/"+v.ID+"/metadata/"+key, nil, "", nil); err != nil {
				return client.Doing("release volume "+v.Name, err)
			}
		}
	}
	b.Note("Imported server %s.", p.name)
	return nil
}

func (b *Batch) createImported(ctx context.Context, p *importPlan) error {
	if err := p.useStoppedDisks(); err != nil {
		return err
	}
	if err := b.createSettings(ctx, p); err != nil {
		return err
	}
	nics, err := b.createPorts(ctx, p)
	if err != nil {
		return err
	}
	fill := b.copyDisks
	if b.inPasses(p) {
		fill = b.lastPass
	}
	if err := fill(ctx, p); err != nil {
		return err
	}
	if err := p.warm.checkHardware(ctx); err != nil {
		return err
	}
	var devices []attributes
	for i, v := range p.volumes {
		devices = append(devices, p.device(i, v.ID))
	}
	if p.Unchanged != nil {
		if err := p.Unchanged(ctx); errors.Is(err, vmimport.ErrChanged) {
			return errors.Join(err, b.deleteLeftovers(ctx, p))
		} else if err != nil {
			return err
		}
	}
	if err := b.prepareVolumes(ctx, p); err != nil {
		return err
	}
	return b.createServer(ctx, p, nics, devices)
}

// copyDisks copies each disk of a stopped machine once.
func (b *Batch) copyDisks(ctx context.Context, p *importPlan) error {
	var filled []volumes.Volume
	for i, d := range p.Disks {
		v, err := b.importDisk(ctx, p, i, cmp.Or(b.options.VolumeType, cluster.DefaultVolumeType), diskVersion(d),
			func(v volumes.Volume) error { return b.fillDisk(ctx, v, d, filled) })
		if err != nil {
			return fmt.Errorf("disk %s: %w", terminal.OneLine(d.Name), err)
		}
		filled = append(filled, v)
	}
	p.volumes = filled
	return nil
}

// createPorts comes before the copy, so that an address in use is found at once. It replaces the
// ports of an earlier run, whose options may have been different.
func (b *Batch) createPorts(ctx context.Context, p *importPlan) (nics []attributes, err error) {
	if err := b.deletePorts(ctx, p); err != nil {
		return nil, err
	}
	for i, n := range p.nics {
		port := attributes{"network_id": n.networkID, "name": fmt.Sprintf("%.240s-nic%d", p.name, i+1), "description": p.portDescription(i)}
		if p.MACs[i] != "" {
			port["mac_address"] = p.MACs[i]
		}
		if model := p.NICModels[i]; model != p.Properties["hw_vif_model"] {
			port["kilonova:nic_model"] = model
		}
		if p.NICs[i].LinkDown {
			port["admin_state_up"] = false
		}
		var fixed []attributes
		for _, address := range n.addresses {
			fixed = append(fixed, attributes{"ip_address": address})
			port["fixed_ips"] = fixed
		}
		if b.keepsGroups(p) && n.filtered {
			port["security_groups"] = n.groups
		}
		if b.keepsGroups(p) && n.ownFilter {
			port["port_security_enabled"] = n.filtered
		}
		if b.options.NoPortSecurity {
			port["port_security_enabled"], port["security_groups"] = false, []string{}
		} else if len(b.groups) > 0 {
			port["security_groups"] = b.groups
		}
		var made neutronPort
		if err := b.Network().Call(ctx, http.MethodPost, "ports", attributes{"port": port}, "port", &made); err != nil {
			return nil, client.Doing(fmt.Sprintf("create the port of NIC %d", i+1), err)
		}
		p.ports, nics = append(p.ports, made), append(nics, attributes{"port": made.ID})
	}
	return nics, nil
}

// importDisk writes a disk into a volume of a type. The cluster refuses that for an encrypted type,
// and before its upgrade for shared storage. The disk then goes to a local volume, and is retyped later.
func (b *Batch) importDisk(ctx context.Context, p *importPlan, i int, volumeType, version string, fill func(volumes.Volume) error) (volumes.Volume, error) {
	v, err := b.importVolume(ctx, p, i, volumeType, version)
	if err != nil {
		return v, err
	}
	err = fill(v)
	resumed := slices.ContainsFunc(p.volumes, func(old volumes.Volume) bool { return old.ID == v.ID })
	if !client.HasCause(err, cluster.CauseImportType) || resumed && !v.Encrypted || volumeType == cluster.DefaultVolumeType {
		return v, err
	}
	if _, err = b.AwaitVolume(ctx, v, importWait, nil); err == nil {
		err = deleteImportVolume(ctx, b.Cloud, v)
	}
	if err != nil {
		return v, err
	}
	p.volumes = slices.DeleteFunc(p.volumes, func(v volumes.Volume) bool { return v.Metadata[importKey] == p.tag(i) })
	return b.importDisk(ctx, p, i, cluster.DefaultVolumeType, version, fill)
}

// importVolume returns the volume of a disk. It replaces one that has failed or holds another version.
func (b *Batch) importVolume(ctx context.Context, p *importPlan, i int, volumeType, version string) (v volumes.Volume, err error) {
	d := p.Disks[i]
	for _, v := range p.volumes {
		if v.Metadata[importKey] != p.tag(i) {
			continue
		}
		if has, _, _ := strings.Cut(v.Metadata[importVersionKey], "/"); has == version && v.Status != "error" {
			return v, nil
		}
		b.Note("Replacing volume %s, because it has failed or its source has changed.", v.Name)
		if err := deleteImportVolume(ctx, b.Cloud, v); err != nil {
			return v, err
		}
	}
	body := attributes{"name": p.volumeName(i), "size": diskGiB(d), "volume_type": volumeType,
		"metadata": map[string]string{importKey: p.tag(i), importVersionKey: version}}
	err = b.Volume().Call(ctx, http.MethodPost, "volumes", attributes{"volume": body}, "volume", &v)
	return v, client.Doing("create its volume", err)
}

// fillDisk sends what a volume still lacks of a disk. earlier are the machine's other volumes.
func (b *Batch) fillDisk(ctx context.Context, v volumes.Volume, d vmimport.Disk, earlier []volumes.Volume) error {
	if d.Open == nil {
		return nil
	}
	begin := clusterapi.VolumeImport{Source: v.Metadata[importVersionKey]}
	if len(earlier) > 0 {
		begin.Beside = earlier[0].ID
	}
	return fillVolume(ctx, b.Cloud, v, d.Bytes, begin, func(from int64, to vmimport.Target) error {
		content, err := d.Open(ctx)
		if err != nil {
			return err
		}
		return sendContent(ctx, b.Notes, v.Name, content, from, to)
	})
}

// prepareVolumes gives the volumes their type, and the first one the machine's hardware.
func (b *Batch) prepareVolumes(ctx context.Context, p *importPlan) error {
	act := func(v volumes.Volume, action string, body attributes) error {
		return client.Doing("prepare volume "+v.Name, b.Volume().Call(ctx, http.MethodPost, "volumes/"+v.ID+"/action", attributes{action: body}, "", nil))
	}
	for _, v := range p.volumes {
		want := b.options.VolumeType
		if want == "" {
			continue
		}
		v, err := b.AwaitVolume(ctx, v, importWait, nil) // An earlier run may have begun the change.
		if err == nil && v.VolumeType != want {
			if err = act(v, "os-retype", attributes{"new_type": want, "migration_policy": "on-demand"}); err == nil {
				v, err = b.AwaitVolume(ctx, v, importWait, nil)
			}
		}
		if err == nil && v.VolumeType != want {
			err = fmt.Errorf("volume %s did not get the type %s%s", terminal.OneLine(v.Name), want, b.VolumeMessage(ctx, v.ID))
		}
		if err != nil {
			return err
		}
	}
	if err := b.identifyVolumes(ctx, p); err != nil {
		return err
	}
	return errors.Join(act(p.volumes[0], "os-set_image_metadata", attributes{"metadata": p.Properties}), act(p.volumes[0], "os-set_bootable", attributes{"bootable": true}))
}

// Discarded counts what Discard has deleted of one machine.
type Discarded struct {
	Name    string `json:"name"`
	Ports   int    `json:"ports"`
	Volumes int    `json:"volumes"`
}

// Discard deletes what unfinished imports have left. It never touches a machine that has a server.
func (b *Batch) Discard(ctx context.Context) (result []Discarded, _ error) {
	var errs []error
	for _, p := range b.plans {
		if p.server != nil {
			b.Note("%s was imported as server %s, which stays.", p.Machine.Name, p.server.Name)
			continue
		}
		if p.warm != nil {
			errs = append(errs, p.warm.remove(ctx, p.warm.Prefix))
		}
		volumes, ports := len(p.volumes), 0
		for _, port := range p.ports {
			if port.Device == "" {
				ports++
			} else {
				b.Note("Kept the attached port %s%s.", port.ID, b.ifInRecycleBin(ctx, port.Device))
			}
		}
		if err := b.deleteLeftovers(ctx, p); err != nil {
			errs = append(errs, err)
			continue
		}
		b.Note("Deleted %d volumes and %d ports of %s.", volumes, ports, p.name)
		result = append(result, Discarded{p.name, ports, volumes})
	}
	return result, errors.Join(errs...)
}

func (b *Batch) deleteLeftovers(ctx context.Context, p *importPlan) error {
	err := b.deletePorts(ctx, p)
	for _, v := range p.volumes {
		err = errors.Join(err, deleteImportVolume(ctx, b.Cloud, v))
	}
	return err
}

func (b *Batch) deletePorts(ctx context.Context, p *importPlan) (err error) {
	for _, port := range slices.DeleteFunc(p.ports, func(port neutronPort) bool { return port.Device != "" }) {
		err = errors.Join(err, b.Network().Delete(ctx, "ports", port.ID))
	}
	p.ports = nil
	return err
}
