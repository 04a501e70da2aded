package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/internal/terminal"
)

// This file turns a project off at its source, and keeps it off.

// The reason of the lock that a move leaves on each server at the source consists of these parts.
const (
	lockMoved   = "Moved to Kilonova"
	lockOwner   = " cluster "                // The owner follows. The locks of release 0.7.0 name none.
	lockRunning = " while it ran"            // A later run starts the server here.
	lockBefore  = "; it was locked before: " // The reason of that lock follows.
)

// novaShutdownTimeout is the default of Nova's shutdown_timeout, after which it cuts a guest's power.
var novaShutdownTimeout = time.Minute

// sourceLock is what the lock of a server at the source says.
type sourceLock struct {
	moved  bool
	owner  string // see Move.owner
	ran    bool
	own    bool   // The server had a lock before the move.
	reason string // of that lock
}

func (d *sourceDetails) lock() sourceLock {
	rest, moved := strings.CutPrefix(d.LockReason, lockMoved)
	if !d.Locked || !moved {
		return sourceLock{own: d.Locked, reason: d.LockReason}
	}
	l := sourceLock{moved: true}
	rest, l.reason, l.own = strings.Cut(rest, lockBefore)
	rest, l.ran = strings.CutSuffix(rest, lockRunning)
	l.owner = strings.TrimPrefix(rest, lockOwner)
	return l
}

// replacement returns the reason of the lock that takes this one's place, within Nova's limit.
func (l sourceLock) replacement(owner string, runs bool) string {
	reason := lockMoved + lockOwner + owner
	if runs || l.ran {
		reason += lockRunning
	}
	if l.own {
		reason += lockBefore + l.reason
	}
	return fmt.Sprintf("%.255s", reason)
}

// owner names this move in the locks: the cluster, and the project here if it has another ID.
func (m *Move) owner() string {
	if id := m.idHere(m.project.ID); id != m.project.ID {
		return m.clusterID + " as project " + id
	}
	return m.clusterID
}

// refusals returns why a reading of the project cannot move.
func (m *Move) refusals(p *sourceProject) []string {
	all := slices.Clone(p.refusals)
	for _, s := range p.Servers {
		l := p.locks[string(s.ID)]
		if !l.moved || l.owner == m.owner() || l.owner == "" && m.begunBefore || m.isRehearsal() {
			continue
		}
		where := "another Kilonova cluster"
		if l.owner != "" {
			where = "the Kilonova cluster " + l.owner
		}
		all = append(all, fmt.Sprintf("The server %s was moved to %s, and could run twice. If it no longer runs there, unlock it at the source.", s.Spec.Name, where))
	}
	return all
}

// readAgain reads the project, and fails if that reading cannot move.
func (m *Move) readAgain(ctx context.Context) (*sourceProject, error) {
	p, err := m.read(ctx)
	if err != nil {
		return nil, err
	}
	if refusals := m.refusals(p); len(refusals) > 0 {
		return nil, errors.New(strings.Join(refusals, " "))
	}
	return p, nil
}

// silence locks the source's servers, so that no member starts them again, and turns off what is on.
// It also replaces a member's own lock, which that member could lift.
func (m *Move) silence(ctx context.Context, p *sourceProject) error {
	act := func(id string, body attributes) error {
		return m.source.Compute().Call(ctx, http.MethodPost, "servers/"+id+"/action", body, "", nil)
	}
	stopping := map[string]time.Time{}
	for _, s := range p.Servers {
		id := string(s.ID)
		m.wasOn[id] = p.live[id] != ""
		if err := act(id, attributes{"lock": attributes{"locked_reason": p.locks[id].replacement(m.owner(), m.wasOn[id])}}); err != nil {
			return client.Doing("lock the source's server "+s.Spec.Name, err)
		}
		if p.live[id] == "" {
			continue
		}
		m.Note("Stopping %s at the source.", s.Spec.Name)
		stopping[id] = time.Now()
		if err := act(id, attributes{"os-stop": nil}); err != nil && !client.HasStatus(err, http.StatusConflict) {
			return client.Doing("stop the source's server "+s.Spec.Name, err) // A conflict means that it is stopping already.
		}
	}
	if err := m.awaitStops(ctx, stopping); err != nil {
		return err
	}
	for _, r := range p.Project.Routers {
		if id := string(r.Router.ID); p.live[id] != "" {
			m.wasOn[id] = true
			body := attributes{"router": attributes{"admin_state_up": false}}
			if err := m.source.Network().Call(ctx, http.MethodPut, "routers/"+id, body, "", nil); err != nil {
				return client.Doing("disable the source's "+p.live[id], err)
			}
		}
	}
	return nil
}

// listedServer is a server's power state in a list.
type listedServer struct {
	ID, Name, Status string
	Locked           bool
	Task             string `json:"OS-EXT-STS:task_state"`
}

