package disks

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// This file hands a project over as the web UI does: with a request at one site, and its code at the other. The
// model never asks whether a code still stands. It knows that from the writes that guests have flushed since.

// A handover is one that the product has called complete.
type handover struct {
	code    string
	from    *site
	servers []*siteServer
	last    map[*disk]*record // the last flushed writes at that time

	// usedUnread is the count of faults and repairs when its code was used, if its site could not read of that.
	usedUnread int64
}

// handOver begins a handover, and waits for a minute at most. It may stop the servers even if it fails.
func (c siteCommand) handOver() (string, error) {
	h := &handover{from: c.at, last: map[*disk]*record{}}
	c.ledger.update(func() {
		for _, v := range c.ledger.servers {
			if v.home == c.at && v.projectAt(c.at) == "shop" {
				v.home, h.servers = nil, append(h.servers, v)
			}
		}
	})
	var res map[string]struct{ Code, Status string }
	for end := time.Now().Add(time.Minute); res["hand_over"].Status != "complete"; time.Sleep(time.Second) {
		body := fmt.Sprintf(`{"hand_over":{"target":%q,"reverse":true}}`, c.at.name)
		if err := c.at.client.request("POST", "/cluster/v1/projects/"+c.project+"/hand-over", body, &res); err != nil {
			return err.Error(), err
		} else if time.Now().After(end) {
			return res["hand_over"].Status, errors.New("the handover is not complete")
		}
	}
	c.ledger.update(func() {
		for _, v := range h.servers {
			for _, d := range v.disks {
				h.last[d] = c.ledger.least[siteDisk{c.at, d}]
			}
		}
		h.code, c.sitePair.handover = res["hand_over"].Code, h
	})
	return h.code, nil
}

// activateHandover uses the last code. If that succeeds, it promises every write of the other site, also those after
// the handover. So a code that such writes have outdated must fail, and must leave the servers where they are.
func (c siteCommand) activateHandover() (string, error) {
	l, h := c.ledger, c.handover
	if h == nil || h.from == c.at {
		return "", errors.New("the other site has given no code")
	}
	var arrivals []*siteServer
	l.update(func() {
		for d, last := range h.last {
			if l.least[siteDisk{h.from, d}] != last {
				return
			}
		}
		arrivals = c.arrivals()
	})
	if injected := c.injected.Load(); len(arrivals) > 0 && !h.from.reaches(c.at) {
		h.usedUnread = injected
	}
	c.words = strings.Fields("standby activate shop --yes --timeout 1m --handover " + h.code)
	out, err := c.send()
	l.update(func() {
		for _, v := range arrivals {
			v.original[c.at] = true
		}
		for _, v := range h.servers {
			if err != nil || v.home == c.at {
				continue
			}
			if slices.Contains(arrivals, v) {
				v.home, v.original[h.from], v.givenUp[c.at] = c.at, false, false
			}
			for _, d := range v.disks {
				l.least[siteDisk{c.at, d}], l.moved[siteDisk{c.at, d}] = l.least[siteDisk{h.from, d}], true
			}
		}
	})
	return out, err
}

// checkNotReclaimedUnread fails the run if a reclaim without --force has started a server, although the site
// has not been able to read the other's target since that used the code.
func (c siteCommand) checkNotReclaimedUnread(wereOff []*siteServer) {
	h := c.handover
	if h == nil || h.from != c.at || h.usedUnread == 0 || h.usedUnread != c.injected.Load() || slices.Contains(c.words, "--force") {
		return
	}
	for _, v := range wereOff {
		if slices.Contains(h.servers, v) && c.at.runs(v) && c.at.other.runs(v) {
			c.report(&violation{checkTwice, v.name + " was reclaimed at " + c.at.name + ", which cannot read the other's target"})
		}
	}
}

// handOver often reclaims the project before or after the code is used, and often cuts one site's link first.
func (g *siteGenerator) handOver() {
	_, to, _ := g.choose()
	reclaim := func() {
		g.interruptible(to.other, "standby reclaim shop --yes"+pick(g.random, []string{"", "", " --server db", " --force"}))
		g.take("sleep " + pick(g.random, []string{"1ms", "5s", "40s"}))
	}
	g.interruptible(to.other, "hand over")
	if g.oneIn(2) {
		g.take("fault cut-link " + pick(g.random, []*site{to.other, to.other, to}).name)
	}
	if g.oneIn(2) {
		reclaim()
	}
	g.interruptible(to, "activate the handover")
	if g.oneIn(3) {
		reclaim()
	}
}
