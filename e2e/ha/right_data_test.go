package ha

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/testenv"
)

// fails runs a command that must fail, and say why.
func fails(g *harness.Guest, want string, args ...string) {
	g.T.Helper()
	if out, err := g.Via.Kilonova(g.Ctx, args...); err == nil || !strings.Contains(fmt.Sprint(out, err), want) {
		g.T.Fatalf("%s: got %q and %v, want a failure with %q", strings.Join(args, " "), out, err, want)
	}
}

// availableBackups returns the available backups that count as a server's, newest first.
func availableBackups(g *harness.Guest) (all []clusterapi.Backup) {
	g.Must(json.Unmarshal([]byte(g.Kilonova(g.Via, "backup", "list", "--server", g.ID, "--status", "available", "-o", "json")), &all))
	return all
}

// bootsAfter runs a step after which a guest boots on the same host, where its console still has the last boot.
func bootsAfter(g *harness.Guest, step func()) {
	g.T.Helper()
	const boot = "KILONOVA-GUEST BOOT"
	text, err := g.Console(g.Via, g.ID)
	g.Must(err)
	step()
	g.WaitConsole(g.Via, g.ID, fmt.Sprintf(`(?s)(%s.*){%d}\ncount \d+`, boot, strings.Count(text, boot)+1), harness.BootLimit)
}

// A pool returns with an earlier state under a stopped server without a replica. The server does not start
// from it, its schedule does not save it, and its last good backup brings the newer data back.
func TestRightData_AnOutdatedDiskIsNeitherStartedNorSaved(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	p := bootInPool(t)
	shareCredentials(p.Cluster)
	g, home := p.Guest, p.Nodes[0]
	p.Kilonova(p.Via, "backup", "target", "add", "disk", "--dir", t.TempDir())
	p.Kilonova(p.Via, "backup", "schedule", "create", "often", "--server", p.ID, "--keep-last", "2")
	writeMarker(g, "vda", "older")
	image := filepath.Join(p.images, home.Name())
	p.run(home, "sh", "-c", `fsfreeze -f "$0"; cp --sparse=always "$1" "$1.next"; fsfreeze -u "$0"`, poolPath(home), image)
	stamp := p.run(home, "cat", poolPath(home)+"/kilonova-stamp")
	writeMarker(g, "vda", "newer")
	p.Kilonova(p.Via, "backup", "schedule", "run", "often")
	p.Eventually("the pool has a later stamp", harness.ActLimit, func() error {
		if p.run(home, "cat", poolPath(home)+"/kilonova-stamp") == stamp {
			return fmt.Errorf("it is still %s", stamp)
		}
		return nil
	})
	good := availableBackups(g)
	stopGuest(g)
	p.replaceDisk(home, image)
	p.Eventually("the loss is a problem", harness.ActLimit, func() error {
		if out, err := p.Via.Kilonova(p.Ctx, "status"); err == nil || !strings.Contains(fmt.Sprint(out, err), "is lost or outdated") {
			return fmt.Errorf("status says %s (%v)", out, err)
		}
		return nil
	})
	p.awaitPool(" ready\n")

	fails(g, "volume recover", "cluster", "check")
	fails(g, "volume recover", "server", "start", p.ID)
	fails(g, "volume recover", "server", "reboot", p.ID, "--hard")
	fails(g, "volume recover", "snapshot", "create", p.ID, "of-the-lost-disk")
	for range 2 {
		fails(g, "is lost", "backup", "schedule", "run", "often")
	}
	if left := availableBackups(g); len(good) != 1 || len(left) != 1 || left[0].ID != good[0].ID || left[0].Abandoned {
		t.Fatalf("the backups were %+v, and are %+v", good, left)
	}
	(&damaged{Guest: g}).copyOn(home, "damaged")
	p.Kilonova(p.Via, "backup", "restore", "--server", p.ID, "--replace", "--yes")
	p.Kilonova(p.Via, "server", "start", p.ID)
	wantMarker(p.AwaitBooted(p.ID), "vda", "newer")
}

