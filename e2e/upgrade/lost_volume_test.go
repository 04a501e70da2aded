package upgrade

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// frailPool is the directory of the pool frail, which only the first node has.
const frailPool = "/run/frail"

// Three nodes run the last release and two guests with replicas. A pool goes back in time, and loses a detached
// volume and those of a running and a stopped server. After each node's upgrade the three volumes
// are still lost, and the replicas are current on their nodes. After the last upgrade the lost
// volumes still cannot be used, and a guest survives its host.
func TestUpgrade_KeepsLostVolumesLostAndReplicasCurrent(t *testing.T) {
	today := harness.NeedHosts(t)
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Binary: buildRelease(t, lastRelease)})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	mirrored := s.BootGuest("mirrored", s.Nodes[2], "--property", cluster.KeyHA+"=true", "--property", cluster.KeyReplicas+"=2")
	attachNew(mirrored, "sound", nil)
	threefold := s.BootGuest("threefold", s.Nodes[1], "--property", cluster.KeyReplicas+"=3")
	running, stopped := s.BootGuest("running", s.Nodes[0]), s.BootGuest("stopped", s.Nodes[0])
	statuses := loseVolumes(running, stopped)

	replica := mirrored.AwaitReplica("")
	threefold.AwaitThird()
	u := &upgrade{kept: []*harness.Guest{mirrored, threefold, running}}
	u.processes = s.QEMUs(u.servers())
	// A replica falls behind while its own node restarts. That node is first, and no later step may
	// interrupt the replica again.
	var current harness.Replica
	staysCurrent := func() {
		t.Helper()
		if now, err := mirrored.ShowReplica(); err != nil || now != current {
			t.Fatalf("the replica is %+v (%v); it was %+v", now, err, current)
		}
	}
	others := slices.DeleteFunc(slices.Clone(s.Nodes), func(n *cloud.Node) bool { return n == replica })
	for _, n := range append([]*cloud.Node{replica}, others...) {
		if u.swap(s, n, today); n == replica {
			mirrored.AwaitReplica("")
			var err error
			if current, err = mirrored.ShowReplica(); err != nil || current.Node != n.Name() || current.State != "current" {
				t.Fatalf("the replica is %+v (%v), want it current on %s", current, err, n.Name())
			}
		}
		staysCurrent()
		threefold.AwaitThird()
		threefold.AwaitReplica("")
		s.Must(checkLost(s, statuses))
		agrees(s)
	}

	for _, g := range []*harness.Guest{mirrored, threefold} {
		s.Kilonova(s.Nodes[0], "server", "scrub", g.ID, "--wait") // It fails if the copies differ.
	}
	refusesLostVolumes(stopped, statuses)
	staysCurrent()
	s.Must(checkLost(s, statuses))
	mirrored.FailsOverToReplica()
	s.Must(checkLost(s, statuses))
}

// loseVolumes gives two guests on the first node a volume each in a new pool, leaves a third volume
// detached, and stops one guest. It then sets the pool back in time, and returns the statuses of the
// lost volumes by ID.
func loseVolumes(running, stopped *harness.Guest) map[string]string {
	s, first := running.Cluster, running.Nodes[0]
	image := filepath.Join(s.T.TempDir(), "frail")
	runOn(s, first, "mkfs.xfs", "-q", "-d", "file,size=8g,name="+image)
	runOn(s, first, "mount", "--mkdir", "-o", "loop", image, frailPool)
	s.Kilonova(first, "pool", "add", "frail", "--dir", frailPool, "--node", first.Name())
	inPool := harness.Object{"volume_type": "frail"}
	detached := attachNew(running, "detached", inPool)
	running.Detach(detached)
	s.AwaitVolume(detached, "available")
	statuses := map[string]string{
		detached:                                 "error",
		attachNew(running, "of-running", inPool): "in-use",
		attachNew(stopped, "of-stopped", inPool): "in-use",
	}
	s.Kilonova(first, "server", "stop", stopped.ID, "--wait")
	s.Eventually("the volumes are lost", harness.ActLimit, func() error {
		err := checkLost(s, statuses)
		if err != nil { // The node may be writing a later stamp just now, so this is repeated.
			runOn(s, first, "sh", "-c", `printf %020d 1000000000000000000 | dd of="$0" conv=notrunc`, frailPool+"/kilonova-stamp")
		}
		return err
	})
	return statuses
}

// refusesLostVolumes checks that no lost volume gets a snapshot, and that a server with one does not start.
func refusesLostVolumes(stopped *harness.Guest, statuses map[string]string) {
	stopped.T.Helper()
	refuses := func(why string, args ...string) {
		stopped.T.Helper()
		if out, err := stopped.Nodes[0].Kilonova(stopped.Ctx, args...); err == nil || !strings.Contains(err.Error(), why) {
			stopped.T.Errorf("kilonova %s: got %q and %v, want a refusal with %q", strings.Join(args, " "), out, err, why)
		}
	}
	refuses("volume recover", "server", "start", stopped.ID)
	for id, status := range statuses {
		why := "volume recover"
		if status == "error" { // The status is checked first, as in Cinder.
			why = "Invalid volume"
		}
		refuses(why, "volume", "snapshot", "create", "of-a-lost-volume", "--volume", id)
	}
	if status := stopped.Refresh().Status; status != "SHUTOFF" {
		stopped.T.Errorf("the stopped server is %s", status)
	}
}

func runOn(s *harness.Cluster, n *cloud.Node, argv ...string) {
	s.T.Helper()
	_, err := n.Host.Run(s.Ctx, argv...)
	s.Must(err)
}

// attachNew gives a guest a new volume, lets the guest write to it, and returns the volume's ID.
func attachNew(g *harness.Guest, name string, more harness.Object) string {
	g.T.Helper()
	id := g.MakeVolume(name, more)
	g.Attach(id)
	device := g.Device("the volume "+name, func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(id, d.Serial) })
	g.Command(fmt.Sprintf("echo %s | dd of=/dev/%s bs=1M seek=900 conv=fsync,notrunc 2>/dev/null", name, device))
	g.AwaitVolume(id, "in-use")
	return id
}

// checkLost returns an error unless each volume has its status, and is shown as lost with its pool.
func checkLost(s *harness.Cluster, statuses map[string]string) error {
	const why = "its pool has gone back"
	type message struct {
		Volume string `json:"resource_uuid"`
		Text   string `json:"user_message"`
	}
	var faults struct{ Messages []message }
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Path: "/volume/v3/messages",
		Header: map[string]string{"OpenStack-API-Version": "volume 3.3"}}, &faults, http.StatusOK))
	for id, status := range statuses {
		var copies []clusterapi.DiskCopy
		s.Must(json.Unmarshal([]byte(s.Kilonova(s.Nodes[0], "volume", "recover", id, "-o", "json")), &copies))
		if len(copies) == 0 || copies[0].ID != "primary" || copies[0].State != "damaged" || !strings.Contains(copies[0].Note, why) {
			return fmt.Errorf("the copies of volume %s are %+v", id, copies)
		}
		var shown struct{ Volume struct{ Status string } }
		s.Must(s.Get(s.Ctx, s.Nodes[0], "/volume/v3/volumes/"+id, &shown))
		if shown.Volume.Status != status {
			return fmt.Errorf("volume %s is %s, want %s", id, shown.Volume.Status, status)
		}
		if !slices.ContainsFunc(faults.Messages, func(m message) bool { return m.Volume == id && strings.Contains(m.Text, why) }) {
			return fmt.Errorf("volume %s is not among the faults %+v", id, faults.Messages)
		}
	}
	return nil
}
