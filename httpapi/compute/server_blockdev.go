package compute

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// blockDevice is one entry of block_device_mapping_v2.
type blockDevice struct {
	UUID        string             `json:"uuid"`
	Source      string             `json:"source_type"`
	Destination string             `json:"destination_type"`
	Boot        *osapi.OptionalInt `json:"boot_index"`
	Size        osapi.OptionalInt  `json:"volume_size"`
	Delete      osapi.FlexBool     `json:"delete_on_termination"`
	Device      string             `json:"device_name"`
	Tag         string             `json:"tag"`
	Type        string             `json:"volume_type"`
	Guest       string             `json:"guest_format"`
	None        osapi.FlexBool     `json:"no_device"`
	Bus         string             `json:"disk_bus"`
	Kind        string             `json:"device_type"`
	Encrypted   osapi.FlexBool     `json:"encrypted"`

	image *cluster.Image // the image without data whose mapping the entry comes from, if any

	flavorRoot bool // the volume stands for the flavor's root disk
}

func (d *blockDevice) boots() bool { return d.Boot != nil && *d.Boot == 0 && !bool(d.None) }

// laterBootIndex returns the boot index of a device that is tried after the first, or else 0.
func (d *blockDevice) laterBootIndex() int {
	if d.Boot == nil {
		return 0
	}
	return max(int(*d.Boot), 0)
}

// oldDevice is one entry of block_device_mapping, the first version of the same.
type oldDevice struct {
	Volume   string            `json:"volume_id"`
	Snapshot string            `json:"snapshot_id"`
	Size     osapi.OptionalInt `json:"volume_size"`
	Delete   osapi.FlexBool    `json:"delete_on_termination"`
	Device   string            `json:"device_name"`
	None     osapi.FlexBool    `json:"no_device"`
	Virtual  string            `json:"virtual_name"`
}

func blockDevicesSchema() *schema.Schema {
	return schema.ArrayOf(schema.Loose(map[string]*schema.Schema{
		"uuid": schema.Text(0, 255).OrNull(), "boot_index": schema.Int(-1, 255).OrNull(), "delete_on_termination": schema.Boolean(),
		"source_type": schema.OneOf("volume", "image", "snapshot", "blank"), "destination_type": schema.OneOf("local", "volume", nil),
		"volume_size": schema.Int(0, 1<<31-1).OrNull(), "device_name": schema.Text(0, 255).OrNull(), "guest_format": schema.Text(0, 255).OrNull(),
		"tag": schemaTag, "volume_type": schema.Text(0, 255).OrNull(), "no_device": schema.Boolean(),
		"disk_bus": schema.Text(0, 255).OrNull(), "device_type": schema.Text(0, 255).OrNull(),
	}), cluster.MaxVolumes+cluster.MaxEphemeral+2) // 2: the root disk and the swap disk
}

func wrongDevice(format string, args ...any) error {
	return bad("Block Device Mapping is Invalid: "+format, args...)
}

var errBootOrder = wrongDevice("Boot sequence for the instance and image/block device mapping combination is not valid.")

// readDevices decides which volumes the servers get, and whether they boot from one.
func (o *order) readDevices() error {
	devices, err := o.allDevices()
	if err != nil {
		return err
	}
	if devices, err = o.withFlavorRoot(devices, o.mappedDevices(devices)); err != nil {
		return err
	}
	if err := o.sizeTemplateRoot(devices); err != nil {
		return err
	}
	if devices, err = o.takeInstaller(devices); err != nil {
		return err
	}
	for i := range devices {
		d := &devices[i]
		boots := d.boots()
		if err := d.checkFields(); err != nil {
			return err
		}
		switch {
		case bool(d.None):
		case d.Source == "image" && d.Destination == "local":
			if !boots || o.root != nil || o.local != nil || o.want.Image != "" && o.want.Image != d.UUID {
				return errBootOrder
			}
			o.want.Image, o.local = d.UUID, d
		case d.Source == "blank" && d.Destination == "local":
			if boots {
				return errBootOrder
			}
			o.blanks = append(o.blanks, d)
		default:
			if boots && (o.root != nil || o.local != nil) {
				return errBootOrder
			}
			if boots {
				o.root = d
			}
			if err := o.checkDevice(d); err != nil {
				return err
			}
			if err := o.checkVolumeKeys(d); err != nil {
				return err
			}
			o.devices = append(o.devices, d)
		}
	}
	slices.SortStableFunc(o.devices, func(a, b *blockDevice) int { // the one that it boots from is the first disk
		return cmp.Compare(bootRank(a == o.root), bootRank(b == o.root))
	})
	if o.template != nil { // Its indexes have gaps where a boot device was removed.
		return nil
	}
	return o.checkBootOrder(devices)
}

