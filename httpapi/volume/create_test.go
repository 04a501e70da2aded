package volume_test

import (
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func TestCreate_FollowsSchedulerHints(t *testing.T) {
	s := newSite(t)
	in := string(s.instance())
	other := s.secondNode()
	create := func(hints string) (string, cluster.NodeID) {
		id := s.made(http.StatusAccepted, "demo", "POST /volumes", `{"volume":{"size":1},"OS-SCH-HNT:scheduler_hints":`+hints+`}`, "volume")
		v, _ := s.Local().Volume(cluster.VolumeID(id))
		return id, v.File.Node
	}
	near, nearNode := create(`{"local_to_instance":"` + in + `"}`)
	far, farNode := create(`{"different_host":["` + near + `"]}`)
	_, sameNode := create(`{"same_host":"` + far + `","unknown":"ignored"}`)
	if nearNode != s.Node.ID || farNode != other.ID || sameNode != other.ID {
		t.Errorf("the volumes are on %q, %q and %q", nearNode, farNode, sameNode)
	}
	if _, node := create("null"); node != "" {
		t.Errorf("a volume without hints is on %q", node)
	}
	refuse := func(status int, token, hints, words string) {
		s.says(status, token, "POST /volumes", `{"volume":{"size":1},"OS-SCH-HNT:scheduler_hints":`+hints+`}`, words)
	}
	refuse(http.StatusConflict, "demo", `{"different_host":["`+near+`","`+far+`"]}`, "No valid backend")
	refuse(http.StatusBadRequest, "demo", `{"same_host":""}`, "same_host")
	refuse(http.StatusBadRequest, "other", `{"same_host":"`+near+`"}`, "could not be found")
	refuse(http.StatusBadRequest, "other", `{"local_to_instance":"`+in+`"}`, "could not be found")
}

// Cinder takes the image as imageRef or image_id, and by ID, URL or name. An empty reference must
// not give an empty volume.
func TestCreate_FindsItsSourceAsCinderDoes(t *testing.T) {
	s := newSite(t)
	id := rest.NewUUID()
	s.Must(&cluster.PutImage{Image: cluster.Image{ID: cluster.ImageID(id), Owner: s.Projs["admin"], Name: "debian",
		Status: cluster.ImageActive, Visibility: cluster.Public, Format: cluster.ImageFormat{Disk: "raw", Container: "bare"},
		Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: 1, Nodes: []cluster.NodeID{s.Node.ID}}}})
	for _, source := range []string{`"image_id":"` + id + `"`, `"imageRef":"debian"`, `"imageRef":"https://node-1/image/v2/images/` + id + `"`} {
		s.says(http.StatusAccepted, "demo", "POST /volumes", `{"volume":{"size":1,`+source+`}}`, "bootable:true")
	}
	for _, field := range []string{"imageRef", "image_id", "snapshot_id", "source_volid", "backup_id", "group_id", "availability_zone"} {
		s.says(http.StatusBadRequest, "demo", "POST /volumes", `{"volume":{"size":1,"`+field+`":""}}`, field)
	}
	s.says(http.StatusBadRequest, "demo", "DELETE /volumes/ID?cascade=maybe", "", "cascade")
}

func TestCreate_UsesTheProjectsDefaultType(t *testing.T) {
	s := newSite(t)
	path := " /default-types/" + string(s.Projs["demo"])
	gold := s.made(http.StatusOK, "admin", "POST /types", `{"volume_type":{"name":"gold","extra_specs":{"capabilities:volume_backend_name":"shared"}}}`, "volume_type")
	s.get(http.StatusForbidden, "demo", "PUT"+path, `{"default_type":{"volume_type":"gold"}}`)
	s.says(http.StatusOK, "admin", "PUT"+path, `{"default_type":{"volume_type":"gold"}}`, gold)
	s.says(http.StatusBadRequest, "admin", "DELETE /types/"+gold, "", "default type of a project")
	s.says(http.StatusOK, "demo", "GET /types/default", "", "name:gold")
	s.says(http.StatusAccepted, "demo", "POST /volumes", `{"volume":{"size":1}}`, "volume_type:gold")
	if v, _ := s.Local().Volume(cluster.VolumeID(s.id)); !v.Backend().ClusterWide() {
		t.Error("the spec capabilities:volume_backend_name was ignored")
	}
	s.says(http.StatusAccepted, "other", "POST /volumes", `{"volume":{"size":1}}`, "volume_type:local")
	s.get(http.StatusNoContent, "admin", "DELETE"+path, "")
	s.says(http.StatusAccepted, "demo", "POST /volumes", `{"volume":{"size":1}}`, "volume_type:local")
}

// A type asks for a storage that does not exist. As in Cinder, its volume fails and has a message.
func TestMessages_ExplainAVolumeWithoutABackend(t *testing.T) {
	s := newSite(t)
	s.get(http.StatusOK, "admin", "POST /types", `{"volume_type":{"name":"san","extra_specs":{"capabilities:storage_protocol":"iSCSI"}}}`)
	s.says(http.StatusAccepted, "demo", "POST /volumes", `{"volume":{"size":1,"volume_type":"san"}}`, "status:error")
	s.says(http.StatusOK, "demo", "GET /messages?resource_type=volume&resource_uuid=ID", "", "No valid backend", "3.70")
	s.says(http.StatusOK, "demo", "GET /messages/ID", "", "request_id:req-", "3.3")
	s.get(http.StatusNotFound, "other", "DELETE /messages/ID", "", "3.3")
	s.get(http.StatusNoContent, "demo", "DELETE /messages/ID", "", "3.3")
	s.get(http.StatusNotFound, "demo", "GET /messages/ID", "", "3.3")
	s.says(http.StatusOK, "demo", "GET /volumes/ID", "", "status:error")
}
