package compute

import (
	"cmp"
	"maps"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// mappingImage finds an image that has no data and names volumes or snapshots instead, as the image
// of a volume-backed server does. It returns nil for anything else.
func (c *call) mappingImage(ref string) (*cluster.Image, []cluster.MappedDisk) {
	id, ok := rest.CanonicalUUID(ref)
	image, found := c.View.Image(cluster.ImageID(id))
	if !ok || !found || !c.seesImage(image) || image.Data != nil || image.Status != cluster.ImageActive {
		return nil, nil
	}
	if mapped, ok := image.MappedDisks(); ok {
		return image, mapped
	}
	return nil, nil
}

// mappedDevices replaces each image that has no data with the devices that it names. As the source
// of a volume it stands for its root disk. If the server boots from it, the server also gets its
// other disks, except those whose name the request uses for a device of its own.
func (o *order) mappedDevices(requested []blockDevice) []blockDevice {
	var all []blockDevice
	ref := o.want.Image
	var root *blockDevice // the entry that makes the boot volume from the image
	for _, d := range requested {
		image, mapped := o.mappingImage(d.UUID)
		switch {
		case d.Source != "image" || image == nil || bool(d.None):
		case d.Destination == "volume":
			d.takeSource(mappedDevice(image, mapped[slices.IndexFunc(mapped, func(m cluster.MappedDisk) bool { return m.Boots() })]))
			if d.boots() {
				root = &d
			}
		case d.boots() && (ref == "" || ref == d.UUID):
			ref = d.UUID
			continue
		}
		all = append(all, d)
	}
	if image, _ := o.mappingImage(ref); image != nil {
		o.want.Image = ""
	}
	if root != nil {
		ref = string(root.image.ID)
	}
	image, mapped := o.mappingImage(ref)
	own := all
	for _, m := range mapped {
		replaces := func(d blockDevice) bool { return d.Device != "" && d.Device == m.Device || d.boots() && m.Boots() }
		if !slices.ContainsFunc(own, replaces) {
			all = append(all, mappedDevice(image, m))
		}
	}
	return all
}

// mappedDevice converts an entry of an image's mapping to one of a request.
func mappedDevice(image *cluster.Image, m cluster.MappedDisk) blockDevice {
	d := blockDevice{UUID: cmp.Or(string(m.Snapshot), string(m.Volume), string(m.Image)), Source: m.Source, Destination: m.Destination,
		Size: osapi.OptionalInt(m.SizeGiB), Delete: osapi.FlexBool(m.Delete), Device: m.Device, Tag: m.Tag, Type: m.Type,
		Bus: m.Bus, Kind: cmp.Or(m.Kind, "disk"), image: image}
	if m.Boot != nil {
		d.Boot = new(osapi.OptionalInt(*m.Boot))
	}
	return d
}

// takeSource makes a requested volume from an image's root disk. The request's fields come first.
func (d *blockDevice) takeSource(root blockDevice) {
	d.UUID, d.Source, d.image = root.UUID, root.Source, root.image
	d.Size, d.Type = cmp.Or(d.Size, root.Size), cmp.Or(d.Type, root.Type)
	if d.boots() {
		d.Bus, d.Kind = cmp.Or(d.Bus, root.Bus), cmp.Or(d.Kind, root.Kind)
	}
}

// imageMetadata returns what a volume of the request has or will have as volume_image_metadata.
func (o *order) imageMetadata(d *blockDevice) map[string]string {
	if o.check != nil && o.check.ImageMetadata != nil && d == o.root {
		return o.check.ImageMetadata
	}
	switch d.Source {
	case "image":
		id, _ := rest.CanonicalUUID(d.UUID)
		if i, ok := o.View.Image(cluster.ImageID(id)); ok {
			return cluster.VolumeImageMetadata(i)
		}
	case "volume":
		if v, ok := o.View.Volume(cluster.VolumeID(d.UUID)); ok {
			return v.ImageMetadata
		}
	case "snapshot":
		if n, ok := o.View.Snapshot(cluster.SnapshotID(d.UUID)); ok {
			return n.ImageMeta
		}
	case "blank": // A system is installed on it for the hardware that its installer asks for.
		if d == o.root && o.installer != nil {
			return o.withImageProperties(restore.BootProperties(o.imageMetadata(o.installer)))
		}
		for _, other := range o.devices {
			if d == o.root && other.Source != "blank" && other.Kind == cdromKind && other.laterBootIndex() == 1 {
				return o.withImageProperties(restore.BootProperties(o.imageMetadata(other)))
			}
		}
	}
	return nil
}

// bootFromVolume takes over what is known of the volume that servers boot from. An image beside it has to be there, as in Nova, and
// is not looked at any further.
func (o *order) bootFromVolume() error {
	if o.want.Image != "" {
		if _, _, err := o.bootImage(o.want.Image); err != nil {
			return err
		}
	}
	image := o.root.image
	var b cluster.BootSource
	if o.root.Source == "image" {
		var err error
		if image, b, err = o.bootImage(o.root.UUID); err != nil {
			return err
		}
	} else {
		b = o.volumeBootSource(o.imageMetadata(o.root), image)
	}
	f, _ := o.findFlavor(cluster.FlavorID(lastPart(string(o.want.Flavor))), nil)
	if f != nil && image != nil && f.MemoryMiB < image.Format.MinRAMMiB {
		return bad("Flavor's memory is too small for requested image.")
	}
	b.ConfigDrv, b.Volume, b.MinDiskGiB = o.spec.Boot.ConfigDrv, true, 0
	o.spec.Image, o.spec.Boot = "", b
	return cluster.CheckImageProperties(b.Properties)
}

// volumeBootSource says how a volume boots, from its image metadata. If an image without data named
// the volume, that image's properties come first. A kernel is used only while it is available.
func (c *call) volumeBootSource(metadata map[string]string, image *cluster.Image) cluster.BootSource {
	all := map[string]string{}
	maps.Copy(all, metadata)
	if image != nil {
		maps.Copy(all, image.Properties)
	}
	b := cluster.BootSource{Properties: restore.BootProperties(all)}
	if kernel, ramdisk, unusable := c.bootParts(all); kernel != "" && unusable == "" {
		b.Kernel, b.Ramdisk, b.Properties["kernel_id"] = kernel, ramdisk, string(kernel)
		if ramdisk != "" {
			b.Properties["ramdisk_id"] = string(ramdisk)
		}
	}
	return b
}

// rebuildImage is bootImage for a rebuild. A volume-backed server also accepts an image of such a
// server, whose root disk is a volume snapshot.
func (c *call) rebuildImage(in *cluster.Instance, ref string) (*cluster.Image, cluster.BootSource, error) {
	if image, _ := c.mappingImage(ref); image != nil && in.Spec.Boot.Volume {
		id, _ := image.RootSnapshot()
		n, ok := c.View.Snapshot(id)
		if !ok || !c.Caller.Sees(n.Project) {
			return nil, cluster.BootSource{}, bad("Image %s is unacceptable: the snapshot of its root volume could not be found.", image.ID)
		}
		return image, c.volumeBootSource(n.ImageMeta, image), nil
	}
	return c.bootImage(ref)
}
