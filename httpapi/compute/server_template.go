package compute

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// fieldTemplate is the field of POST /servers that names a template. The image, the flavor and the
// networks are then optional.
const fieldTemplate = "kilonova:template"

var (
	createTemplateSchema = schema.Record(map[string]*schema.Schema{"name": schemaName, "description": schema.Text(0, 255)}, "name")

	fromTemplateSchemas = versionedSchema{build: func(v version) *schema.Schema { return serverSchema(v, "name") }}
)

func createTemplate(c *call, in *cluster.Instance, raw json.RawMessage) error {
	var body struct {
		Name        string `json:"name"`
		Description string `json:"description"`
	}
	if err := json.Unmarshal(raw, &body); err != nil {
		return bad("Malformed request body")
	}
	if err := c.allowedIn(in, "createTemplate", canCapture); err != nil {
		return err
	}
	if err := c.nodeAnswers(in); err != nil {
		return err
	}
	res, err := c.Change(&cluster.CreateTemplate{
		ID: in.ID, By: c.by(), Operation: newOperation(), Image: c.capturedImage(in, body.Name, "template", nil),
		Snapshots: c.namedSnapshots(in), Description: body.Description,
	})
	if err != nil {
		return err
	}
	return c.sendImage(res, rest.BaseURL(c.R)+"/image/v2/images/")
}

// decodeCreate reads the body of POST /servers.
func (c *call) decodeCreate() (createBody, error) {
	raw, err := rest.Decode[json.RawMessage](c.R)
	if err != nil {
		return createBody{}, err
	}
	var peek struct {
		Server struct {
			Template string `json:"kilonova:template"`
		} `json:"server"`
	}
	if bytes.Contains(raw, []byte(fieldTemplate)) && json.Unmarshal(raw, &peek) == nil && peek.Server.Template != "" {
		return schema.Into[createBody](raw, fromTemplateSchemas.of(c.Version))
	}
	return schema.Into[createBody](raw, createSchemas.of(c.Version))
}

// readTemplate fills in what the request leaves to its template.
func (o *order) readTemplate() error {
	w := o.want
	if w.Template == "" {
		return nil
	}
	id, _ := rest.CanonicalUUID(w.Template)
	image, ok := o.View.Image(cluster.ImageID(id))
	switch {
	case !ok || image.Template == nil || !o.seesImage(image):
		return bad("Template %s could not be found.", w.Template)
	case w.Image != "" || len(w.OldDevices) > 0 || slices.ContainsFunc(w.Devices, func(d blockDevice) bool { return d.boots() }):
		return bad("A server from a template boots the template's root disk, so it takes no imageRef and no other boot device.")
	case image.Status != cluster.ImageActive:
		return conflict("Template %q is not ready: its status is %s.", image.Name, image.Status)
	}
	t := image.Template
	o.template, w.Image = image, id
	for _, m := range t.Volumes {
		w.Devices = append(w.Devices, mappedDevice(image, m))
	}
	metadata := map[string]string{}
	maps.Copy(metadata, t.Metadata)
	maps.DeleteFunc(metadata, func(key, _ string) bool { return cluster.ServerKeys.Mistyped(key) })
	if !o.Caller.Admin() { // Only administrators may set these.
		delete(metadata, cluster.KeyStartOrder)
		delete(metadata, cluster.KeyStartDelay)
	}
	maps.Copy(metadata, w.Metadata)
	w.Metadata = metadata
	if w.ConfigDrive == nil && t.Boot.ConfigDrv {
		w.ConfigDrive = new(osapi.FlexBool(true))
	}
	return nil
}

// flavor returns the flavor that the request names, or else its template's. As in a clone, a project
// can keep using a flavor that was deleted, but not one to which it has lost access.
func (o *order) flavor() (*cluster.Flavor, error) {
	if o.template == nil {
		return o.usableFlavor(string(o.want.Flavor))
	}
	saved := &o.template.Template.Flavor
	if o.want.Flavor != "" {
		f, _, err := o.deriveFlavor(string(o.want.Flavor), o.flavorToResize(saved))
		if err == nil && o.first() && !o.Caller.Admin() {
			err = restore.CheckSavedSize(o.View, f)
		}
		return f, err
	}
	if base, ok := o.View.Flavor(saved.BaseID()); !o.Caller.Sees(o.template.Owner) || ok && (!o.seesFlavor(base) || base.Disabled) {
		return o.usableFlavor(string(saved.ID))
	}
	if !o.Caller.Admin() {
		return saved, restore.CheckSavedSize(o.View, saved)
	}
	return saved, nil
}

