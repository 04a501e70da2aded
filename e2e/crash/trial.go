package crash

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/e2e/internal/audit"
	"github.com/kilonova/kilonova/e2e/internal/crashpoint"
)

// How long things may take.
const (
	settleTimeout = 3 * time.Minute // from the request until its operation is done or undone
	lookEvery     = 50 * time.Millisecond
	lateBy        = 2500 * time.Millisecond // a place may be come by so long after its operation has ended: what was left is cleared away
	quietFor      = 4 * time.Second         // without coming by a place, all that follows an operation is done: what failed is tried again sooner
	electTimeout  = 3 * time.Minute
)

// What is done here beside the leader's death.
const (
	kill    crashpoint.Fault = "kill"   // the daemon that comes by is killed
	failing crashpoint.Fault = "error"  // what was to be done there fails
	outage  crashpoint.Fault = "outage" // the hypervisor of the daemon that comes by cannot be reached for a while
)

// outageLasts is how long a hypervisor is away: as long as it takes to start libvirtd again.
const outageLasts = 2 * time.Second

// trial is one operation on one server with one injected fault.
type trial struct {
	runner    *runner
	operation *operation
	crashCase crashpoint.Case
	name      string
	host      string        // where the server is to be made; "": anywhere
	lateBy    time.Duration // how long it waits for its crash point after the operation

	id     string // of the server
	extra  string // ID of the volume that the operation is about
	marked bool   // something was written into it
	home   string // name of the server's host before
	before memory

	violations []string
	struck     bool   // the thing did go wrong
	undone     string // why the operation was rolled back; "": it was not
	took       time.Duration
}

// memory is what must not be lost.
type memory struct {
	on    time.Time // when the guest's present boot began
	boots int       // how often its disk was booted
}

func (p *trial) api() *apiClient { return p.runner.cluster.api }

func (p *trial) violation(format string, args ...any) {
	p.violations = append(p.violations, fmt.Sprintf(format, args...))
}

// prepare makes the server and all that the operation needs.
func (p *trial) prepare(ctx context.Context) error {
	if p.operation.makes {
		return nil
	}
	all := []step{{createServer, "ACTIVE"}}
	if p.operation.volume {
		all = append(all, step{bootVolume, ""})
	}
	if err := p.takeSteps(ctx, append(all, p.operation.before...)...); err != nil {
		return err
	}
	s, err := p.api().server(ctx, p.id)
	if err != nil {
		return err
	}
	p.home = s.Host
	p.before = p.remember(p.home)
	return p.mark()
}

// takeSteps takes one step after the other.
func (p *trial) takeSteps(ctx context.Context, all ...step) error {
	for _, s := range all {
		if err := s.ask(ctx, p); err != nil {
			return err
		}
		if s.wait == "" {
			continue
		}
		if _, err := p.await(ctx, []string{s.wait}, nil); err != nil {
			return err
		}
	}
	return nil
}

// remember looks what the guest's memory and disk hold on its host.
func (p *trial) remember(host string) memory {
	p.runner.cluster.catchUp(p.runner.cluster.peers...)
	h := p.runner.cluster.runHistory.On(p.id)[host]
	m := memory{on: h.Last().On}
	if f := h.Root(); f != nil {
		m.boots = f.Notes.Boots
	}
	return m
}

// await waits until nothing is under way with the server and also says nothing against it. A server that is gone has the status "".
func (p *trial) await(ctx context.Context, statuses []string, also func(*audit.Server) error) (*audit.Server, error) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	var last error
	for {
		s, err := p.api().server(ctx, p.id)
		if ctx.Err() != nil {
			return s, fmt.Errorf("wait until it is one of %q: %w", statuses, last)
		}
		if client.IsMissing(err) {
			s, err = &audit.Server{ID: p.id}, nil
		}
		if err == nil && s.Settled() && (statuses == nil || slices.Contains(statuses, s.Status)) {
			if also == nil {
				return s, nil
			}
			if err = also(s); err == nil {
				return s, nil
			}
		}
		task := ""
		if s.Task != nil {
			task = *s.Task
		}
		last = errors.Join(fmt.Errorf("it is %q with the task %q", s.Status, task), err)
		pause(ctx, lookEvery)
	}
}

// perform does the operation while something goes wrong, and judges what came of it.
func (p *trial) perform(ctx context.Context) {
	start := time.Now()
	over, err := p.arm(ctx)
	if err == nil {
		err = p.operation.do.ask(ctx, p)
	}
	if err != nil {
		p.violation("it was answered with %v", err)
		over()
		return
	}
	s, err := p.end(ctx)
	if err == nil && !p.wasStruck() {
		until := time.Now().Add(p.lateBy)
		for !p.wasStruck() && time.Now().Before(until) && pause(ctx, lookEvery) {
		}
		if p.wasStruck() {
			s, err = p.end(ctx)
		}
	}
	p.struck = p.wasStruck()
	over()
	p.took = time.Since(start)
	if err != nil {
		p.violation("it does not come to an end: %v", err)
		return
	}
	p.judge(ctx, s)
}

