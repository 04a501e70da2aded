package ceph

import (
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// Two guests on different hosts share a volume. Then one of them is saved with both its volumes in
// Ceph, and the shared volume becomes an image from which a local volume has the same data.
func TestRBD_MultiattachGroupAndUpload(t *testing.T) {
	c := newRBDCloud(t, 2)
	many := c.post("/volume/v3/types", "volume_type", harness.Object{"name": "many",
		"extra_specs": harness.Object{"volume_backend_name": rbdType, "multiattach": "<is> True"}})
	l := c.boot("one", "")
	data := c.attach(l, c.MakeVolume("data", harness.Object{"volume_type": many}))
	c.step("each guest sees the other's writes", func(c rbdCloud) {
		server := c.PlainServer("other")
		server["host"] = c.Other(l.Host).Name()
		other := c.awaitBooted(c.CreateServer(c.Nodes[0], server))
		there := c.attach(other, data.volume)
		c.write(data, "from-one")
		c.expect(there, "from-one")
		c.write(there, "from-other")
		c.expect(data, "from-other")
		other.Release()
		c.AwaitVolume(data.volume, "in-use")
	})
	c.step("the server's image has snapshots of both volumes", func(c rbdCloud) {
		l := l.On(c.Cluster)
		before := l.Report()
		l.AwaitImage(l.ImageOf(l.Action("createImage", harness.Object{"name": "saved"})), "active")
		l.KeepsRunning(before)
		var list struct{ Snapshots []struct{ Status string } }
		c.Must(c.Get(c.Ctx, c.Nodes[0], "/volume/v3/snapshots", &list))
		if len(list.Snapshots) != 2 || l.Refresh().Status != "ACTIVE" {
			c.T.Errorf("the server is %s, and the snapshots are %+v", l.Status, list.Snapshots)
		}
	})
	c.step("a volume in use is uploaded", func(c rbdCloud) {
		upload := harness.Object{"os-volume_upload_image": harness.Object{"image_name": "uploaded", "disk_format": "qcow2", "force": true}}
		c.Must(c.Do(c.Ctx, c.Nodes[0], rbdRequest(http.MethodPost, "/volume/v3/volumes/"+data.volume+"/action", upload), nil, http.StatusAccepted))
		image := c.ImageID("uploaded")
		l.On(c.Cluster).AwaitImage(image, "active")
		c.expect(c.attach(l, c.MakeVolume("local", harness.Object{"imageRef": image})), "from-other")
	})
}
