package disks

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/virt"
)

// This file destroys a host at one step of an operation, and checks that the server returns. A step
// is a committed command that has changed the server's record, a volume or a move of disks.

// holdFor is how long no command is proposed after the chosen step. The guest writes and flushes a
// record meanwhile, so a replica that is wrongly called current lacks one.
const holdFor = 2 * writeEvery

// cutSteps are taken only by scripts. Their {options} are another step: the operation.
func cutSteps() []*action {
	return []*action{
		{line: "status and cut the {role} host of {server} at step {number} of {options}", do: cutAtStep},
		{line: "status and measure {server} during {options}", do: measureLapse},
		{line: "status and enlarge the data of {server}", do: enlargeData},
		{line: "status and restart the daemons of {server}", do: restartDaemons},
		{line: "status and create {new} with the disk of the flavor large", do: func(s *step) bool {
			s.w.client.insist("flavor create medium --ram 512 --disk 2")
			s.w.client.insist("server create " + s.args["new"] + " --image os --flavor medium --network none --ha --wait")
			return true
		}},
	}
}

// operate runs one step inside another. It is set late, because the table of actions may not refer to itself.
var operate func(w *world, line string) (output string, ok bool)

func init() { operate = (*world).operateOK }

// A stepWatch counts the steps of an operation, and holds back all commands after a chosen one.
// Its methods do nothing if it is nil.
type stepWatch struct {
	w        *world
	holdAt   int           // 0: never
	held     chan struct{} // closed at that step
	released chan struct{}

	mu       sync.Mutex
	steps    int
	last     string // what the last step was
	revision string // of the records after it
}

// revisionOf returns a text that changes with each step.
func revisionOf(view *cluster.View) (text string) {
	for _, in := range servers(view) {
		text += fmt.Sprintln(in.ID, in.Revision)
	}
	for v := range view.Volumes() {
		text += fmt.Sprintln(v.ID, v.Revision)
	}
	for m := range view.DiskMoves() {
		text += fmt.Sprintln(m.ID, m.State)
	}
	return text
}

// proposed counts a step if the records have changed.
func (sw *stepWatch) proposed(op cluster.Op) {
	if sw == nil {
		return
	}
	revision := revisionOf(sw.w.view())
	sw.mu.Lock()
	changed := revision != sw.revision
	sw.revision = revision
	sw.mu.Unlock()
	if changed {
		sw.count(op.Kind().String())
	}
}

func (sw *stepWatch) count(what string) {
	if sw == nil {
		return
	}
	sw.mu.Lock()
	defer sw.mu.Unlock()
	sw.steps, sw.last = sw.steps+1, what
	sw.w.trace("step %d: %s", sw.steps, what)
	if sw.steps == sw.holdAt {
		close(sw.held)
	}
}

