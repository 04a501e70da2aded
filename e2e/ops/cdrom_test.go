package ops

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// uploadCD uploads an ISO image whose file "label" has the given text.
func uploadCD(s *harness.Cluster, label string) string {
	dir := s.T.TempDir()
	file, iso := filepath.Join(dir, "label"), filepath.Join(dir, "cd.iso")
	s.Must(os.WriteFile(file, []byte(label+"\n"), 0o644))
	s.Must(exec.Command("genisoimage", "-quiet", "-R", "-o", iso, file).Run())
	return uploadWith(s, iso, "iso", nil)
}

// seesCDs waits until the guest reads exactly these labels from its drives.
func seesCDs(l *harness.Guest, want ...string) {
	l.T.Helper()
	const script = `mkdir -p /cd; for d in /dev/sr*; do mount -r -t iso9660 $d /cd && { cat /cd/label; umount /cd; }; done 2>/dev/null; true`
	l.Eventually("the guest reads its CD-ROMs", harness.ActLimit, func() error {
		if got := slices.Sorted(strings.FieldsSeq(l.Command(script))); !slices.Equal(got, want) {
			return fmt.Errorf("it reads %q, want %q", got, want)
		}
		return nil
	})
}

// A running guest gets two drives. Its media are replaced and ejected, also while one is mounted, and
// stay as they are through a live migration and a reboot. On the IDE bus, the drives are added while
// it is stopped.
func TestCDROM_MediaChangeWhileTheGuestRuns(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 2}, 4*harness.BootLimit+10*harness.ActLimit)
	s.CreateGuestResources(small)
	a, b := uploadCD(s, "a"), uploadCD(s, "b")
	for name, image := range map[string]string{
		"scsi": s.ImageID(harness.GuestImage),
		"ide":  uploadWith(s, small.DiskRaw, "raw", harness.Object{"hw_cdrom_bus": "ide"}),
	} {
		s.Run(name, func(s *harness.Cluster) {
			l := bootWith(s, image)
			boot := awaitBoot(l, "")
			cdrom := func(args ...string) string { return s.Kilonova(l.Via, append([]string{"server", "cdrom"}, args...)...) }
			if name == "ide" {
				l.Action("os-stop", nil)
				l.AwaitStatus("SHUTOFF")
			}
			cdrom("insert", l.ID, a, "--wait")
			cdrom("insert", l.ID, b, "--wait")
			if name == "ide" {
				l.Action("os-start", nil)
				l.AwaitStatus("ACTIVE")
				boot = awaitBoot(l, boot)
			}
			seesCDs(l, "a", "b")
			l.Command(`for d in /dev/sr*; do mkdir -p /held$d; mount -r -t iso9660 $d /held$d; done`)
			cdrom("eject", l.ID, "--drive", "1", "--wait")
			l.Command(`for d in /dev/sr*; do umount /held$d; done`)
			seesCDs(l, "b")
			from := l.Refresh().Host
			l.Action("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"})
			if l.AwaitStatus("ACTIVE"); l.Host == from {
				s.T.Fatalf("the live migration failed: %s", lastActionFailure(l))
			}
			cdrom("insert", l.ID, a, "--drive", "2", "--wait")
			seesCDs(l, "a")
			l.Action("reboot", harness.Object{"type": "HARD"})
			l.AwaitStatus("ACTIVE")
			awaitBoot(l, boot)
			seesCDs(l, "a")
			cdrom("insert", l.ID, b, "--wait")
			seesCDs(l, "a", "b")
			if list := cdrom("show", l.ID); !strings.Contains(list, a) || !strings.Contains(list, b) || !strings.Contains(list, name) {
				s.T.Errorf("the list of drives is %s", list)
			}
			l.AwaitImage(l.ImageOf(l.Action("createImage", map[string]string{"name": name})), "active")
			l.AwaitStatus("ACTIVE")
			s.Remove(l.Via, l.ID)
		})
	}
}

// A Windows server has both drives from its start, on the SATA bus. The test guest has no driver for
// that, so QEMU is asked what they hold.
func TestCDROM_WindowsHasTwoDrives(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 1})
	s.CreateGuestResources(small)
	path, err := small.WriteISO(s.Ctx, t.TempDir())
	s.Must(err)
	request := s.PlainServer("windows")
	request["imageRef"] = uploadWith(s, path, "iso", harness.Object{"os_type": "windows"})
	via := s.Nodes[0]
	l := &harness.Guest{Cluster: s, Via: via, Server: s.WaitStatus(via, s.CreateServer(via, request), "ACTIVE", harness.BootLimit)}
	for _, step := range []struct {
		args  []string
		media string
	}{
		{[]string{"insert", l.ID, uploadCD(s, "drivers")}, "2"},
		{[]string{"eject", l.ID, "--drive", "1"}, "1"},
	} {
		s.Kilonova(via, slices.Concat([]string{"server", "cdrom"}, step.args, []string{"--wait"})...)
		got := onHostOf(l, `virsh qemu-monitor-command --hmp "$0" info block | grep -c '^libvirt.*/base/.*read-only'`)
		if strings.TrimSpace(got) != step.media {
			t.Errorf("after %v, QEMU has %s media", step.args, got)
		}
	}
}
