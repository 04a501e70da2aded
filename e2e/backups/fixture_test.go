package backups

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/backup/backuptest"
)

func TestMain(m *testing.M) { harness.Main(m) }

// pointOpened is the failpoint right after a backup's moment.
const pointOpened = "backups/take/opened"

// fixture is a cluster of three nodes with a backup target, and a replicated guest that writes to
// its root disk and a volume.
type fixture struct {
	*harness.Guest
	points  *harness.Failpoints
	volume  string
	image   []byte // the root disk before the first boot
	target  string // a directory that all hosts see
	keyFile string
	checker *backuptest.Checker
}

// newFixture starts everything. target is an empty directory.
func newFixture(t *testing.T, target string) *fixture {
	f := newTargetFixture(t, target)
	f.volume = f.MakeVolume("data", nil)
	f.bootReplicated()
	f.Attach(f.volume)
	device := f.Device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(f.volume, d.Serial) })
	f.AwaitVolume(f.volume, "in-use")
	f.startWriter("vda", device)
	f.AwaitReplica("")
	return f
}

// newTargetFixture starts only the cluster, whose daemons get the flags, and adds the target.
func newTargetFixture(t *testing.T, target string, flags ...string) *fixture {
	small := harness.BuildSmall(t)
	f := &fixture{points: harness.NewFailpoints(t), target: target, keyFile: filepath.Join(t.TempDir(), "key")}
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Env: f.points.Env, Flags: flags})
	s.CreateGuestResources(small)
	var err error
	f.image, err = os.ReadFile(small.DiskRaw)
	s.Must(err)

	var added struct {
		Target struct {
			Key string `json:"recovery_key"`
		} `json:"backup_target"`
	}
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/cluster/v1/backup-targets",
		Body: harness.Object{"backup_target": harness.Object{"name": "disk", "dir": target}}}, &added, http.StatusCreated))
	s.Must(os.WriteFile(f.keyFile, []byte(added.Target.Key), 0o600))
	f.checker = newChecker(t, target, added.Target.Key)
	f.Guest = &harness.Guest{Cluster: s}
	return f
}

func (f *fixture) bootReplicated() {
	server := f.PlainServer("writer")
	server["availability_zone"] = "nova:" + f.AwaitFollower().Name()
	server["metadata"] = harness.Object{"kilonova:replicas": "2"}
	f.Guest = f.AwaitBooted(f.CreateServer(f.Nodes[0], server))
}

// run runs one step as a subtest, and ends the test if it fails.
func (f *fixture) run(name string, step func(f *fixture)) {
	f.Run(name, func(s *harness.Cluster) {
		sub := *f
		sub.Guest = f.On(s)
		step(&sub)
	})
}

// backup is a backup as the API shows it.
type backup struct {
	ID, Status, Fault string
	Created           time.Time
	ReadBytes         int64 `json:"read_bytes"`
	UploadedBytes     int64 `json:"uploaded_bytes"`

	requestedAt int // the guest's last step before the request
}

func (f *fixture) request() *backup {
	f.T.Helper()
	return f.requestAt(f.step())
}

func (f *fixture) requestAt(step int) *backup {
	f.T.Helper()
	b := &backup{requestedAt: step}
	f.Must(f.Do(f.Ctx, f.Via, cloud.Request{Method: http.MethodPost, Path: "/cluster/v1/backups",
		Body: harness.Object{"backup": harness.Object{"server": f.ID}}}, &struct{ Backup *backup }{b}, http.StatusAccepted))
	return b
}

// requestHeld requests a backup, and waits until it is blocked at a failpoint.
func (f *fixture) requestHeld(point string) (b *backup, release func()) {
	f.T.Helper()
	release = f.points.Hold(f.Cluster, point, f.Guest)
	b = f.request()
	f.points.Held(f.Cluster, f.Guest)
	return b, release
}

// await waits until a backup has ended, and checks its status.
func (f *fixture) await(b *backup, status string) *backup {
	f.T.Helper()
	f.Eventually("the backup ends", harness.ActLimit, func() error {
		err := f.Get(f.Ctx, f.Via, "/cluster/v1/backups/"+b.ID, &struct{ Backup *backup }{b})
		if err == nil && b.Status != "available" && b.Status != "error" {
			err = fmt.Errorf("it is %s", b.Status)
		}
		return err
	})
	if b.Status != status {
		f.T.Fatalf("the backup is %s, want %s: %s", b.Status, status, b.Fault)
	}
	f.T.Logf("the backup is %s; it read %d KiB and uploaded %d KiB %s", b.Status, b.ReadBytes>>10, b.UploadedBytes>>10, b.Fault)
	return b
}