// checkBootOrder refuses boot indexes that are not 0, 1, 2 and so on. An image that the mapping does not name comes first.
func (o *order) checkBootOrder(devices []blockDevice) error {
	var indexes []int
	if o.root == nil && o.local == nil && o.want.Image != "" {
		indexes = append(indexes, 0)
	}
	if o.installer != nil {
		indexes = append(indexes, 1)
	}
	for _, d := range devices {
		if d.Boot != nil && *d.Boot >= 0 && !bool(d.None) {
			indexes = append(indexes, int(*d.Boot))
		}
	}
	slices.Sort(indexes)
	for i, index := range indexes {
		if i != index {
			return errBootOrder
		}
	}
	return nil
}

func bootRank(boots bool) int {
	if boots {
		return 0
	}
	return 1
}

// allDevices are those of either version of the mapping. A volume under the name of the first disk is what old clients boot from.
func (o *order) allDevices() ([]blockDevice, error) {
	all := slices.Clone(o.want.Devices)
	if len(all) > 0 && len(o.want.OldDevices) > 0 {
		return nil, bad("Using different block_device_mapping syntaxes is not allowed in the same request.")
	}
	for i, raw := range o.want.OldDevices {
		var old oldDevice
		if err := json.Unmarshal(raw, &old); err != nil {
			return nil, wrongDevice("it is malformed.")
		}
		d := blockDevice{UUID: cmp.Or(old.Volume, old.Snapshot), Source: "volume", Destination: "volume", Size: old.Size, Delete: old.Delete,
			Device: old.Device, None: old.None}
		if old.Volume == "" {
			d.Source = "snapshot"
		}
		if old.Virtual == swapFormat || strings.HasPrefix(old.Virtual, "ephemeral") {
			if d.Source, d.Destination = "blank", "local"; old.Virtual == swapFormat {
				d.Guest = swapFormat
			}
		} else if first := strings.TrimPrefix(old.Device, "/dev/"); o.want.Image == "" && (first == "vda" || first == "sda" || i == 0) {
			d.Boot = new(osapi.OptionalInt)
		}
		all = append(all, d)
	}
	for i := range all {
		if all[i].Destination == "" { // as Nova has it by default
			all[i].Destination = "volume"
			if all[i].Source == "blank" || all[i].Source == "image" {
				all[i].Destination = "local"
			}
		}
	}
	return all, nil
}

// checkFields refuses the fields that could not take effect on this kind of device.
func (d *blockDevice) checkFields() error {
	switch {
	case bool(d.None):
	case !slices.Contains([]string{"", "virtio", "scsi", "sata", "ide", "usb"}, d.Bus):
		return wrongDevice("disk_bus must be virtio, scsi, sata, ide or usb, not %s.", d.Bus)
	case !slices.Contains([]string{"", "disk", cdromKind}, d.Kind):
		return wrongDevice("device_type must be disk or cdrom, not %s.", d.Kind)
	case d.Kind == cdromKind && d.Bus == "virtio":
		return wrongDevice("a cdrom cannot have the disk_bus virtio.")
	case d.Guest != "" && (d.Source != "blank" || d.Destination != "local"):
		return wrongDevice("guest_format applies only to blank local disks.")
	case d.Type != "" && d.image == nil && (d.Source == "volume" || d.Destination == "local"):
		return wrongDevice("volume_type applies only to volumes that are created with the server.")
	case bool(d.Encrypted):
		return wrongDevice("encrypted is not supported: use a volume of an encrypted volume_type.")
	}
	return nil
}

// checkDevice refuses a volume that cannot be.
func (o *order) checkDevice(d *blockDevice) error {
	if d.Destination != "volume" {
		return wrongDevice("Mapping %s to local is not supported.", d.Source)
	}
	o.chooseDeviceType(d)
	if d.Type != "" {
		if t, ok := o.View.VolumeType(d.Type); !ok || !o.Caller.Admin() && !t.OpenTo(o.Caller.ProjectID()) {
			return bad("The volume type %s could not be found.", d.Type)
		}
	}
	switch d.Source {
	case "image":
		if d.Size == 0 {
			return wrongDevice("Images with destination_type 'volume' need to have a non-zero size specified")
		}
		image, _, err := o.bootImage(d.UUID)
		if err != nil {
			return err
		}
		return o.takeImageVolumeType(d, image)
	case "blank":
		if d.Size == 0 {
			return wrongDevice("Blank volumes (source: 'blank', dest: 'volume') need to have non-zero size")
		}
	case "volume":
		v, ok := o.View.Volume(cluster.VolumeID(d.UUID))
		switch {
		case !ok || !o.Caller.Sees(v.Project):
			return wrongDevice("failed to get volume %s.", d.UUID)
		case d == o.root && !v.Traits.Bootable && o.want.Image == "" && o.check == nil: // Nova asks only when there is no imageRef.
			return bad("Block Device %s is not bootable.", d.UUID)
		}
	case "snapshot":
		n, ok := o.View.Snapshot(cluster.SnapshotID(d.UUID))
		if !ok || !o.Caller.Sees(n.Project) {
			return wrongDevice("failed to get snapshot %s.", d.UUID)
		}
		d.Size = max(d.Size, osapi.OptionalInt(n.SizeGiB))
		d.Type = cmp.Or(d.Type, n.Type)
	}
	return nil
}

