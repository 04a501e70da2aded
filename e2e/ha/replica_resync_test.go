package ha

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// The guest has this much data on its root disk, and as much on a volume.
const filledMiB = 200

// A replicated guest that writes throughout goes through restarts, moves and failures. None of them
// sends one of its disks again, and after each the two copies are equal byte for byte.
func TestReplica_SendsOnlyWhatDiffers(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, time.Hour)
	s.CreateGuestResources(small)
	s.CreateScratchFlavor()
	s.SetReplicaLease()
	l := s.BootGuest("kept", s.Nodes[0], "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2", "--flavor", harness.ScratchFlavor)
	volume := s.MakeVolume("data", harness.Object{"size": 30}) // The wait for a failed host follows the size.
	l.Attach(volume)
	device := l.Device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(volume, d.Serial) })
	for _, disk := range []string{"vda", device} {
		l.Command(fmt.Sprintf("yes $RANDOM | dd of=/dev/%s bs=1M seek=600 count=%d iflag=fullblock oflag=direct conv=notrunc 2>/dev/null", disk, filledMiB))
	}
	var root audit.Spot
	disks := 4
	const little, memory = filledMiB / 4, 128
	for _, step := range []struct {
		name   string
		maxMiB int64
		do     func(*harness.Guest)
		stays  bool // the root disk's copy stays in sync, and is not even compared
	}{
		{"hard reboot", little, func(l *harness.Guest) { restarts(l, "reboot", harness.Object{"type": "HARD"}, "ACTIVE") }, true},
		{"live migration to the replica", little + memory, swapsLive, false},
		{"live migration back", little + memory, swapsLive, false},
		{"QEMU is killed", little, losesQEMU, true},
		{"cold migration", little, func(l *harness.Guest) { swapsCold(l, "migrate", harness.Object{"host": nil}) }, false},
		{"suspend and resume", little, suspends, true},
		{"failover and return", little, (*harness.Guest).FailsOverToReplica, false},
		{"resize on its host", little, resizesInPlace, false},
		{"resize onto the replica", little, resizesOntoReplica, false},
		{"volume is extended", little, func(l *harness.Guest) { extendsTo(l, volume, 31) }, true},
		{"volumes are attached and detached", little, func(l *harness.Guest) { attachesAndDetaches(l); disks++ }, true},
		{"live migration with a changed set of volumes", little + memory, swapsLive, false},
		{"the server's daemon restarts", little, func(l *harness.Guest) { restartsDaemon(l, l.Node(l.Host)) }, true},
		{"the replica's daemon restarts", little, func(l *harness.Guest) { restartsDaemon(l, l.AwaitReplica("")) }, true},
		{"an image is made", 4 * filledMiB, savesImage, true},
	} {
		s.Run(step.name, func(s *harness.Cluster) {
			on := l.On(s)
			pair := []string{on.AwaitReplica("").Name(), on.Refresh().Host}
			on.Via = bystander(on)
			sent := countTraffic(on, on.Node(pair[1]), func() { step.do(on); on.AwaitReplica("") })
			s.T.Logf("%.1f MiB crossed the network", float64(sent)/(1<<20))
			if now := on.AwaitReplica("").Name(); sent > step.maxMiB<<20 || !slices.Contains(pair, now) || !slices.Contains(pair, on.Host) {
				s.T.Errorf("%d MiB were sent; the server is on %s and its replica on %s, and they were on %v", sent>>20, on.Host, now, pair)
			}
			for _, n := range s.Nodes {
				if log, err := n.Daemon.Log(); err != nil || strings.Contains(log, "failed to track writes") {
					s.T.Fatalf("%s did not track the writes of the migrated guest, so the replica became stale (%v)", n.Name(), err)
				}
			}
			before := root
			if root = equalsReplica(on, disks); step.stays && before.File != "" && root != before {
				s.T.Errorf("the copy of the root disk was %v, and has been replaced by %v", before, root)
			}
		})
	}
}

// bystander returns the node that has neither the guest nor its replica.
func bystander(l *harness.Guest) *cloud.Node {
	replica := l.AwaitReplica("")
	return l.Nodes[slices.IndexFunc(l.Nodes, func(n *cloud.Node) bool { return n != replica && n.Name() != l.Host })]
}

// countTraffic returns the bytes that the hosts receive while do runs. Only the host home may be
// rebooted meanwhile, which resets its counter.
func countTraffic(l *harness.Guest, home *cloud.Node, do func()) int64 {
	before, err := l.Lab.ReceivedBytes()
	l.Must(err)
	ofHome, err := home.Host.ReceivedBytes()
	l.Must(err)
	pid := home.Host.PID()
	if do(); home.Host.PID() != pid {
		before -= ofHome
	}
	after, err := l.Lab.ReceivedBytes()
	l.Must(err)
	return after - before
}

// equalsReplica pauses the guest, and compares each of its disks with the replica.
func equalsReplica(l *harness.Guest, disks int) (firstCopy audit.Spot) {
	l.T.Helper()
	l.Action("pause", nil)
	l.AwaitStatus("PAUSED")
	twins := twinsOf(l, disks)
	for _, w := range twins {
		l.Must(w.Compare(l.Ctx, l.Node(w.Disk.Host).Host, l.Node(w.Copy.Host).Host))
	}
	l.Action("unpause", nil)
	l.AwaitStatus("ACTIVE")
	return twins[0].Copy
}

