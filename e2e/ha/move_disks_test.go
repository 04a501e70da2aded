package ha

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

// addPools gives each node directory pools on file systems of their own.
func addPools(s *harness.Cluster, names ...string) {
	for _, name := range names {
		dir := "/run/" + name
		for _, n := range s.Nodes {
			_, err := n.Host.Run(s.Ctx, "sh", "-ec", `mkdir "$0"; mount -t tmpfs -o size=16g,mode=755 pool "$0"`, dir)
			s.Must(err)
		}
		s.Kilonova(s.Nodes[0], "pool", "add", name, "--dir", dir)
	}
}

// wantOutput runs a command, which must succeed or fail as given and print the words.
func wantOutput(s *harness.Cluster, on *cloud.Node, command string, succeeds bool, words string) {
	s.T.Helper()
	out, err := on.Kilonova(s.Ctx, strings.Fields(command)...)
	if s.T.Logf("%s\n%s", command, out); (err == nil) != succeeds || !strings.Contains(fmt.Sprint(out, err), words) {
		s.T.Fatalf("it ends with %v, and should say %q", err, words)
	}
}

// Simulated servers move their disks by the command and by Cinder's retype. A drain outlasts its
// command and the leader, takes a detached volume too, and leaves a pool that can be removed.
func TestMoveDisks_Commands(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	s := harness.NewSimCluster(t, 3, "--disk-ratio", "100")
	request := s.CreateSimResources(s.Nodes[0]).CreateRequest("web")
	addPools(s, "slow", "fast")
	via := s.AwaitFollower()
	l := &harness.Guest{Cluster: s, Via: via, Server: s.WaitStatus(via, s.Create(via, request), "ACTIVE", harness.ActLimit)}
	data := s.MakeVolume("data", nil)
	l.Attach(data)
	s.AwaitVolume(data, "in-use")

	wantOutput(s, via, "server move-disks web --pool none", false, "could not be found")
	wantOutput(s, via, "server move-disks web --pool slow --disk vdz", false, "no disk")
	wantOutput(s, via, "server move-disks web --pool slow --limit 1 --no-wait", true, "queued")
	wantOutput(s, via, "snapshot create web refused", false, "being moved")
	wantOutput(s, via, "server move-disks web --cancel", true, "cancelled")
	wantOutput(s, via, "server move-disks web --pool slow --disk vda", true, "done")
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/volume/v3/volumes/" + data + "/action",
		Body: harness.Object{"os-retype": harness.Object{"new_type": "slow", "migration_policy": "on-demand"}}}, nil, http.StatusAccepted))
	s.AwaitVolume(data, "in-use")
	wantOutput(s, via, "volume move data --status", true, "done")
	l.Detach(data)
	s.AwaitVolume(data, "available")
	wantOutput(s, via, "snapshot create web kept", true, "available")

	wantOutput(s, via, "pool drain slow --to shared", false, "cannot move now")
	leader := s.AwaitLeader()
	wantOutput(s, via, "pool drain slow --to fast --limit 500 --no-wait", true, "draining")
	s.RestartWith(leader, "")
	s.Eventually("the pool is drained", harness.ActLimit, func() error {
		out, err := via.Kilonova(s.Ctx, "pool", "drain", "slow", "--status")
		if err == nil && !strings.Contains(out, ": drained") {
			err = fmt.Errorf("the status is %s", out)
		}
		return err
	})
	wantOutput(s, via, "pool drain slow --status", true, "kept of server web")
	wantOutput(s, via, "events", true, "storage_pool.drained")
	s.Kilonova(via, "snapshot", "delete", "web", "kept")
	s.Eventually("the pool can be removed", harness.ActLimit, func() error {
		_, err := via.Kilonova(s.Ctx, "pool", "remove", "slow")
		return err
	})

	l.Action("os-stop", nil)
	l.AwaitStatus("SHUTOFF")
	wantOutput(s, via, "pool drain fast", true, ": drained")
	s.Kilonova(via, "pool", "remove", "fast")
	l.Action("os-start", nil)
	l.AwaitStatus("ACTIVE")
}

