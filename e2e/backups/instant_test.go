package backups

import (
	"crypto/md5"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/backup/s3test"
)

// The failpoints before the copy of an instant restore, and after the merge of each disk.
const (
	pointInstantStarted = "restores/instant/started"
	pointInstantMerged  = "restores/instant/merged"
)

// instant is one node with the backup of a guest that has written to its root disk and a volume.
type instant struct {
	*fixture
	node   *cloud.Node
	backup string
	saved  int // the last step in the backup
}

// newInstant saves to the target that the flags describe. They may depend on the cluster.
func newInstant(t *testing.T, target func(*harness.Cluster) []string) *instant {
	small := harness.BuildSmall(t)
	f := &fixture{points: harness.NewFailpoints(t)}
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 1, Env: f.points.Env, Flags: []string{"--disk-ratio", "100"}}, 25*time.Minute)
	s.CreateGuestResources(small)
	var err error
	f.image, err = os.ReadFile(small.DiskRaw)
	s.Must(err)
	backupCommand(s, nil, append([]string{"target", "add", "vault"}, target(s)...)...)
	f.volume = s.MakeVolume("data", nil)
	f.Guest = awaitGuest(s, s.CreateServer(s.Nodes[0], s.PlainServer("writer")))
	f.Attach(f.volume)
	f.Device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(f.volume, d.Serial) })
	f.AwaitVolume(f.volume, "in-use")
	f.startWriter("vda", "vdb")
	f.awaitWrites()
	i := &instant{fixture: f, node: s.Nodes[0]}
	resume := f.pause()
	i.saved, i.backup = i.checkDisks(), saveServer(f.Guest)
	resume()
	f.awaitWrites()
	return i
}

func (i *instant) run(name string, step func(i *instant)) {
	i.fixture.run(name, func(f *fixture) { step(&instant{f, i.node, i.backup, i.saved}) })
}

// console is Report without its alarms, which a guest raises when it finds its disk as it was earlier.
func (i *instant) console() guest.Console {
	c, err := i.ReadConsole()
	i.Must(err)
	return c
}

func sameBoot(now, before guest.Console) error {
	now.Alarms = nil
	return now.WentOn(before)
}

// hold blocks the restores of the backup at a failpoint.
func (i *instant) hold(point string) (awaitHeld, release func()) {
	scope := &harness.Guest{Cluster: i.Cluster, Via: i.node, Server: harness.Server{ID: i.backup, Name: "the restore"}}
	return func() { i.points.Held(i.Cluster, scope) }, i.points.Hold(i.Cluster, point, scope)
}

// restore has the guest boot from the backup, and continue its sequence from there.
func (i *instant) restore(flags ...string) {
	i.T.Helper()
	var begun clusterapi.Restore
	before := i.console()
	backupCommand(i.Cluster, &begun, append([]string{"restore", i.backup, "--instant", "--no-wait", "--yes"}, flags...)...)
	i.Guest = &harness.Guest{Cluster: i.Cluster, Via: i.node, Server: i.WaitStatus(i.node, begun.ServerID, "ACTIVE", harness.BootLimit)}
	i.AwaitReport(bootedAgain, before)
	i.awaitRestore("it runs from the backup", func(r *clusterapi.RunningRestore) bool { return r != nil && r.State == "copying" })
	i.continueAfter(i.saved)
}

func (i *instant) continueAfter(step int) {
	script := strings.Replace(strings.ReplaceAll(writerScript, "\n", " "), "n=1;", fmt.Sprintf("n=%d;", step+1), 1)
	i.Command(fmt.Sprintf("echo 'step %d done' >/dev/console; sh -c '%s' writer vda vdb >/dev/null 2>&1 &", step, script))
	i.awaitWrites()
}

