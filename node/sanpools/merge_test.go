package sanpools

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/san"
)

type failingMapper struct{ Mapper }

func (failingMapper) IsOpen(string) (bool, error) { return false, unix.EMFILE }

// The device mapper does not say whether a guest has a layer's parent open. The parent is then neither
// merged into nor taken for frozen.
func TestLayers_AreNotIdleWhileThatIsUnknown(t *testing.T) {
	p := &Pool{mapper: failingMapper{}}
	all := san.Layers{"parent": {Name: "parent"}, "layer": {Name: "layer"}}
	all["layer"].Parent, all["layer"].Names = "parent", []string{"volume"}
	if user, ok := p.userOf(all.Children(), all["layer"]); ok {
		t.Errorf("the layer may be merged, and its user is %q", user)
	}
	if p.isFrozen(all, "parent") {
		t.Error("the parent counts as frozen")
	}
}
