package ops

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// trialLimit is how long the operations of a wave may take to finish or roll back.
const trialLimit = 6 * time.Minute

// liveMigrate is the operation of which a node does only a few at the same time.
const liveMigrate = "live-migrate"

// serverOp is one operation on a server.
type serverOp struct {
	name   string
	action string                               // as it is asked for
	record string                               // Nova's name of it in the instance's actions
	body   func(sc *crashCluster, p *trial) any // what it is asked with

	follows     string                                 // the operation that is done before it, without fault; "": none
	volumed     bool                                   // it is done to a server that boots from a volume
	replicated  bool                                   // it is done to the server that has a replica
	drains      bool                                   // it drains a node, so it runs alone
	points      string                                 // matches the crash points that get faults, if other operations cover the rest
	volumeSteps func(sc *crashCluster, p *trial) error // what is done instead of one action, with a volume of its own; nil: there is one action

	done, undone string                                // the statuses in which it may leave the server
	finish       string                                // the action that brings a guest to ACTIVE that it was done with; "": none is needed
	kept         func(now, before guest.Console) error // what holds of the guest then
}

func nothing(*crashCluster, *trial) any { return nil }

// serverOps returns the operations that take several steps and change a guest's memory, disk or
// node.
func serverOps() []serverOp {
	return []serverOp{
		{name: "suspend", action: "suspend", record: "suspend", body: nothing, done: "SUSPENDED", undone: "ACTIVE",
			finish: "resume", kept: guest.Console.WentOn},
		{name: "snapshot", action: "createImage", record: "createImage", done: "ACTIVE", undone: "ACTIVE", kept: guest.Console.WentOn,
			body: func(_ *crashCluster, p *trial) any { return map[string]string{"name": "of " + p.ID} }},
		{name: "rebuild", action: "rebuild", record: "rebuild", done: "ACTIVE", undone: "ACTIVE", kept: guest.Console.HasNewDisk,
			body: func(sc *crashCluster, _ *trial) any { return map[string]string{"imageRef": sc.i440fxImage} }},
		{name: "resize", action: "resize", record: "resize", done: "VERIFY_RESIZE", undone: "ACTIVE",
			finish: "confirmResize", kept: guest.Console.BeganAnew,
			body: func(sc *crashCluster, p *trial) any {
				if sc.grown[p.ID] {
					return map[string]string{"flavorRef": sc.flavors[0]}
				}
				return map[string]string{"flavorRef": sc.flavors[1]}
			}},
		{name: "migrate", action: "migrate", record: "migrate", body: nothing, done: "VERIFY_RESIZE", undone: "ACTIVE",
			finish: "revertResize", kept: guest.Console.BeganAnew},
		{name: liveMigrate, action: "os-migrateLive", record: "live-migration", done: "ACTIVE", undone: "ACTIVE", kept: guest.Console.WentOn,
			body: func(*crashCluster, *trial) any { return map[string]any{"host": nil, "block_migration": "auto"} }},
		{name: "resume", follows: "suspend", action: "resume", record: "resume", body: nothing, done: "ACTIVE", undone: "SUSPENDED",
			finish: "resume", kept: guest.Console.WentOn},
		{name: "confirm", follows: "resize", action: "confirmResize", record: "confirmResize", body: nothing, done: "ACTIVE", undone: "VERIFY_RESIZE",
			finish: "confirmResize", kept: guest.Console.WentOn},
		{name: "revert", follows: "migrate", action: "revertResize", record: "revertResize", body: nothing, done: "ACTIVE", undone: "VERIFY_RESIZE",
			finish: "revertResize", kept: guest.Console.BeganAnew},
		{name: "snapshot-volumes", action: "createImage", record: "createImage", done: "ACTIVE", undone: "ACTIVE", kept: guest.Console.WentOn, volumed: true,
			body: func(_ *crashCluster, p *trial) any { return map[string]string{"name": "of " + p.ID} }},
		{name: "rebuild-volume", action: "rebuild", record: "rebuild", done: "ACTIVE", undone: "ACTIVE", kept: guest.Console.HasNewDisk, volumed: true,
			body: func(sc *crashCluster, _ *trial) any { return map[string]string{"imageRef": sc.image} }},
		{name: "life-of-volume", record: "detach_volume", done: "ACTIVE", undone: "ACTIVE", kept: guest.Console.WentOn, volumed: true, volumeSteps: lifeOfVolume},
		{name: "retype-volume", record: "detach_volume", done: "ACTIVE", undone: "ACTIVE", kept: guest.Console.WentOn, volumed: true,
			volumeSteps: retypeDataVolume, points: "retype-volume|clear-volume"},
		{name: "move-snapshot", record: "detach_volume", done: "ACTIVE", undone: "ACTIVE", kept: guest.Console.WentOn, volumed: true,
			volumeSteps: moveDataSnapshot, points: "take-snapshot|revert-volume", drains: true},
		{name: "live-migrate-swap", action: "os-migrateLive", record: "live-migration", done: "ACTIVE", undone: "ACTIVE", kept: guest.Console.WentOn,
			replicated: true, body: func(*crashCluster, *trial) any { return map[string]any{"host": nil, "block_migration": "auto"} }},
	}
}

