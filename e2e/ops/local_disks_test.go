package ops

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// Flavors with disks beside the root: 2 GiB of ephemeral disk, which the guest wants as two, and more swap space than it asks for.
const (
	opsRich   = "rich"
	opsRicher = "richer" // 2 GiB of root disk

	swapBytes = 64 << 20
)

// agentScript is a guest agent for the small guest, as far as it is needed: it answers line by line in the protocol of QEMU's
// (docs/interop/qemu-ga-ref), holds the file system of the guest still for real, and says on the console what it was told. A read of
// the port ends at once as long as nobody listens at its other end.
const agentScript = `#!/bin/sh
for port in /sys/class/virtio-ports/*; do
	[ "$(cat "$port/name")" = org.qemu.guest_agent.0 ] && dev=/dev/${port##*/}
done
serve() {
	exec 3<>"$dev"
	while :; do
		read -r line <&3 || { sleep 0.1; continue; }
		case $line in
		*guest-sync*) id=$(echo "$line" | sed 's/.*"id": *\([0-9]*\).*/\1/'); echo "{\"return\": $id}" >&3 ;;
		*fsfreeze-freeze*) fsfreeze --freeze /disk; echo "AGENT froze status=$?" >/dev/console; echo '{"return": 1}' >&3 ;;
		*fsfreeze-thaw*) fsfreeze --unfreeze /disk; echo "AGENT thawed status=$?" >/dev/console; echo '{"return": 1}' >&3 ;;
		*set-user-password*) echo "AGENT set ${line#*username}" >/dev/console; echo '{"return": {}}' >&3 ;;
		*) echo '{"error": {"class": "CommandNotFound", "desc": "no such command"}}' >&3 ;;
		esac
	done
}
serve &
echo "AGENT at $dev" >/dev/console
`

// createRichFlavors creates the flavors that have disks besides the root disk.
func createRichFlavors(s *harness.Cluster) {
	s.T.Helper()
	for name, size := range map[string][2]int{opsRich: {128, 1}, opsRicher: {160, 2}} {
		s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: map[string]any{
			"flavor": map[string]any{"name": name, "ram": size[0], "vcpus": 1, "disk": size[1], "OS-FLV-EXT-DATA:ephemeral": 2, "swap": 2 * swapBytes >> 20},
		}}, nil, http.StatusOK))
	}
}

// beginRich boots a guest with an agent, two ephemeral disks, and swap space.
func beginRich(s *harness.Cluster, name string, on *cloud.Node) *harness.Guest {
	s.T.Helper()
	file := filepath.Join(s.T.TempDir(), "user_data")
	s.Must(os.WriteFile(file, []byte(agentScript), 0o600))
	return s.BootGuest(name, on, "--flavor", opsRich, "--ephemeral", "size=1", "--ephemeral", "size=1", "--swap", "64", "--user-data", file)
}

// ephemeral finds the guest's ephemeral disks, which its root disk is told from by its place.
func ephemeral(l *harness.Guest) (names []string) {
	l.T.Helper()
	l.Eventually("the guest has two ephemeral disks", harness.ActLimit, func() error {
		c, err := l.ReadConsole()
		names = slices.Sorted(maps.Keys(c.Devices))
		names = slices.DeleteFunc(names, func(n string) bool { return n == "vda" || c.Devices[n].Bytes != 1<<30 })
		if len(names) != 2 {
			return fmt.Errorf("it has %+v, %v", c.Devices, err)
		}
		return nil
	})
	return names
}

// The guest has ephemeral disks with a file system, and swap space.
func ownDisks(l *harness.Guest) {
	for i, name := range ephemeral(l) {
		l.Command(fmt.Sprintf("mount /dev/%s /other && echo kept %d > /other/mark && umount /other", name, i))
	}
	swap := l.Device("swap space", func(d guest.Device) bool { return d.Bytes == swapBytes })
	l.Command("swapon /dev/" + swap + " && swapoff /dev/" + swap)
}

// Its agent sets a password, and holds its file system still for a moment when it is saved.
func checkAgent(l *harness.Guest) {
	before := l.Report()
	l.WaitConsole(l.Via, l.ID, `AGENT at /dev/`, harness.ActLimit)
	l.Eventually("the password is taken", harness.ActLimit, func() error { // libvirt has to hear of the agent first
		a, err := l.TryAction("changePassword", map[string]string{"adminPass": "for tests only"})
		if err != nil {
			return err
		}
		return a.Want(http.StatusAccepted)
	})
	l.WaitConsole(l.Via, l.ID, `AGENT set .*root`, harness.ActLimit)
	image := l.ImageOf(l.Action("createImage", map[string]string{"name": "held still"}))
	l.AwaitImage(image, "active")
	l.WaitConsole(l.Via, l.ID, `(?s)AGENT froze status=0.*AGENT thawed status=0`, harness.ActLimit)
	l.AwaitStatus("ACTIVE")
	l.Kilonova(l.Via, "snapshot", "create", l.ID, "frozen")
	l.WaitConsole(l.Via, l.ID, `(?s)(AGENT froze status=0.*AGENT thawed status=0.*){2}`, harness.ActLimit)
	l.Kilonova(l.Via, "snapshot", "delete", l.ID, "frozen")
	l.KeepsRunning(before)
}

// No other node takes the guest, so it grows where it is, keeps its disks, and is confirmed by itself after a while.
func growInPlace(l *harness.Guest) {
	before, on := l.Report(), l.Host
	l.StockClient(l.Via, "compute", "service", "set", "--disable", l.Via.Name(), "nova-compute")
	l.Action("resize", map[string]string{"flavorRef": l.Flavor(opsRicher)})
	l.AwaitStatus("VERIFY_RESIZE")
	l.Reboots(before)
	if l.Host != on {
		l.T.Errorf("it was on %s and is on %s", on, l.Host)
	}
	l.AwaitStatus("ACTIVE")
	l.Device("a root disk of 2 GiB", func(d guest.Device) bool { return d.Bytes == 2<<30 })
	for i, name := range ephemeral(l) {
		if said := l.Command("mount /dev/" + name + " /other && cat /other/mark; umount /other"); said != fmt.Sprint("kept ", i) {
			l.T.Errorf("on its ephemeral disk %s is %q", name, said)
		}
	}
	l.StockClient(l.Via, "compute", "service", "set", "--enable", l.Via.Name(), "nova-compute")
}