func (i *instant) awaitRestore(what string, is func(*clusterapi.RunningRestore) bool) {
	i.T.Helper()
	i.Eventually(what, harness.BootLimit, func() error {
		var got clusterapi.ServerRestore
		err := i.Get(i.Ctx, i.node, "/cluster/v1/instances/"+i.ID+"/restore", &got)
		if err == nil && !is(got.Restore) {
			err = fmt.Errorf("the restore is %+v", got.Restore)
		}
		return err
	})
}

func (i *instant) awaitWaiting(cause string) {
	i.T.Helper()
	i.awaitRestore("the status says "+cause, func(r *clusterapi.RunningRestore) bool { return r != nil && strings.Contains(r.Waiting, cause) })
}

func (i *instant) awaitComplete() {
	i.T.Helper()
	i.awaitRestore("the restore is complete", func(r *clusterapi.RunningRestore) bool { return r == nil })
}

// checkDisks checks every byte of the disks that libvirt has given the guest, which must not write
// meanwhile. It returns their last step.
func (i *instant) checkDisks() int {
	i.T.Helper()
	var files diskFiles
	for n, device := range []string{"vda", "vdb"} {
		files[n] = filepath.Join(i.T.TempDir(), device)
		out, err := i.node.Host.Run(i.Ctx, "sh", "-ec", `disk=$(virsh domblklist "$0" | awk -v d="$1" '$1 == d { print $2 }')
			echo "$disk"; qemu-img convert -U -O raw "$disk" "$2"`, i.ID, device, files[n])
		if i.Must(err); strings.Contains(out, "overlay") {
			i.T.Fatalf("the guest still has %s", out)
		}
	}
	return i.checkOneMoment(files)
}

// checkComplete waits for the end of the restore, and checks that the disks have every step so far.
func (i *instant) checkComplete() {
	i.T.Helper()
	i.awaitComplete()
	i.awaitWrites()
	step := i.step()
	defer i.pause()()
	if n := i.checkDisks(); n < step {
		i.T.Fatalf("the disks show step %d, but the guest had completed %d", n, step)
	}
}

// readSaved has the guest read a part of its volume that only the backup has, after a fault of the target.
// The guest must be paused. check waits for the result of the read.
func (i *instant) readSaved(fault func(), cause string) (check func()) {
	i.Command("(sleep 5; dd if=/dev/vdb bs=1M count=12 iflag=direct 2>/dev/null | md5sum | sed 's/^/sum /' >/dev/console) >/dev/null 2>&1 &")
	fault()
	i.awaitWaiting(cause)
	i.Eventually("the guest is paused", harness.ActLimit, func() error {
		out, err := i.node.Host.Run(i.Ctx, "virsh", "domstate", "--reason", i.ID)
		if err == nil && !strings.Contains(out, "paused (I/O error)") {
			err = fmt.Errorf("it is %s", out)
		}
		return err
	})
	return func() {
		i.WaitConsole(i.node, i.ID, fmt.Sprintf("sum %x", md5.Sum(i.reference(1, 0)[:12*mib])), harness.BootLimit)
	}
}

func (i *instant) refused(method, path string, body any, status int) {
	i.T.Helper()
	i.Must(i.Do(i.Ctx, i.node, cloud.Request{Method: method, Path: path, Body: body}, nil, status))
}

// flipChunks damages every chunk on a target, or undoes that.
func (i *instant) flipChunks(target string) {
	i.Must(filepath.WalkDir(target, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || !strings.Contains(path, "/chunks/") {
			return err
		}
		data, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		data[len(data)/2] ^= 1
		return os.WriteFile(path, data, 0o600)
	}))
}