// serverOpNamed returns the operation with that name, or the zero value.
func serverOpNamed(name string) serverOp {
	all := serverOps()
	if i := slices.IndexFunc(all, func(d serverOp) bool { return d.name == name }); i >= 0 {
		return all[i]
	}
	return serverOp{}
}

func (d serverOp) migratesLive() bool { return d.action == "os-migrateLive" }

// keepsMemory tells whether the guest goes on in the same memory when the operation is undone.
func (d serverOp) keepsMemory() bool {
	return d.volumeSteps != nil || slices.Contains([]string{"suspend", "resume", "createImage", "os-migrateLive", "confirmResize"}, d.action)
}

// trial is one operation on one guest with one injected fault.
type trial struct {
	crashCase crashpoint.Case
	*harness.Guest
	serverOp serverOp
	home     string // its node before
	before   guest.Console
	newest   string // request of the newest action of the operation's kind before
	marks    map[*cloud.Node]string

	written    int    // on the guest's second volume, before
	dataVolume string // the volume that the volume steps are about

	asked   chan error
	answer  cloud.Answer // once asked gave nil
	replied bool
	struck  bool
	ended   bool
	failure string // what the actions say; "": it was done
	image   string // that was made

	struckOn  string // the node on which its fault was injected
	bystander bool   // another case killed its node's libvirtd, at any moment of the operation
}

// runWave runs cases concurrently. It returns those whose crash point was not reached or, for a dry
// run, the crash points that were.
func (sc *crashCluster) runWave(s *harness.Cluster, cases []crashpoint.Case) (left []crashpoint.Case) {
	s.T.Helper()
	trials := sc.assignGuests(s, cases)
	isDryRun := cases[0].Fault == crashpoint.None
	for _, n := range s.Nodes {
		if isDryRun {
			s.Must(os.WriteFile(sc.trace(n.Name()), nil, 0o600)) // what was come by for a guest's operation before does not count
			sc.say(s, n.Name(), "*=trace:"+sc.trace(n.Name()))
		}
	}
	sc.perform(s, trials)
	if isDryRun {
		time.Sleep(lateBy)
	}
	for _, n := range s.Nodes {
		sc.say(s, n.Name())
	}
	s.Must(s.WaitEnabled(s.Ctx))
	for _, p := range trials {
		switch {
		case isDryRun:
			left = append(left, sc.heard(s, p)...)
			if p.failure != "" {
				s.T.Errorf("%s: nobody died, and it failed: %s", p.crashCase, p.failure)
			}
		case !p.struck:
			s.T.Logf("not come by: %s", p.crashCase)
			left = append(left, p.crashCase)
		}
	}
	sc.finish(s, trials)
	s.Eventually("the cluster and its hosts agree", harness.ActLimit, func() error { return sc.disagree(s) })
	sc.compareReplica(s)
	return left
}

