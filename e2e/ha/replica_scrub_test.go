package ha

import (
	"bytes"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	scrubMarker   = "a-marker-for-the-scrub"
	scrubMarkerAt = 900 << 20 // on the root disk
)

// A guest that writes and discards without a break is scrubbed, and no difference is found. A byte then
// flips in one copy after the other. With two copies that is reported, and with three it is repaired.
func TestReplica_IsScrubbed(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, time.Hour)
	s.CreateGuestResources(small)
	shareCredentials(s)
	l := s.BootGuest("scrubbed", s.Nodes[0], "--property", "kilonova:replicas=2")
	volume := s.MakeVolume("data", harness.Object{"size": 1})
	l.Attach(volume)
	l.Command(fmt.Sprintf("echo %s | dd of=/dev/vda bs=1M seek=%d conv=fsync,notrunc 2>/dev/null", scrubMarker, scrubMarkerAt>>20))
	l.AwaitReplica("")
	for _, step := range []struct {
		name string
		do   func(d *damaged)
	}{
		{"the guest writes", func(d *damaged) { d.scrubsBesideWrites(2) }},
		{"two copies differ", (*damaged).reportsDifference},
		{"the replica is unreadable", (*damaged).rebuildsUnreadable},
		{"a volume is encrypted", (*damaged).scrubsEncrypted},
		{"the replica is outvoted", (*damaged).outvotesReplica},
		{"the primary is outvoted", (*damaged).outvotesPrimary},
	} {
		s.Run(step.name, func(s *harness.Cluster) {
			d := &damaged{Guest: l.On(s), volume: volume}
			d.replica, d.home = d.AwaitReplica(""), d.Node(d.Refresh().Host)
			step.do(d)
		})
	}
}

// scrubs runs a scrub, and checks what the command says.
func (d *damaged) scrubs(succeeds bool, want string) {
	d.T.Helper()
	out, err := d.Via.Kilonova(d.Ctx, "server", "scrub", d.ID, "--wait")
	if said := fmt.Sprint(out, err); (err == nil) != succeeds || !strings.Contains(said, want) {
		d.T.Fatalf("the scrub says %q, want %q", said, want)
	}
}

// awaitClean waits for the scrub that follows a repair.
func (d *damaged) awaitClean(copies int) {
	d.T.Helper()
	d.Eventually("the next scrub is clean", 3*harness.ActLimit, func() error {
		var s clusterapi.Scrub
		err := d.Get(d.Ctx, d.Via, "/cluster/v1/instances/"+d.ID+"/scrub", &s)
		if err == nil && (s.Last.Result != cluster.ScrubClean || s.Last.Copies != copies) {
			err = fmt.Errorf("the scrub is %+v after %+v", s, s.Last)
		}
		return err
	})
}

// flip changes a byte of the marker in a node's root disk.
func (d *damaged) flip(n *cloud.Node) {
	image, err := os.ReadFile(d.root(n))
	d.Must(err)
	f, err := os.OpenFile(d.root(n), os.O_WRONLY|os.O_SYNC, 0)
	d.Must(err)
	defer f.Close()
	_, err = f.WriteAt([]byte{'A'}, int64(bytes.Index(image, []byte(scrubMarker))))
	d.Must(err)
}

func (d *damaged) scrubsBesideWrites(copies int) {
	before := d.Report()
	for _, device := range d.devices() { // One loop rewrites a block, and the other allocates and discards.
		dd := "dd if=/dev/urandom of=/dev/" + device + " bs=4096 oflag=direct conv=notrunc"
		d.Command("touch /w; (while [ -e /w ]; do " + dd + " seek=153600 count=64; done) >/dev/null 2>&1 &")
		d.Command("(i=0; while [ -e /w ]; do i=$((i%400+1)); " + dd + " seek=$((160000+i*64)) count=2; " +
			"blkdiscard -o $(((159936+i*64)*4096)) -l 4096 /dev/" + device + "; done) >/dev/null 2>&1 &")
	}
	for range 3 {
		d.scrubs(true, fmt.Sprint(copies, " copies are clean"))
	}
	if d.Command("dd if=/dev/vda bs=4096 skip=153600 count=64 iflag=direct >/a 2>/dev/null; sleep 3; "+
		"dd if=/dev/vda bs=4096 skip=153600 count=64 iflag=direct 2>/dev/null | cmp -s - /a || echo changed; rm /w") == "" {
		d.T.Error("the guest was not writing")
	}
	d.KeepsRunning(before)
	log, err := d.home.Daemon.Log()
	d.Must(err)
	for line := range strings.Lines(log) {
		if strings.Contains(line, "to compare its copies") || strings.Contains(line, "failed to scrub") {
			d.T.Log(strings.TrimSpace(line))
		}
	}
}

