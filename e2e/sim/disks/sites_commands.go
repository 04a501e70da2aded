package disks

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cli"
)

// This file runs the operator's commands at a site, and says what each promises or gives up.

// A siteCommand is a command line as scripts have it. They name the project shop, and a moment by its mark.
type siteCommand struct {
	*sitePair
	at    *site
	words []string
}

func (c siteCommand) is(prefix string) bool {
	return strings.HasPrefix(strings.Join(c.words, " ")+" ", prefix+" ")
}

// values returns what follows each use of a flag.
func (c siteCommand) values(flag string) (all []string) {
	for i, word := range c.words[1:] {
		if c.words[i] == flag {
			all = append(all, word)
		}
	}
	return all
}

// servers returns those that --server names, or else all that the command concerns.
func (c siteCommand) servers() []*siteServer {
	names := c.values("--server")
	return slices.DeleteFunc(slices.Clone(c.ledger.servers), func(v *siteServer) bool {
		return names != nil && !slices.Contains(names, v.name) || c.leavesOut(v)
	})
}

// send runs the command with IDs and times in place of the script's names.
func (c siteCommand) send() (string, error) {
	words := slices.Clone(c.words)
	for i, word := range words {
		if m, ok := c.marks[word]; ok {
			word = m.at.Format(time.RFC3339Nano)
		} else if word == "shop" {
			word = c.project
		}
		words[i] = cmp.Or(c.ledger.ids[word], word)
	}
	switch {
	case c.is("server create"):
		words = append(words, "--image os --flavor small --network none --wait")
	case c.is("standby create") && c.at == c.b:
		words = append(words, "--as shop") // Both sites have a project with the name that it has at a.
	}
	out, err := c.at.client.run(strings.Join(words, " "))
	c.at.trace("%s: %s\n%s", c.at.name, strings.Join(c.words, " "), out)
	return out, err
}

func (c siteCommand) run() (string, error) {
	switch {
	case c.is("back up"):
		return c.backUpAndPromise()
	case c.is("replace"):
		return c.replace()
	case c.is("server create"), c.is("volume create"), c.is("volume attach"):
		return c.addDisk()
	case c.is("server move-project"):
		return c.moveProject()
	case c.is("hand over"):
		return c.handOver()
	case c.is("activate the handover"):
		return c.activateHandover()
	case c.is("standby activate"):
		return c.activate()
	case c.is("standby switch"):
		return c.switchHere()
	case c.is("standby reclaim"):
		return c.reclaim()
	case c.is("standby create") && slices.Contains(c.words, "--overwrite"):
		c.giveUp()
	}
	return c.send()
}

// backUp runs the site's schedule for the project, which the first such step creates as the manual does.
func (c siteCommand) backUp() (string, error) {
	_ = cli.Run(context.Background(), []string{ // If this fails and there is no schedule, the run fails too.
		"backup", "schedule", "create", "every-5m", "--project", c.project, "--target", c.at.name, "--schedule", "*/5 * * * *",
		"--skip-freeze", "--keep-last", "12", "--os-cloud", c.at.name,
	}, io.Discard)
	c.words = strings.Fields("backup schedule run every-5m")
	return c.send()
}

// addDisk creates a server or a volume, or attaches a volume.
func (c siteCommand) addDisk() (string, error) {
	out, err := c.send()
	if err != nil {
		return out, err
	}
	l, name := c.ledger, c.words[2]
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case c.is("server create"):
		id := string(serverNamed(c.at.view(), name).ID)
		l.ids[name], l.disks[id] = id, &disk{name: name + "/root"}
		l.servers = append(l.servers, &siteServer{
			name: name, id: id, disks: []*disk{l.disks[id]}, home: c.at, original: map[*site]bool{c.at: true}, givenUp: map[*site]bool{},
			projects: map[*site]string{},
		})
	case c.is("volume create"):
		id := string(volumeNamed(c.at.view(), name).ID)
		l.ids[name], l.disks[id] = id, &disk{name: name}
	default:
		v := l.serverNamed(c.words[3])
		v.disks = append(v.disks, l.disks[l.ids[name]])
	}
	return out, nil
}