// A real guest with a replica moves all its own disks. It keeps its data and its devices through a
// recovery from the replica that has moved with them, a rollback to an earlier snapshot, and a resize.
func TestMoveDisks_KeepsReplicasAndSnapshots(t *testing.T) {
	testenv.OnlyLong(t)
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 2, Flags: []string{"--disk-ratio", "100"}})
	s.CreateGuestResources(small)
	s.CreateScratchFlavor()
	addPools(s, "slow", "fast")
	server := s.PlainServer("web")
	server["flavorRef"], server["metadata"] = s.Flavor(harness.ScratchFlavor), harness.Object{"kilonova:replicas": "2"}
	l := s.AwaitBooted(s.CreateServer(s.Nodes[0], server))
	write := func(text string) {
		l.Command("for d in vda vdb; do echo " + text + " | dd of=/dev/$d bs=4096 seek=200000 conv=sync,fsync; done")
	}
	const readSerials = "echo $(cat /sys/block/vd[abc]/serial)"
	serials := l.Command(readSerials)
	last := l.Report()
	awaitBoot := func() { // A rollback takes the guest's counters back, so only the boot's ID tells.
		l.AwaitStatus("ACTIVE")
		last = l.AwaitReport(func(now, before guest.Console) error {
			if !now.Ready || now.Count == 0 || len(now.Boots) == 0 || now.Boots[len(now.Boots)-1] == before.Boots[len(before.Boots)-1] {
				return fmt.Errorf("its boots are %+v", now.Boots)
			}
			return nil
		}, last)
	}
	bootsWith := func(text string) {
		t.Helper()
		awaitBoot()
		got := l.Command("echo $(for d in vda vdb; do dd if=/dev/$d bs=4096 skip=200000 count=1 iflag=direct 2>/dev/null | head -n 1; done)")
		if now := l.Command(readSerials); got != text+" "+text || now != serials {
			t.Fatalf("the disks hold %q and have the serial numbers %q, want %q and %q", got, now, text, serials)
		}
	}
	l.AwaitReplica("")
	write("early")
	s.Kilonova(l.Via, "snapshot", "create", "web", "early")
	write("late")

	l.Action("os-stop", nil)
	l.AwaitStatus("SHUTOFF")
	wantOutput(s, l.Via, "server move-disks web --pool slow --disk root", true, "done")
	s.Kilonova(s.Nodes[0], "server", "recover", "web", "--from", "replica", "--yes")
	bootsWith("late")

	l.AwaitReplica("")
	before := l.Report()
	wantOutput(s, l.Via, "server move-disks web --pool fast", true, "done")
	l.KeepsRunning(before)
	l.AwaitReplica("")
	l.MigratesToReplica()
	s.Eventually("the snapshot has followed", harness.ActLimit, func() error {
		_, err := l.Via.Kilonova(s.Ctx, "snapshot", "rollback", "web", "early", "--yes")
		return err
	})
	bootsWith("early")

	s.Must(s.Do(s.Ctx, l.Via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: harness.Object{
		"flavor": harness.Object{"name": "larger", "ram": 128, "vcpus": 1, "disk": 2, "OS-FLV-EXT-DATA:ephemeral": 2, "swap": 64},
	}}, nil, http.StatusOK))
	l.Action("resize", harness.Object{"flavorRef": s.Flavor("larger")})
	l.AwaitStatus("VERIFY_RESIZE")
	l.Action("confirmResize", nil)
	bootsWith("early")
	if got := l.Command("echo $(cat /sys/block/vd[ab]/size)"); got != "4194304 4194304" {
		t.Errorf("after the resize the disks have %s sectors", got)
	}
	l.AwaitImage(s.ImageOf(l.Action("createImage", harness.Object{"name": "saved"})), "active")
	l.Action("rebuild", harness.Object{"imageRef": s.ImageID(harness.GuestImage)})
	if awaitBoot(); l.Command(readSerials) != serials {
		t.Error("the rebuild changed the serial numbers")
	}
}