func (d *damaged) reportsDifference() {
	want := fmt.Sprintf("the copies differ at offset %d of disk root", scrubMarkerAt)
	d.flip(d.replica)
	d.scrubs(false, want)
	check, err := d.Via.Kilonova(d.Ctx, "cluster", "check")
	for _, said := range []string{fmt.Sprint(check, err), d.Kilonova(d.Via, "server", "show", d.ID), d.Kilonova(d.Via, "events", "-o", "json")} {
		if !strings.Contains(said, want) || err == nil {
			d.T.Errorf("the difference is missing from %s", said)
		}
	}
	stale := countStale(d.Guest)
	d.whileOff(func() { d.scrubs(false, want) })
	d.AwaitStatus("ACTIVE")
	if d.AwaitReplica(""); countStale(d.Guest) != stale {
		d.T.Error("the scrub of the stopped server has cost it its replica")
	}
	before := d.Report()
	d.Kilonova(d.Via, "server", "recover", d.ID, "--from", "primary", "--wait")
	d.Reboots(before)
	d.awaitClean(2)
	d.Kilonova(d.Via, "server", "recover", d.ID, "--discard", d.copyOn(d.replica, "outdated").ID)
}

func (d *damaged) rebuildsUnreadable() {
	before := d.Report()
	d.Kilonova(d.Via, "cluster", "settings", "--scrub-mibps", "200")
	d.Action("pause", nil) // A write could replace the table.
	d.AwaitStatus("PAUSED")
	_, l2 := entriesOf(d, d.root(d.replica), scrubMarkerAt)
	misalign(d, d.root(d.replica), l2)
	d.scrubs(true, fmt.Sprintf("the copy on %s is unreadable at offset %d", d.replica.Name(), scrubMarkerAt))
	d.Action("unpause", nil)
	d.awaitClean(2)
	d.KeepsRunning(before)
}

// The two files of the volume have nothing in common.
func (d *damaged) scrubsEncrypted() {
	secret := d.MakeVolume("secret", harness.Object{"volume_type": "local-encrypted"})
	d.Attach(secret)
	d.AwaitReplica("")
	d.scrubs(true, "2 copies are clean")
	d.Detach(secret)
}

func (d *damaged) outvotesReplica() {
	before := d.Report()
	asksReplicas(d.Guest, "3")
	_, third := d.AwaitThird()
	d.scrubsBesideWrites(3)
	d.flip(d.replica)
	d.scrubs(true, "the copy on "+d.replica.Name()+" is outvoted")
	if r, err := d.ShowReplica(); err != nil || r.Node != third.Name() || r.State != "current" {
		d.T.Errorf("the replica is %+v (%v)", r, err)
	}
	d.awaitClean(3)
	d.KeepsRunning(before)
}

func (d *damaged) outvotesPrimary() {
	before := d.Report()
	d.flip(d.home)
	d.scrubs(false, "own copy differs from the replica")
	d.Action("os-stop", nil)
	d.AwaitStatus("SHUTOFF")
	d.Kilonova(d.Via, "server", "recover", d.ID, "--from", "replica", "--wait")
	d.Reboots(before)
	if got := d.Command(fmt.Sprintf("dd if=/dev/vda bs=1M skip=%d count=1 2>/dev/null | head -n 1", scrubMarkerAt>>20)); got != scrubMarker {
		d.T.Errorf("the guest reads %q", got)
	}
	d.AwaitThird() // The scrub that follows the recovery does not wait for it.
	d.scrubs(true, "3 copies are clean")
}
