package compute_test

import (
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A custom size has exactly one ID.
func FuzzParseCustomSize(f *testing.F) {
	for _, id := range []string{"custom-2c-4096m-40g", "custom-8g-of-a-of-b", "custom-of-a", "custom-01c", "small"} {
		f.Add(id)
	}
	f.Fuzz(func(t *testing.T, id string) {
		if size, ok := cluster.ParseCustomSize(cluster.FlavorID(id)); ok && string(size.ID()) != id {
			t.Errorf("%q is read as %+v, whose ID is %q", id, size, size.ID())
		}
	})
}