// A data volume's file is lost. The server runs on without it, and its schedule runs twice more. The backup that
// has the volume stays, the volume's commands name it, and it brings the data back.
func TestRightData_TheLastBackupOfALostVolumeStays(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 1, Flags: []string{"--disk-ratio", "100"}})
	s.CreateGuestResources(small)
	shareCredentials(s)
	d := &damaged{Guest: s.BootGuest("db", s.Nodes[0]), home: s.Nodes[0]}
	s.Kilonova(d.Via, "backup", "target", "add", "disk", "--dir", t.TempDir())
	s.Kilonova(d.Via, "backup", "schedule", "create", "often", "--server", d.ID, "--keep-last", "2")
	d.volume = s.MakeVolume("data", nil)
	d.Attach(d.volume)
	writeMarker(d.Guest, d.devices()[1], "saved")
	s.Kilonova(d.Via, "backup", "schedule", "run", "often")
	last := availableBackups(d.Guest)[0].ID

	stopGuest(d.Guest)
	s.Must(os.Remove(d.volumeFile(d.home)))
	s.Eventually("the volume names its backup", harness.ActLimit, func() error {
		if out, err := d.Via.Kilonova(s.Ctx, "volume", "show", "data"); err != nil || !strings.Contains(out, last) {
			return fmt.Errorf("it shows %s (%v)", out, err)
		}
		return nil
	})
	s.Kilonova(d.Via, "volume", "detach", "data", d.ID)
	s.AwaitVolume(d.volume, "error")
	s.Kilonova(d.Via, "server", "start", d.ID, "--wait")
	for range 4 {
		s.Kilonova(d.Via, "backup", "schedule", "run", "often")
	}
	s.Eventually("the retention keeps two backups and that of the volume", harness.ActLimit, func() error {
		if left := availableBackups(d.Guest); len(left) != 3 || left[2].ID != last {
			return fmt.Errorf("the backups are %+v", left)
		}
		return nil
	})
	if out, err := d.Via.KilonovaOutside(s.Ctx, "volume", "recover", "data").CombinedOutput(); err != nil || !strings.Contains(string(out), last) {
		t.Errorf("volume recover says %s (%v)", out, err)
	}
	s.Kilonova(d.Via, "backup", "restore", last, "--name", "restored")
	var server struct{ ID string }
	s.Must(json.Unmarshal([]byte(s.Kilonova(d.Via, "server", "show", "restored", "-o", "json")), &server))
	wantMarker(s.AwaitBooted(server.ID), "vdb", "saved")
}

// The disks of a stopped server are damaged, and its backup reads the replica. Later a restored server takes
// its place, both are backed up, and the new one's host dies. It returns with what it wrote itself.
func TestRightData_BackupsComeFromTheGoodCopyAndAreChosenByDescent(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}})
	s.CreateGuestResources(small)
	shareCredentials(s)
	d := &damaged{Guest: s.BootGuest("db", s.Nodes[0], "--property", "kilonova:replicas=2"), home: s.Nodes[0]}
	s.Kilonova(d.Via, "backup", "target", "add", "disk", "--dir", t.TempDir())
	d.volume = s.MakeVolume("data", nil)
	d.Attach(d.volume)
	devices := d.devices()
	write := func(g *harness.Guest, text string) {
		for _, device := range devices {
			writeMarker(g, device, text)
		}
	}
	want := func(g *harness.Guest, text string) {
		t.Helper()
		for _, device := range devices {
			wantMarker(g, device, text)
		}
	}
	d.AwaitReplica("")
	write(d.Guest, "replicated")
	stopGuest(d.Guest)
	s.Must(os.Truncate(d.volumeFile(d.home), 0))
	d.Action("os-start", nil)
	d.AwaitStatus("ERROR")
	s.Kilonova(d.Via, "backup", "create", "--server", d.ID, "--name", "of-the-replica")
	bootsAfter(d.Guest, func() { s.Kilonova(d.Via, "backup", "restore", "of-the-replica", "--replace", "--yes") })
	want(d.Guest, "replicated")

	write(d.Guest, "abandoned")
	stopGuest(d.Guest)
	asksReplicas(d.Guest, "1")
	s.Kilonova(d.Via, "backup", "restore", "of-the-replica", "--take-place", "--yes")
	var server struct{ ID string }
	s.Must(json.Unmarshal([]byte(s.Kilonova(d.Via, "server", "show", "db", "-o", "json")), &server))
	g := s.AwaitBooted(server.ID)
	write(g, "since the restore")
	s.Kilonova(g.Via, "backup", "schedule", "create", "all", "--all-projects", "--keep-last", "2")
	s.Kilonova(g.Via, "backup", "schedule", "run", "all")
	s.Kilonova(g.Via, "backup", "create", "--server", d.ID, "--name", "of-the-replaced")
	var marks []bool
	for _, b := range availableBackups(g) {
		marks = append(marks, b.Abandoned)
	}
	if !slices.Equal(marks, []bool{true, false, false}) {
		t.Fatalf("the backups are:\n%s", s.Kilonova(g.Via, "backup", "list"))
	}

	dead := s.Node(g.Refresh().Host)
	via := s.Other(dead.Name())
	s.Must(dead.Host.PowerCut())
	s.Eventually("the replacement is accepted", harness.BootLimit, func() error {
		_, err := via.Kilonova(s.Ctx, "node", "replace", dead.Name(), "--yes", "--keep-node", "--no-wait")
		return err
	})
	s.Eventually("the server has another host", harness.BootLimit, func() error {
		if g.Via = via; g.Refresh().Host == dead.Name() {
			return fmt.Errorf("it is on %s", dead.Name())
		}
		return nil
	})
	g.AwaitStatus("ACTIVE")
	want(s.AwaitGuest(via, g.Refresh()), "since the restore")
}
