package disks

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// This file takes the steps of a run with two sites, and checks how it ends. A step is one of these:
//
//	a: COMMAND          any command line at a site, "back up" or "replace SERVER"; it may end with & or !
//	a: hand over, a: activate the handover
//	a: server move-project SERVER other, or back to shop
//	fault cut-link      each site reaches only its own target
//	fault cut-link a    only that site cannot read the other's target
//	fault cut-target a  no site reaches that target
//	fault power-cut a
//	fault clock-ahead a DURATION, repair clock a
//	fault kill-pool a, fault rewind-pool a, fault flip-byte a DISK
//	repair link, repair target a, repair start a
//	mark NAME           names the present moment, for --before NAME
//	sleep DURATION
//	expect off a SERVER DURATION, expect runs a SERVER, expect problem a WORD

// noticeTime is how long a site gets to read the other's new backups and to act on them.
const noticeTime = 90 * time.Second

// take runs one line of a script, and then checks the devices.
func (p *sitePair) take(line string) {
	for _, s := range p.sites() { // Either may end the run.
		s.mu.Lock()
		s.script = append(s.script, line)
		s.mu.Unlock()
	}
	fmt.Fprintln(p.a.resultFile, line) // The steps are known even if the worker crashes.
	p.a.trace("step %s", line)
	switch first, rest, _ := strings.Cut(line, " "); first {
	case "a:", "b:":
		p.begin(p.siteNamed(first[:1]), rest)
	case "sleep":
		d, err := time.ParseDuration(rest)
		p.a.must(err)
		time.Sleep(d)
	case "expect":
		p.expect(strings.Fields(rest))
	case "mark": // The moment of a backup is known only to the second.
		time.Sleep(time.Second)
		at := time.Now()
		time.Sleep(time.Second)
		<-p.command
		p.marks[rest] = mark{at, p.a.model.nextSerial()}
	default:
		p.inject(strings.Fields(line))
	}
	p.checkBranches()
	for _, s := range p.sites() {
		s.host.pool.takeCheckpoint()
	}
}

// expect checks that a guest stays off for a time, that it runs, or that status fails and has a word.
func (p *sitePair) expect(words []string) {
	s := p.siteNamed(words[1])
	if words[0] == "problem" {
		if out, err := p.commandAt(s, "status").run(); err == nil || !strings.Contains(out, words[2]) {
			p.report(&violation{checkWrongSite, s.name + " reports no problem with the word " + words[2] + "\n" + out})
		}
		return
	}
	v := p.ledger.serverNamed(words[2])
	if words[0] == "runs" {
		if !s.runs(v) {
			p.report(&violation{checkDeadEnd, v.name + " does not run at " + s.name})
		}
		return
	}
	d, err := time.ParseDuration(words[3])
	s.must(err)
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if s.runs(v) {
			p.report(&violation{checkTwice, v.name + " runs at " + s.name})
		}
	}
}

func (p *sitePair) siteNamed(name string) *site {
	i := slices.IndexFunc(p.sites(), func(s *site) bool { return s.name == name })
	if i < 0 {
		p.a.must(fmt.Errorf("no site has the name %q", name))
	}
	return p.sites()[i]
}

// begin runs a command once the last one has ended, so that only faults meet one in the background.
func (p *sitePair) begin(s *site, line string) {
	text, background := strings.CutSuffix(line, " &")
	text, required := strings.CutSuffix(text, " !")
	<-p.command
	done := make(chan struct{})
	p.command = done
	go func() {
		defer close(done)
		if out, err := p.commandAt(s, "%s", text).run(); err != nil && required {
			p.report(&violation{checkRefused, s.name + ": " + text + "\n" + out})
		}
	}()
	if !background {
		<-done
	}
}