// awaitRelease blocks a daemon that is about to propose a command, from the chosen step until the cut.
func (sw *stepWatch) awaitRelease() {
	if sw != nil && isClosed(sw.held) {
		<-sw.released
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// beginOperation starts the step's operation. The channel is closed once it has succeeded and all has settled.
func (s *step) beginOperation(holdAt int) (*stepWatch, <-chan struct{}) {
	w, settled := s.w, make(chan struct{})
	sw := &stepWatch{w: w, holdAt: holdAt, held: make(chan struct{}), released: make(chan struct{}), revision: revisionOf(w.view())}
	w.watch.Store(sw)
	go func() {
		output, ok := operate(w, s.args["options"])
		if !ok && !isClosed(sw.held) {
			w.report(&violation{checkRefused, s.args["options"] + "\n" + output})
		}
		if w.awaitSettled(s.args["server"], sw.held) {
			close(settled)
		}
	}()
	return sw, settled
}

// awaitSettled waits until the records have not changed for a while, and a server has no task and is as
// protected as it can get without its user. It returns false as soon as stop is closed.
func (w *world) awaitSettled(server string, stop <-chan struct{}) bool {
	for deadline := time.Now().Add(2 * patience); !isClosed(stop); {
		before := revisionOf(w.view())
		time.Sleep(writeEvery)
		in := serverNamed(w.view(), server)
		p, err := w.protectionOf(in)
		isFinal := p.HA == "protected" || in.Status.VM == cluster.VMResized && !p.Pending && !p.Recovering
		if err == nil && isFinal && in.Status.Task == "" && revisionOf(w.view()) == before {
			return true
		}
		if time.Now().After(deadline) {
			w.report(&violation{checkProtection, fmt.Sprintf("%s is %s %s, and has %+v", server, in.Status.VM, in.Status.Task, p)})
		}
	}
	return false
}

// protectionOf returns what "server show" says of a server's protection.
func (w *world) protectionOf(in *cluster.Instance) (p clusterapi.Protection, err error) {
	err = w.client.get("/instances/"+string(in.ID)+"/protection", &p)
	return p, err
}

// hostsOf returns a server's host and that of its replica. The source of a move stands in for a missing replica.
func (w *world) hostsOf(server string) (primary, replica *host) {
	in := serverNamed(w.view(), server)
	if in.Replica == nil {
		return w.hostOf(in.Node), w.hostOf(in.Op.Move.From)
	}
	return w.hostOf(in.Node), w.hostOf(in.Replica.Node)
}

// cutAtStep destroys the primary's or the replica's host, at the latest when the operation has settled.
func cutAtStep(s *step) bool {
	w, server := s.w, s.args["server"]
	number, err := strconv.Atoi(s.args["number"])
	w.must(err)
	w.awaitSettled(server, nil)
	victim, replica := w.hostsOf(server)
	if s.args["role"] == "replica" {
		victim = replica
	}
	sw, settled := s.beginOperation(number)
	select {
	case <-sw.held:
		w.count(countHeldCuts, 1)
		time.Sleep(holdFor)
	case <-settled:
	}
	f, ok := w.readStatus()
	if !ok {
		w.report(&violation{checkRefused, "kilonova status"})
	}
	in := serverNamed(f.view, server)
	owed := w.whyOwed(f, in, victim)
	sw.mu.Lock()
	cut := fmt.Sprintf("%s was cut after %s, and %s", victim.name, sw.last, owed)
	sw.mu.Unlock()
	w.trace("%s", cut)
	kept := slices.DeleteFunc(w.claims(f, ofHost), func(c *claim) bool { return !c.hasAllData() || c.host != victim })
	w.watch.Store(nil)
	w.net.update(func() { w.net.silent[victim] = true })
	close(sw.released)
	victim.destroy()
	w.lastFault = time.Now()
	disks := w.model.disksOf(f.view, in)
	w.model.update(func() {
		for _, d := range w.model.all() {
			isKept := slices.ContainsFunc(kept, func(c *claim) bool { return c.disk == d })
			d.destroyed = d.destroyed && !isKept && (owed == notOwed || !slices.Contains(disks, d))
		}
	})
	if v := w.lost(); v != nil {
		w.report(&violation{v.Check, cut + ", but " + v.What + " is lost"})
	}
	if owed != notOwed {
		w.awaitWrites(server, cut, in.Wanted != cluster.WantOn)
		w.count(countSurvivedCuts, 1)
	}
	return true
}

const notOwed = "the status had warned of that"

// whyOwed says why a server must survive the loss of a host by itself, or returns notOwed.
func (w *world) whyOwed(f forecast, in *cluster.Instance, victim *host) string {
	shown, err := w.protectionOf(in)
	w.must(err)
	promises := func(row clusterapi.ServerStatus) bool {
		return row.ID == string(in.ID) && (row.Failover == "protected" || row.HostLoss.Outcome == "failover")
	}
	g, _ := victim.driver.Load().Look(in.ID)
	switch {
	case shown.HA == "protected" || slices.ContainsFunc(f.Servers, promises):
		return "the server was called protected"
	case in.Node != victim.id && g.Domain.Power != virt.PowerRunning && g.Domain.Power != virt.PowerPaused:
		return "it did not have the guest"
	}
	return notOwed
}

// awaitWrites waits until a guest flushes new records to each disk of a server that has no task, or has
// one that lasts. The model judges what the guest reads before that. Only a server that was paused or
// stopped gets a command, since nobody has asked for it to run.
func (w *world) awaitWrites(server, cut string, wasIdle bool) {
	for deadline := time.Now().Add(patience); ; {
		view := w.view()
		in, before := serverNamed(view, server), map[*disk]*record{}
		if vm := in.Status.VM; (vm == cluster.VMPaused || wasIdle && vm == cluster.VMStopped) && in.Status.Task == "" {
			_, _ = w.client.run(nextCommand[vm] + " " + server) // A failure shows below.
		}
		for _, d := range w.model.disksOf(view, in) {
			before[d] = w.model.promised(d).flushed
		}
		time.Sleep(2 * writeEvery)
		writes := !slices.ContainsFunc(w.model.disksOf(w.view(), in), func(d *disk) bool {
			now := w.model.promised(d).flushed
			return now == nil || now == before[d]
		})
		late := time.Now().After(deadline)
		if in = serverNamed(w.view(), server); writes && (in.Status.Task == "" || late) {
			return
		} else if late {
			w.report(&violation{checkNoReturn, fmt.Sprintf("%s, but %s is %s %s", cut, server, in.Status.VM, in.Status.Task)})
		}
	}
}

// restartDaemons stops and starts the daemons of a server's two hosts in turn, as the roll of an upgrade does.
// A restart may change no record, so each stop and each start counts as a step.
func restartDaemons(s *step) bool {
	w := s.w
	primary, replica := w.hostsOf(s.args["server"])
	sw := w.watch.Load()
	if sw == nil {
		return false
	}
	for _, h := range []*host{primary, replica} {
		h.stopDaemon()
		if h.stopDaemon = nil; h.off {
			break
		}
		sw.count("the stop of a daemon")
		time.Sleep(2 * time.Second)
		if h.off {
			break
		}
		h.start()
		sw.count("the start of a daemon")
		if !w.awaitSettled(s.args["server"], sw.held) {
			break
		}
	}
	return true
}
