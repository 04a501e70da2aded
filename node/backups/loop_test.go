package backups

import (
	"bytes"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
)

// A server with a volume is backed up twice, once with a backend that keeps checkpoints. The second
// backup reads only what changed, and is complete all the same.
func TestLoop_BacksUpAServerAndThenItsChanges(t *testing.T) {
	for name, checkpoints := range map[string]bool{"hypervisor": false, "checkpoints": true} {
		t.Run(name, func(t *testing.T) {
			n := newTestNode(t)
			n.checkpoints = checkpoints
			n.addVolume("data")
			n.run()
			first := n.take(cluster.CreateBackup{ID: "first", Server: server})
			n.matches(first, "root", "data")
			n.write("data", mib+5, 100)
			second := n.take(cluster.CreateBackup{ID: "second", Server: server, Name: "nightly"})
			n.matches(second, "root", "data")
			if p := second.Run.Progress; p.ReadBytes/mib != 1 || p.UploadedBytes/mib != 1 || !second.Stored.Quiesced {
				t.Errorf("the second backup has %+v and %+v", p, second.Stored)
			}

			var firmware cluster.FirmwareState
			n.check(json.Unmarshal(n.stored(second, cluster.BackupFirmwareDisk), &firmware))
			m, err := n.repository().Manifest(t.Context(), "second")
			n.check(err)
			described, err := cluster.DecodeBackupDescription(m.Description)
			n.check(err)
			if string(firmware.TPM) != "the guest's keys" || described.Name != "nightly" || !slices.Equal(described.Stored.Disks, second.Stored.Disks) {
				t.Errorf("the TPM is %q, and the description %s", firmware.TPM, m.Description)
			}
			n.await("only the newest checkpoint is left", func(*cluster.View) bool {
				n.mu.Lock()
				defer n.mu.Unlock()
				return !checkpoints || n.moments["data@first"] == nil && n.moments["data@second"] != nil
			})
		})
	}
}

// A detached volume, volumes without a file and the cluster's state are backed up without a guest.
func TestLoop_BacksUpWhatNoGuestHas(t *testing.T) {
	n := newTestNode(t)
	n.addVolume("data")
	n.detach("data")
	n.write("image", 0, mib+100)
	n.do(&cluster.PutImage{Image: cluster.Image{
		ID: "image", Owner: n.Projs["demo"], Status: cluster.ImageActive, Visibility: cluster.Public,
		Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: mib + 100, Nodes: []cluster.NodeID{n.Node.ID}},
	}})
	n.run()
	n.matches(n.take(cluster.CreateBackup{ID: "1", Volume: "data"}), "data")

	for id, source := range map[cluster.VolumeID]*cluster.VolumeSource{"empty": nil, "bootable": {Image: "image"}} {
		n.do(&cluster.CreateVolume{Volume: cluster.Volume{
			ID: id, Project: n.Projs["demo"], User: "u1", SizeGiB: 1, Type: cluster.DefaultVolumeType, Source: source,
		}})
		want := make([]byte, 2*diskSize)
		if source != nil {
			copy(want, n.content("image"))
		}
		if b := n.take(cluster.CreateBackup{ID: cluster.BackupID(id), Volume: id}); b.Bytes() != 1<<30 || !bytes.Equal(n.stored(b, string(id)), want) {
			t.Errorf("the backup of volume %s has %d bytes or wrong content", id, b.Bytes())
		}
	}

	_, state, err := cluster.ReadBackup(bytes.NewReader(n.stored(n.take(cluster.CreateBackup{ID: "2", Cluster: true}), cluster.BackupClusterDisk)))
	n.check(err)
	if _, ok := state.View().Instance(server); !ok {
		t.Error("the saved state has no server")
	}
}

// The daemon stops at each step and starts again. The backup has the data of its last attempt, and no
// other manifest stays.
func TestLoop_FinishesABackupAfterARestartAtAnyStep(t *testing.T) {
	for _, point := range []string{pointStarted, pointOpened, pointDisk, pointConfirmed, pointStored} {
		t.Run(point, func(t *testing.T) {
			n := newTestNode(t)
			n.timing.abandonedFor = 0
			reached, _ := n.pauseAt(point)
			n.run()
			n.do(&cluster.CreateBackup{ID: "b", Server: server})
			reached()
			n.stop()
			if b, _ := n.Local().Backup("b"); b.Status != cluster.BackupCreating {
				t.Fatalf("the backup is %s before its report", b.Status)
			}
			n.write("root", 0, 100)
			n.run()
			b := n.finished("b", cluster.BackupAvailable, "")
			n.matches(b, "root")
			n.await("the first attempt is forgotten", func(v *cluster.View) bool { return !v.ManifestAbandoned("t", "b") })
			if all := n.manifests(); len(all) != 1 || all[0] != b.Stored.Manifest {
				t.Errorf("the repository has %q", all)
			}
		})
	}
}

