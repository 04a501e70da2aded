package compute

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// gib is how many bytes a GiB has.
const gib = 1 << 30

// seesImage tells whether the caller may use an image.
func (c *call) seesImage(i *cluster.Image) bool {
	return c.Caller.Admin() || i.OpenTo(c.Caller.ProjectID())
}

// errNoImage is Nova's answer to an image that is not there, or not for the caller.
var errNoImage = cluster.Errorf(cluster.Invalid, "Can not find requested image")

// chooseImage takes over what the image says about how it boots.
func (o *order) chooseImage() error {
	if o.root != nil {
		return o.bootFromVolume()
	}
	if o.want.Image == "" {
		return bad("Missing imageRef attribute")
	}
	image, boot, err := o.bootImage(o.want.Image)
	if err == nil {
		err = cluster.CheckImageProperties(image.Properties)
	}
	if err != nil {
		return err
	}
	boot.ConfigDrv = o.spec.Boot.ConfigDrv
	o.image, o.spec.Image, o.spec.Boot = image, image.ID, boot
	return nil
}

// bootImage finds an image that servers can boot from, and what it says about how.
func (c *call) bootImage(imageRef string) (*cluster.Image, cluster.BootSource, error) {
	var b cluster.BootSource
	id, ok := rest.CanonicalUUID(imageRef)
	if !ok {
		return nil, b, bad("Invalid imageRef provided.")
	}
	image, ok := c.View.Image(cluster.ImageID(id))
	if !ok || !c.seesImage(image) {
		return nil, b, errNoImage
	}
	if image.Status == cluster.ImageActive && image.Data == nil {
		return nil, b, bad("Image %s has no data: it only holds a block device mapping, for creating volumes and for creating or rebuilding volume-backed servers.", image.ID)
	}
	if image.Status != cluster.ImageActive {
		return nil, b, bad("Image %s is not active.", image.ID)
	}
	if f := image.Format.Disk; f == "aki" || f == "ari" {
		return nil, b, bad("Image %s is unacceptable: disk format %s is a kernel or a ramdisk, not a disk.", image.ID, f)
	}
	if err := c.View.CheckImageFormat(image); err != nil {
		return nil, b, err
	}
	b.Properties, b.MinDiskGiB = cluster.CanonicalProperties(image.Properties), max(image.Format.MinDiskGiB, (diskSize(image)+gib-1)/gib)
	var unusable string
	if b.Kernel, b.Ramdisk, unusable = c.bootParts(image.Properties); unusable != "" {
		return nil, b, bad("Image %s cannot boot: its %s refers to image %s, which cannot be used.", image.ID, unusable, image.Properties[unusable])
	}
	return image, b, nil
}

// bootParts finds the kernel and the ramdisk that image properties name. If one cannot be used, it
// returns the name of that property.
func (c *call) bootParts(properties map[string]string) (kernel, ramdisk cluster.ImageID, unusable string) {
	for name, to := range map[string]*cluster.ImageID{"kernel_id": &kernel, "ramdisk_id": &ramdisk} {
		ref := properties[name]
		if ref == "" {
			continue
		}
		part, ok := c.View.Image(cluster.ImageID(ref))
		if !ok || !c.seesImage(part) || part.Status != cluster.ImageActive {
			return "", "", name
		}
		*to = part.ID
	}
	return kernel, ramdisk, ""
}

// chooseFlavor takes over the flavor, once the image fits it.
func (o *order) chooseFlavor() error {
	f, err := o.flavor()
	if err != nil {
		return err
	}
	o.spec.Flavor = *f.Clone()
	if err := o.chooseLocalDisks(f); err != nil {
		return err
	}
	if o.image == nil {
		return nil // it boots from a volume, which has a size of its own
	}
	return o.fits(f, o.image)
}

// fits refuses an image that a flavor is too small for. A disk as large as any image may be is only for administrators.
func (c *call) fits(f *cluster.Flavor, image *cluster.Image) error {
	if f.MemoryMiB < image.Format.MinRAMMiB {
		return bad("Flavor's memory is too small for requested image.")
	}
	if f.DiskGiB == 0 { // the root disk is as large as the image, and that is what is counted
		if !c.may(admin) {
			return cluster.Errorf(cluster.Forbidden, "Only volume-backed servers are allowed for flavors with zero disk.")
		}
		return nil
	}
	size, have := diskSize(image), f.DiskGiB*gib
	switch least := image.Format.MinDiskGiB * gib; {
	case have < size:
		return bad("Flavor's disk is too small for requested image. Flavor disk is %d bytes, image is %d bytes.", have, size)
	case have < least:
		return bad("Flavor's disk is too small for requested image. Flavor disk is %d bytes, minimum size is %d bytes.", have, least)
	}
	return nil
}

// diskSize is how large a disk is that is made of an image, in bytes. A small file may be a large one.
func diskSize(image *cluster.Image) int64 { return image.DiskBytes() }

// groupNames are the security groups that were asked for.
func (o *order) groupNames() []string {
	var names []string
	for _, g := range o.want.Groups {
		if !slices.Contains(names, g.Name) {
			names = append(names, g.Name)
		}
	}
	if len(names) == 0 {
		names = o.templateGroups()
	}
	if len(names) == 0 {
		return []string{cluster.DefaultGroup}
	}
	return names
}

// chooseGroups finds the security groups that new ports get. Ports that there are keep theirs.
func (o *order) chooseGroups() error {
	project := o.Caller.ProjectID()
	if len(o.nics) > 0 && o.nics[0].like != nil {
		return nil // Each NIC of a template has its own.
	}
	for _, name := range o.groupNames() {
		g, err := o.securityGroupNamed(project, name, bad("Security group %s not found.", name))
		if err != nil {
			return err
		}
		if !slices.Contains(o.groups, g.ID) {
			o.groups = append(o.groups, g.ID)
		}
	}
	if len(o.groups) == 1 && o.groups[0] == o.View.DefaultGroupID(project) {
		return nil // as if nobody had chosen
	}
	for _, n := range o.nics {
		if n.existing == "" && !n.network.PortSecurity {
			return notFiltered()
		}
	}
	return nil
}
