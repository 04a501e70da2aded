package ha

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A guest with three copies discards half of the data on its root disk and on a volume, while it writes elsewhere.
// Every copy shrinks and stays current, the other half is intact, and the copies are equal, also after a crash.
func TestReplica_FreesDiscardedSpace(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}})
	s.CreateGuestResources(small)
	l := s.BootGuest("db", s.Nodes[0], "--property", "kilonova:ha=true", "--property", "kilonova:replicas=3")
	volume := s.MakeVolume("data", harness.Object{})
	l.Attach(volume)
	s.AwaitVolume(volume, "in-use")
	l.AwaitThird()
	onBoth := func(command string) {
		device := l.Device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(volume, d.Serial) })
		l.Command(strings.ReplaceAll(command, "$d", "/dev/vda"))
		l.Command(strings.ReplaceAll(command, "$d", "/dev/"+device))
	}
	l.Command("dd if=/dev/urandom of=/piece bs=1M count=4")
	onBoth("for at in $(seq 100 131); do dd if=/piece of=$d bs=4M seek=$at oflag=direct conv=notrunc || exit; done")
	restarts(l, "reboot", harness.Object{"type": "HARD"}, "ACTIVE") // Blocks that were written just now would stay.
	l.AwaitThird()
	twins, before := twinsOf(l, 4), map[audit.Spot]int{}
	for _, w := range twins {
		before[w.Disk], before[w.Copy] = usedMiB(l, w.Disk), usedMiB(l, w.Copy)
	}
	onBoth("(while :; do dd if=/dev/urandom of=$d bs=4k count=4 seek=$((80000+RANDOM%99)) oflag=direct conv=notrunc; done) >/dev/null 2>&1 &")
	onBoth("discard-half $d 400 528")
	l.Eventually("every copy has shrunk by 64 MiB", harness.ActLimit, func() error {
		for spot, was := range before {
			if used := usedMiB(l, spot); used > was-62 {
				return fmt.Errorf("%v takes %d MiB, and took %d", spot, used, was)
			}
		}
		return nil
	})
	equalsReplica(l, 4)
	losesQEMU(l)
	l.AwaitThird()
	if now := equalsReplica(l, 4); now != twins[0].Copy {
		t.Errorf("the replica was %v, and a new one was built in %v", twins[0].Copy, now)
	}
	l.Command(`dd if=/dev/vda of=/piece bs=4M skip=101 count=1 && [ $(tr -d '\0' </piece | wc -c) -gt 4000000 ]`)
	onBoth("for at in $(seq 101 2 131); do dd if=$d bs=4M skip=$at count=1 iflag=direct | cmp - /piece || exit; done")
}

// usedMiB returns the space of a disk's file, or of a volume's folder.
func usedMiB(l *harness.Guest, spot audit.Spot) int {
	n := l.Node(spot.Host)
	out, err := n.Host.Run(l.Ctx, "du", "-sm", filepath.Join(n.Host.DataDir(), spot.File))
	l.Must(err)
	size, _, _ := strings.Cut(string(out), "\t")
	used, err := strconv.Atoi(size)
	l.Must(err)
	return used
}