// twinsOf returns the two copies of each disk, the root disk first.
func twinsOf(l *harness.Guest, disks int) []audit.Twin {
	get := func(ctx context.Context, path string, into any) error { return l.Get(ctx, l.Via, path, into) }
	var admin struct{ Projects []struct{ ID string } }
	l.Must(get(l.Ctx, "/identity/v3/projects?name=admin", &admin))
	var twins []audit.Twin
	l.Eventually("each disk has exactly one copy", harness.ActLimit, func() error {
		a, err := audit.Ask(l.Ctx, get, admin.Projects[0].ID)
		for _, n := range l.Nodes {
			if err == nil {
				err = a.Look(l.Ctx, n.Name(), n.Host)
			}
		}
		if err == nil {
			if twins = a.Twins(); len(twins) != disks {
				err = fmt.Errorf("the pairs are %+v", twins)
			}
		}
		return err
	})
	return twins
}

func restarts(l *harness.Guest, action string, body any, status string) {
	before := l.Report()
	l.Action(action, body)
	l.AwaitStatus(status)
	l.Reboots(before)
}

// swapsLive names no host, so the guest has to go to its replica.
func swapsLive(l *harness.Guest) {
	to, before := l.AwaitReplica(""), l.Report()
	l.Action("os-migrateLive", harness.Object{"host": nil, "block_migration": "auto"})
	if l.AwaitStatus("ACTIVE"); l.Host != to.Name() {
		l.T.Fatalf("it is on %s, and its replica was on %s: %s", l.Host, to.Name(), l.LastMessage())
	}
	l.AwaitReplica(to.Name())
	l.KeepsRunning(before)
}

func swapsCold(l *harness.Guest, action string, body any) {
	to := l.AwaitReplica("")
	if restarts(l, action, body, "VERIFY_RESIZE"); l.Host != to.Name() {
		l.T.Fatalf("it is on %s, and its replica was on %s", l.Host, to.Name())
	}
	l.Action("confirmResize", nil)
	l.AwaitStatus("ACTIVE")
}

func resizesInPlace(l *harness.Guest) {
	home := l.Host
	restarts(l, "resize", harness.Object{"flavorRef": "custom-160m-2g"}, "VERIFY_RESIZE")
	if l.Host != home {
		l.T.Fatalf("it is on %s, although it fits on %s", l.Host, home)
	}
	l.Action("confirmResize", nil)
	l.AwaitStatus("ACTIVE")
}

// resizesOntoReplica disables the guest's host meanwhile, because the resize would otherwise stay there.
func resizesOntoReplica(l *harness.Guest) {
	home := l.Node(l.Host)
	l.SetEnabled(l.Via, home, false)
	swapsCold(l, "resize", harness.Object{"flavorRef": "custom-192m-3g"})
	l.SetEnabled(l.Via, home, true)
}

func losesQEMU(l *harness.Guest) {
	crashes(l, func(pid int) error { return syscall.Kill(pid, syscall.SIGKILL) })
}

func suspends(l *harness.Guest) {
	before := l.Report()
	l.Action("suspend", nil)
	l.AwaitStatus("SUSPENDED")
	l.Action("resume", nil)
	l.AwaitStatus("ACTIVE")
	l.KeepsRunning(before)
}

func extendsTo(l *harness.Guest, volume string, gib int) {
	l.Must(l.Do(l.Ctx, l.Via, cloud.Request{Method: http.MethodPost, Path: "/volume/v3/volumes/" + volume + "/action",
		Header: map[string]string{"OpenStack-API-Version": "volume 3.42"},
		Body:   harness.Object{"os-extend": harness.Object{"new_size": gib}}}, nil, http.StatusAccepted))
	l.AwaitVolume(volume, "in-use")
}

// attachesAndDetaches leaves a volume in the replica behind the gap of one that has left.
func attachesAndDetaches(l *harness.Guest) {
	var volumes []string
	for _, name := range []string{"leaves", "stays"} {
		id := l.MakeVolume(name, harness.Object{})
		l.Attach(id)
		device := l.Device("its new volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(id, d.Serial) })
		l.Command("yes $RANDOM | dd of=/dev/" + device + " bs=1M count=4 iflag=fullblock oflag=direct 2>/dev/null")
		l.AwaitReplica("")
		volumes = append(volumes, id)
	}
	l.Detach(volumes[0])
	l.AwaitVolume(volumes[0], "available")
}

func restartsDaemon(l *harness.Guest, n *cloud.Node) {
	before, home := l.Report(), l.Node(l.Host).Host
	path, err := home.Path(filepath.Join(home.DataDir(), "instances", l.ID, "console.log"))
	l.Must(err)
	count := func() int {
		text, err := os.ReadFile(path)
		l.Must(err)
		return guest.ReadConsole(string(text)).Count
	}
	l.Must(n.Daemon.Stop(time.Minute))
	stopped := count()
	l.Eventually("its writes do not wait for the daemon", 5*time.Second, func() error {
		if now := count(); now < stopped+3 {
			return fmt.Errorf("it has counted from %d to %d", stopped, now)
		}
		return nil
	})
	l.Must(n.StartDaemon())
	l.Must(n.WaitReady(l.Ctx))
	l.KeepsRunning(before)
}

func savesImage(l *harness.Guest) {
	l.Action("createImage", harness.Object{"name": "saved"})
	l.AwaitImage(l.ImageID("saved"), "active")
	l.AwaitStatus("ACTIVE")
}
