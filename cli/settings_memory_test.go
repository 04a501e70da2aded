package cli

import (
	"os"
	"testing"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/node"
)

// Only a large host that is new and has no explicit reserve gets one that follows its size.
func TestMemoryReserve_IsSizedOnlyForNewLargeHosts(t *testing.T) {
	for name, c := range map[string]struct {
		file              string
		enrolled          bool
		gib, host, guests int64
	}{
		"new":      {gib: 100, host: 3072, guests: 128},
		"small":    {gib: 16, host: 512},
		"enrolled": {enrolled: true, gib: 100, host: 512},
		"explicit": {file: "reserved-memory-mib: 512", gib: 100, host: 512, guests: 128},
	} {
		var s settings
		cmd, dir := &cobra.Command{}, t.TempDir()
		s.addFlags(cmd)
		err := cmd.ParseFlags([]string{"--data-dir", dir, "--config", writeTemp(t, "config.yaml", c.file)})
		if err == nil && c.enrolled {
			err = os.WriteFile(node.IdentityFile(dir), nil, 0o600)
		}
		if err == nil {
			err = fill(cmd.Flags())
		}
		if err != nil {
			t.Fatal(err)
		}
		saved := sizeMemoryReserve(cmd.Flags(), &s.cfg, c.gib<<10)
		if r := s.cfg.Capacity; r.ReservedMemoryMiB != c.host || r.GuestOverheadMiB != c.guests || (saved != nil) != (c.host != 512) {
			t.Errorf("%s: got %+v, and saves %v", name, r, saved)
		}
	}
}
