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
	made := func(more string) string {
		return `{"volume": {"size": 1, "metadata": {"kilonova:replicas": "2"}` + more + `}}`
	}
	s.says(http.StatusBadRequest, "demo", "POST /volumes", `{"volume": {"size": 1, "metadata": {"kilonova:replicas": "3"}}}`, "must be 1 or 2")
	s.get(http.StatusAccepted, "demo", "POST /volumes", made(`, "volume_type": "local-encrypted"`))
	s.says(http.StatusBadRequest, "demo", "POST /volumes", made(`, "volume_type": "local-multiattach"`), "multiattach")
	s.get(http.StatusAccepted, "demo", "POST /volumes", made(`, "volume_type": "shared-encrypted"`))
	s.get(http.StatusAccepted, "demo", "POST /volumes", made(""))
	s.get(http.StatusOK, "demo", "DELETE /volumes/ID/metadata/kilonova:replicas", "")
	all := s.Node
	old := all
	old.Commands = cluster.VolumeReplicaCommands - 1
	s.Must(&cluster.UpdateNode{Node: old})
	two := `{"metadata": {"kilonova:replicas": "2"}}`
	s.says(http.StatusBadRequest, "demo", "POST /volumes", made(""), "until all nodes are upgraded")
	s.says(http.StatusBadRequest, "demo", "POST /volumes/ID/metadata", two, "until all nodes are upgraded")
	s.says(http.StatusBadRequest, "demo", "PUT /volumes/ID", `{"volume": `+two+`}`, "until all nodes are upgraded")
	s.Must(&cluster.UpdateNode{Node: all})
	s.get(http.StatusOK, "demo", "POST /volumes/ID/metadata", two)
	s.get(http.StatusOK, "demo", "POST /volumes/ID/metadata", `{"metadata": {"other": "x"}}`)
}