// chooseDeviceType makes a bootable volume that holds an ISO image a CD-ROM, unless the request says
// otherwise.
func (o *order) chooseDeviceType(d *blockDevice) {
	bootable := d.boots() || d.laterBootIndex() > 0
	if d.Kind == "" && d.Bus != "virtio" && bootable && o.imageMetadata(d)["disk_format"] == "iso" {
		d.Kind = cdromKind
	}
}

// volumes makes what a command says of a server's volumes.
func (o *order) volumes(server string) []cluster.NewVolume {
	var all []cluster.NewVolume
	disk := 1 // The root disk is the first.
	for _, d := range o.devices {
		nv := cluster.NewVolume{Attachment: cluster.Attachment{ID: cluster.AttachmentID(rest.NewUUID()), Boot: d == o.root, Tag: d.Tag,
			Device: strings.TrimSpace(d.Device), DeleteOnTermination: bool(d.Delete), Bus: d.Bus, CDROM: d.Kind == cdromKind,
			BootIndex: d.laterBootIndex()}}
		if d.Source == "volume" {
			nv.Existing = cluster.VolumeID(d.UUID)
		} else {
			number := 1
			if d != o.root {
				disk++
				number = disk
			}
			nv.New = o.newVolume(d, fmt.Sprintf("%.240s-disk-%d", server, number))
		}
		if d.flavorRoot {
			nv.New.Name, nv.Attachment.FlavorRoot = server, true
		}
		all = append(all, nv)
	}
	return all
}

// newVolume is a volume that is made with a server. Unlike in Nova, it has a name that outlives the server.
func (o *order) newVolume(d *blockDevice, name string) *cluster.Volume {
	v := &cluster.Volume{ID: cluster.VolumeID(rest.NewUUID()), Project: o.Caller.ProjectID(), User: o.Caller.User.ID, SizeGiB: int64(d.Size),
		Name: name, Type: cmp.Or(d.Type, o.View.DefaultVolumeTypeOf(o.Caller.ProjectID()))}
	if d.Source == "blank" {
		v.Traits.Bootable, v.ImageMetadata = d == o.root, o.imageMetadata(d)
	}
	switch d.Source {
	case "image":
		v.Source = &cluster.VolumeSource{Image: cluster.ImageID(d.UUID)}
		if i, ok := o.View.Image(cluster.ImageID(d.UUID)); ok {
			v.ImageMetadata = cluster.VolumeImageMetadata(i)
		}
	case "snapshot":
		v.Source = &cluster.VolumeSource{Snapshot: cluster.SnapshotID(d.UUID)}
		if n, ok := o.View.Snapshot(cluster.SnapshotID(d.UUID)); ok {
			v.Secret = n.Secret
		}
	}
	if t, ok := o.View.VolumeType(v.Type); ok && t.Encrypted() && v.Secret == nil {
		v.Secret = []byte(randomText(passphraseLength, passwordChars))
	}
	return v
}

// checkVolumeKeys refuses a new volume that its encryption would not protect.
func (o *order) checkVolumeKeys(d *blockDevice) error {
	if d.Source == "volume" {
		return nil
	}
	return o.View.CheckVolumeKeys(cmp.Or(d.Type, o.View.DefaultVolumeTypeOf(o.Caller.ProjectID())))
}

// passphraseLength gives an encrypted volume's passphrase more than 256 random bits.
const passphraseLength = 48

// refuseSharedVolumes refuses existing volumes that several servers cannot have each.
func (o *order) refuseSharedVolumes() error {
	for _, d := range o.devices {
		if v, ok := o.View.Volume(cluster.VolumeID(d.UUID)); ok && d.Source == "volume" && !v.Traits.Multiattach {
			return bad("Cannot attach one or more volumes to multiple instances")
		}
	}
	return nil
}
