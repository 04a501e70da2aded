package disks

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/repository"
	"github.com/kilonova/kilonova/node"
)

// This file sets up a run with two sites, a and b. Each is a cluster of one host, writes to a target with
// its own name, and reads the other's. Guests write at both.

// backupEvery is the interval of each site's schedule. A run begins at a multiple of it, so that
// scheduled backups fall between the same steps in every replay.
const backupEvery = 5 * time.Minute

// A site is a world with one host.
type site struct {
	*world
	name  string
	host  *host
	other *site

	targetIsCut bool
	linkIsCut   bool                   // it cannot read the other's target
	consentEnds time.Time              // until when an --overwrite covers a takeover that the site notices
	repository  *repository.Repository // of its own target, opened without the cluster
	backedUp    map[string][]content   // by the ID of a manifest
}

// sitePair is the whole run.
type sitePair struct {
	a, b    *site
	project string // the ID of the project that scripts call shop
	ledger  *ledger

	injected atomic.Int64 // counts faults and repairs
	marks    map[string]mark
	handover *handover     // the last one that has completed
	command  chan struct{} // closed once the last command has ended
}

// A mark is a moment that a script has named.
type mark struct {
	at   time.Time
	next uint64 // the serial number of the first record after it
}

// runSites makes a run with two sites. The first is w.
func runSites(w *world) {
	time.Sleep(time.Until(time.Now().Truncate(backupEvery).Add(backupEvery)))
	w.began = time.Now()
	second := newWorld(w.traceFile, w.resultFile)
	second.job, second.began, second.model = w.job, w.began, w.model
	p := &sitePair{ledger: newLedger(), marks: map[string]mark{}, command: make(chan struct{})}
	close(p.command)
	p.create(w, second)
	for _, s := range p.sites() {
		go p.runGuests(s)
	}
	if w.job.Script == nil {
		generateSiteSteps(p)
	}
	for _, line := range w.job.Script {
		p.take(line)
	}
	p.settle()
	w.finish(nil)
}

func (p *sitePair) sites() []*site { return []*site{p.a, p.b} }

// create starts both clusters, and lets each read the other's target.
func (p *sitePair) create(first, second *world) {
	var clouds string
	p.a, p.b = newSite(first, "a", 1, &clouds), newSite(second, "b", 2, &clouds)
	p.a.other, p.b.other = p.b, p.a
	first.must(os.WriteFile(os.Getenv("OS_CLIENT_CONFIG_FILE"), []byte("clouds:\n"+clouds), 0o600))
	p.connect()
	image := filepath.Join(scratchDir, "os.raw")
	first.must(os.WriteFile(image, []byte(strings.Repeat("boot", 1024)), 0o600))
	for _, s := range p.sites() {
		s.client.insist("pool add fast --node " + s.name + " --dir " + s.host.pool.dir + " --data-dir " + s.host.config().DataDir)
		s.client.insist("backup target add " + s.name + " --dir " + s.mountOf(s) + " --data-dir " + s.host.config().DataDir)
		s.client.insist("flavor create small --ram 512 --disk 1")
		s.must(os.WriteFile(s.keyFile(), []byte(s.recoveryKey()), 0o600))
	}
	for _, s := range p.sites() {
		s.client.insist(fmt.Sprintf("backup target add %s --read-only --dir %s --recovery-key-file %s --data-dir %s",
			s.other.name, s.mountOf(s.other), s.other.keyFile(), s.host.config().DataDir))
	}
	p.a.client.insist("image create os --public --file " + image)
	project, _ := p.a.view().ProjectNamed("admin")
	p.project = string(project.ID)
}

// newSite starts a cluster, and adds its administrator to the entries of clouds.yaml.
func newSite(w *world, name string, number int, clouds *string) *site {
	h := &host{w: w, number: number, name: name, address: fmt.Sprintf("127.0.0.%d", number), dir: filepath.Join(rootDir, name)}
	s := &site{world: w, name: name, host: h, backedUp: map[string][]content{}}
	w.hosts = []*host{h}
	w.must(mountDevice(h.dir), os.Mkdir(s.targetDir(), 0o755))
	var err error
	h.pool, err = newPool(h)
	w.must(err)
	nextIDs(h)
	cloudsFile, err := node.Init(h.config())
	w.must(err)
	h.start()
	w.client.insist("node list --data-dir " + h.config().DataDir)
	w.client.logIn(cloudsFile)
	text, err := os.ReadFile(os.Getenv("OS_CLIENT_CONFIG_FILE"))
	w.must(err)
	*clouds += strings.TrimPrefix(string(text), "clouds:\n")
	n, _ := w.view().NodeNamed(name)
	h.id = n.ID
	return s
}

func (s *site) targetDir() string { return filepath.Join(backupDir, s.name) }
func (s *site) keyFile() string   { return filepath.Join(scratchDir, s.name+".key") }

// mountOf returns the symbolic link through which the site reaches the target of a site.
func (s *site) mountOf(owner *site) string {
	return filepath.Join(scratchDir, owner.name+"-at-"+s.name)
}

func (s *site) recoveryKey() string {
	target, _ := s.view().BackupTarget(s.name)
	return target.RecoveryKey
}

// reaches reports whether the site can use the target of a site. A cut link leaves it its own.
func (s *site) reaches(owner *site) bool { return !owner.targetIsCut && (s == owner || !s.linkIsCut) }

// connect makes each target appear at the sites that reach it. The operator always reaches both sites.
func (p *sitePair) connect() {
	for _, s := range p.sites() {
		for _, owner := range p.sites() {
			_, err := os.Lstat(s.mountOf(owner))
			switch reaches := s.reaches(owner); {
			case reaches && err != nil:
				s.must(os.Symlink(owner.targetDir(), s.mountOf(owner)))
			case !reaches && err == nil:
				s.must(os.Remove(s.mountOf(owner)))
			}
		}
	}
}

// runs reports whether the site's hypervisor runs a server's guest.
func (s *site) runs(server *siteServer) bool {
	driver := s.host.driver.Load()
	if driver == nil {
		return false
	}
	g, ok := driver.Look(cluster.InstanceID(server.id))
	return ok && runs(g)
}

// report ends the run unless v is nil.
func (p *sitePair) report(v *violation) {
	if v != nil && p.a.job.Trace {
		p.b.traceState()
	}
	p.a.report(v)
}