func (m *Move) listServers(ctx context.Context, query url.Values) ([]listedServer, error) {
	query.Set("all_tenants", "1")
	query.Set("project_id", m.project.ID)
	return readList[listedServer](ctx, m.source.Compute(), "servers/detail", "servers", query)
}

// awaitStops waits for servers that were asked to stop at the given times. Nova reports a guest whose
// power it has cut like one that has shut down, so only the time tells them apart.
func (m *Move) awaitStops(ctx context.Context, since map[string]time.Time) error {
	if len(since) == 0 {
		return nil
	}
	w := client.Wait{For: "the shutdown at the source", Limit: m.options.ShutdownWait}
	return w.Until(ctx, func(ctx context.Context) (string, bool, error) {
		all, err := m.listServers(ctx, url.Values{})
		var waiting []string
		for _, s := range all {
			asked, stops := since[s.ID]
			switch {
			case !stops:
			case s.Task != "":
				waiting = append(waiting, s.Name)
			case s.Status != "SHUTOFF":
				return "", false, fmt.Errorf("the source's server %s is %s instead of SHUTOFF", terminal.OneLine(s.Name), s.Status)
			default:
				delete(since, s.ID)
				if took := time.Since(asked); took >= novaShutdownTimeout && !m.fromKilonova {
					m.Note("Warning: %s took %s to stop, so Nova may have cut its power. Check its data here.", s.Name, took.Round(time.Second))
				}
			}
		}
		return "waiting for " + terminal.OneLine(strings.Join(waiting, ", ")), len(waiting) == 0, err
	})
}

func (m *Move) readSilent(ctx context.Context) (*sourceProject, error) {
	p, err := m.readAgain(ctx)
	if err != nil {
		return nil, err
	}
	if len(p.live) > 0 {
		return nil, fmt.Errorf("these are on at the source: %s", p.liveNames())
	}
	return p, m.checkOff(ctx, p)
}

// checkOff fails if something is on at the source, or a member could start a server there. A whole reading takes
// long, and this needs only two lists.
func (m *Move) checkOff(ctx context.Context, p *sourceProject) error {
	locked, err := m.listServers(ctx, url.Values{"locked_by": {"admin"}}) // Nova shows who holds a lock only through this filter.
	if err != nil {
		return err
	}
	off := map[string]bool{}
	for _, s := range locked {
		off[s.ID] = s.Locked && s.Status == "SHUTOFF" && !isStarting(s.Task)
	}
	for _, s := range p.Servers {
		if !off[string(s.ID)] {
			return fmt.Errorf("the source's server %s is on, or has no administrator's lock", terminal.OneLine(s.Spec.Name))
		}
	}
	routers, err := readList[neutronRouter](ctx, m.source.Network(), "routers", "routers", url.Values{"project_id": {m.project.ID}})
	for _, r := range routers {
		if r.Project == m.project.ID && r.Enabled && r.Gateway.Network != "" && !slices.Contains(m.options.Skip, r.ID) {
			return fmt.Errorf("the source's router %s is enabled", terminal.OneLine(r.label()))
		}
	}
	return client.UnlessMissing(err)
}

func isStarting(task string) bool { return task == "powering-on" || strings.HasPrefix(task, "reboot") }

func (m *Move) checkOneSided(ctx context.Context, p *sourceProject) error {
	return client.Doing("the project has started here, so it must be off at the source", m.checkOff(ctx, p))
}

func (m *Move) checkUnchanged(ctx context.Context, p *sourceProject) error {
	now, err := m.readSilent(ctx)
	if err == nil && (!reflect.DeepEqual(now.SourceProject, p.SourceProject) || !maps.EqualFunc(now.disks, p.disks, sameDisk)) {
		err = errors.New("the project has changed at the source during the copy")
	}
	return err
}

// Outdated returns an error if the source has run or changed since an earlier run completed the move.
func (m *Move) Outdated() error {
	if m.isRehearsal() {
		return errors.New("a rehearsal with this name is complete: give --rehearse another name")
	}
	changed := slices.Collect(maps.Values(m.last.live))
	for _, saved := range m.last.Volumes {
		id := string(saved.ID)
		if have := m.copyOf(id); have.Done && have.Source != m.last.disks[id].version() {
			changed = append(changed, "volume "+cmp.Or(saved.Name, id))
		}
	}
	if len(changed) == 0 {
		return nil
	}
	slices.Sort(changed)
	return fmt.Errorf("the project has moved before, but these have run or changed at the source since: %s; nothing is copied again. "+
		"To copy it again, stop it here, unlock its servers at the source, and give --new-ids with another name in --as", terminal.OneLine(strings.Join(changed, ", ")))
}
