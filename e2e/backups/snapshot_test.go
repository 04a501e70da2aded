package backups

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A guest writes to its root disk, its ephemeral disk and a volume between two snapshots. Its image is
// deleted. It is rolled back to the earlier snapshot, cloned from the later one, rolled back again after a
// migration, and cloned while it runs.
func TestSnapshot_RollbackAndClone(t *testing.T) {
	t.Run("copies", func(t *testing.T) { rollBackAndClone(t, cloud.Options{}, "local") })
	t.Run("reflinks", func(t *testing.T) {
		testenv.NeedPrograms(t, "mkfs.xfs")
		rollBackAndClone(t, cloud.Options{Prepare: cloud.OnXFS(t.TempDir())}, "local-encrypted")
	})
}

func rollBackAndClone(t *testing.T, options cloud.Options, volumeType string) {
	options.Nodes, options.Flags = 2, []string{"--disk-ratio", "100"}
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, options, 20*time.Minute)
	s.CreateGuestResources(small)
	via := s.Nodes[0]
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: harness.Object{"flavor": harness.Object{
		"id": "disks", "name": "disks", "ram": 128, "vcpus": 1, "disk": 1, "OS-FLV-EXT-DATA:ephemeral": 1, "swap": 16,
	}}}, nil, http.StatusOK))
	request := s.PlainServer("linux")
	request["flavorRef"] = "disks"
	l := s.AwaitBooted(s.CreateServer(via, request))
	volume := s.MakeVolume("data", harness.Object{"volume_type": volumeType})
	l.Attach(volume)
	s.AwaitVolume(volume, "in-use")
	l.Device("its volume", func(d guest.Device) bool { return d.Serial == volume[:20] })
	for _, mark := range []string{"first", "second"} {
		writeMarks(l, mark)
		s.Kilonova(via, "snapshot", "create", "linux", mark)
	}
	writeMarks(l, "later")
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodDelete, Path: "/image/v2/images/" + s.ImageID(harness.GuestImage)}, nil, http.StatusNoContent))
	rollBack := func(name string) {
		before, err := l.ReadConsole() // Report would fail on the writes that an earlier rollback discarded.
		s.Must(err)
		s.Kilonova(via, "snapshot", "rollback", "linux", name)
		l.AwaitStatus("ACTIVE")
		l.AwaitReport(bootedAgain, before)
		checkMarks(l, name)
	}
	rollBack("first")
	host := s.Node(l.Host).Host
	info, err := host.Run(s.Ctx, "sh", "-ec", `qemu-img info -U "$(virsh domblklist "$0" | grep -o '/.*/disk.root')"`, l.ID)
	if s.Must(err); strings.Contains(info, "backing file:") != (options.Prepare != nil) {
		t.Errorf("only a reflink of the root disk should be an overlay, but it is: %s", info)
	}

	clone := s.AwaitBooted(s.CloneServer(via, "linux", "copy", "--from-snapshot", "second"))
	if checkMarks(clone, "second"); clone.IP() == l.IP() {
		t.Errorf("the clone has the address %s of its source", l.IP())
	}
	clone.Release()

	s.Kilonova(via, "snapshot", "delete", "linux", "first")
	source := l.Host
	l.Action("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"})
	if now := s.AwaitSettled(l.ID); now.Host == source {
		t.Fatalf("the server is still on %s", source)
	}
	l.Refresh()
	s.Eventually("the remaining snapshot follows its server", harness.BootLimit, func() error {
		if list := s.Kilonova(via, "snapshot", "list", "linux"); strings.Contains(list, "first") || !strings.Contains(list, "available") {
			return fmt.Errorf("the list is %s", list)
		}
		return nil
	})
	rollBack("second")

	writeMarks(l, "now")
	checkMarks(s.AwaitBooted(s.CloneServer(via, "linux", "twin")), "now")
	if list := s.Kilonova(via, "snapshot", "list"); strings.Contains(list, "temporary") {
		t.Errorf("the temporary snapshot is left: %s", list)
	}
}
