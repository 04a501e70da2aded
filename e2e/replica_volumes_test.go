package e2e

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/audit"
	"github.com/kilonova/kilonova/e2e/cloud"
	"github.com/kilonova/kilonova/e2e/guest"
)

// Two guests are on one node, and all their disks are on its disk alone. One has a volume beside its root disk, and writes to both; the other boots from a volume, and
// nobody but that asks for a copy. Their node loses power. Both go on from their copies with all that they had written to each disk, and at no instant has either two
// QEMUs. What their volumes were is removed when the node comes back. Then the one gives its volume back, and the host that has the file is lost for good: attached elsewhere, the volume
// has all that was written.
func TestReplica_Volumes(t *testing.T) {
	t.Parallel()
	small := buildSmall(t)
	s := newStage(t, cloud.Options{Nodes: 3})
	s.furnishOps(small)
	s.leaseOfCopied()
	var p pairOfLives
	s.run("their volumes are copied", func(s *stage) { p.begin(s) })
	s.run("their node loses power", func(s *stage) { p.loseTheirNode(s) })
	s.run("a volume that no server has outlives its host", func(s *stage) { p.loseItsHost(s) })
}

// pairOfLives is a guest with a volume for its data, and one that boots from a volume.
type pairOfLives struct {
	own, volumed *life
	data         *tally
	printed      int // on data, before its guest was started anew
	volumes      []string
}

func (p *pairOfLives) begin(s *stage) {
	home := s.Nodes[0]
	data := s.makeVolume("data", object{"metadata": object{"kilonova:replicas": "2"}})
	boots := s.makeVolume("boots", object{"imageRef": s.imageID(opsImage), "metadata": object{"kilonova:replicas": "2"}})
	p.volumes = []string{data, boots}
	out := s.openstack(home, "server", "create", "--flavor", opsSmall, "--network", "lan", "--volume", boots, "--property", "kilonova:ha=true",
		"--availability-zone", "nova:"+home.Name(), "-f", "value", "-c", "id", "volumed")
	p.own = s.begin("own", home, "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	p.volumed = s.arrived(anyUUID.FindString(out))
	p.own.attach(data)
	p.data = p.own.tallies(p.findData(p.own))
	for _, l := range []*life{p.own, p.volumed} {
		l.mirrored("")
	}
	p.guardedOn(s, home)
}

// guardedOn waits until a node guards those of the two that it has. It says so a moment after their copies are current.
func (p *pairOfLives) guardedOn(s *stage, home *cloud.Node) {
	here := slices.DeleteFunc([]*life{p.own, p.volumed}, func(l *life) bool { return l.on(s).refresh().Host != home.Name() })
	s.eventually("their node guards them", activeLimit, func() error {
		said, err := home.Kilonova(s.ctx, "node", "show", home.Name())
		if err == nil && !strings.Contains(said, fmt.Sprintf(`"guarded": %d`, len(here))) {
			err = fmt.Errorf("node show says %s", said)
		}
		return err
	})
}

// findData finds the volume for data in its guest.
func (p *pairOfLives) findData(l *life) (device string) {
	return l.device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(p.volumes[0], d.Serial) })
}

func (p *pairOfLives) loseTheirNode(s *stage) {
	dead := s.Nodes[0]
	both := []*life{p.own.on(s), p.volumed.on(s)}
	var before []guest.Console
	var copied []string
	var watched []*witness
	for _, l := range both {
		l.via = s.Nodes[1]
		copied = append(copied, l.mirrored("").Name())
		w := l.witnessed()
		defer w.close()
		watched = append(watched, w)
	}
	p.printed = both[0].last(p.data)
	for _, l := range both {
		before = append(before, l.told())
	}
	began := time.Now()
	s.must(dead.Host.PowerCut())
	for i, l := range both {
		l.comesUpElsewhere(dead, copiedDead, began)
		if l.Host != copied[i] {
			s.t.Errorf("%s is on %s, its copy was on %s", l.Name, l.Host, copied[i])
		}
	}
	for i, l := range both {
		l.beginsAnew(before[i])
	}
	p.data.device = p.findData(both[0]) // which may have another name after a boot
	both[0].holds(p.data, p.printed)
	s.must(dead.PowerOn(s.ctx))
	s.must(dead.WaitReady(s.ctx))
	for i, l := range both {
		l.mirrored(copied[i])
		s.must(watched[i].close())
	}
	s.eventually("what their volumes were is removed", actLimit, func() error {
		dir, err := dead.Host.Path(dead.Host.DataDir())
		for _, f := range audit.Files(dir, "volumes") {
			if slices.Contains(p.volumes, filepath.Base(f)) { // a copy lies in another place
				err = fmt.Errorf("there is %s", f)
			}
		}
		return err
	})
}

// loseItsHost takes the volume for data off its guest, and cuts the power of the host that has its file. The guest goes on elsewhere, and gets its volume back, with what it wrote last.
func (p *pairOfLives) loseItsHost(s *stage) {
	l := p.own.on(s)
	dead := s.node(l.refresh().Host)
	written := p.printed + 1_000_000 // more than it ever counted to
	l.order(fmt.Sprintf("echo %d | dd of=/dev/%s bs=4096 seek=%d conv=sync,fsync,notrunc 2>/dev/null", written, p.data.device, tallyAt))
	l.detach(p.volumes[0])
	s.volumeBecomes(p.volumes[0], "available")
	s.eventually("the volume has a second copy", bootLimit, func() error {
		said, _ := dead.Kilonova(s.ctx, "cluster", "check") // whose exit status is about other things
		if !strings.Contains(said, "Of 1 volumes that ask for a second copy and that no server has, 1 have one.") {
			return fmt.Errorf("cluster check says %s", said)
		}
		return nil
	})
	l.mirrored("")
	p.guardedOn(s, dead)
	before, began := l.told(), time.Now()
	s.must(dead.Host.PowerCut())
	l.comesUpElsewhere(dead, copiedDead, began)
	l.beginsAnew(before)
	l.attach(p.volumes[0])
	p.data.device = p.findData(l)
	l.holds(p.data, written)
}
