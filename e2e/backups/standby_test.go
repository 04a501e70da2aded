package backups

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// updatePoints are the failpoints that the update of a standby passes, in order. The last three follow its commit.
var updatePoints = []string{
	"standbys/update/fetching", "standbys/update/staged", "standbys/update/committed", "standbys/update/disk", "standbys/update/applied",
}

// newStandby starts a writer at the first site, and gives the second one its standby.
func newStandby(t *testing.T) (first, second *site) {
	first, second = newSites(t)
	bootWriter(first)
	createStandby(first, second, first.save())
	return first, second
}

// createStandby gives the second site a standby of the first one's project, which has a backup.
func createStandby(first, second *site, b *backup) {
	second.Server, second.volume = first.Server, first.volume
	second.read(first)
	second.Eventually("the second site lists the backup", harness.ActLimit, func() error {
		return second.Get(second.Ctx, second.Via, "/cluster/v1/backups/"+b.ID, new(any))
	})
	second.command("create", "admin", "--target", "first", "--as", "shop")
	second.awaitCopy(b)
}

// hideTarget takes a site's target away until back is called.
func (s *site) hideTarget() (back func()) {
	s.Must(os.Rename(s.target, s.target+".away"))
	return func() { s.Must(os.Rename(s.target+".away", s.target)) }
}

// interruptEachStep interrupts one update at each failpoint. After its commit, the update must complete without the
// target. Each time the copy must equal a full restore. At the end the standby is activated without the target.
func interruptEachStep(t *testing.T, interrupt func(*site) (restart func())) {
	t.Parallel()
	first, second := newStandby(t)
	second.checkOff("belongs to a standby")
	var restored diskFiles
	for i, point := range updatePoints {
		t.Log(filepath.Base(point))
		release := second.points.Hold(second.Cluster, point, second.Guest)
		b := first.save()
		restored = first.restoreOffline(b)
		second.points.Held(second.Cluster, second.Guest)
		restart, back := interrupt(second), func() {}
		if release(); i >= 2 {
			back = first.hideTarget()
		}
		restart()
		second.Must(second.Via.WaitReady(second.Ctx))
		t.Logf("the update fetched %d KiB", second.awaitCopy(b).FetchedBytes>>10)
		back()
		second.checkEqual(second.files(), restored)
	}
	first.Must(first.Via.Host.PowerCut())
	defer first.hideTarget()()
	second.awaitStandby("it reports the loss of its target", func(sb clusterapi.Standby) bool { return sb.Status == "degraded" })
	if out, err := second.try("activate", "shop"); err == nil || !strings.Contains(out, "would run twice") {
		t.Fatalf("an activation without a confirmation says %s", out)
	}
	second.command("activate", "shop", "--yes")
	if got, want := second.checkRuns(), first.checkOneMoment(restored); got != want {
		t.Errorf("the guest has step %d, and a full restore has %d", got, want)
	}
}

func TestStandby_DaemonIsKilledAtEachStep(t *testing.T) {
	interruptEachStep(t, func(s *site) func() {
		s.Must(s.Via.Daemon.Kill())
		return func() { s.Must(s.Via.Start(s.Ctx)) }
	})
}

func TestStandby_PowerIsCutAtEachStep(t *testing.T) {
	interruptEachStep(t, func(s *site) func() {
		s.Must(s.Via.Host.PowerCut())
		return func() { s.Must(s.Via.PowerOn(s.Ctx)) }
	})
}

// A drill leaves the standby alone. The standby is then activated from an earlier backup while the first site still
// runs. That site stops its server when it sees the second one's backups, becomes its standby, and gets it back.
func TestStandby_StepsBackAndFailsBack(t *testing.T) {
	t.Parallel()
	first, second := newStandby(t)
	good := first.save()
	before := time.Now()
	time.Sleep(time.Second) // The flag takes whole seconds.
	newest := first.save()
	second.awaitCopy(newest)

	second.command("drill", "shop")
	var servers struct{ Servers []struct{ ID string } }
	second.Must(second.Get(second.Ctx, second.Via, "/compute/v2.1/servers?all_tenants=true&status=ACTIVE", &servers))
	awaitGuest(second.Cluster, servers.Servers[0].ID)
	second.Kilonova(second.Via, "backup", "end-drill", "shop-drill", "--yes")
	second.checkEqual(second.files(), first.restoreOffline(newest))

	second.command("activate", "shop", "--yes", "--before", before.Add(time.Second).Format(time.RFC3339))
	step := second.checkRuns()
	if want := first.checkOneMoment(first.restoreOffline(good)); step != want {
		t.Fatalf("the guest has step %d, and the earlier backup has %d", step, want)
	}
	second.continueWriting(step)
	b := second.save()
	first.read(second)
	first.checkOff("taken it over")

	if out, err := first.try("create", "admin", "--target", "second"); err == nil || !strings.Contains(out, "--overwrite") {
		t.Fatalf("a failback without --overwrite says %s", out)
	}
	first.command("create", "admin", "--target", "second", "--overwrite")
	fetched := first.awaitCopy(b).FetchedBytes
	first.checkEqual(first.files(), second.restoreOffline(b))
	// Both guests have changed only their windows and their file systems.
	if limit := int64(2*windowBlocks*blockBytes + (fileSystemEndMiB-fileSystemStartMiB+1)*mib); fetched == 0 || fetched > limit {
		t.Errorf("the failback fetched %d bytes, want at most %d", fetched, limit)
	}
	second.Must(second.Via.Host.PowerCut())
	first.command("activate", "admin", "--yes")
	if got, want := first.checkRuns(), second.checkOneMoment(second.restoreOffline(b)); got != want {
		t.Errorf("after the failback the guest has step %d, want %d", got, want)
	}
}

