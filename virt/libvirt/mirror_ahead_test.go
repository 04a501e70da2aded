package libvirt

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// newAheadPair returns a recorded pair whose writes are sent ahead, however fast the replica is.
func newAheadPair(t *testing.T) *pair {
	p := newRecordedPair(t)
	p.current.Store(true)
	p.setQuorums(true)
	return p
}

func (p *pair) setQuorums(on bool) {
	p.Helper()
	for _, which := range bothDisks {
		err := p.driver.setQuorum(p.ctx, p.dom(), which, on)
		if threads, _ := p.driver.allowsIOThreads(p.ctx); threads && errors.Is(err, virt.ErrUnsupported) {
			p.Skip("this QEMU has I/O threads, so it sends nothing ahead")
		}
		p.must("change the quorum", err)
	}
}

// expectSentAhead writes some blocks, and checks whether the replica's replies to early copies have answered them.
func (p *pair) expectSentAhead(want bool) {
	p.Helper()
	p.fill("5", "50M", "4k") // The first write of a connection is not sent ahead.
	s := p.driver.records.Stream(p.id, virt.DiskRoot)
	for range 2 { // The first observation has earlier writes.
		for i := range 10 {
			p.fill("6", fmt.Sprint(50+i, "M"), "4k")
		}
		if seen, _ := s.Observe(); (seen.Matched >= 10) == want && (seen.Offered > 0) == want {
			return
		}
	}
	p.Fatalf("writes are sent ahead: %t, want %t", !want, want)
}

func (p *pair) expectOnlyOwnNodes() {
	p.Helper()
	nodes, err := p.driver.namedNodes(p.ctx, p.dom())
	if err != nil || slices.ContainsFunc(nodes, func(n blockNode) bool { return strings.HasPrefix(n.Name, "kn-") }) {
		p.Fatalf("QEMU has the nodes %v (%v)", nodes, err)
	}
}

// overlapsOn has both disks written and zeroed in overlapping ranges, until the function that it returns is called.
func (p *pair) overlapsOn() (end func()) {
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for random := rand.New(rand.NewPCG(1, 2)); ; {
			select {
			case <-stop:
				return
			default:
			}
			kind := fmt.Sprint("-P ", 1+random.IntN(250))
			if random.IntN(8) == 0 {
				kind = "-z"
			}
			p.do(bothDisks[random.IntN(2)], fmt.Sprintf("aio_write %s %d %d", kind, 8*mib+512*random.IntN(2048), 512<<random.IntN(11)))
		}
	}()
	return func() { close(stop); <-done }
}

// The guest writes overlapping ranges through outages and catch-ups, and while the quorums come and go.
// QEMU then disconnects cleanly, and the copies are equal.
func TestQEMU_MirrorSendsAheadThroughOutages(t *testing.T) {
	p := newAheadPair(t)
	p.expectSentAhead(true)
	end := p.overlapsOn()
	for round := range 6 {
		p.sever()
		if p.heal(); round%2 == 0 {
			p.current.Store(round == 0) // Early copies do no harm in a catch-up either.
			p.refuse(true)
			p.fill("7", "8M", "1M")
			p.refuse(false)
			p.eventually("it has caught up", p.caughtUp)
			p.current.Store(true)
		}
		p.expectSentAhead(true)
		p.must("clear the marks", p.checkpoint())
		p.setQuorums(false)
		p.expectSentAhead(false)
		p.setQuorums(true)
	}
	end()
	p.must("stop", p.driver.Stop(p.ctx, p.id, virt.Destroy))
	p.sever()
	if p.equal(); !p.driver.Farewell(p.last[virt.DiskRoot]) {
		t.Errorf("QEMU's last request is %x", p.last[virt.DiskRoot])
	}
}

