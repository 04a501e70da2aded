package ha

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A guest writes to an encrypted volume through a reboot, a swap, a failover and a rollback, and finds its last
// write each time. No host has the plaintext in a file.
func TestReplica_OfAnEncryptedVolume(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3}, time.Hour)
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	l := s.BootGuest("secretive", s.Nodes[0], "--property", "kilonova:ha=true")
	volume := s.MakeVolume("secret", harness.Object{"volume_type": "local-encrypted", "metadata": harness.Object{"kilonova:replicas": "2"}})
	l.Attach(volume)
	device := l.Device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(volume, d.Serial) })
	for i, event := range []func(*harness.Guest){
		func(l *harness.Guest) { restarts(l, "reboot", harness.Object{"type": "HARD"}, "ACTIVE") },
		func(l *harness.Guest) {
			before := replicaLosses(l)
			if swapsLive(l); replicaLosses(l) != before {
				t.Error("the replica was compared after the live migration")
			}
		},
		(*harness.Guest).FailsOverToReplica,
		func(l *harness.Guest) {
			l.Kilonova(l.Via, "snapshot", "create", l.ID, "now")
			l.AwaitSnapshotCopies(2)
			bootsAgain(l, func() { l.Kilonova(l.Via, "snapshot", "rollback", l.ID, "now", "--yes") })
		},
	} {
		replica := l.AwaitReplica("")
		l.Via = bystander(l)
		text := fmt.Sprint("plaintext-", i)
		l.Command(fmt.Sprintf("echo %s | dd of=/dev/%s bs=4096 conv=sync,fsync,notrunc 2>/dev/null", text, device))
		const script = `for f in "$0"*/disk*; do head -c 4 "$f"; head -c 32M "$f" | grep -c plaintext || true; done`
		if out, err := replica.Host.Run(s.Ctx, "sh", "-ec", script, filepath.Join(replica.Host.DataDir(), "volumes", volume)); err != nil || strings.TrimSpace(out) != "LUKS0" {
			t.Fatalf("the replica's format and its count of plaintext lines are %q: %v", out, err)
		}
		event(l)
		if got := l.Command(fmt.Sprintf("dd if=/dev/%s bs=4096 count=1 iflag=direct 2>/dev/null | head -n 1", device)); got != text {
			t.Fatalf("the volume has %q, want %q", got, text)
		}
	}
	l.Detach(volume)
	s.AwaitVolume(volume, "available")
	s.Eventually("the detached volume has a second copy", harness.BootLimit, func() error {
		said, _ := l.Via.Kilonova(s.Ctx, "cluster", "check") // Its exit status is about other things.
		if !strings.Contains(said, "Of 1 detached volumes that request a replica, 1 have one.") {
			return fmt.Errorf("cluster check says %s", said)
		}
		return nil
	})
}