// A detached volume is attached, written to and detached while it is backed up.
func TestLoop_StartsAgainWhenTheSourceIsUsed(t *testing.T) {
	n := newTestNode(t)
	n.addVolume("data")
	n.detach("data")
	reached, resume := n.pauseAt(pointDisk)
	n.run()
	n.do(&cluster.CreateBackup{ID: "b", Volume: "data"})
	reached()
	n.write("data", 0, diskSize)
	n.attach("data")
	n.detach("data")
	resume()
	b := n.finished("b", cluster.BackupAvailable, "")
	if n.matches(b, "data"); b.Run.Attempts < 2 {
		t.Errorf("it took %d attempts", b.Run.Attempts)
	}
}

// A disk that cannot be read is tried again, but not for ever.
func TestLoop_RetriesAnInterruptedRead(t *testing.T) {
	n := newTestNode(t)
	var broken atomic.Bool
	n.read = func() error {
		if b, _ := n.Local().Backup("once"); broken.Load() || b.Run.Attempts == 1 {
			return virt.ErrBackupInterrupted
		}
		return nil
	}
	n.run()
	n.matches(n.take(cluster.CreateBackup{ID: "once", Server: server}), "root")
	broken.Store(true)
	n.write("root", 0, 100)
	n.do(&cluster.CreateBackup{ID: "always", Server: server})
	n.finished("always", cluster.BackupError, "failed 5 times")
}

// A read never returns. The backup fails all the same.
func TestLoop_FailsABackupThatStalls(t *testing.T) {
	n := newTestNode(t)
	n.timing.stall, n.timing.linger = 50*time.Millisecond, time.Millisecond
	release := make(chan struct{})
	n.read = func() error { <-release; return virt.ErrBackupInterrupted }
	n.run()
	n.do(&cluster.CreateBackup{ID: "b", Server: server})
	n.finished("b", cluster.BackupError, "made no progress")
	close(release)
	n.await("the attempt has released its lease", func(*cluster.View) bool {
		leases, _ := os.ReadDir(filepath.Join(n.dir, "leases"))
		return len(leases) == 0
	})
}

// The directory is unmounted and comes back. A backup fails with the reason, nothing is written
// to the bare mount point, and the target's health follows.
func TestLoop_FailsClearlyWithoutItsTarget(t *testing.T) {
	n := newTestNode(t)
	n.timing.probe = n.timing.probeFaulty
	marker, aside := filepath.Join(n.dir, store.Marker), filepath.Join(n.files, "marker")
	n.check(os.Rename(marker, aside))
	n.run()
	n.do(&cluster.CreateBackup{ID: "unmounted", Server: server})
	b := n.finished("unmounted", cluster.BackupError, "must have the same directory mounted")
	n.await("the target is in error", func(v *cluster.View) bool {
		return strings.Contains(v.ReplaceHosts(n.target().Health.Fault, ""), "node-1")
	})
	if left, _ := os.ReadDir(n.dir); len(left) > 0 || strings.Contains(b.Fault, n.target().RecoveryKey) {
		t.Errorf("the directory has %v, and the fault is %q", left, b.Fault)
	}

	n.check(os.Rename(aside, marker))
	n.await("the target works", func(*cluster.View) bool { return n.target().Health.Fault == "" })
	n.take(cluster.CreateBackup{ID: "back", Server: server})
}

// An S3 server accepts connections and never answers. Its backups fail. While its checks hang,
// a backup to another target is taken.
func TestLoop_IsNotHeldUpByAHungTarget(t *testing.T) {
	n := newTestNode(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	n.check(err)
	defer listener.Close()
	n.do(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{
		ID: "s3", Name: "hung", RecoveryKey: n.target().RecoveryKey, Repository: "other", Home: n.Node.ID,
		S3: &cluster.BackupS3{URL: "http://" + listener.Addr().String() + "/bucket", Region: "r", AccessKey: "a", SecretKey: "s3cret"},
	}})
	n.timing.open, n.timing.outage = 50*time.Millisecond, 100*time.Millisecond
	hung := []cluster.BackupID{"1", "2", "3"}
	for _, id := range hung {
		n.do(&cluster.CreateBackup{ID: id, Server: server, Target: "hung"})
	}
	n.run()
	for _, id := range hung {
		if b := n.finished(id, cluster.BackupError, "does not answer"); strings.Contains(b.Fault, "s3cret") {
			t.Errorf("the fault is %q", b.Fault)
		}
	}
	n.stop()
	n.timing.open = time.Minute
	n.run()
	n.take(cluster.CreateBackup{ID: "4", Server: server})
}

// The project of a backup cannot be deleted until the backup is, although its volume is gone.
func TestLoop_ABackupKeepsItsProject(t *testing.T) {
	n := newTestNode(t)
	project := n.Projs["other"]
	n.do(&cluster.CreateVolume{Volume: cluster.Volume{ID: "v", Project: project, User: "u1", SizeGiB: 1, Type: cluster.DefaultVolumeType}})
	n.run()
	n.take(cluster.CreateBackup{ID: "b", Volume: "v"})
	n.do(&cluster.DeleteVolume{ID: "v"})
	if err := loop.Propose(t.Context(), n, &cluster.DeleteProject{ID: project}); err == nil || !strings.Contains(err.Error(), "owns backups") {
		t.Fatalf("the deletion of the project gives %v", err)
	}
	n.delete("b")
	n.do(&cluster.DeleteProject{ID: project})
}
