package ha

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// Two guests are on one node, and all their disks are on its disk alone. One has a volume beside its root disk, and writes to both; the other boots from a volume, and
// nobody but that asks for a copy. Their node loses power. Both go on from their copies with all that they had written to each disk, and at no instant has either two
// QEMUs. What their volumes were is removed when the node comes back. Then the one gives its volume back, and the host that has the file is lost for good: attached elsewhere, the volume
// has all that was written.
func TestReplica_Volumes(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 3})
	s.CreateGuestResources(small)
	s.SetReplicaLease()
	var p guestPair
	s.Run("their volumes are copied", func(s *harness.Cluster) { p.begin(s) })
	s.Run("their node loses power", func(s *harness.Cluster) { p.loseTheirNode(s) })
	s.Run("a volume that no server has outlives its host", func(s *harness.Cluster) { p.loseItsHost(s) })
}

// guestPair is a guest with a data volume and a guest that boots from a volume.
type guestPair struct {
	own, volumed *harness.Guest
	data         *tally
	printed      int // on data, before its guest was started anew
	volumes      []string
}

func (p *guestPair) begin(s *harness.Cluster) {
	home := s.Nodes[0]
	data := s.MakeVolume("data", harness.Object{"metadata": harness.Object{"kilonova:replicas": "2"}})
	boots := s.MakeVolume("boots", harness.Object{"imageRef": s.ImageID(harness.GuestImage), "metadata": harness.Object{"kilonova:replicas": "2"}})
	p.volumes = []string{data, boots}
	out := s.StockClient(home, "server", "create", "--flavor", harness.SmallFlavor, "--network", "lan", "--volume", boots, "--property", "kilonova:ha=true",
		"--availability-zone", "nova:"+home.Name(), "-f", "value", "-c", "id", "volumed")
	p.own = s.BootGuest("own", home, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	p.volumed = s.AwaitBooted(harness.AnyUUID.FindString(out))
	p.own.Attach(data)
	p.data = tallies(p.own, p.findData(p.own))
	for _, l := range []*harness.Guest{p.own, p.volumed} {
		l.AwaitReplica("")
	}
	p.guardedOn(s, home)
}

// guardedOn waits until a node guards those of the two that it has. It says so a moment after their copies are current.
func (p *guestPair) guardedOn(s *harness.Cluster, home *cloud.Node) {
	here := slices.DeleteFunc([]*harness.Guest{p.own, p.volumed}, func(l *harness.Guest) bool { return l.On(s).Refresh().Host != home.Name() })
	s.Eventually("their node guards them", harness.ActiveLimit, func() error {
		said, err := home.Kilonova(s.Ctx, "node", "show", home.Name())
		if err == nil && !strings.Contains(said, fmt.Sprintf(`"ha_protected": %d`, len(here))) {
			err = fmt.Errorf("node show says %s", said)
		}
		return err
	})
}

// findData finds the volume for data in its guest.
func (p *guestPair) findData(l *harness.Guest) (device string) {
	return l.Device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(p.volumes[0], d.Serial) })
}

func (p *guestPair) loseTheirNode(s *harness.Cluster) {
	dead := s.Nodes[0]
	both := []*harness.Guest{p.own.On(s), p.volumed.On(s)}
	var before []guest.Console
	var copied []string
	var watched []*harness.QEMUWatcher
	for _, l := range both {
		l.Via = s.Nodes[1]
		copied = append(copied, l.AwaitReplica("").Name())
		w := l.WatchQEMUs()
		defer w.Close()
		watched = append(watched, w)
	}
	p.printed = lastTally(both[0], p.data)
	for _, l := range both {
		before = append(before, l.Report())
	}
	began := time.Now()
	s.Must(dead.Host.PowerCut())
	for i, l := range both {
		l.AwaitFailover(dead, harness.ReplicaDeadAfter, began)
		if l.Host != copied[i] {
			s.T.Errorf("%s is on %s, its copy was on %s", l.Name, l.Host, copied[i])
		}
	}
	for i, l := range both {
		l.Reboots(before[i])
	}
	p.data.device = p.findData(both[0]) // which may have another name after a boot
	holds(both[0], p.data, p.printed)
	s.Must(dead.PowerOn(s.Ctx))
	s.Must(dead.WaitReady(s.Ctx))
	for i, l := range both {
		want := 0
		if l.AwaitReplica(copied[i]) == dead { // The former file may have been repaired to become the replica.
			want = 1
		}
		s.Must(watched[i].Close())
		s.Eventually("the former host has no other file of a volume than its replica", harness.ActLimit, func() error {
			dir, err := dead.Host.Path(dead.Host.DataDir())
			files := slices.DeleteFunc(audit.Files(dir, "volumes"), func(f string) bool { return !strings.HasPrefix(filepath.Base(f), p.volumes[i]) })
			if err == nil && len(files) != want {
				err = fmt.Errorf("it has %q", files)
			}
			return err
		})
	}
}

// loseItsHost takes the volume for data off its guest, and cuts the power of the host that has its file. The guest goes on elsewhere, and gets its volume back, with what it wrote last.
func (p *guestPair) loseItsHost(s *harness.Cluster) {
	l := p.own.On(s)
	dead := s.Node(l.Refresh().Host)
	written := p.printed + 1_000_000 // more than it ever counted to
	l.Command(fmt.Sprintf("echo %d | dd of=/dev/%s bs=4096 seek=%d conv=sync,fsync,notrunc 2>/dev/null", written, p.data.device, tallyAt))
	l.Detach(p.volumes[0])
	s.AwaitVolume(p.volumes[0], "available")
	s.Eventually("the volume has a second copy", harness.BootLimit, func() error {
		said, _ := dead.Kilonova(s.Ctx, "cluster", "check") // whose exit status is about other things
		if !strings.Contains(said, "Of 1 detached volumes that request a replica, 1 have one.") {
			return fmt.Errorf("cluster check says %s", said)
		}
		return nil
	})
	l.AwaitReplica("")
	p.guardedOn(s, dead)
	before, began := l.Report(), time.Now()
	s.Must(dead.Host.PowerCut())
	l.AwaitFailover(dead, harness.ReplicaDeadAfter, began)
	l.Reboots(before)
	l.Attach(p.volumes[0])
	p.data.device = p.findData(l)
	holds(l, p.data, written)
}
