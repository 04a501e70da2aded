package ha

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

func writeMarker(g *harness.Guest, device, text string) {
	g.Command(fmt.Sprintf("echo %s | dd of=/dev/%s bs=1M seek=%d conv=fsync,notrunc 2>/dev/null", text, device, scrubMarkerAt>>20))
}

func wantMarker(g *harness.Guest, device, want string) {
	g.T.Helper()
	if got := g.Command(fmt.Sprintf("dd if=/dev/%s bs=1M skip=%d count=1 iflag=direct 2>/dev/null | head -n 1", device, scrubMarkerAt>>20)); got != want {
		g.T.Fatalf("%s has %q, want %q", device, got, want)
	}
}

func migratesLive(g *harness.Guest, to *cloud.Node) {
	g.T.Helper()
	before := g.Report()
	g.Action("os-migrateLive", harness.Object{"host": to.Name(), "block_migration": "auto"})
	if g.AwaitMigration(before); g.Refresh().Host != to.Name() {
		g.T.Fatalf("the guest stayed: %s", g.LastMessage())
	}
}

func stopGuest(g *harness.Guest) {
	g.Action("os-stop", nil)
	g.AwaitStatus("SHUTOFF")
}

// A byte flips in the primary of three copies, a scrub finds it, and the server migrates before anybody
// has chosen. Both good copies stay. Later two moves each leave the only good copy behind, and the
// server continues from where that was set aside or pinned.
func TestCopies_OutlastADisputeAndAWrongRelease(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, time.Hour)
	s.CreateGuestResources(small)
	shareCredentials(s)
	d := &damaged{Guest: s.BootGuest("disputed", s.Nodes[0], "--property", "kilonova:replicas=3"), home: s.Nodes[0]}
	writeMarker(d.Guest, "vda", scrubMarker)
	replica, third := d.AwaitThird()
	d.flip(d.home)
	const differs = "own copy differs from the replica"
	d.scrubs(false, differs)
	migratesLive(d.Guest, replica)
	d.AwaitThird()
	d.scrubs(false, differs)
	if check, err := d.Via.Kilonova(d.Ctx, "cluster", "check"); err == nil || !strings.Contains(fmt.Sprint(check, err), differs) {
		t.Errorf("the check says %s (%v)", check, err)
	}
	good := d.copyOn(third, "outdated")
	if !good.Pinned || !d.copyOn(replica, "outdated").Pinned {
		t.Fatalf("the good copies are not pinned:\n%s", d.Kilonova(d.Via, "server", "recover", d.ID))
	}
	stopGuest(d.Guest)
	d.Kilonova(d.Via, "server", "recover", d.ID, "--from", good.ID, "--wait")
	d.Guest = s.AwaitBooted(d.ID)
	wantMarker(d.Guest, "vda", scrubMarker)
	s.Remove(d.Via, d.ID)

	d = &damaged{Guest: s.BootGuest("moved", s.Nodes[0]), home: s.Nodes[0]}
	d.volume = s.MakeVolume("data", nil)
	d.Attach(d.volume)
	for _, device := range d.devices() {
		writeMarker(d.Guest, device, scrubMarker)
	}
	migratesLive(d.Guest, s.Nodes[1])
	stopGuest(d.Guest)
	s.Must(os.Truncate(d.root(s.Nodes[1]), 0))
	s.Must(os.Truncate(d.volumeFile(s.Nodes[1]), 0))
	d.recoversFrom(d.home, "set-aside")

	asksReplicas(d.Guest, "2")
	d.replica = d.AwaitReplica("")
	d.flip(d.home)
	migratesLive(d.Guest, bystander(d.Guest))
	d.AwaitReplica("") // It is made from the wrong copy. The migration has compared that with the right one.
	stopGuest(d.Guest)
	if !d.copyOn(d.replica, "outdated").Pinned {
		t.Errorf("the right copy is not pinned:\n%s", d.Kilonova(d.Via, "server", "recover", d.ID))
	}
	d.recoversFrom(d.replica, "outdated")

	s.Remove(d.Via, d.ID)
	s.Kilonova(d.Via, "volume", "delete", d.volume)
	s.Eventually("the copies are erased with their disks", harness.ActLimit, func() error {
		for _, n := range s.Nodes {
			if left := append(d.files(n, "set-aside/*"), d.files(n, "kept-copies/*")...); len(left) > 0 {
				return fmt.Errorf("there is %v", left)
			}
		}
		return nil
	})
}

