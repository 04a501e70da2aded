package volume_test

import (
	"net/http"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A volume's metadata ask that it has a second copy. What would have none is refused, with the reason; a shared volume needs none, and may say so. As long as some host
// knows nothing of that, nothing is promised.
func TestReplicas_AVolumeThatCouldHaveNoneIsRefused(t *testing.T) {
	s := newSite(t)
	s.AllowPlainVolumeKeys()
	made := func(more string) string {
		return `{"volume": {"size": 1, "metadata": {"kilonova:replicas": "2"}` + more + `}}`
	}
	s.says(http.StatusBadRequest, "demo", "POST /volumes", `{"volume": {"size": 1, "metadata": {"kilonova:replicas": "3"}}}`, "must be 1 or 2")
	s.get(http.StatusAccepted, "demo", "POST /volumes", made(`, "volume_type": "local-encrypted"`))
	s.says(http.StatusBadRequest, "demo", "POST /volumes", made(`, "volume_type": "local-multiattach"`), "multiattach")
	s.get(http.StatusAccepted, "demo", "POST /volumes", made(`, "volume_type": "shared-encrypted"`))
	s.get(http.StatusAccepted, "demo", "POST /volumes", made(""))
	s.get(http.StatusOK, "demo", "DELETE /volumes/ID/metadata/kilonova:replicas?kilonova:explicit=true", "")
	two := `{"metadata": {"kilonova:replicas": "2"}}`
	s.get(http.StatusOK, "demo", "POST /volumes/ID/metadata", two)
	s.get(http.StatusOK, "demo", "POST /volumes/ID/metadata", `{"metadata": {"other": "x"}}`)
}

// The property would have no effect while the volume is attached to a server that cannot be mirrored.
func TestReplicas_AVolumeOfAXenServerIsRefused(t *testing.T) {
	s := newSite(t)
	id := s.made(http.StatusAccepted, "demo", "POST /volumes", `{"volume": {"size": 1}}`, "volume")
	s.Must(&cluster.AttachVolume{Volume: cluster.VolumeID(id), Attachment: cluster.Attachment{ID: "a1", Instance: s.instance()}})
	xen := s.Node.Clone()
	xen.Host.Type, xen.Host.Capabilities = "Xen", cluster.NewCapabilities(cluster.BusXen, []string{cluster.ModeHVM})
	s.Must(&cluster.UpdateNode{Node: *xen})
	two := `{"metadata": {"kilonova:replicas": "2"}}`
	s.says(http.StatusConflict, "demo", "POST /volumes/"+id+"/metadata", two, "do not support replicas")
	s.says(http.StatusConflict, "demo", "PUT /volumes/"+id, `{"volume": `+two+`}`, "do not support replicas")
}

func TestReplicas_AMissingKeyKeepsTheCopy(t *testing.T) {
	s := newSite(t)
	id := s.made(http.StatusAccepted, "demo", "POST /volumes", `{"volume": {"size": 1, "metadata": {"kilonova:replicas": "2"}}}`, "volume")
	asks := func(want bool) {
		t.Helper()
		if v, _ := s.Local().Volume(cluster.VolumeID(id)); v.AsksCopy() != want {
			t.Fatalf("the metadata is %v", v.Metadata)
		}
	}
	s.get(http.StatusOK, "demo", "PUT /volumes/ID", `{"volume": {"metadata": {"role": "db"}}}`)
	s.get(http.StatusOK, "demo", "PUT /volumes/ID/metadata", `{"metadata": {}}`)
	s.get(http.StatusOK, "demo", "DELETE /volumes/ID/metadata/kilonova:replicas", "")
	asks(true)
	s.says(http.StatusBadRequest, "demo", "POST /volumes/ID/metadata", `{"metadata": {"kilonova:ha": "true"}}`, "The known keys are kilonova:replicas")
	s.get(http.StatusOK, "demo", "DELETE /volumes/ID/metadata/kilonova:replicas?kilonova:explicit=true", "")
	asks(false)
}
