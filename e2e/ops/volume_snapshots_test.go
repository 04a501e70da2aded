package ops

import (
	"fmt"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A guest with a replica and two volumes runs on the only host that has reflinks. Its volumes are
// snapshotted while it runs, and reverted. The host is drained and leaves the cluster. The snapshots
// still work afterwards, and so does a snapshot that QEMU has to copy, which keeps the replica too.
func TestOperations_VolumeSnapshots(t *testing.T) {
	t.Parallel()
	testenv.NeedPrograms(t, "mkfs.xfs")
	small, xfs := harness.BuildSmall(t), filepath.Join(t.TempDir(), "xfs")
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, DiskMiB: 32 << 10})
	home := s.Nodes[2]
	useXFS(s, home, xfs)
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	var p snapshotted
	s.Run("reflinks leave its replica current", func(s *harness.Cluster) { p.begin(s, home) })
	s.Run("a pause that a dead daemon left is ended", func(s *harness.Cluster) { resumesAfterReflinks(p.l.On(s), home) })
	s.Run("a volume is reverted", func(s *harness.Cluster) { p.revert(p.l.On(s), p.volumes[0], p.snapshot, "second") })
	s.Run("a drain takes the snapshots along", func(s *harness.Cluster) { p.drain(p.l.On(s), home) })
	s.Run("a group is created from the moved snapshots", func(s *harness.Cluster) { p.copyGroup(p.l.On(s)) })
	s.Run("a volume is reverted to a moved snapshot", func(s *harness.Cluster) { p.revert(p.l.On(s), p.volumes[0], p.snapshot, "second") })
	s.Run("a volume is reverted to a snapshot that was copied", func(s *harness.Cluster) {
		l, volume := p.l.On(s), p.volumes[1]
		writeVolume(l, volume, "copied")
		l.AwaitReplica("")
		replica, err := l.ShowReplica()
		s.Must(err)
		snapshot := takeSnapshot(l, volume)
		clone := s.MakeVolume("copied-clone", harness.Object{"source_volid": volume})
		if now, err := l.ShowReplica(); err != nil || now != replica {
			s.T.Errorf("the replica was %+v, and is %+v, %v", replica, now, err)
		}
		p.revert(l, volume, snapshot, "copied")
		l.Attach(clone)
		wantVolume(l, clone, "copied")
	})
}

// useXFS puts a node's volumes on a new XFS file system in the file image.
func useXFS(s *harness.Cluster, n *cloud.Node, image string) {
	s.Must(os.WriteFile(image, nil, 0o600))
	s.Must(os.Truncate(image, 4<<30))
	for _, argv := range [][]string{{"mkfs.xfs", "-q", image}, {"mount", "-o", "loop", image, filepath.Join(n.Host.DataDir(), "volumes")}} {
		if out, err := n.Host.Run(s.Ctx, argv...); err != nil {
			s.T.Fatalf("%v: %v: %s", argv, err, out)
		}
	}
	s.RestartWith(n, "")
}

// snapshotted is a guest whose volumes are in a group.
type snapshotted struct {
	l             *harness.Guest
	volumes       []string
	groupSnapshot string // of both volumes, which held "first"
	snapshot      string // of the first volume, which held "second"
}

func (p *snapshotted) begin(s *harness.Cluster, home *cloud.Node) {
	kind := createInCinder(s, "group_types", "group_type", harness.Object{"name": "consistent",
		"group_specs": harness.Object{"consistent_group_snapshot_enabled": "<is> True"}})
	group := createInCinder(s, "groups", "group", harness.Object{"group_type": kind, "volume_types": []string{"local"}})
	l := s.BootGuest("snapshotted", home, "--property", "kilonova:replicas=2")
	p.l, l.Via = l, s.Nodes[0]
	for _, name := range []string{"one", "two"} {
		id := s.MakeVolume(name, harness.Object{"group_id": group, "volume_type": "local"})
		l.Attach(id)
		writeVolume(l, id, "first")
		p.volumes = append(p.volumes, id)
	}
	l.AwaitReplica("")
	replica, err := l.ShowReplica()
	s.Must(err)
	before := l.Report()

	p.groupSnapshot = createInCinder(s, "group_snapshots", "group_snapshot", harness.Object{"group_id": group})
	awaitAvailable(s, "group_snapshots", "group_snapshot", p.groupSnapshot)
	writeVolume(l, p.volumes[0], "second")
	p.snapshot = takeSnapshot(l, p.volumes[0])
	s.MakeVolume("clone", harness.Object{"source_volid": p.volumes[0]})
	l.KeepsRunning(before)
	if now, err := l.ShowReplica(); err != nil || now != replica {
		s.T.Errorf("the replica was %+v, and is %+v, %v", replica, now, err)
	}
	out, err := home.Host.Run(s.Ctx, "filefrag", "-v", filepath.Join(home.Host.DataDir(), "volumes", p.snapshot, "snapshot.raw"))
	if err != nil || !strings.Contains(out, "shared") {
		s.T.Errorf("the snapshot shares no blocks: %v: %s", err, out)
	}
}

