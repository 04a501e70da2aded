package disks

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

const (
	// foregroundWait is how long a script waits for a command before it continues beside it.
	foregroundWait = 20 * time.Second

	// scanEvery limits how often all devices are read. They are also read before each fault that destroys data.
	scanEvery = 10 * time.Second
)

// An action is a kind of step: an operation of a user, a fault, or the repair of a fault.
type action struct {
	// line is the step as scripts have it. The generator fills each {placeholder}; see choice.values.
	line string

	// The generator takes the action only for a server in one of states, and only if when agrees. A weight
	// above 1 makes it more likely. No seed turns such an operation off, because it leads out of a state.
	states []cluster.VMState
	when   func(*choice) bool
	weight int

	// after lists the starts of the names of the actions that make this one possible. The generator may take
	// them first, as a rare operation would otherwise meet few others. One that ends with & is still running
	// when this action is taken.
	after []string

	// causes lists the kinds of command that an operation proposes.
	causes string

	// deletes and replaces return the disks whose content the user gives up.
	deletes, replaces func(*step) []*disk

	// saves returns the disks of which the operation makes the copy {new}, or that a revert brings back.
	saves func(*step) []*disk

	// copies returns the disks from which the operation makes the server or the volume {new}.
	copies func(*step) []*disk

	// do takes the step, unless the command line does. It reports whether anything happened.
	do func(*step) bool
}

var placeholder = regexp.MustCompile(`\{\w+\}`)

// name is the line without its program and the flags that only wait or confirm.
func (a *action) name() string {
	return nameless.Replace(a.line)
}

var nameless = strings.NewReplacer("kilonova ", "", " --wait", "", " --no-wait", "", " --yes", "", " --allow-no-ha --limit 200", "")

func (a *action) isFault() bool  { return strings.HasPrefix(a.line, "fault ") }
func (a *action) isRepair() bool { return strings.HasPrefix(a.line, "repair ") }
func (a *action) isStatus() bool { return strings.HasPrefix(a.line, "status ") }

var allActions = sync.OnceValue(func() []*action {
	return slices.Concat(operations(), faults(), statusSteps(), zoneSteps(), cutSteps())
})

// actionNamed returns the first action whose name starts so, or nil.
func actionNamed(prefix string) *action {
	if i := slices.IndexFunc(allActions(), func(a *action) bool { return strings.HasPrefix(a.name(), prefix) }); i >= 0 {
		return allActions()[i]
	}
	return nil
}

var patterns = sync.OnceValue(func() (all []*regexp.Regexp) {
	for _, a := range allActions() {
		all = append(all, regexp.MustCompile("^"+placeholder.ReplaceAllStringFunc(a.line, func(p string) string {
			if p == "{options}" {
				return `(?P<options>.*)`
			}
			return `(?P<` + strings.Trim(p, "{}") + `>\S+)`
		})+"(?: --wait)?$"))
	}
	return all
})

// A step is an action with its arguments.
type step struct {
	*action
	w    *world
	view *cluster.View // from before it
	text string
	args map[string]string

	replacing diskSet // those that it has given up, and that have no new promise yet
	expected  map[*disk]expectation

	output     string // of its command
	unrecorded bool   // the operator takes it after the script, so it counts for no pair
}

func parseStep(text string) (*step, error) {
	for i, pattern := range patterns() {
		if values := pattern.FindStringSubmatch(text); values != nil {
			s := &step{action: allActions()[i], text: text, args: map[string]string{}}
			for i, name := range pattern.SubexpNames()[1:] {
				s.args[name] = values[i+1]
			}
			return s, nil
		}
	}
	return nil, fmt.Errorf("no action matches the step %q", text)
}

func (s *step) server() *cluster.Instance { return serverNamed(s.view, s.args["server"]) }

func (s *step) volume() *cluster.Volume {
	return volumeNamed(s.view, s.args["volume"]+s.args["attached"]+s.args["detached"])
}

func (s *step) host() *host { return s.w.hostNamed(s.args["host"]) }

