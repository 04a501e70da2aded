package ops

import (
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// onHostOf runs a shell script on the guest's host, with the server's ID as $0.
func onHostOf(l *harness.Guest, script string) string {
	l.T.Helper()
	out, err := l.Node(l.Refresh().Host).Host.Run(l.Ctx, "sh", "-ec", script, l.ID)
	l.Must(err)
	return out
}

// generationID returns the VM generation ID that the guest's QEMU has.
func generationID(l *harness.Guest) string {
	l.T.Helper()
	out := onHostOf(l, `virsh qemu-monitor-command "$0" '{"execute":"query-vm-generation-id"}'`)
	id := harness.AnyUUID.FindString(out)
	if id == "" {
		l.T.Fatalf("the guest has no generation ID: %s", out)
	}
	return id
}

// checkDefaults checks the root disk and the NIC of a new server with two vCPUs.
func checkDefaults(l *harness.Guest) {
	l.T.Helper()
	info := onHostOf(l, `qemu-img info -U "$(virsh domblklist "$0" | grep -o '/.*/disk.root')"; virsh dumpxml "$0"`)
	for _, want := range []string{"extended l2: true", "<metadata_cache>", "rx_queue_size='1024'"} {
		if !strings.Contains(info, want) {
			l.T.Errorf("%q is missing from %s", want, info)
		}
	}
	seen := l.Command("ls /sys/class/net/eth0/queues; ls /sys/bus/acpi/devices | grep VGID")
	if !regexp.MustCompile(`^rx-0\s+rx-1\s+tx-0\s+tx-1\s+QEMUVGID`).MatchString(seen) {
		l.T.Errorf("the guest's queues and generation ID device are %q", seen)
	}
}

// A new server is resized to two vCPUs, on hosts without a CPU controller. It keeps its devices and its
// generation ID through that, a live migration and a reboot. A rollback, a clone and a rebuild each
// give a new ID.
func TestHardware_DefaultsOfANewServer(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 2, Flags: []string{"--disk-ratio", "100"}}, 20*time.Minute)
	s.CreateGuestResources(small)
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: harness.Object{
		"flavor": harness.Object{"id": "two", "name": "two", "ram": 160, "vcpus": 2, "disk": 1},
	}}, nil, http.StatusOK))
	l := bootWith(s, s.ImageID(harness.GuestImage))
	first, boot := generationID(l), awaitBoot(l, "")
	l.Command("echo kept >/disk/mark && sync")

	l.Action("resize", map[string]string{"flavorRef": "two"})
	l.AwaitStatus("VERIFY_RESIZE")
	boot = awaitBoot(l, boot)
	l.Action("confirmResize", nil)
	l.AwaitStatus("ACTIVE")
	host, before := l.Host, s.AwaitGuest(l.Via, l.Server).Report()
	l.Action("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"})
	l.AwaitStatus("ACTIVE")
	l.KeepsRunning(before)
	if checkDefaults(l); l.Host == host || generationID(l) != first {
		t.Errorf("after the migration from %s it is on %s, and its generation ID is %s, not %s", host, l.Host, generationID(l), first)
	}
	l.Action("reboot", map[string]string{"type": "HARD"})
	l.AwaitStatus("ACTIVE")
	boot = awaitBoot(l, boot)
	if id, mark := generationID(l), l.Command("cat /disk/mark"); id != first || mark != "kept" {
		t.Errorf("after the reboot its mark is %q, and its generation ID is %s, not %s", mark, id, first)
	}

	used := map[string]bool{first: true}
	renewed := func(g *harness.Guest, by string) {
		g.AwaitStatus("ACTIVE")
		id := generationID(g)
		if used[id] {
			t.Errorf("the generation ID %s is used again after the %s", id, by)
		}
		used[id] = true
	}
	s.Kilonova(l.Via, "snapshot", "create", l.ID, "saved")
	s.Kilonova(l.Via, "snapshot", "rollback", l.ID, "saved")
	renewed(l, "rollback")
	id := s.CloneServer(l.Via, l.ID, "copy", "--from-snapshot", "saved")
	clone := &harness.Guest{Cluster: s, Server: harness.Server{ID: id}, Via: l.Via}
	renewed(clone, "clone")
	s.Remove(l.Via, clone.ID)
	boot = awaitBoot(l, boot)
	l.Action("rebuild", map[string]string{"imageRef": s.ImageID(harness.GuestImage)})
	renewed(l, "rebuild")
	awaitBoot(l, boot)
	checkDefaults(l)
}
