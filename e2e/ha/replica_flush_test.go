package ha

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/testenv"
)

// Writes are sent ahead, and the replica syncs at each write or at each flush. The guest overwrites the same blocks
// from several processes and fills new ones, while one host or both lose power. No flushed write is lost, also if
// only the replica's host returns, and the same two copies are equal byte for byte afterwards.
func TestReplica_SendsAheadThroughPowerCuts(t *testing.T) {
	testenv.OnlyLong(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Flags: []string{"--disk-ratio", "100"}}, time.Hour)
	s.CreateGuestResources(harness.BuildSmall(t))
	s.SetReplicaLease()
	l := s.BootGuest("kept", s.Nodes[0], "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	w := &overlappingWriter{volume: s.MakeVolume("data", harness.Object{"size": 30})} // The wait for a failed host follows the size.
	l.Attach(w.volume)
	for _, mode := range []string{"flush", "write"} {
		s.Kilonova(s.Nodes[0], "pool", "set", "local", "--replica-sync", mode)
		for _, step := range []struct {
			name string
			do   func(l *harness.Guest, home, replica *cloud.Node)
		}{
			{"the replica's host loses power", func(l *harness.Guest, _, replica *cloud.Node) { withoutPower(l, func() { awaitBuilding(l) }, replica) }},
			{"the daemon restarts and is killed", func(l *harness.Guest, home, _ *cloud.Node) { restartsDaemon(l, home); killsDaemon(l, home) }},
			{"its host loses power", func(l *harness.Guest, _, _ *cloud.Node) { l.FailsOverToReplica() }},
			{"both hosts lose power", func(l *harness.Guest, home, replica *cloud.Node) { rebootsWith(l, home, replica) }},
			{"only the replica's host returns", failsOverAfterBoth},
		} {
			s.Run(mode+"/"+step.name, func(s *harness.Cluster) {
				l := l.On(s)
				l.Via = bystander(l)
				l.AwaitProtected()
				home, replica, before := l.Node(l.Refresh().Host), l.AwaitReplica(""), twinsOf(l, 2)[0]
				l.Must(replica.Host.Roughen(lab.Rough{Least: time.Millisecond, Most: time.Millisecond}))
				flushed := w.begin(l, home, mode == "flush")
				step.do(l, home, replica)
				l.AwaitReplica("")
				if now := equalsReplica(l, 2); now != before.Copy && now != before.Disk {
					s.T.Errorf("the copies were %+v, and a new replica was built in %v", before, now)
				}
				w.end(l, flushed)
				l.Must(replica.Host.Smooth())
			})
		}
	}
}

// overlappingWriter writes to a guest's root disk and its volume. Each begin uses blocks that nothing has written yet.
type overlappingWriter struct {
	volume string
	round  int
}

// roundBlocks is how many blocks of 64 KiB a round has on the root disk, after the first firstBlock. One half has numbered
// records, each of which is flushed.
const roundBlocks, firstBlock = 1200, 2048

func (w *overlappingWriter) first() int { return firstBlock + w.round*roundBlocks }

func (w *overlappingWriter) devices(l *harness.Guest) string {
	return "vda " + l.Device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(w.volume, d.Serial) })
}

// begin returns the number of a record that the guest has flushed while its writes were sent ahead.
func (w *overlappingWriter) begin(l *harness.Guest, home *cloud.Node, deferred bool) (flushed int) {
	w.round++
	const dd = "dd of=/dev/$d oflag=direct 2>/dev/null "
	loop := func(body string) {
		l.Command("(i=0; while [ ! -e /end ]; do i=$((i+1)); for d in " + w.devices(l) + "; do " + body + "; done; done) >/dev/null 2>&1 &")
	}
	l.Command("rm -f /end /flushed")
	for range 2 {
		loop(fmt.Sprintf(dd+"if=/dev/urandom bs=4k count=40 conv=notrunc seek=$((%d+RANDOM%%64))", 16*firstBlock))
	}
	l.Eventually("the writes of both disks are sent ahead", harness.ActLimit, func() error {
		nodes, err := home.Host.Run(l.Ctx, "virsh", "qemu-monitor-command", l.ID, `{"execute":"query-named-block-nodes","arguments":{"flat":true}}`)
		if n := strings.Count(nodes, `"drv":"quorum"`); err == nil && n != 2 {
			err = fmt.Errorf("QEMU has %d quorums", n)
		}
		return err
	})
	if deferred {
		l.Eventually("the syncs of both disks are deferred", harness.ActLimit, func() error {
			_, err := home.Host.Run(l.Ctx, "sh", "-c", `set -- "$0"/recent-writes/writes-e-*; test $# = 2`, home.Host.DataDir())
			return err
		})
	}
	loop(fmt.Sprintf(dd+"if=/dev/urandom bs=64k count=1 conv=notrunc seek=$((%d+i%%%d))", w.first()+roundBlocks/2, roundBlocks/2))
	l.Command(fmt.Sprintf("(for i in $(seq %d); do [ -e /end ] && break; for d in %s; do echo $i | "+dd+
		"bs=64k conv=notrunc,sync,fsync seek=$((%d+i)) || exit; done; echo $i >>/flushed; done) >/dev/null 2>&1 & sleep 2", roundBlocks/2-1, w.devices(l), w.first()))
	flushed, err := strconv.Atoi(strings.TrimSpace(l.Command("tail -n 1 /flushed")))
	l.Must(err)
	return flushed
}

// end stops the writes, and checks that both disks have a flushed record.
func (w *overlappingWriter) end(l *harness.Guest, flushed int) {
	got := l.Command(fmt.Sprintf("touch /end; for d in %s; do dd if=/dev/$d iflag=direct bs=64k count=1 skip=%d 2>/dev/null | tr -d '\\0'; done; sleep 1",
		w.devices(l), w.first()+flushed))
	if want := fmt.Sprint(flushed, "\n", flushed); got != want {
		l.T.Errorf("record %d was flushed, and the disks have %q", flushed, got)
	}
}

func killsDaemon(l *harness.Guest, n *cloud.Node) {
	before := l.Report()
	time.Sleep(3 * time.Second) // The daemon defers syncs again.
	l.Must(n.Daemon.Kill())
	l.Must(n.StartDaemon())
	l.Must(n.WaitReady(l.Ctx))
	l.KeepsRunning(before)
}

func failsOverAfterBoth(l *harness.Guest, home, replica *cloud.Node) {
	before, began := l.Report(), time.Now()
	l.Must(replica.Host.Unplug()) // Otherwise it could see the other host's connections close, and sync.
	cut := make(chan error, 1)
	go func() { cut <- home.Host.PowerCut() }()
	withoutPower(l, func() { l.Must(<-cut) }, replica)
	l.AwaitFailover(home, harness.ReplicaDeadAfter+time.Since(began), began)
	l.Reboots(before)
	l.Must(home.PowerOn(l.Ctx))
	l.Must(home.WaitReady(l.Ctx))
	l.AwaitReplica(replica.Name())
}