// assignGuests gives each case the next guest, in the state that its operation needs.
func (sc *crashCluster) assignGuests(s *harness.Cluster, cases []crashpoint.Case) (trials []*trial) {
	s.T.Helper()
	for _, c := range cases {
		d := serverOpNamed(c.Operation)
		i := slices.IndexFunc(sc.lives, func(l *harness.Guest) bool {
			return sc.volumed[l.ID] == d.volumed && (l.ID == sc.replicated) == d.replicated
		})
		l := sc.lives[i]
		sc.lives = append(slices.Delete(sc.lives, i, i+1), l)
		l.Cluster, l.Via = s, s.Nodes[0]
		trials = append(trials, &trial{crashCase: c, Guest: l, serverOp: d, home: l.Host, marks: map[*cloud.Node]string{}, asked: make(chan error, 1)})
	}
	for _, p := range trials {
		p.AwaitStatus("ACTIVE")
		p.before = p.Report()
	}
	sc.lead(trials)
	for _, p := range trials {
		p.home = p.Host
		s.Must(sc.hearVolumes(s, p.ID))
		if p.written = sc.written(sc.second[p.ID]); p.serverOp.volumeSteps != nil {
			p.dataVolume = s.MakeVolume("luggage of "+p.Name, nil)
		}
		newest, _, err := p.newestAction()
		s.Must(err)
		p.newest = newest
	}
	return trials
}

// lead does what some operations follow, to the guests of those.
func (sc *crashCluster) lead(trials []*trial) {
	for _, p := range trials {
		if first := serverOpNamed(p.serverOp.follows); first.name != "" {
			p.Action(first.action, first.body(sc, p))
		}
	}
	for _, p := range trials {
		first := serverOpNamed(p.serverOp.follows)
		if first.name == "" {
			continue
		}
		p.AwaitStatus(first.done)
		if first.name == "resize" {
			sc.grown[p.ID] = !sc.grown[p.ID]
		}
		if first.done != "VERIFY_RESIZE" {
			continue
		}
		if now := p.Reboots(p.before); p.serverOp.name == "confirm" {
			p.before = now // it goes on from here
		}
	}
}

// perform starts all operations and injects their faults, and waits until each is done or undone.
func (sc *crashCluster) perform(s *harness.Cluster, trials []*trial) {
	s.T.Helper()
	for _, p := range trials {
		sc.arm(s, p)
	}
	for _, p := range trials {
		if p.serverOp.volumeSteps != nil {
			go func() { p.asked <- p.serverOp.volumeSteps(sc, p) }()
			continue
		}
		r := cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/servers/" + p.ID + "/action", Body: map[string]any{p.serverOp.action: p.serverOp.body(sc, p)}}
		go func() {
			var err error
			if p.answer, err = askAny(s, s.Ctx, r); err == nil {
				err = p.answer.Want(http.StatusAccepted, http.StatusOK, http.StatusNoContent)
			}
			p.asked <- err
		}()
	}
	began := time.Now()
	for quiet := began; ; time.Sleep(harness.PollEvery / 2) {
		var open []string
		waits := false
		for _, p := range trials {
			before := p.struck
			if sc.strike(s, p); p.struck && !before && p.crashCase.Fault == libvirtd {
				for _, other := range trials {
					other.bystander = other.bystander || other != p && !other.ended && other.home == p.struckOn
				}
			}
			if err := p.end(); err != nil {
				open = append(open, fmt.Sprintf("%s (%s): %v", p.crashCase, p.Name, err))
			}
			waits = waits || p.crashCase.Fault != crashpoint.None && !p.struck
		}
		if len(open) > 0 {
			quiet = time.Now()
		}
		if len(open) == 0 && (!waits || time.Since(quiet) > lateBy) {
			break
		}
		if time.Since(began) > trialLimit || s.Ctx.Err() != nil {
			s.T.Fatalf("not over after %s:\n%s", trialLimit, strings.Join(open, "\n"))
		}
	}
	for _, p := range trials {
		sc.disarm(s, p)
	}
	s.LogDuration("all ended", began)
}