// A backup through the quorum finds only the data. The mirror ends below it, and nothing stays afterwards.
func TestQEMU_MirrorSendsAheadBelowABackup(t *testing.T) {
	p := newRecordedPair(t)
	p.fill("1", "100M", "128k")
	plain := p.openBackup(backupOf(bothDisks...))
	p.must("close the backup", plain.Close())
	p.current.Store(true)
	p.setQuorums(true)
	backup := p.openBackup(backupOf(bothDisks...))
	for i, d := range backup.Disks {
		if got, want := disk.Length(d.Data), disk.Length(plain.Disks[i].Data); got > want+mib {
			t.Errorf("disk %d seems to have %d bytes of data, want %d", i, got, want)
		}
	}
	p.fill("2", "100M", "64k")
	p.expectSentAhead(true)
	p.expectPattern(backup.Disks[0], 100*mib, 1)
	p.sever()
	p.standIn()
	p.must("end the mirrors", p.driver.EndMirror(p.ctx, p.id))
	p.must("close the backup", backup.Close())
	p.must("close a backup above what is left", p.openBackup(backupOf(bothDisks...)).Close())
	for _, which := range bothDisks {
		p.must("prepare a change of the disk", p.driver.unmirror(p.ctx, p.id, which))
	}
	p.expectOnlyOwnNodes()
	p.fill("3", "100M", "64k")
}

// The disk grows under its mirror, and the guest sees that. Writes are sent ahead again afterwards.
func TestQEMU_MirrorSendsAheadAfterGrowth(t *testing.T) {
	p := newAheadPair(t)
	p.expectSentAhead(true)
	p.must("clear the marks", p.checkpoint())
	p.sever()
	p.must("grow the replica", p.there.driver.GrowReplica(p.ctx, p.id, paired[0], 2<<30))
	p.heal()
	p.must("grow the disk", p.driver.GrowMirrored(p.ctx, p.id, virt.DiskRoot, 2<<30, p.sockets[virt.DiskRoot]))
	if devices, err := p.driver.blockDevices(p.ctx, p.dom()); err != nil || devices[virt.DiskRoot].size != 2<<30 {
		t.Fatalf("the devices are %+v, %v", devices, err)
	}
	p.setQuorums(true)
	p.expectSentAhead(true)
	p.fill("9", "1500M", "4k")
	p.sever()
	p.has(virt.DiskRoot, "9", "1500M")
}

// The local disk cannot be read or written. The quorum's second child hides neither from the guest.
func TestQEMU_MirrorSendsAheadWithoutHidingErrors(t *testing.T) {
	p := newAheadPair(t)
	g := aheadGraph{driver: p.driver, dom: p.dom(), disk: virt.DiskEphemeral}
	broken := qmpObject{"driver": "blkdebug", "node-name": "broken", "image": qmpObject{"driver": "null-co", "size": 32 * mib},
		"inject-error": []qmpObject{{"event": "none", "iotype": "read", "immediately": true}, {"event": "none", "iotype": "write", "immediately": true}}}
	p.must("add a broken disk", p.driver.qmp(p.ctx, p.dom(), "blockdev-add", broken, nil))
	p.must("use it", p.driver.qmp(p.ctx, p.dom(), "blockdev-reopen", qmpObject{"options": []qmpObject{g.pass(aheadGate, "broken")}}, nil))
	var disks []struct {
		Stats struct {
			Reads  int `json:"failed_rd_operations"`
			Writes int `json:"failed_wr_operations"`
		}
	}
	p.must("stop recording", p.driver.StopRecording(p.ctx, p.id))
	p.do(virt.DiskEphemeral, "aio_read 1M 4k")
	p.do(virt.DiskEphemeral, "aio_write 2M 4k")
	p.eventually("both requests have failed", func() (both bool) {
		p.must("read the counts", p.driver.qmp(p.ctx, p.dom(), "query-blockstats", nil, &disks))
		for _, d := range disks {
			both = both || d.Stats.Reads > 0 && d.Stats.Writes > 0
		}
		return both
	})
}
