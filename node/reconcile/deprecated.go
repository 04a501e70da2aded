package reconcile

import (
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Whole describes the guest of an instance, including its volumes.
//
// Deprecated: Use GuestWithVolumes.
func Whole(
	in *cluster.Instance, view *cluster.View, self cluster.NodeID, images Images, volumes Volumes,
) (virt.Guest, error) {
	return GuestWithVolumes(in, view, self, images, volumes)
}
