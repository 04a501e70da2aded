package disks

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/internal/backup/store"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/sim"
)

// This file is the model of a run with two sites. It knows what the guests have flushed and what the
// operator has typed, and reads the hosts' files and the targets. It knows nothing of standbys.

const (
	checkOverwritten check = "a site's writes were overwritten without consent"
	checkNotKept     check = "writes were overwritten, and are in no backup"
	checkSwitchLost  check = "a switch has lost a flushed write"
	checkNotBefore   check = "a server that stepped back has later writes"
	checkWrongSite   check = "a server does not run where the operator put it"
)

// A branch is the last flushed write of one history of a disk. A disk has several once both sites have
// continued from the same state.
type branch struct {
	last    *record
	site    *site // whose guest has flushed it
	givenUp bool  // by name, so that a backup of it is enough
}

// siteDisk is a disk as one site has it.
type siteDisk struct {
	site *site
	disk *disk
}

// siteServer is a server, which has the same ID at both sites.
type siteServer struct {
	name, id string
	disks    []*disk

	home     *site          // where the operator last put it; nil: a command has left that open
	original map[*site]bool // the site has run it, and has neither handed it over nor given it up since
	givenUp  map[*site]bool // the operator allows the site's copy to be overwritten

	projects map[*site]string // the project to which a site has last moved it

	saved map[siteDisk]*record // what the last backups since its last move must have
}

// ledger holds the promises of a run with two sites.
type ledger struct {
	mu       sync.Mutex
	servers  []*siteServer
	ids      map[string]string // of the servers and volumes, by name
	disks    map[string]*disk  // by the ID of a volume, or of the server that boots from it
	branches []*branch
	replaced []string // the IDs of the servers whose place another has taken

	least   map[siteDisk]*record // what a guest must find
	moved   map[siteDisk]bool    // a switch has promised that, and no guest has read the disk since
	without map[siteDisk]span    // the records that it must not find
	reads   map[siteDisk]int
}

// A span is the serial numbers from one up to, but not including, another.
type span struct{ from, to uint64 }

func newLedger() *ledger {
	return &ledger{
		ids: map[string]string{}, disks: map[string]*disk{},
		least: map[siteDisk]*record{}, moved: map[siteDisk]bool{}, without: map[siteDisk]span{}, reads: map[siteDisk]int{},
	}
}

func (l *ledger) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change()
}

func (l *ledger) serverNamed(name string) *siteServer {
	return l.servers[slices.IndexFunc(l.servers, func(v *siteServer) bool { return v.name == name })]
}

// runGuests lets the site's guests write one after the other, so that two can share a volume.
func (p *sitePair) runGuests(s *site) {
	for range time.Tick(writeEvery) {
		s.eachGuest(func(_ *host, driver *sim.Driver, id cluster.InstanceID) {
			p.checkNotReplaced(s, id)
			for _, one := range driver.GuestDisks(id) {
				key := string(one)
				if one == virt.DiskRoot {
					key = string(id)
				}
				var d *disk
				if p.ledger.update(func() { d = p.ledger.disks[key] }); d != nil {
					p.use(guestDisk{driver, id, one, 0}, siteDisk{s, d})
				}
			}
		})
	}
}

// use reads a disk, and writes and flushes one record.
func (p *sitePair) use(g guestDisk, at siteDisk) {
	m := at.site.model
	var read content
	sector := make([]byte, recordBytes)
	for slot := range read {
		if g.driver.GuestReadAt(g.guest, g.id, sector, slotOffset(slot)) != nil {
			return
		}
		serial, intact := decodeRecord(sector)
		if read[slot] = m.find(serial); read[slot] != nil && !intact {
			p.report(&violation{checkMixed, fmt.Sprintf("record %d of %s is damaged at %s", serial, at.disk.name, at.site.name)})
		}
	}
	p.report(p.ledger.judge(at, read))
	r := m.newRecord(at.disk, read, draw(slots-coldSlots))
	if g.driver.GuestWriteAt(g.guest, g.id, r.encode(), slotOffset(r.slot)) == nil && g.driver.GuestFlush(g.guest, g.id) == nil {
		p.ledger.flush(at, r)
		m.update(func() { m.flushes++ })
	}
}