func (d *damaged) recoversFrom(on *cloud.Node, state string) {
	d.T.Helper()
	d.T.Log(d.Kilonova(d.Via, "server", "recover", d.ID))
	d.Kilonova(d.Via, "server", "recover", d.ID, "--from", d.copyOn(on, state).ID, "--wait")
	d.Guest = d.AwaitBooted(d.ID)
	for _, device := range d.devices() {
		wantMarker(d.Guest, device, scrubMarker)
	}
}

// The disk of a stopped HA server's pool is replaced by an empty one, and later the pool of its next host
// returns with an earlier state. Each time the server starts from its replica.
func TestPools_ReturnEmptyOrOutdated(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	p := bootInPool(t, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	shareCredentials(p.Cluster)
	d := &damaged{Guest: p.Guest}
	d.volume = p.MakeVolume("data", harness.Object{"volume_type": "fast", "metadata": harness.Object{"kilonova:replicas": "2"}})
	p.Attach(d.volume)
	writeMarker(p.Guest, d.devices()[1], "detached")
	p.Detach(d.volume)
	p.Eventually("the volume has its second copy", harness.ActLimit, func() error {
		var all []clusterapi.DiskCopy
		p.Must(json.Unmarshal([]byte(p.Kilonova(p.Via, "volume", "recover", d.volume, "-o", "json")), &all))
		if len(all) < 2 || all[1].ID != "replica" || all[1].State != "current" {
			return fmt.Errorf("its copies are %+v", all)
		}
		return nil
	})
	p.startsFromReplica("emptied", func(n *cloud.Node, image string) {
		marker := p.run(n, "cat", poolPath(n)+"/kilonova-cluster")
		p.run(n, "mkfs.xfs", "-qf", image+".next", "-d", "file,size=8g")
		p.replaceDisk(n, image)
		p.run(n, "sh", "-c", `echo "$1" >"$0"`, poolPath(n)+"/kilonova-cluster", strings.TrimSpace(marker))
	})
	p.Attach(d.volume)
	wantMarker(p.Guest, d.devices()[1], "detached")

	p.AwaitReplica("")
	home := p.Node(p.Refresh().Host)
	image := filepath.Join(p.images, home.Name())
	p.run(home, "sh", "-c", `fsfreeze -f "$0"; cp --sparse=always "$1" "$1.next"; fsfreeze -u "$0"`, poolPath(home), image)
	stamp := p.run(home, "cat", poolPath(home)+"/kilonova-stamp")
	p.Eventually("the pool has a later stamp", harness.ActLimit, func() error {
		if p.run(home, "cat", poolPath(home)+"/kilonova-stamp") == stamp {
			return fmt.Errorf("it is still %s", stamp)
		}
		return nil
	})
	p.startsFromReplica("outdated", p.replaceDisk)
}

// replaceDisk mounts the file system in IMAGE.next in the place of a pool's.
func (p *pooled) replaceDisk(n *cloud.Node, image string) {
	p.run(n, "umount", "--lazy", poolPath(n))
	p.Must(os.Rename(image+".next", image))
	p.run(n, "mount", "-o", "loop,nouuid", image, poolPath(n))
}

// startsFromReplica injects a fault while the guest is off, and starts it at once.
func (p *pooled) startsFromReplica(marker string, fault func(n *cloud.Node, image string)) {
	p.T.Helper()
	home, replica := p.Node(p.Refresh().Host), p.AwaitReplica("")
	p.AwaitProtected()
	writeMarker(p.Guest, "vda", marker)
	before := p.Report()
	stopGuest(p.Guest)
	fault(home, filepath.Join(p.images, home.Name()))
	began := time.Now()
	p.Eventually("the start is accepted", harness.ActLimit, func() error { // A failover that is under way refuses it.
		_, err := p.Via.Kilonova(p.Ctx, "server", "start", p.ID)
		return err
	})
	(&damaged{Guest: p.Guest}).awaitOn(replica, "ACTIVE")
	p.LogDuration("the start from the replica", began)
	p.Reboots(before)
	wantMarker(p.Guest, "vda", marker)
}