// resumesAfterReflinks leaves a guest as a daemon does that dies during the reflinks of a group.
func resumesAfterReflinks(l *harness.Guest, home *cloud.Node) {
	marker := filepath.Join(home.Host.DataDir(), "instances", l.ID, "paused")
	for _, argv := range [][]string{{"virsh", "suspend", l.ID}, {"touch", marker}} {
		if out, err := home.Host.Run(l.Ctx, argv...); err != nil {
			l.T.Fatalf("%v: %v: %s", argv, err, out)
		}
	}
	l.RestartWith(home, "")
	l.KeepsRunning(l.Report())
}

// revert overwrites a volume, reverts it, and checks that the guest reads the snapshot's text again.
func (p *snapshotted) revert(l *harness.Guest, volume, snapshot, want string) {
	writeVolume(l, volume, "overwritten")
	device := volumeDevice(l, volume)
	l.Detach(volume)
	awaitGone(l, device)
	l.AwaitVolume(volume, "available")
	l.Must(l.Do(l.Ctx, l.Via, cloud.Request{Method: http.MethodPost, Path: "/volume/v3/volumes/" + volume + "/action",
		Header: map[string]string{"OpenStack-API-Version": "volume 3.40"},
		Body:   harness.Object{"revert": harness.Object{"snapshot_id": snapshot}}}, nil, http.StatusAccepted))
	l.AwaitVolume(volume, "available")
	l.Attach(volume)
	wantVolume(l, volume, want)
}

func (p *snapshotted) drain(l *harness.Guest, home *cloud.Node) {
	if said := l.Kilonova(l.Via, "node", "drain", home.Name()); !strings.Contains(said, home.Name()+" is empty") {
		l.T.Fatalf("node drain says %q", said)
	}
	volumesAre(l, l.Refresh().Host, p.snapshot)
	l.Kilonova(home, "node", "leave")
}

func (p *snapshotted) copyGroup(l *harness.Guest) {
	var made struct{ Group struct{ ID string } }
	l.Must(l.Do(l.Ctx, l.Via, cloud.Request{Method: http.MethodPost, Path: "/volume/v3/groups/action",
		Body: harness.Object{"create-from-src": harness.Object{"group_snapshot_id": p.groupSnapshot}}}, &made, http.StatusAccepted))
	awaitAvailable(l.Cluster, "groups", "group", made.Group.ID)
	var list struct{ Volumes []struct{ ID string } }
	l.Must(l.Get(l.Ctx, l.Via, "/volume/v3/volumes?group_id="+made.Group.ID, &list))
	if len(list.Volumes) != len(p.volumes) {
		l.T.Fatalf("the new group has the volumes %v", list.Volumes)
	}
	for _, v := range list.Volumes {
		l.Attach(v.ID)
		wantVolume(l, v.ID, "first")
	}
}

// createInCinder creates a resource of the volume service, and returns its ID.
func createInCinder(s *harness.Cluster, collection, name string, fields harness.Object) string {
	s.T.Helper()
	var made map[string]struct{ ID string }
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/volume/v3/" + collection,
		Body: harness.Object{name: fields}}, &made, http.StatusAccepted))
	return made[name].ID
}

func awaitAvailable(s *harness.Cluster, collection, name, id string) {
	s.T.Helper()
	s.Eventually(name+" "+id+" becomes available", harness.ActLimit, func() error {
		var got map[string]struct{ Status string }
		err := s.Get(s.Ctx, s.Nodes[0], "/volume/v3/"+collection+"/"+id, &got)
		if err == nil && got[name].Status != "available" {
			err = fmt.Errorf("it is %s", got[name].Status)
		}
		return err
	})
}

func takeSnapshot(l *harness.Guest, volume string) string {
	l.T.Helper()
	id := createInCinder(l.Cluster, "snapshots", "snapshot", harness.Object{"volume_id": volume, "force": true})
	awaitAvailable(l.Cluster, "snapshots", "snapshot", id)
	return id
}

// volumeDevice waits until the guest has a volume, and returns the name of the device.
func volumeDevice(l *harness.Guest, volume string) string {
	l.T.Helper()
	l.AwaitVolume(volume, "in-use")
	// The guest is asked, because its console log on a new host lacks the devices that it already had.
	var device string
	l.Eventually("the guest has volume "+volume, harness.ActLimit, func() error {
		found := l.Command("echo $(grep -l " + volume[:8] + " /sys/block/vd*/serial)")
		if device = path.Base(path.Dir(found)); !strings.HasPrefix(device, "vd") {
			return fmt.Errorf("it says %q", found)
		}
		return nil
	})
	return device
}

func writeVolume(l *harness.Guest, volume, text string) {
	l.T.Helper()
	l.Command("echo " + text + " | dd of=/dev/" + volumeDevice(l, volume) + " bs=4096 conv=sync,fsync")
}

func wantVolume(l *harness.Guest, volume, text string) {
	l.T.Helper()
	if said := l.Command("dd if=/dev/" + volumeDevice(l, volume) + readSecret); said != text {
		l.T.Errorf("volume %s holds %q, want %q", volume, said, text)
	}
}
