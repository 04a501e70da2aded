package terraform

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A server has HA, a schedule and a start order that its resource does not name. No run changes them, also
// not one that replaces the metadata and the tags, and each leaves an empty plan.
func TestTerraform_LeavesProtectionsAlone(t *testing.T) {
	binary := testenv.Binary(t)
	testenv.NeedRoot(t)
	needTools(t.Context(), t)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	c, err := cloud.Up(ctx, cloud.Options{Binary: binary, Nodes: nodes, Driver: "sim", DiskMiB: 1024, Flags: []string{"--sim-boot-delay", "50ms", "--disk-ratio", "100"}})
	if err != nil {
		t.Fatal(err)
	}
	w := newWorkspace(ctx, t, filepath.Join("testdata", "protected"), c.CloudsFile())
	t.Cleanup(func() { w.must(c.Close()) })
	_, err = c.Nodes[0].Kilonova(ctx, "project", "set", "admin", "--ha")
	w.must(err)
	w.set(map[string]any{"role": "db"})
	w.plan()
	w.apply()
	check, err := c.ProtectByHand(ctx, "db", t.TempDir())
	w.must(err)
	if todo := w.plan(); len(todo) > 0 {
		t.Fatalf("the second plan is %v", todo)
	}
	w.apply()
	w.must(check())

	w.set(map[string]any{"role": "cache"})
	w.plan()
	w.apply()
	w.must(check())
}