// inject takes a fault or a repair.
func (p *sitePair) inject(words []string) {
	words = append(words, "", "", "")
	p.injected.Add(1)
	at := func() *site { return p.siteNamed(words[2]) }
	switch kind := words[0] + " " + words[1]; kind {
	case "fault cut-link", "repair link":
		for _, s := range p.sites() {
			if words[2] == "" || s == at() {
				s.linkIsCut = words[0] == "fault"
			}
		}
	case "fault cut-target", "repair target":
		at().targetIsCut = words[0] == "fault"
	case "fault power-cut":
		at().host.cutPower()
	case "repair start":
		at().host.start()
	case "fault clock-ahead":
		lead, err := time.ParseDuration(words[3])
		p.a.must(err)
		at().host.clockLead.Store(int64(lead))
	case "repair clock":
		at().host.clockLead.Store(0)
	case "fault kill-pool":
		p.replacePool(at().host, (*pool).kill)
	case "fault rewind-pool":
		if at().host.pool.canRewind() {
			p.replacePool(at().host, (*pool).rewind)
		}
	case "fault flip-byte":
		p.damage(func() { at().flipByteOf(words[3]) })
	default:
		p.a.must(fmt.Errorf("no step begins with %q", kind))
	}
	p.connect()
}

// replacePool restarts a host with another device.
func (p *sitePair) replacePool(h *host, replace func(*pool)) {
	h.cutPower()
	p.damage(func() { replace(h.pool) })
	h.pool.repair()
	h.start()
}

// flipByteOf changes a byte of a disk that guests write only once. The files keep their times.
func (s *site) flipByteOf(name string) {
	for _, f := range s.model.scan([]string{s.host.dir}) {
		if f.has[0] != nil && f.has[0].disk.name == name {
			device, err := os.OpenFile(f.path, os.O_WRONLY, 0)
			s.must(err)
			_, err = device.WriteAt([]byte{1}, f.offsets[0]+recordBytes/2)
			s.must(err, device.Close(), os.Chtimes(f.path, time.Time{}, f.written))
		}
	}
}

// settle ends the faults, and lets each site see new backups of the other. Each server must then run at one
// site, which is the one where the operator last put it.
func (p *sitePair) settle() {
	p.a.trace("the faults end")
	for _, s := range p.sites() {
		s.linkIsCut, s.targetIsCut = false, false
	}
	p.connect()
	if a, b := p.a.host.start(), p.b.host.start(); a || b {
		time.Sleep(20 * time.Second)
	}
	<-p.command
	for _, s := range p.sites() { // The manual asks for this once a site that has stepped back trusts the other again.
		s.client.insist("backup target set " + s.other.name + " --ignore-takeovers=false")
	}
	for _, s := range p.sites() {
		_, _ = p.commandAt(s, "back up").run() // A site may have nothing to save.
	}
	time.Sleep(noticeTime)
	p.checkBranches()
	for _, v := range p.ledger.servers {
		if p.a.runs(v) && p.b.runs(v) {
			p.report(&violation{checkTwice, v.name + " runs at both sites, although each reads the other's backups"})
		}
		p.report(p.start(v))
	}
	p.checkBranches()
}

// start makes a server run, and waits until its guest has read all its disks. If a command has left its
// site open, the operator tries both, and then reclaims it.
func (p *sitePair) start(v *siteServer) *violation {
	sites, lines, broken := p.sites(), []string{"", "server start %s --wait", "standby reclaim shop --yes --server %s", "server start %s --wait"}, checkDeadEnd
	if v.home != nil {
		sites, lines, broken = []*site{v.home}, lines[:2], checkWrongSite
	}
	var said string
	for _, line := range lines {
		for _, s := range sites {
			if line != "" {
				out, _ := p.commandAt(s, strings.Replace(line, "shop", v.projectAt(s), 1), v.name).run()
				said += fmt.Sprintf("\n%s: %s", s.name, out)
			}
			if s.runs(v) && p.readsAll(s, v) {
				return nil
			}
		}
	}
	return &violation{broken, v.name + " does not run with all its disks" + said}
}

// readsAll waits for a guest's next turn, and reports whether it has read each of its disks.
func (p *sitePair) readsAll(s *site, v *siteServer) (all bool) {
	p.ledger.update(func() { clear(p.ledger.reads) })
	time.Sleep(2 * writeEvery)
	p.ledger.update(func() {
		all = !slices.ContainsFunc(v.disks, func(d *disk) bool { return p.ledger.reads[siteDisk{s, d}] == 0 })
	})
	return all
}
