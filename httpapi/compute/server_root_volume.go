package compute

import (
	"encoding/json"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
)

// specRootVolumeType is the flavor extra spec that names the volume type of root disks. A server
// that boots from an image then gets a boot volume instead of a local disk: its flavor root.
const specRootVolumeType = "kilonova:root_volume_type"

// withFlavorRoot replaces the local root disk of a request with a volume, if it is to be in a pool.
// requested are the request's own devices, and devices includes those that its image names.
func (o *order) withFlavorRoot(requested, devices []blockDevice) ([]blockDevice, error) {
	f, err := o.flavor()
	if err != nil {
		return devices, nil // chooseFlavor refuses a flavor that cannot be used.
	}
	if slices.ContainsFunc(requested, func(d blockDevice) bool { return d.boots() && d.Destination == "volume" }) {
		return devices, nil
	}
	volumeType, err := o.rootVolumeType(f)
	if volumeType == "" {
		return devices, err
	}
	at := slices.IndexFunc(devices, func(d blockDevice) bool { return d.boots() })
	if at < 0 && o.want.Image != "" {
		at, devices = 0, slices.Insert(devices, 0, blockDevice{UUID: o.want.Image, Source: "image", Destination: "local", Boot: new(osapi.OptionalInt)})
	}
	if at < 0 {
		return devices, nil
	}
	root := &devices[at]
	if root.Source == "snapshot" { // The image of a volume-backed server keeps its own type, unless a pool is named.
		if n, ok := o.View.Snapshot(cluster.SnapshotID(root.UUID)); ok && o.rootPool(f) != "" && o.rootPool(f) != n.Backend().Name() {
			if t, ok := o.View.VolumeType(n.Type); ok && t.Encrypted() {
				return nil, bad("The image's root disk is encrypted, so it must be created in the pool of its snapshot. Move it afterwards.")
			}
			root.Type = volumeType
		}
		root.Size, root.Delete, root.flavorRoot = max(root.Size, osapi.OptionalInt(f.DiskGiB)), true, true
	}
	if root.Source != "image" || root.Destination != "local" || o.want.Image != "" && o.want.Image != root.UUID {
		return devices, nil
	}
	if err := root.checkFields(); err != nil {
		return nil, err
	}
	return devices, o.makeFlavorRoot(root, f, volumeType)
}

// rootPool returns the pool that the request names for the root disk, or else that of its flavor. A
// flavor's volume type says more than its pool, and so comes first.
func (o *order) rootPool(f *cluster.Flavor) string {
	for _, hints := range []map[string]json.RawMessage{o.body.Hints, o.body.OldHints} {
		if raw, ok := hints[cluster.KeyPool]; ok {
			return hintText(raw)
		}
	}
	if f.ExtraSpecs[specRootVolumeType] != "" {
		return ""
	}
	return f.ExtraSpecs[cluster.KeyPool]
}

// rootVolumeType returns the volume type of the root disk, or "" if that is the server's own disk.
func (o *order) rootVolumeType(f *cluster.Flavor) (string, error) {
	name, ofFlavor := o.rootPool(f), f.ExtraSpecs[specRootVolumeType]
	own, has := o.View.VolumeType(ofFlavor)
	b, exists := o.View.Pool(name)
	switch t, typed := o.View.PoolVolumeType(b); {
	case name == "" || has && own.Backend() == b:
		return ofFlavor, nil
	case !exists || !typed || !o.Caller.Admin() && !t.OpenTo(o.Caller.ProjectID()):
		return "", bad("The pool %.64q for the root disk could not be found.", name)
	case has && own.Encrypted():
		return "", bad("Flavor %s encrypts root disks with a volume type that is not in the pool %s.", f.Name, name)
	case b.Default():
		return "", nil
	default:
		return t.ID, nil
	}
}

