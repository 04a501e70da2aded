package volumes

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// Only a guest that is about to boot after a resize waits, and not for an extension that failed.
func TestAwaitsExtension_OnlyBeforeTheBootAfterAResize(t *testing.T) {
	for _, c := range []struct {
		volume cluster.VolumeStatus
		server cluster.Status
		want   bool
	}{
		{cluster.VolumeExtending, cluster.Status{VM: cluster.VMActive, Task: cluster.TaskResizeFinish}, true},
		{cluster.VolumeExtending, cluster.Status{VM: cluster.VMStopped, Task: cluster.TaskResizeFinish}, false},
		{cluster.VolumeExtending, cluster.Status{VM: cluster.VMActive}, false},
		{cluster.VolumeErrorExtending, cluster.Status{VM: cluster.VMActive, Task: cluster.TaskResizeFinish}, false},
	} {
		got := awaitsExtension(&cluster.Volume{Status: c.volume}, &cluster.Attachment{FlavorRoot: true}, &cluster.Instance{Status: c.server})
		if got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
