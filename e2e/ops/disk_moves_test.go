package ops

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// Two disks of a replicated guest become volumes in another pool while it counts. Without a reboot, it
// then gets a new replica, migrates and is snapshotted. While it is off, the third follows, and all return.
func TestDiskMoves_KeepTheGuest(t *testing.T) {
	harness.NeedHosts(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 2})
	s.CreateGuestResources(harness.BuildSmall(t))
	s.CreateScratchFlavor()
	const dir = "/run/fast" // Each host has its own /run.
	for _, n := range s.Nodes {
		_, err := n.Host.Run(s.Ctx, "sh", "-ec", `mkdir "$0"; truncate -s 30G "$1"; mkfs.ext4 -q -J size=4 -N 1000 "$1"; mount -o loop "$1" "$0"`,
			dir, filepath.Join(t.TempDir(), "pool"))
		s.Must(err)
	}
	via := s.Nodes[0]
	s.Kilonova(via, "pool", "add", "fast", "--dir", dir)
	server := s.PlainServer("moved")
	server["flavorRef"], server["metadata"] = s.Flavor(harness.ScratchFlavor), harness.Object{cluster.KeyReplicas: "2"}
	l := s.AwaitBooted(s.CreateServer(via, server))
	l.AwaitReplica("")
	const describe = "grep . /sys/block/vd?/serial; dd if=/dev/vdb bs=4k skip=9000 count=1 iflag=direct 2>/dev/null | head -n 1"
	l.Command("echo precious | dd of=/dev/vdb bs=4k seek=9000 conv=sync,fsync")
	disks, before := l.Command(describe), l.Report()
	unchanged := func() {
		t.Helper()
		if now := l.Command(describe); now != disks {
			t.Errorf("the guest sees %q, and saw %q", now, disks)
		}
	}

	s.Kilonova(via, "server", "move-disks", l.ID, "--pool", "fast", "--disk", "root", "--disk", "swap")
	l.KeepsRunning(before)
	home := s.Node(l.Refresh().Host).Host
	s.Eventually("the old files are gone", harness.ActLimit, func() error {
		left, err := home.Run(s.Ctx, "find", filepath.Join(home.DataDir(), "instances"), "-path", "*/disks-*/disk.[rs]*")
		if err == nil && left != "" {
			err = fmt.Errorf("there are %s", left)
		}
		return err
	})
	l.MigratesToReplica()
	s.Kilonova(via, "snapshot", "create", l.ID, "moved")
	unchanged()

	before = l.Report()
	l.Action("os-stop", nil)
	l.AwaitStatus("SHUTOFF")
	s.Kilonova(via, "server", "move-disks", l.ID, "--pool", "fast")
	s.Kilonova(via, "server", "move-disks", l.ID, "--pool", "local")
	l.Action("os-start", nil)
	l.AwaitStatus("ACTIVE")
	l.Reboots(before)
	unchanged()
}