// makeFlavorRoot turns a local disk from an image into a volume.
func (o *order) makeFlavorRoot(root *blockDevice, f *cluster.Flavor, volumeType string) error {
	image, boot, err := o.bootImage(root.UUID)
	if err != nil {
		return err
	}
	t, ok := o.View.VolumeType(volumeType)
	switch {
	case !ok || !o.Caller.Admin() && !t.OpenTo(o.Caller.ProjectID()):
		return bad("Flavor %s cannot be used: the volume type in its extra spec %s could not be found.", f.Name, specRootVolumeType)
	case isISO(image) && o.rootPool(f) != "":
		return cluster.Errorf(cluster.Invalid, "A root disk in the pool %s cannot be made from an ISO image. Map the image to a cdrom volume",
			o.rootPool(f)).WithHint(", as --boot-from-volume does.")
	case isISO(image):
		return bad("Flavor %s keeps root disks in volumes, and cannot boot an ISO image. Use another flavor, or map the image to a cdrom volume.", f.Name)
	case f.DiskGiB > 0:
		if err := o.fits(f, image); err != nil {
			return err
		}
	}
	root.UUID, root.Destination, root.Type, root.Delete, root.flavorRoot = string(image.ID), "volume", t.ID, true, true
	root.Size = osapi.OptionalInt(max(f.DiskGiB, boot.MinDiskGiB, 1))
	return nil
}

// takeImageVolumeType gives a volume the type that its image asks for, unless the request names one. A
// flavor's type or a root disk's pool also comes first, but must not drop the image's encryption.
func (o *order) takeImageVolumeType(d *blockDevice, image *cluster.Image) error {
	if d.Type != "" && !d.flavorRoot {
		return nil
	}
	wanted, err := osapi.ImageVolumeType(o.View, o.Caller, image)
	if wanted == nil {
		return err
	}
	if d.Type == "" {
		d.Type = wanted.ID
	} else if t, _ := o.View.VolumeType(d.Type); wanted.Encrypted() && !t.Encrypted() {
		return bad("Image %s asks for the encrypted volume type %s, and the flavor or the pool gives the root disk the plain type %s. "+
			"Boot from a volume instead.", image.ID, wanted.Name, t.Name)
	}
	return nil
}

// flavorRoot returns the volume that a server has as the root disk of its flavor, or nil.
func flavorRoot(view *cluster.View, in *cluster.Instance) *cluster.Volume {
	if !in.Spec.Boot.Volume {
		return nil
	}
	for v, a := range view.VolumesOf(in.ID) {
		if a.FlavorRoot {
			return v
		}
	}
	return nil
}

// imageOfServer returns the image that a server's root disk was made from. It is "" for a server
// that boots from a volume of the user's own.
func imageOfServer(view *cluster.View, in *cluster.Instance) cluster.ImageID {
	if root := flavorRoot(view, in); root != nil {
		return cluster.ImageID(root.ImageMetadata["image_id"])
	}
	return in.Spec.Image
}

// checkFlavorRoot refuses a resize to a flavor that would have the root disk elsewhere, or smaller.
// The cluster extends a flavor root during the resize.
func (c *call) checkFlavorRoot(in *cluster.Instance, f *cluster.Flavor) error {
	root, wanted := flavorRoot(c.View, in), f.ExtraSpecs[specRootVolumeType]
	pool, now := f.ExtraSpecs[cluster.KeyPool], cluster.DefaultBackend()
	if root != nil {
		now = root.Backend()
	}
	otherPool := wanted == "" && pool != "" && pool != now.Name() && pool != in.Spec.Flavor.ExtraSpecs[cluster.KeyPool]
	switch {
	case otherPool && c.first() && (root != nil || !in.Spec.Boot.Volume):
		return bad("Server disk was unable to be resized because: flavor %s names the pool %s, and a resize does not move the root disk. Move it first.", f.Name, pool)
	case !c.first() || root == nil && (in.Spec.Boot.Volume || wanted == ""):
		return nil
	case root == nil || c.View.VolumeTypeName(wanted) != c.View.VolumeTypeName(in.Spec.Flavor.ExtraSpecs[specRootVolumeType]):
		return bad("Server disk was unable to be resized because: flavor %s has another %s, and a resize does not move the root disk to other storage.",
			f.Name, specRootVolumeType)
	case f.DiskGiB != 0 && f.DiskGiB < in.Spec.Flavor.DiskGiB:
		return bad("Server disk was unable to be resized because: Resize down is not possible: the disks of flavor %s are smaller.", f.Name)
	}
	return nil
}
