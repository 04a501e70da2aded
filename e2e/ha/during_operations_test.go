package ha

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/health"
)

// A writing HA server loses its host while a resize and a cold migration wait for their confirmations,
// just after an attach, and during a move of its disks. Each time it restarts from its replica with
// every acknowledged write, and it never has two QEMUs. Each subtest can also run by itself.
func TestProtected_FailsOverDuringOperations(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	server := s.PlainServer("precious")
	server["metadata"] = harness.Object{"kilonova:ha": "true", "kilonova:replicas": "2"}
	l := s.AwaitBooted(s.CreateServer(s.Nodes[0], server))
	w := l.WatchQEMUs()
	defer w.Close()
	var dead *cloud.Node
	for _, c := range []struct {
		name string
		run  func(*harness.Guest) (dead *cloud.Node)
	}{
		{"a resize waits for its confirmation", losesHostInResize},
		{"a resize has added and changed disks", losesHostWithNewDisks},
		{"a cold migration waits for its confirmation", losesHostInColdMigration},
		{"a volume was just attached", losesHostAfterAttach},
		{"its disks move", losesHostInDiskMove}, // This is last, because its pool does not survive a power cut.
	} {
		s.Run(c.name, func(s *harness.Cluster) {
			if dead != nil {
				s.Must(dead.PowerOn(s.Ctx))
				s.Must(dead.WaitReady(s.Ctx))
			}
			on := l.On(s)
			awaitFailoverReady(on, harness.ActLimit)
			dead = c.run(on)
		})
	}
	s.Must(w.Close())
}

// gapLimit is how long an operation may leave a server unprotected before a test gives up.
const gapLimit = 15 * time.Second

// awaitFailoverReady waits until the API says that the server would fail over.
func awaitFailoverReady(l *harness.Guest, limit time.Duration) {
	l.T.Helper()
	l.Eventually("it would fail over", limit, func() error {
		var p clusterapi.Protection
		err := l.Get(l.Ctx, l.Via, "/cluster/v1/instances/"+l.ID+"/protection", &p)
		if err == nil && p.HA != string(health.Protected) {
			err = fmt.Errorf("it is %s, because %s", p.HA, p.Reason)
		}
		return err
	})
}

// losesHostNow cuts the power of the guest's host at once. The guest must restart elsewhere, be
// active, and find every write that it has reported.
func losesHostNow(l *harness.Guest) (dead *cloud.Node) {
	l.T.Helper()
	dead = l.Node(l.Refresh().Host)
	before, began := l.Report(), time.Now()
	l.Must(dead.Host.PowerCut())
	l.AwaitFailover(dead, harness.ReplicaDeadAfter, began)
	l.Reboots(before)
	return dead
}

// losesHostUnconfirmed lets the guest write after an action that needs a confirmation, and then cuts
// the power. The failover confirms the action, so a revert must be refused.
func losesHostUnconfirmed(l *harness.Guest, action string, body any) *cloud.Node {
	before := l.Report()
	l.Action(action, body)
	l.AwaitStatus("VERIFY_RESIZE")
	l.Reboots(before)
	awaitFailoverReady(l, harness.InTime(gapLimit))
	l.KeepsRunning(l.Report())
	if status := l.Refresh().Status; status != "VERIFY_RESIZE" {
		l.T.Fatalf("before the power cut it is %s", status)
	}
	dead := losesHostNow(l)
	answer, err := l.TryAction("revertResize", nil)
	l.Must(errors.Join(err, answer.Want(http.StatusConflict)))
	return dead
}

func losesHostInResize(l *harness.Guest) *cloud.Node {
	large := l.Flavor(harness.LargeFlavor)
	dead := losesHostUnconfirmed(l, "resize", harness.Object{"flavorRef": large})
	var shown struct {
		Server struct{ Flavor struct{ ID string } }
	}
	l.Must(l.Get(l.Ctx, l.Via, "/compute/v2.1/servers/"+l.ID, &shown))
	if id, size := shown.Server.Flavor.ID, l.Report().Devices["vda"].Bytes; id != large || size != 2<<30 {
		l.T.Errorf("it has the flavor %q and a disk of %d bytes, want %q and 2 GiB", id, size, large)
	}
	return dead
}