// The project moves to the second site while its guest writes, and the server moves back. No record is lost, and
// each resource keeps its ID.
func TestStandby_SwitchLosesNoWrite(t *testing.T) {
	t.Parallel()
	first, second := newStandby(t)
	first.read(second)
	want := first.identities()
	move := func(from, to *site, flags ...string) int {
		from.awaitWrites()
		to.command(append([]string{"switch", to.project, "--from", from.name}, flags...)...)
		step := to.checkRuns()
		if last := from.step(); step != last && step != last+1 { // The guest reports a step after its write.
			t.Fatalf("the guest completed step %d at the %s site, and has step %d at the %s", last, from.name, step, to.name)
		}
		if got := to.identities(); !slices.Equal(got, want) {
			t.Errorf("the %s site has\n%q, want\n%q", to.name, got, want)
		}
		from.awaitCopy(nil)
		from.checkOff("belongs to a standby")
		from.Eventually("the former site gives up the floating IP", harness.ActLimit, func() error {
			var found struct{ FloatingIPs []harness.NetworkResource }
			err := from.Get(from.Ctx, from.Via, harness.NetworkAPI+"floatingips?port_id="+from.PortsOf(from.ID)[0].ID, &found)
			if len(found.FloatingIPs) > 0 {
				err = errors.New("it is associated")
			}
			return err
		})
		return step
	}
	second.continueWriting(move(first, second))
	move(second, first, "--server", "writer")
}

// The first site's clock runs eight minutes ahead and is corrected, so its later backups are dated before the
// one that the standby has. The standby takes them, and a switch loses no record.
func TestStandby_SwitchAfterACorrectedClock(t *testing.T) {
	t.Parallel()
	first, second := newStandby(t)
	first.read(second)
	if err := first.Via.Daemon.ShiftClock(8 * time.Minute); errors.Is(err, lab.ErrNoClock) {
		t.Skip(err)
	} else {
		first.Must(err)
	}
	var ahead *backup
	first.Eventually("the cluster follows its clock", harness.WaitLimit, func() error { // It reads the clocks only now and then.
		if ahead = first.save(); time.Until(ahead.Created) < time.Minute {
			return fmt.Errorf("a backup is dated %v", ahead.Created)
		}
		return nil
	})
	second.awaitCopy(ahead)
	second.awaitStandby("it reports the clock", func(sb clusterapi.Standby) bool { return strings.Contains(sb.Fault, "clock") })
	first.Must(first.Via.Daemon.ShiftClock(0))
	for range 3 {
		second.awaitCopy(first.save())
	}
	first.awaitWrites()
	second.command("switch", second.project, "--from", first.name)
	if step, last := second.checkRuns(), first.step(); step != last && step != last+1 { // The guest reports a step after its write.
		t.Fatalf("the guest completed step %d at the first site, and has step %d at the second", last, step)
	}
}

// A guest counts its boots in its UEFI variables and its TPM, and has an encrypted volume that grows. It moves to the
// second site and back, where the files of its former state still are.
func TestStandby_SwitchKeepsTheTPMAndAnEncryptedVolume(t *testing.T) {
	t.Parallel()
	first, second := newSites(t)
	disk, err := guest.BuildUEFI(first.Ctx, t.TempDir())
	first.Must(err)
	content, err := os.ReadFile(disk)
	first.Must(err)
	var image struct{ ID string }
	first.Must(first.Do(first.Ctx, first.Via, cloud.Request{Method: http.MethodPost, Path: "/image/v2/images", Body: harness.Object{
		"name": "uefi", "disk_format": "raw", "container_format": "bare", "hw_firmware_type": "uefi", "hw_tpm_version": "2.0", "os_shutdown_timeout": "0",
	}}, &image, http.StatusCreated))
	first.Must(first.Upload(first.Via, image.ID, content))
	request := first.PlainServer("uefi")
	request["imageRef"], request["networks"] = image.ID, "none"
	first.Server = first.WaitStatus(first.Via, first.CreateServer(first.Via, request), "ACTIVE", harness.BootLimit)
	first.volume = first.MakeVolume("secret", harness.Object{"volume_type": "local-encrypted"})
	first.Attach(first.volume)
	first.AwaitVolume(first.volume, "in-use")
	awaitCounts(first.Guest, 1)
	createStandby(first, second, first.await(first.requestAt(0), "available"))
	first.read(second)

	countOnce(first.Guest, 2)
	first.Must(first.Do(first.Ctx, first.Via, cloud.Request{Method: http.MethodPost, Path: "/volume/v3/volumes/" + first.volume + "/action",
		Body: harness.Object{"os-extend": harness.Object{"new_size": 2}}, Header: map[string]string{"OpenStack-API-Version": "volume 3.42"},
	}, nil, http.StatusAccepted))
	first.AwaitVolume(first.volume, "in-use")
	want := first.restoreOffline(first.await(first.requestAt(0), "available"))[1]

	second.command("switch", "shop", "--from", "first")
	second.AwaitStatus("ACTIVE")
	awaitCounts(second.Guest, 3)
	second.runHere("qemu-img", "compare", "-f", "raw", "-F", "raw", second.restoreOffline(second.await(second.requestAt(0), "available"))[1], want)
	countOnce(second.Guest, 4)
	first.awaitCopy(nil)
	first.command("switch", "admin", "--from", "second")
	first.AwaitStatus("ACTIVE")
	awaitCounts(first.Guest, 5)
}