// end waits until the operation is done or undone, and the server's actions say so.
func (p *trial) end(ctx context.Context) (*audit.Server, error) {
	return p.await(ctx, append(slices.Clone(p.operation.done), p.operation.undone...), func(s *audit.Server) error {
		_, err := p.told(ctx)
		if err == nil && p.operation.also != nil {
			err = p.operation.also(ctx, p)
		}
		return err
	})
}

// told gives what the actions of the server say of the operation; an error: that it is not over.
func (p *trial) told(ctx context.Context) (failure string, err error) {
	type action struct {
		Action    string
		RequestID string `json:"request_id"`
		Start     string `json:"start_time"`
		Message   *string
		Events    []struct {
			Event  string
			Result *string
			Finish *string `json:"finish_time"`
		}
	}
	path := "/compute/v2.1/servers/" + p.id + "/os-instance-actions"
	var list struct{ InstanceActions []action }
	if err := p.api().get(ctx, path, &list); err != nil {
		return "", err
	}
	i := slices.IndexFunc(list.InstanceActions, func(a action) bool { return a.Action == p.operation.action })
	if i < 0 {
		return "", fmt.Errorf("its actions do not name %q: %+v", p.operation.action, list.InstanceActions)
	}
	var one struct{ InstanceAction action }
	if err := p.api().get(ctx, path+"/"+list.InstanceActions[i].RequestID, &one); err != nil {
		return "", err
	}
	a := one.InstanceAction
	for _, e := range a.Events {
		if e.Result == nil || e.Finish == nil {
			return "", fmt.Errorf("the event %s of the action %s is not finished", e.Event, a.Action)
		}
		if *e.Result != "Success" && failure == "" {
			failure = e.Event + ": " + *e.Result
		}
	}
	if len(a.Events) == 0 {
		return "", fmt.Errorf("the action %s has no events", a.Action)
	}
	if a.Message != nil {
		failure = *a.Message
	}
	return failure, nil
}

// judge looks whether the answer was honest, and whether anything was lost.
func (p *trial) judge(ctx context.Context, s *audit.Server) {
	failure, err := p.told(ctx)
	if err != nil {
		p.violation("%v", err)
		return
	}
	p.undone = failure
	undone := failure != ""
	switch {
	case undone && !slices.Contains(p.operation.undone, s.Status):
		p.violation("its actions say that it failed (%s), and it is %s", failure, s.Status)
	case !undone && !slices.Contains(p.operation.done, s.Status):
		p.violation("its actions say that it succeeded, and it is %s: %s", s.Status, s.Fault.Message)
	case undone && p.crashCase.Fault == crashpoint.None:
		p.violation("nothing went wrong, and it failed: %s", failure)
	}
	if s.Status == "" || s.Status == audit.Offloaded || p.operation.makes || s.Status == "ERROR" {
		return
	}
	now := p.remember(s.Host)
	if p.operation.memory && !now.on.Equal(p.before.on) {
		p.violation("its guest was booted at %s, and before at %s", now.on.Format(time.RFC3339Nano), p.before.on.Format(time.RFC3339Nano))
	}
	if booted := p.runner.cluster.runHistory.Booted(p.id); !p.operation.anew && !undone && !s.OfVolume() && s.Status != "RESCUE" && now.boots != booted {
		p.violation("its disk was booted %d times and counts %d", booted, now.boots)
	}
}

// arm puts the fault in its place. Call over when the trial is.
func (p *trial) arm(ctx context.Context) (over func(), err error) {
	over = func() {}
	if p.crashCase.Fault == crashpoint.None {
		return over, nil
	}
	t := p.runner.place(p)
	action := string(p.crashCase.Fault)
	switch p.crashCase.Fault {
	case crashpoint.Leader:
		t.file = filepath.Join(p.runner.cluster.dir, p.name+".here")
		action = "wait:" + t.file
	case outage:
		action += ":" + outageLasts.String()
	}
	for _, at := range t.peers {
		if err := at.arm(fmt.Sprintf("%d*%s", p.crashCase.Hit, action), t.place); err != nil {
			return over, err
		}
	}
	watching, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		t.watch(watching, p)
	}()
	return func() {
		stop()
		<-done
		t.clear()
		_ = os.Remove(t.file) // A daemon may have reached the point at the last moment.
	}, nil
}

// usurp kills the leader and waits for another one.
func (t *testCluster) usurp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, electTimeout)
	defer cancel()
	var old *peer
	err := t.poll(ctx, func() (err error) { // one may just have been killed for another trial's sake
		old, err = t.leader(ctx)
		return err
	})
	if err != nil {
		return err
	}
	old.kill()
	return t.poll(ctx, func() error {
		_, err := t.leader(ctx)
		return err
	})
}

// scopes are what places are come by for that are come by for the trial: its server's name and ID, and its volume.
func (p *trial) scopes() []string {
	return slices.DeleteFunc([]string{p.name, p.id, p.extra, p.operation.scope}, func(s string) bool { return s == "" })
}

// absent tells whether a file is not there.
func absent(file string) bool {
	_, err := os.Lstat(file)
	return errors.Is(err, os.ErrNotExist)
}