// judge checks what a guest has read.
func (l *ledger) judge(at siteDisk, read content) *violation {
	l.mu.Lock()
	defer l.mu.Unlock()
	name, newest := at.disk.name+" at "+at.site.name, read.newest()
	if !read.whole() || newest != nil && newest.disk != at.disk {
		return &violation{checkMixed, fmt.Sprintf("%s holds the records %v", name, serials(read))}
	}
	if least := l.least[at]; !newest.follows(least) {
		broken := checkOlder
		if l.moved[at] {
			broken = checkSwitchLost
		}
		return &violation{broken, fmt.Sprintf("%s ends with record %d, and lacks the flushed record %d", name, newest.number(), least.serial)}
	}
	for r, later := newest, l.without[at]; r != nil && r.serial >= later.from && later.to > 0; r = r.parent {
		if r.serial < later.to {
			return &violation{checkNotBefore, fmt.Sprintf("%s has record %d", name, r.serial)}
		}
	}
	delete(l.moved, at)
	delete(l.without, at)
	l.reads[at]++
	return nil
}

// flush notes that a guest was told that a record is durable. It continues the branches that it follows.
func (l *ledger) flush(at siteDisk, r *record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	givenUp := slices.ContainsFunc(l.servers, func(v *siteServer) bool { return v.givenUp[at.site] && slices.Contains(v.disks, at.disk) })
	l.branches = slices.DeleteFunc(l.branches, func(b *branch) bool { return b.last.disk == at.disk && r.follows(b.last) })
	l.branches = append(l.branches, &branch{r, at.site, givenUp || time.Now().Before(at.site.consentEnds)})
	if !l.moved[at] {
		l.least[at] = r
	}
}

// isIn reports whether one of the files is a whole disk with the branch.
func (b *branch) isIn(files []file) bool {
	return slices.ContainsFunc(files, func(f file) bool { return b.isPartOf(f.has) && f.damaged == [slots]bool{} })
}

func (b *branch) isPartOf(c content) bool { return c.whole() && c.newest().follows(b.last) }

func (p *sitePair) scan() []file { return p.a.model.scan([]string{p.a.host.dir, p.b.host.dir}) }

// destroyed returns a branch that no host has, unless it was given up and a backup has it.
func (p *sitePair) destroyed() *violation {
	var branches []branch
	p.ledger.update(func() {
		for _, b := range p.ledger.branches {
			branches = append(branches, *b)
		}
	})
	files := p.scan()
	for _, b := range branches {
		what := fmt.Sprintf("record %d of %s, which was flushed at %s", b.last.serial, b.last.disk.name, b.site.name)
		switch {
		case b.isIn(files):
		case !b.givenUp:
			return &violation{checkOverwritten, what}
		case !slices.ContainsFunc(slices.Concat(p.a.backedUpDisks(), p.b.backedUpDisks()), b.isPartOf):
			return &violation{checkNotKept, what}
		}
	}
	return nil
}

// checkBranches looks twice, because a scan can miss a file that is being renamed.
func (p *sitePair) checkBranches() {
	if p.destroyed() != nil {
		time.Sleep(time.Microsecond)
		p.report(p.destroyed())
	}
}

// damage runs a fault of a device, and excuses the branches that it destroys.
func (p *sitePair) damage(fault func()) {
	p.checkBranches()
	before := p.scan()
	fault()
	after := p.scan()
	p.ledger.update(func() {
		p.ledger.branches = slices.DeleteFunc(p.ledger.branches, func(b *branch) bool { return b.isIn(before) && !b.isIn(after) })
	})
}

// backedUpDisks reads all backups with nothing but the target's files and its recovery key.
func (s *site) backedUpDisks() (all []content) {
	ctx := context.Background()
	if s.repository == nil {
		key, keyErr := repository.ParseKey(s.recoveryKey())
		st, err := store.Open(store.Config{Dir: s.targetDir()})
		s.must(keyErr, err)
		s.repository, err = repository.Open(ctx, st, key, repository.Owner{})
		s.must(err)
	}
	manifests, _, err := s.repository.List(ctx)
	s.must(err)
	for _, m := range manifests {
		if s.backedUp[m.ID] == nil {
			for _, d := range m.Disks {
				s.backedUp[m.ID] = append(s.backedUp[m.ID], s.readBackedUp(m, d.Name))
			}
		}
		all = append(all, s.backedUp[m.ID]...)
	}
	return all
}

// readBackedUp returns no records for a disk that is unreadable or damaged.
func (s *site) readBackedUp(m *repository.Manifest, name string) (read content) {
	saved, err := s.repository.OpenDisk(context.Background(), m, name)
	if err != nil {
		return content{}
	}
	defer saved.Close()
	sector := make([]byte, recordBytes)
	for slot := range read {
		_, err := saved.ReadAt(sector, slotOffset(slot))
		serial, intact := decodeRecord(sector)
		if err != nil || serial != 0 && !intact {
			return content{}
		}
		read[slot] = s.model.find(serial)
	}
	return read
}
