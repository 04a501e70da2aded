package backups

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A guest with a volume, a snapshot and a backup moves to another project. It keeps running with its
// address. There it is backed up again, rolled back, and restored from both backups.
func TestTransfer_GuestKeepsRunning(t *testing.T) {
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 1, Flags: []string{"--disk-ratio", "100"}})
	s.CreateGuestResources(small)
	via := s.Nodes[0]
	s.Kilonova(via, "backup", "target", "add", "disk", "--dir", t.TempDir())
	s.Kilonova(via, "project", "create", "shop")
	g := s.AwaitGuest(via, s.AwaitSettled(s.CreateServer(via, s.PlainServer("linux"))))
	volume := s.MakeVolume("data", nil)
	g.Attach(volume)
	s.AwaitVolume(volume, "in-use")
	device := "/dev/" + g.Device("its volume", func(d guest.Device) bool { return d.Serial == volume[:20] })
	mark := func(text string) {
		g.Command("echo " + text + " | dd of=" + device + " seek=2000 conv=sync,fsync 2>/dev/null; echo done")
	}
	mark("before")
	s.Kilonova(via, "snapshot", "create", "linux", "first")
	s.Kilonova(via, "backup", "create", "--server", "linux", "--name", "before")

	running, address := g.Report(), g.IP()
	t.Log(s.Kilonova(via, "server", "move-project", "linux", "shop"))
	running = g.KeepsRunning(running)
	if g.Refresh(); g.IP() != address {
		t.Errorf("the address changed from %s to %s", address, g.IP())
	}
	for _, list := range [][]string{{"server", "linux"}, {"volume", "data"}, {"snapshot", "first"}, {"backup", "before"}} {
		if out := s.Kilonova(via, list[0], "list", "--project", "shop"); !strings.Contains(out, list[1]) {
			t.Errorf("project shop lacks the %s %s:\n%s", list[0], list[1], out)
		}
	}
	mark("after")
	s.Kilonova(via, "backup", "create", "--server", g.ID, "--name", "after")
	g.KeepsRunning(running)

	returnsTo := func(text string, command ...string) {
		before, err := g.ReadConsole()
		s.Must(err)
		s.Kilonova(via, command...)
		g.AwaitStatus("ACTIVE")
		g.AwaitReport(bootedAgain, before)
		if got := g.Command("dd if=" + device + ` skip=2000 count=1 2>/dev/null | tr -d '\0'`); got != text {
			t.Errorf("after %q the volume has %q, want %q", command, got, text)
		}
	}
	returnsTo("before", "snapshot", "rollback", g.ID, "first", "--yes")
	returnsTo("after", "backup", "restore", "after", "--replace", "--yes")
	returnsTo("before", "backup", "restore", "before", "--replace", "--yes")
}
