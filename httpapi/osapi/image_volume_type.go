package osapi

import (
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// imageVolumeType is Cinder's image property that names the type of the volumes that are made from it.
const imageVolumeType = "cinder_img_volume_type"

// ImageVolumeType returns the type that an image asks for its volumes, or nil if it asks for none. The
// error is Invalid if the caller can use no such type.
func ImageVolumeType(view *cluster.View, c *rest.Caller, image *cluster.Image) (*cluster.VolumeType, error) {
	ref := strings.TrimSpace(image.Properties[imageVolumeType])
	if ref == "" {
		return nil, nil
	}
	if t, ok := view.VolumeType(ref); ok && (c.Admin() || t.OpenTo(c.ProjectID())) {
		return t, nil
	}
	return nil, cluster.Errorf(cluster.Invalid, "The volume type %.64q in the property %s of image %s could not be found.", ref, imageVolumeType, image.ID)
}
