package compute

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// takeInstaller removes the entry that puts an ISO image into the first CD-ROM drive of a server that
// boots from a volume: a local cdrom with boot index 1.
func (o *order) takeInstaller(devices []blockDevice) ([]blockDevice, error) {
	at := slices.IndexFunc(devices, func(d blockDevice) bool {
		return d.Source == "image" && d.Destination == "local" && d.Kind == cdromKind && d.laterBootIndex() == 1 && !bool(d.None)
	})
	if at < 0 || !slices.ContainsFunc(devices, func(d blockDevice) bool { return d.boots() && d.Destination == "volume" }) {
		return devices, nil
	}
	d := devices[at]
	image, _, err := o.bootImage(d.UUID)
	switch {
	case err != nil:
		return nil, err
	case !isISO(image):
		return nil, wrongDevice("a local disk can have the device_type cdrom only if it is an image with the disk format iso.")
	}
	d.UUID, d.Boot, o.installer = string(image.ID), nil, &d // The first drive follows the root disk anyway.
	return slices.Delete(devices, at, at+1), d.checkFields()
}

// chooseDrivers gives the server a second CD-ROM drive with the ISO image that the request names.
func (o *order) chooseDrivers() error {
	if o.want.Drivers == "" {
		return nil
	}
	image, _, err := o.bootImage(o.want.Drivers)
	if err != nil {
		return err
	}
	if !isISO(image) || image.Format.Container != "bare" {
		return bad("Image %s is not a CD-ROM: it needs the disk format iso and the container format bare.", image.ID)
	}
	layout := *o.spec.Boot.Layout // A template shares its own.
	layout.Drives = cluster.MaxDrives
	o.spec.Boot.Layout, o.drivers = &layout, image.ID
	return nil
}