// Resizes add a swap and an ephemeral disk, enlarge both, and remove the swap disk. The replica stays the same one.
func losesHostWithNewDisks(l *harness.Guest) *cloud.Node {
	const signatures = "echo $(cat /sys/block/vd[b-z]/size) $(head -c 1048576 /dev/vdb | md5sum) $(head -c 4096 /dev/vdc 2>/dev/null | tail -c 10)"
	var shown string
	for i, c := range []struct {
		ephemeral, swap int
		sectors         string
	}{{1, 64, "2097152 131072 "}, {1, 0, "2097152 "}, {2, 128, "4194304 262144 "}} {
		name, before, changes := fmt.Sprint("layout-", i), l.Report(), replicaLosses(l)
		l.Must(l.Do(l.Ctx, l.Via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: harness.Object{
			"flavor": harness.Object{"name": name, "ram": 128, "vcpus": 1, "disk": 2, "OS-FLV-EXT-DATA:ephemeral": c.ephemeral, "swap": c.swap},
		}}, nil, http.StatusOK))
		l.Action("resize", harness.Object{"flavorRef": l.Flavor(name)})
		l.AwaitStatus("VERIFY_RESIZE")
		l.Reboots(before)
		l.Action("confirmResize", nil)
		l.AwaitStatus("ACTIVE")
		awaitFailoverReady(l, harness.InTime(gapLimit))
		shown = l.Command(signatures)
		if !strings.HasPrefix(shown, c.sectors) || strings.HasSuffix(shown, "SWAPSPACE2") != (c.swap > 0) || replicaLosses(l) != changes {
			l.T.Fatalf("with %+v the guest finds %q, and its replica was replaced %d times", c, shown, replicaLosses(l)-changes)
		}
	}
	dead := losesHostNow(l)
	if got := l.Command(signatures); got != shown {
		l.T.Errorf("after the failover the guest finds %q, want %q", got, shown)
	}
	return dead
}

// replicaLosses counts how often a node has begun to build a replica from an old copy.
func replicaLosses(l *harness.Guest) (n int) {
	for _, node := range l.Nodes {
		log, err := node.Daemon.Log()
		l.Must(err)
		n += strings.Count(log, "building replica from an old copy")
	}
	return n
}

func losesHostInColdMigration(l *harness.Guest) *cloud.Node {
	return losesHostUnconfirmed(l, "migrate", nil)
}

// The volume has data from an earlier attachment. The power is cut as soon as it is in use again.
func losesHostAfterAttach(l *harness.Guest) *cloud.Node {
	volume := l.MakeVolume("data", nil)
	device := func() string {
		return "/dev/" + l.Device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(volume, d.Serial) })
	}
	checksum := func() string {
		return l.Command("dd if=" + device() + " bs=1M count=16 iflag=direct 2>/dev/null | md5sum")
	}
	l.Attach(volume)
	l.AwaitVolume(volume, "in-use")
	l.Command("yes " + volume + " | dd of=" + device() + " bs=1M count=16 iflag=fullblock oflag=direct conv=fsync 2>/dev/null")
	written := checksum()
	l.Detach(volume)
	l.AwaitVolume(volume, "available")
	awaitFailoverReady(l, harness.ActLimit)

	l.Attach(volume)
	l.AwaitVolume(volume, "in-use")
	dead := losesHostNow(l)
	if found := checksum(); found != written || written == "" {
		l.T.Errorf("the volume has the checksum %q, and had %q", found, written)
	}
	return dead
}

// The move's speed limit keeps it copying until the power is cut. The failover must end it.
func losesHostInDiskMove(l *harness.Guest) *cloud.Node {
	addPools(l.Cluster, "second")
	l.Command("dd if=/dev/vda of=/dev/vda bs=1M count=48 seek=600 iflag=direct oflag=direct conv=notrunc,fsync 2>/dev/null")
	l.Kilonova(l.Via, "server", "move-disks", l.ID, "--pool", "second", "--disk", "root", "--limit", "1", "--no-wait")
	awaitMove := func(what string, reached func(audit.DiskMove) bool) {
		l.T.Helper()
		l.Eventually("the move "+what, harness.InTime(time.Minute), func() error {
			var got audit.DiskMoves
			err := l.Get(l.Ctx, l.Via, audit.DiskMovesPath, &got)
			if err == nil && (len(got.Moves) != 1 || !reached(got.Moves[0])) {
				err = fmt.Errorf("the moves are %+v", got.Moves)
			}
			return err
		})
	}
	// The mirror is restarted before the first data is copied, which leaves the server unprotected for a moment.
	copying := func(m audit.DiskMove) bool { return m.Status == "copying" && m.Copied > 0 }
	awaitMove("copies", copying)
	awaitFailoverReady(l, harness.InTime(gapLimit))
	l.KeepsRunning(l.Report())
	awaitMove("still copies", copying)
	dead := losesHostNow(l)
	awaitMove("has ended unfinished", func(m audit.DiskMove) bool { return m.Ended() && m.Status != "done" })
	return dead
}