// deleteAndKeepVolume deletes a server that runs from its backup, and has another guest read its volume.
func (i *instant) deleteAndKeepVolume() {
	const mark = "echo %s | dd of=/dev/vdb bs=1M seek=512 conv=notrunc,fsync"
	i.backup = saveServer(i.Guest) // An earlier step has damaged the first one.
	i.Command(fmt.Sprintf(mark, "before-the-restore"))
	_, release := i.hold(pointInstantStarted)
	i.restore("--replace")
	i.Command(fmt.Sprintf(mark, "during-the-restore"))
	out, err := i.node.Kilonova(i.Ctx, "server", "delete", i.ID, "--wait")
	if release(); err != nil {
		if !strings.Contains(out+err.Error(), "would lose what it has written") {
			i.T.Fatalf("the deletion has failed: %v: %s", err, out)
		}
		i.awaitComplete()
		i.Kilonova(i.node, "server", "delete", i.ID, "--wait")
	}
	reader := awaitGuest(i.Cluster, i.CreateServer(i.node, i.PlainServer("reader")))
	defer reader.Release()
	reader.Attach(i.volume)
	device := reader.Device("the volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(i.volume, d.Serial) })
	if got := reader.Command("dd if=/dev/" + device + " bs=512 skip=1048576 count=1 2>/dev/null | head -n 1"); !strings.Contains(got, "during-the-restore") {
		i.T.Fatalf("the volume has %q", got)
	}
}

// A guest boots from its backup in a directory, and writes while its disks are filled. They end up with
// the backup's data and all of its writes, in place and in a second pool, whatever delays the copy.
func TestInstant_FromADirectory(t *testing.T) {
	target := t.TempDir()
	i := newInstant(t, func(*harness.Cluster) []string { return []string{"--dir", target} })
	i.run("a cancelled restore returns to the former disks", func(i *instant) {
		_, release := i.hold(pointInstantStarted)
		defer release()
		i.awaitWrites()
		former := i.step()
		i.Command("echo former >/disk/mark; sync")
		i.restore("--replace")
		before := i.console()
		if said := fmt.Sprint(i.node.Kilonova(i.Ctx, "backup", "cancel-restore", "writer", "--yes")); !strings.Contains(said, "--discard-writes") {
			i.T.Fatalf("a cancel that does not discard the writes says %s", said)
		}
		backupCommand(i.Cluster, nil, "cancel-restore", "writer", "--discard-writes", "--yes")
		i.AwaitReport(bootedAgain, before)
		if mark, n := i.Command("cat /disk/mark"), i.checkDisks(); !strings.Contains(mark, "former") || n < former {
			i.T.Fatalf("the guest has the mark %q and step %d, want at least %d", mark, n, former)
		}
	})
	i.run("in place", func(i *instant) {
		_, release := i.hold(pointInstantStarted)
		i.restore("--replace")
		before := i.console()
		i.refused(http.MethodDelete, "/cluster/v1/backups/"+i.backup+"?force=true", nil, http.StatusBadRequest)
		i.refused(http.MethodPost, "/compute/v2.1/servers/"+i.ID+"/action", harness.Object{"suspend": nil}, http.StatusConflict)
		release()
		i.checkComplete()
		i.AwaitReport(sameBoot, before)
		i.AwaitVolume(i.volume, "in-use")
		saveServer(i.Guest)
		i.Action("reboot", harness.Object{"type": "HARD"})
		i.AwaitReport(bootedAgain, before)
		i.checkDisks()
	})
	i.run("a server that is stopped meanwhile", func(i *instant) {
		_, release := i.hold(pointInstantStarted)
		i.restore("--replace")
		step, before := i.step(), i.console()
		i.Action("os-stop", nil)
		i.AwaitStatus("SHUTOFF")
		release()
		i.awaitComplete()
		i.Action("os-start", nil)
		i.AwaitReport(bootedAgain, before)
		if n := i.checkDisks(); n < step {
			i.T.Fatalf("the disks show step %d, but the guest had completed %d", n, step)
		}
	})
	i.run("a start follows a restore in place at once", func(i *instant) {
		before := i.console()
		i.Kilonova(i.node, "server", "stop", i.ID, "--wait")
		backupCommand(i.Cluster, nil, "restore", i.backup, "--replace", "--yes")
		i.Kilonova(i.node, "server", "start", i.ID)
		i.AwaitReport(bootedAgain, before)
		if n := i.checkDisks(); n != i.saved {
			i.T.Fatalf("the disks show step %d, and the backup has %d", n, i.saved)
		}
	})
	i.run("a new server, with damaged chunks and a full pool", func(i *instant) {
		pool := i.node.Host.DataDir() + "-fast"
		onHost := func(script string) {
			_, err := i.node.Host.Run(i.Ctx, "sh", "-ec", script, pool)
			i.Must(err)
		}
		onHost(`mkdir "$0"; mount -t tmpfs -o size=1100m,mode=755 fast "$0"`)
		i.Kilonova(i.node, "pool", "add", "fast", "--dir", pool, "--node", i.node.Name())
		_, release := i.hold(pointInstantStarted)
		i.restore("--name", "copy", "--pool", "fast")
		before := i.console()
		onHost(`fallocate -l 1080m "$0/filler"`)
		check := i.readSaved(func() { i.flipChunks(target) }, "damaged")
		i.flipChunks(target)
		check()
		release()
		i.awaitWaiting("free space")
		i.awaitWrites()
		onHost(`rm "$0/filler"`)
		i.checkComplete()
		i.AwaitReport(sameBoot, before)
	})
	i.run("a volume that outlives its server keeps the guest's writes", (*instant).deleteAndKeepVolume)
}

// serveS3 makes a bucket reachable for the lab's hosts, and returns the flags that name it.
func serveS3(s *harness.Cluster, bucket *s3test.Server) []string {
	listener, err := net.Listen("tcp", s.Lab.MachineAddress()+":0")
	s.Must(err)
	behind, err := url.Parse(bucket.URL)
	s.Must(err)
	server := &http.Server{Handler: httputil.NewSingleHostReverseProxy(behind)}
	go server.Serve(listener)
	s.T.Cleanup(func() { server.Close() })
	secret := filepath.Join(s.T.TempDir(), "secret")
	s.Must(os.WriteFile(secret, []byte("secret\n"), 0o600))
	return []string{"--s3", fmt.Sprintf("http://%s/%s/site", listener.Addr(), s3test.Bucket), "--region", "lab",
		"--access-key", "key", "--secret-key-file", secret}
}

// A guest runs from its backup in S3. Its daemon, its target and its host's power fail before the copy,
// and the daemon and the power again between the disks. It keeps every write.
func TestInstant_KeepsWritesThroughFailures(t *testing.T) {
	bucket := s3test.New(t)
	i := newInstant(t, func(s *harness.Cluster) []string { return serveS3(s, bucket) })
	original := i.Guest
	i.hold(pointInstantStarted)
	i.restore("--name", "copy")
	original.Release()
	before := i.console()
	restartDaemon := func() {
		i.Must(i.node.Daemon.Kill())
		time.Sleep(2 * time.Second)
		i.Must(i.node.Start(i.Ctx))
		i.awaitWrites()
		i.AwaitReport(sameBoot, before)
	}
	cutPower := func() {
		step := i.step()
		i.Must(i.node.Host.PowerCut())
		i.Must(i.node.PowerOn(i.Ctx))
		i.AwaitReport(bootedAgain, before)
		i.continueAfter(step) // The steps up to this one are not written again.
		before = i.console()
	}
	restartDaemon()

	refuse := func(w http.ResponseWriter, _ *http.Request) bool {
		s3test.Refuse(w, http.StatusServiceUnavailable, "ServiceUnavailable")
		return true
	}
	check := i.readSaved(func() { bucket.Intercept(refuse) }, "target cannot be read")
	bucket.Intercept(nil)
	check()
	i.awaitWrites()
	i.AwaitReport(sameBoot, before)
	cutPower()

	awaitHeld, release := i.hold(pointInstantMerged) // of the root disk, and not yet of the volume
	i.Must(i.points.Pass(i.backup))
	awaitHeld()
	restartDaemon()
	cutPower()
	release()
	i.checkComplete()
	i.AwaitReport(sameBoot, before)
}
