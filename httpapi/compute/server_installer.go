package compute

import (
	"slices"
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