// restoreOffline restores a backup to files, with nothing but the target and the recovery key.
func (f *fixture) restoreOffline(b *backup) diskFiles {
	f.T.Helper()
	dir := f.T.TempDir()
	f.runHere(f.Binary(), "backup", "restore", b.ID, "--dir", f.target, "--recovery-key-file", f.keyFile, "--to", dir)
	return diskFiles{filepath.Join(dir, "root.raw"), filepath.Join(dir, f.volume+".raw")}
}

func (f *fixture) runHere(argv ...string) {
	f.T.Helper()
	if out, err := harness.RunHere(f.Ctx, argv...); err != nil {
		f.T.Fatalf("%s: %v: %s", strings.Join(argv, " "), err, out)
	}
}

// check restores a backup, checks that it shows one moment after its request, and returns that step.
func (f *fixture) check(b *backup) int {
	f.T.Helper()
	f.checkChunks()
	n := f.checkOneMoment(f.restoreOffline(b))
	if n < b.requestedAt {
		f.T.Fatalf("the backup shows step %d, but step %d was complete before the request", n, b.requestedAt)
	}
	return n
}

// copyOut converts the root disk and the volume on a host to raw files. Nothing may write to them.
func (f *fixture) copyOut(on *cloud.Node, root, volume string) (files diskFiles) {
	f.T.Helper()
	dir := f.T.TempDir()
	for i, from := range [][2]string{{root, "qcow2"}, {volume, "raw"}} {
		files[i] = filepath.Join(dir, fmt.Sprint(i))
		_, err := on.Host.Run(f.Ctx, "qemu-img", "convert", "-U", "-f", from[1], "-O", "raw", from[0], files[i])
		f.Must(err)
	}
	return files
}

// disksOf copies the disks that libvirt has given a server.
func (f *fixture) disksOf(server *harness.Guest) diskFiles {
	f.T.Helper()
	on := f.Node(server.Refresh().Host)
	list, err := on.Host.Run(f.Ctx, "virsh", "domblklist", server.ID)
	f.Must(err)
	root := regexp.MustCompile(`\S+/disk\.root`).FindString(list)
	return f.copyOut(on, root, regexp.MustCompile(`\S+/volumes/\S+`).FindString(list))
}

// checkReplica pauses the guest, and checks that the replica's files equal its disks.
func (f *fixture) checkReplica() {
	f.T.Helper()
	on := f.AwaitReplica("")
	resume := f.pause()
	find := func(pattern string) (path string) {
		f.Eventually("the replica's node has one file "+pattern, harness.ActLimit, func() error {
			out, err := on.Host.Run(f.Ctx, "find", on.Host.DataDir()+"/", "-type", "f", "-size", "+100k", "-path", pattern)
			if path = strings.TrimSpace(out); err == nil && len(strings.Fields(out)) != 1 {
				err = fmt.Errorf("it has %q", out)
			}
			return err
		})
		return path
	}
	f.checkEqual(f.copyOut(on, find("*/"+f.ID+"/*/disk.root"), find("*"+f.volume+"*")), f.disksOf(f.Guest))
	resume()
}

// checkEqual compares every byte of both disks.
func (f *fixture) checkEqual(got, want diskFiles) {
	f.T.Helper()
	for i := range got {
		f.checkSize(got[i])
		f.runHere("qemu-img", "compare", "-f", "raw", "-F", "raw", got[i], want[i])
	}
}

func (f *fixture) pause() (resume func()) {
	f.T.Helper()
	f.Action("pause", nil)
	f.AwaitStatus("PAUSED")
	return func() {
		f.Action("unpause", nil)
		f.AwaitStatus("ACTIVE")
	}
}

// checkUnaffected checks that the guest writes without having rebooted, and that QEMU has nothing
// left of a backup.
func (f *fixture) checkUnaffected(before guest.Console) {
	f.T.Helper()
	f.awaitWrites()
	f.KeepsRunning(before)
	f.AwaitStatus("ACTIVE")
	f.Eventually("the backup's block nodes are gone", harness.ActLimit, func() error {
		nodes, err := f.Node(f.Host).Host.Run(f.Ctx, "virsh", "qemu-monitor-command", f.ID, `{"execute":"query-named-block-nodes"}`)
		if err == nil && strings.Contains(nodes, "kn-backup-") {
			err = fmt.Errorf("QEMU has %s", nodes)
		}
		return err
	})
}