// take runs one line of a script, and then checks the devices. A command that ends with & runs in the
// background, and one that ends with ! must succeed.
func (w *world) take(line string) {
	w.mu.Lock()
	w.script = append(w.script, line)
	fmt.Fprintln(w.resultFile, line) // The steps are known even if the worker crashes.
	w.mu.Unlock()
	defer w.afterStep()
	if text, ok := strings.CutPrefix(line, "sleep "); ok {
		d, err := time.ParseDuration(text)
		w.must(err)
		time.Sleep(d)
		return
	}
	text, background := strings.CutSuffix(line, " &")
	text, required := strings.CutSuffix(text, " !")
	s, err := parseStep(text)
	w.must(err)
	s.w, s.view = w, w.view()
	if s.isFault() || s.isRepair() || s.isStatus() || required {
		if ok := s.run(); !ok && required {
			w.report(&violation{checkRefused, text + "\n" + s.output})
		} else if ok && (s.isFault() || s.isRepair()) {
			w.lastFault = time.Now()
		}
		return
	}
	done := make(chan struct{})
	go func() { defer close(done); s.run() }()
	if !background {
		select {
		case <-done:
		case <-time.After(foregroundWait):
		}
	}
}

func (w *world) afterStep() {
	for _, h := range w.hosts {
		switch {
		case h.gone:
		case !w.view().WasRemoved(h.id):
			h.pool.takeCheckpoint()
		case h.forced:
			h.abandon()
		default: // It has left in good order, so nothing that only it had is excused.
			h.cutPower()
			h.gone = true
		}
	}
	w.noteDisputes()
	w.checkBackups(false)
	w.countCollected()
	if time.Since(w.scanned) >= scanEvery {
		w.scanned = time.Now()
		w.must(w.checkMemory())
		w.checkDevices()
	}
}

// run takes the step, and tells the model what the user has given up, saved or copied.
func (s *step) run() (ok bool) {
	w, m := s.w, s.w.model
	w.trace("%s", s.text)
	deleted, replaced, promised := s.disks(s.deletes), s.disks(s.replaces), map[*disk]promise{}
	for _, d := range s.disks(s.saves) {
		promised[d] = m.promised(d)
	}
	s.promiseCopy()
	s.expected = s.expectations(replaced)
	m.giveUp(slices.Concat(deleted, replaced), 1)
	s.replacing.disks = replaced
	go s.followOverlays()
	subjects, kinds := s.subjects(), strings.Fields(s.causes)
	before := w.client.countUnrefused(kinds)
	compareProtection := s.watchProtection()
	if s.do != nil {
		ok = s.do(s)
	} else {
		ok = s.command()
	}
	compareProtection(ok)
	tookEffect := ok || w.client.countUnrefused(kinds) > before
	if !tookEffect || ok && len(deleted) > 0 && s.isInBin() {
		m.giveUp(slices.Concat(deleted, s.replacing.take(replaced)), -1)
	} else if len(replaced) > 0 {
		go s.finishReplacing(ok)
	} else if len(promised) > 0 {
		s.remember(promised, ok)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !s.unrecorded {
		if ok && s.args["detached"] != "" && s.args["server"] != "" {
			w.history.attach(s.args["detached"], s.args["server"])
		}
		w.history.add(s.action, tookEffect, append(subjects, s.args["new"]))
	}
	return ok
}

// command runs the step's text on the command line.
func (s *step) command() bool {
	var err error
	if s.output, err = s.w.client.run(strings.TrimPrefix(s.text, "kilonova ")); err != nil {
		s.w.trace("FAILED %s: %v", s.text, err)
	} else {
		s.w.trace("done: %s", s.text)
	}
	return err == nil
}

func (s *step) isInBin() bool {
	in := serverNamed(s.w.view(), s.args["server"])
	return in != nil && in.Mode.Reclaim != 0
}

// subjects returns the names of the servers that the step concerns.
func (s *step) subjects() (names []string) {
	v, h := s.volume(), s.host()
	for _, in := range servers(s.view) {
		concerned := in.Spec.Name == s.args["server"] || len(s.args) == 0 || len(s.args) == 1 && s.args["pool"] != ""
		for _, d := range s.w.model.disksOf(s.view, in) {
			_, saved := s.w.savedAs(s.source()).flushed[d]
			concerned = concerned || saved || v != nil && slices.Contains(d.ids, string(v.ID))
		}
		if concerned || h != nil && slices.Contains(nodesOf(in), h.id) {
			names = append(names, in.Spec.Name)
		}
	}
	for _, d := range slices.Concat(volumeDisk(s), savedDisks(s)) {
		names = append(names, d.name)
	}
	return names
}

// nodesOf returns the nodes that have a server's disks.
func nodesOf(in *cluster.Instance) []cluster.NodeID {
	all := []cluster.NodeID{in.Node}
	for _, r := range []*cluster.Replica{in.Replica, in.Third} {
		if r != nil {
			all = append(all, r.Node)
		}
	}
	return all
}