// arrivals returns the servers that an activation may start here, from a copy with any of their earlier states.
// A server that this site has run, and has not handed over or given up, is not among them. The lock is held.
func (c siteCommand) arrivals() (all []*siteServer) {
	for _, v := range c.servers() {
		if v.home == c.at {
			continue
		}
		if !v.original[c.at] {
			all = append(all, v)
		}
		v.home, v.saved = nil, nil
		for _, d := range v.disks {
			delete(c.ledger.least, siteDisk{c.at, d})
			delete(c.ledger.moved, siteDisk{c.at, d})
			delete(c.ledger.without, siteDisk{c.at, d})
		}
	}
	return all
}

// activate gives nothing up: the other site's writes must stay. If it fails, each server may have arrived or not.
// That is also true of one that has changed its project, because the standby learns of that only from a later backup.
func (c siteCommand) activate() (string, error) {
	var arrivals []*siteServer
	promiseSaved := c.expectSaved()
	c.ledger.update(func() { arrivals = c.arrivals() })
	next := c.at.model.nextSerial()
	out, err := c.send()
	c.ledger.update(func() {
		for _, v := range arrivals {
			if v.original[c.at] = true; err != nil || len(v.projects) > 0 {
				continue
			}
			v.home, v.givenUp[c.at] = c.at, false
			promiseSaved(v)
			for _, name := range c.values("--before") {
				for _, d := range v.disks {
					c.ledger.without[siteDisk{c.at, d}] = span{c.marks[name].next, next}
				}
			}
		}
	})
	return out, err
}

// switchHere promises every write of the servers that were at the other site. It gives nothing up either,
// because the copies that replace their disks there continue from them.
func (c siteCommand) switchHere() (string, error) {
	l, from := c.ledger, c.at.other
	var moving, arrivals []*siteServer
	l.update(func() {
		moving = slices.DeleteFunc(c.servers(), func(v *siteServer) bool { return v.home != from })
		arrivals = c.arrivals()
	})
	out, err := c.send()
	l.update(func() {
		for _, v := range arrivals {
			v.original[c.at] = true
		}
		if err != nil {
			return
		}
		for _, v := range moving {
			v.home, v.original[from], v.givenUp[c.at] = c.at, false, false
			for _, d := range v.disks {
				l.least[siteDisk{c.at, d}], l.moved[siteDisk{c.at, d}] = l.least[siteDisk{from, d}], true
			}
		}
	})
	return out, err
}

// reclaim does nothing to a server whose takeover the site has not noticed yet, so only one that it
// starts is known to be back. With --force, one that was handed over starts even then, and stops again
// once the site can read of the takeover.
func (c siteCommand) reclaim() (string, error) {
	var off, unsure []*siteServer
	c.ledger.update(func() {
		for _, v := range c.servers() {
			if h := c.handover; h != nil && h.from == c.at && v.original[c.at.other] {
				unsure = append(unsure, v)
			}
			if v.home != c.at {
				v.home = nil
			}
			if !c.at.runs(v) {
				off = append(off, v)
			}
		}
	})
	out, err := c.send()
	if err != nil {
		return out, err
	}
	time.Sleep(5 * time.Second)
	c.checkNotReclaimedUnread(off)
	c.ledger.update(func() {
		for _, v := range off {
			if c.at.runs(v) {
				v.home, v.original[c.at], v.givenUp[c.at] = c.at, true, false
			}
		}
		for _, v := range unsure {
			v.home = nil
		}
	})
	return out, nil
}

// giveUp allows the site's copies of the servers that have left it to be overwritten, until they come back.
// It also covers a server that leaves within a minute.
func (c siteCommand) giveUp() {
	files := c.at.model.scan([]string{c.at.host.dir})
	c.ledger.update(func() {
		c.at.consentEnds = time.Now().Add(time.Minute)
		for _, v := range c.servers() {
			if v.home != c.at {
				v.givenUp[c.at], v.original[c.at] = true, v.original[c.at] && v.home == nil
			}
			for _, b := range c.ledger.branches {
				b.givenUp = b.givenUp || slices.Contains(v.disks, b.last.disk) && b.isIn(files)
			}
		}
	})
}

func (m *model) nextSerial() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return uint64(len(m.records))
}

func (p *sitePair) commandAt(s *site, format string, args ...any) siteCommand {
	return siteCommand{p, s, strings.Fields(fmt.Sprintf(format, args...))}
}
