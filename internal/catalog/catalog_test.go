package catalog

import (
	"strings"
	"testing"
)

// Somebody adds an entry. It must be complete, have its own name, and be downloaded over TLS.
func TestLoad_EntriesAreComplete(t *testing.T) {
	c, seen := Load(), map[string]bool{}
	if len(c.Images) == 0 || len(c.Flavors) == 0 {
		t.Fatalf("the catalog is %+v", c)
	}
	for _, i := range c.Images {
		if seen[i.ID] || i.ID == "" || i.Name == "" || !strings.HasPrefix(i.URL, "https://") || i.DiskFormat == "" ||
			i.MinDiskGiB < 1 || i.LoginUser == "" || i.OSDistro == "" {
			t.Errorf("image %+v", i)
		}
		seen[i.ID] = true
	}
	for _, f := range c.Flavors {
		if seen[f.Name] || f.Name == "" || f.VCPUs < 1 || f.MemoryMiB < 1 || f.DiskGiB < 1 {
			t.Errorf("flavor %+v", f)
		}
		seen[f.Name] = true
	}
}
