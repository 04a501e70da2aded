package ha

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A third copy has a wrong byte, and takes the place of a replica whose host is away. It neither overwrites
// that replica nor gets into a backup, and the guest reads the right bytes after a restore.
func TestThirdCopy_AWrongOneIsNeitherSpreadNorSaved(t *testing.T) {
	testenv.OnlyLong(t)
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, 20*time.Minute)
	s.CreateGuestResources(small)
	d := &damaged{Guest: s.BootGuest("db", s.Nodes[0], "--property", "kilonova:replicas=3")}
	d.Via = s.Nodes[0] // It keeps its power.
	s.Kilonova(d.Via, "backup", "target", "add", "disk", "--dir", t.TempDir())
	d.Command(fmt.Sprintf("echo %s | dd of=/dev/vda bs=1M seek=%d conv=fsync,notrunc 2>/dev/null", scrubMarker, scrubMarkerAt>>20))
	replica, third := d.AwaitThird()
	d.flip(third)
	withoutPower(d.Guest, func() { staysProtected(d.Guest, third) }, replica)
	d.scrubs(false, fmt.Sprintf("the copies differ at offset %d", scrubMarkerAt))
	time.Sleep(20 * time.Second) // A new third copy would be built by now.
	image, err := os.ReadFile(d.root(replica))
	if d.Must(err); !bytes.Contains(image, []byte(scrubMarker)) {
		t.Error("the former replica was overwritten")
	}

	before := d.Report()
	d.Action("os-stop", nil)
	d.AwaitStatus("SHUTOFF")
	if out, err := d.Via.Kilonova(d.Ctx, "backup", "create", "--server", d.ID); !strings.Contains(fmt.Sprint(out, err), "disputed") {
		t.Fatalf("the backup of the disputed server says %s (%v)", out, err)
	}
	s.Kilonova(d.Via, "server", "recover", d.ID, "--from", "primary", "--yes", "--wait")
	d.Reboots(before)
	s.Kilonova(d.Via, "backup", "create", "--server", d.ID, "--name", "right")
	d.Action("os-stop", nil)
	d.AwaitStatus("SHUTOFF")
	s.Kilonova(d.Via, "backup", "restore", "right", "--replace", "--yes")
	bootsAfter(d.Guest, func() { s.Kilonova(d.Via, "server", "start", d.ID) })
	if got := d.Command(fmt.Sprintf("dd if=/dev/vda bs=1M skip=%d count=1 2>/dev/null | head -n 1", scrubMarkerAt>>20)); got != scrubMarker {
		t.Errorf("the guest reads %q", got)
	}
	d.AwaitThird()
	d.scrubs(true, "3 copies are clean")
}
