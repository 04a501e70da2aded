package compute

import "testing"

func TestActions_DeclareTheirGuards(t *testing.T) {
	for name, a := range serverActions {
		if a.guards == nil {
			t.Errorf("the action %s declares no guards: see actionGuards", name)
		}
	}
}