// flavorToResize returns what a custom size is applied to: the template's flavor, or only its numbers
// if the caller may not use its extra specs.
func (o *order) flavorToResize(saved *cluster.Flavor) *cluster.Flavor {
	size := cluster.CustomSize{VCPUs: saved.VCPUs, MemoryMiB: saved.MemoryMiB, DiskGiB: saved.DiskGiB}
	switch base, exists := o.View.Flavor(saved.BaseID()); {
	case exists && o.seesFlavor(base) && !base.Disabled:
		return size.ApplyTo(base)
	case !exists && o.Caller.Sees(o.template.Owner):
		return saved
	}
	return size.ApplyTo(&cluster.Flavor{RxTxFactor: 1})
}

// sizeTemplateRoot gives a template's root volume the disk size that the request asks for in place of the template's.
func (o *order) sizeTemplateRoot(devices []blockDevice) error {
	at := slices.IndexFunc(devices, func(d blockDevice) bool { return d.boots() && d.Source == "snapshot" })
	if o.template == nil || at < 0 {
		return nil
	}
	f, err := o.flavor()
	size, _ := cluster.ParseCustomSize(cluster.FlavorID(o.want.Flavor))
	if err != nil || size.DiskGiB == 0 && f.DiskGiB == o.template.Template.Flavor.DiskGiB {
		return nil // chooseFlavor refuses a flavor that cannot be used.
	}
	root := &devices[at]
	if size.DiskGiB != 0 && size.DiskGiB < int64(root.Size) {
		return bad("The template's root disk has %d GiB, and cannot shrink to %d.", root.Size, size.DiskGiB)
	}
	root.Size = max(root.Size, osapi.OptionalInt(f.DiskGiB))
	return nil
}

// takeTemplateHardware gives the servers the settings that an image alone does not carry.
func (o *order) takeTemplateHardware() error {
	if o.template == nil {
		return nil
	}
	b, saved := &o.spec.Boot, &o.template.Template.Boot
	if b.Volume { // The volume remembers the properties of its image, and not later changes.
		properties := restore.BootProperties(o.template.Properties)
		for key, value := range o.template.Properties {
			if strings.HasPrefix(key, "kilonova:") {
				properties[key] = value
			}
		}
		for _, key := range []string{"kernel_id", "ramdisk_id"} {
			if value := b.Properties[key]; value != "" {
				properties[key] = value
			}
		}
		b.Properties = properties
	}
	if o.Caller.Admin() {
		b.GrantedCPUFlags = saved.GrantedCPUFlags
	}
	return cluster.CheckImageProperties(b.Properties)
}

// takeTemplateLayout gives the servers the template's CD-ROM drives, and its local disks if they have
// its flavor. Apply names the devices.
func (o *order) takeTemplateLayout() error {
	b := &o.spec.Boot
	if o.template == nil || b.Layout == nil || o.template.Template.Boot.Layout == nil {
		return nil
	}
	saved := &o.template.Template.Boot
	same := o.want.Flavor == "" && len(o.blanks) == 0
	if same {
		b.EphemeralGiB, b.SwapMiB = saved.EphemeralGiB, saved.SwapMiB
	}
	b.Layout.Drives = max(b.Layout.Drives, saved.Layout.Drives)
	for _, d := range saved.Layout.Local {
		blank := d.ID == cluster.SwapDiskID || strings.HasPrefix(d.ID, cluster.EphemeralDiskID(0))
		if d.ID == cluster.RootDiskID && !b.Volume || blank && same {
			d.Device = ""
			b.Layout.Local = append(b.Layout.Local, d)
		}
	}
	return nil
}

// takeTemplateFirmware gives the servers the template's UEFI variables, without whose boot entries an
// installed system may not start.
func (o *order) takeTemplateFirmware() error {
	if o.template == nil || o.firmware != nil {
		return nil
	}
	if t := o.template.Template; len(t.Firmware.Variables) > 0 && t.Boot.Firmware == o.spec.Boot.Firmware {
		o.firmware = &t.Firmware
	}
	return nil
}

// connectLikeTemplate gives the servers the template's NICs, each with its model and its filters.
func (o *order) connectLikeTemplate() error {
	var groups []string
	for _, g := range o.want.Groups {
		groups = append(groups, g.Name)
	}
	planner := restore.Planner{View: o.View, Project: o.Caller.ProjectID(), Admin: o.Caller.Admin()}
	ports, err := planner.TemplatePorts(o.template, groups)
	for _, p := range ports {
		network, _ := o.View.Network(p.New.Network)
		o.nics = append(o.nics, nic{network: network, tag: p.Tag, like: p.New})
	}
	return err
}

// templateGroups returns the security groups for servers from a template that go on other networks.
// The default group might admit more than those of the template's first NIC.
func (o *order) templateGroups() (ids []string) {
	filtered := !slices.ContainsFunc(o.nics, func(n nic) bool { return n.like != nil || n.existing == "" && !n.network.PortSecurity })
	if o.template == nil || o.template.Owner != o.Caller.ProjectID() || len(o.template.Template.Ports) == 0 || !filtered {
		return nil
	}
	for _, g := range o.template.Template.Ports[0].SecurityGroups {
		ids = append(ids, g.ID)
	}
	return ids
}
