package restore

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// The cluster has a project demo.
func TestStandbyProject_RefusesANameThatDiffersOnlyInCase(t *testing.T) {
	view := resttest.NewCloud(t).Local()
	commit := func(cluster.Op) (*cluster.View, error) { return view, nil }
	if err := StandbyProject(view, commit, "far", "Demo"); cluster.CodeOf(err) != cluster.Conflict {
		t.Errorf("the project Demo gets %v", err)
	}
}