// end returns an error until the operation is done or undone, and the actions of the server say so. Who is struck after that has not ended.
func (p *trial) end() error {
	if !p.replied {
		select {
		case err := <-p.asked:
			p.Must(err)
			p.replied = true
		default:
			return errors.New("there is no answer")
		}
	}
	if p.ended {
		return nil
	}
	var one struct{ Server harness.Server }
	if err := getAny(p.Guest.Cluster, p.Ctx, "/compute/v2.1/servers/"+p.ID, &one); err != nil {
		return err
	}
	v := one.Server
	if p.bystander && p.serverOp.action == "suspend" && v.Status == "SHUTOFF" {
		// Memory whose save was not seen to complete may be older than the disks, so the guest boots instead.
		p.serverOp.undone, p.serverOp.finish = "SHUTOFF", "os-start"
	}
	if v.TaskState != "" || v.Status != p.serverOp.done && v.Status != p.serverOp.undone {
		return fmt.Errorf("it is %s (%s) on %s: %s %s", v.Status, v.TaskState, v.Host, v.Fault.Message, v.Fault.Details)
	}
	request, failure, err := p.newestAction()
	if err != nil || request == p.newest {
		return errors.Join(err, errors.New("its actions do not say how it ended"))
	}
	p.Server, p.failure, p.ended = v, failure, true
	return nil
}

// newestAction gives the request of the newest action of the operation's kind, and how it failed; an error: that it is under way.
func (p *trial) newestAction() (request, failure string, err error) {
	path := "/compute/v2.1/servers/" + p.ID + "/os-instance-actions"
	var list struct {
		InstanceActions []struct {
			Action    string
			RequestID string `json:"request_id"`
		}
	}
	if err := getAny(p.Guest.Cluster, p.Ctx, path, &list); err != nil {
		return "", "", err
	}
	for _, a := range list.InstanceActions { // the newest comes first
		if a.Action == p.serverOp.record {
			request = a.RequestID
			break
		}
	}
	if request == "" {
		return "", "", nil
	}
	var one struct {
		InstanceAction struct {
			Message *string
			Events  []struct {
				Event  string
				Result *string
				Finish *string `json:"finish_time"`
			}
		}
	}
	if err := getAny(p.Guest.Cluster, p.Ctx, path+"/"+request, &one); err != nil {
		return "", "", err
	}
	for _, e := range one.InstanceAction.Events {
		switch {
		case e.Result == nil || e.Finish == nil:
			return request, "", fmt.Errorf("the event %s is not finished", e.Event)
		case *e.Result != "Success" && failure == "":
			failure = e.Event + ": " + *e.Result
		}
	}
	if len(one.InstanceAction.Events) == 0 {
		return request, "", errors.New("the action has no events")
	}
	if m := one.InstanceAction.Message; m != nil {
		failure = *m
	}
	return request, failure, nil
}

// heard gives the places that a trial was come by at, without fault.
func (sc *crashCluster) heard(s *harness.Cluster, p *trial) []crashpoint.Case {
	s.T.Helper()
	counts, wanted := map[crashpoint.Case]int{}, regexp.MustCompile(p.serverOp.points)
	for _, n := range s.Nodes {
		text, err := os.ReadFile(sc.trace(n.Name()))
		s.Must(err)
		ofNode := map[crashpoint.Case]int{}
		for line := range strings.Lines(string(text)) {
			words := strings.Fields(line)
			if len(words) < 2 || !slices.Contains(words[1:], p.scope()) || !wanted.MatchString(words[0]) {
				continue
			}
			c := crashpoint.Case{Operation: p.serverOp.name, Point: words[0], Side: crashpoint.Away}
			switch {
			case strings.HasPrefix(c.Point, crashpoint.BehindCommits), p.serverOp.drains:
				c.Side = crashpoint.Either
			case n.Name() == p.home:
				c.Side = crashpoint.Home
			}
			ofNode[c]++
		}
		crashpoint.Merge(counts, ofNode)
	}
	return crashpoint.Heard(counts)
}
