package importer

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/terminal"
)

// The reasons of the locks that a move leaves at the source. The second tells a later run to start the server here.
const (
	lockMoved        = "Moved to Kilonova"
	lockMovedRunning = "Moved to Kilonova while it ran"
	lockBefore       = "; it was locked before: " // The reason of that lock follows.
)

// sourceLock is what the lock of a server at the source says.
type sourceLock struct {
	ran    bool
	own    bool   // The server had a lock before the move.
	reason string // of that lock
}

func (d *sourceDetails) lock() sourceLock {
	if !d.Locked || !strings.HasPrefix(d.LockReason, lockMoved) {
		return sourceLock{own: d.Locked, reason: d.LockReason}
	}
	move, reason, own := strings.Cut(d.LockReason, lockBefore)
	return sourceLock{ran: move == lockMovedRunning, own: own, reason: reason}
}

// moveReason returns the reason of the lock that takes this one's place, within Nova's limit.
func (l sourceLock) moveReason(runs bool) string {
	reason := lockMoved
	if runs || l.ran {
		reason = lockMovedRunning
	}
	if l.own {
		reason += lockBefore + l.reason
	}
	return fmt.Sprintf("%.255s", reason)
}

// MoveOptions say how a project is moved.
type MoveOptions struct {
	// FindProject finds the project at the source.
	FindProject func(ctx context.Context, source *client.Cloud) (Project, error)

	As              string // its name here
	VolumeType      string
	ExternalNetwork string
	NetworkMap      map[string]string // by the name or the ID at the source
	Skip            []string          // the IDs of what is left behind

	Shutdown     bool // turn off at the source what is on, and turn it on here
	Start        bool // also turn on what was off
	ShutdownWait time.Duration
}

// Project is a project of the source.
type Project struct{ ID, Name, Description string }

// Move is the plan for a project of another OpenStack cloud.
type Move struct {
	*client.Cloud
	options MoveOptions
	source  *sourceCloud
	project Project
	last    *sourceProject  // the latest reading
	wasOn   map[string]bool // the servers and routers that this run has turned off at the source
	state   clusterapi.ProjectImport

	movedBefore  bool // An earlier run has completed the move.
	fromKilonova bool // whose default machine type is not Nova's
}

// PlanMove reads a project, and asks the cluster what would become of it. It changes nothing. The
// caller closes the move.
func PlanMove(ctx context.Context, c *client.Cloud, s Source, o MoveOptions) (*Move, error) {
	source, err := s.connectOpenStack(ctx)
	if err != nil {
		return nil, err
	}
	m := &Move{Cloud: c, options: o, source: source, wasOn: map[string]bool{}}
	if err := m.plan(ctx); err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// Close closes the source.
func (m *Move) Close() { m.source.Close() }

func (m *Move) plan(ctx context.Context) (err error) {
	if !m.IsAdmin() || !m.source.IsAdmin() {
		return errors.New("moving a project needs the role admin in both clouds")
	}
	if m.project, err = m.options.FindProject(ctx, m.source.Cloud); err != nil {
		return client.Doing("cloud "+m.source.name, err)
	}
	if m.fromKilonova, err = isKilonova(ctx, m.source.Network()); err != nil {
		return err
	}
	if m.last, err = m.read(ctx); err != nil {
		return err
	}
	err = m.step(ctx, "plan", m.last)
	m.movedBefore = m.IsComplete()
	return err
}

// isKilonova recognizes Kilonova by its provider of routers. Every Neutron serves that path or refuses
// it, while a proxy may answer anything to a path of Kilonova's own API.
func isKilonova(ctx context.Context, network client.Service) (bool, error) {
	type provider struct{ Name string }
	all, err := readList[provider](ctx, network, "service-providers", "service_providers", nil)
	if client.IsHidden(err) {
		return false, nil
	}
	return slices.Contains(all, provider{"kilonova"}), err
}

func (m *Move) step(ctx context.Context, step string, p *sourceProject) error {
	l, err := m.Cluster()
	if err != nil {
		return err
	}
	o := m.options
	request := clusterapi.NewProjectImport{Step: step, As: o.As, VolumeType: o.VolumeType, ExternalNetwork: o.ExternalNetwork, Networks: o.NetworkMap}
	if request.Source, err = json.Marshal(p.SourceProject); err != nil {
		return err
	}
	state, err := client.CallWith(ctx, l, clusterapi.ImportProject, request)
	if err != nil {
		return client.Doing(step+" the project", err)
	}
	m.state = state
	for _, texts := range [][]string{m.state.Notes, m.state.Refusals} {
		for i, text := range texts { // The cluster words these for a standby.
			texts[i] = strings.NewReplacer("with networks (--network)", "with --network-map", "with --network.", "with --network-map.").Replace(text)
		}
	}
	return nil
}

// Run copies the images while the source still runs, and everything else once it is silent. If the
// move is complete already, it only adds the key pairs that could not be created then.
func (m *Move) Run(ctx context.Context) error {
	if m.IsComplete() {
		return m.step(ctx, "complete", m.last)
	}
	if refusals := m.Summary().Refusals; len(refusals) > 0 {
		return errors.New(strings.Join(refusals, " "))
	} else if err := m.NeedsShutdown(); err != nil {
		return err
	}
	if err := m.step(ctx, "prepare", m.last); err != nil {
		return err
	}
	if err := m.copyImages(ctx, m.last); err != nil {
		return err
	}
	if err := m.silence(ctx, m.last); err != nil {
		return err
	}
	p, err := m.readSilent(ctx)
	if err != nil {
		return err
	}
	m.last = p
	for _, step := range []func(context.Context, *sourceProject) error{m.dropStaleCopies, m.copyImages, m.copyVolumes, m.checkUnchanged, m.startHere, m.checkOneSided} {
		if err := step(ctx, p); err != nil {
			return err
		}
	}
	return m.step(ctx, "complete", p)
}

// silence locks the source's servers, so that no member starts them again, and turns off what is on.
// It also replaces a member's own lock, which that member could lift.
func (m *Move) silence(ctx context.Context, p *sourceProject) error {
	act := func(id string, body attributes) error {
		return m.source.Compute().Call(ctx, http.MethodPost, "servers/"+id+"/action", body, "", nil)
	}
	for _, s := range p.Servers {
		id := string(s.ID)
		m.wasOn[id] = p.live[id] != ""
		if err := act(id, attributes{"lock": attributes{"locked_reason": p.locks[id].moveReason(m.wasOn[id])}}); err != nil {
			return client.Doing("lock the source's server "+s.Spec.Name, err)
		}
		if p.live[id] == "" {
			continue
		}
		m.Note("Stopping %s at the source.", s.Spec.Name)
		if err := client.Doing("stop the source's server "+s.Spec.Name, act(id, attributes{"os-stop": nil})); err != nil && !client.HasStatus(err, http.StatusConflict) {
			return err // A conflict means that it is stopping already, which the wait checks.
		}
	}
	var err error
	for _, s := range p.Servers {
		if err == nil && p.live[string(s.ID)] != "" {
			_, err = m.source.Settle(ctx, servers.Server{ID: string(s.ID), Name: s.Spec.Name}, "SHUTOFF", m.options.ShutdownWait)
		}
	}
	for _, r := range p.Project.Routers {
		if id := string(r.Router.ID); err == nil && p.live[id] != "" {
			m.wasOn[id] = true
			body := attributes{"router": attributes{"admin_state_up": false}}
			err = client.Doing("disable the source's "+p.live[id], m.source.Network().Call(ctx, http.MethodPut, "routers/"+id, body, "", nil))
		}
	}
	return err
}

func (m *Move) readSilent(ctx context.Context) (*sourceProject, error) {
	p, err := m.read(ctx)
	if err != nil {
		return nil, err
	}
	if len(p.refusals) > 0 {
		return nil, errors.New(strings.Join(p.refusals, " "))
	} else if len(p.live) > 0 {
		return nil, fmt.Errorf("these are on at the source: %s", p.liveNames())
	}
	return p, m.checkOff(ctx, p)
}

// checkOff fails if something is on at the source, or a member could start a server there. A whole reading takes
// long, and this needs only two lists.
func (m *Move) checkOff(ctx context.Context, p *sourceProject) error {
	// Nova shows who holds a lock only through this filter.
	query := url.Values{"all_tenants": {"1"}, "project_id": {m.project.ID}, "locked_by": {"admin"}}
	locked, err := readList[struct {
		ID, Status string
		Locked     bool
		Task       string `json:"OS-EXT-STS:task_state"`
	}](ctx, m.source.Compute(), "servers/detail", "servers", query)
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

// dropStaleCopies deletes the copies that are unfinished or whose source may have changed, and has what is missing created.
// Once a server may have run here, a copy may have the newer data.
func (m *Move) dropStaleCopies(ctx context.Context, p *sourceProject) error {
	for _, saved := range p.Volumes {
		var v volumes.Volume
		id := string(saved.ID)
		have, begun := m.state.Copies[id]
		if err := client.Doing("read volume "+id, m.Volume().Get(ctx, "volumes/"+id, "volume", &v)); client.IsMissing(err) {
			continue
		} else if err != nil {
			return err
		}
		if v.TenantID != m.project.ID { // The next step refuses it.
			continue
		}
		if (!begun || have.Done && have.Source == p.disks[id].version()) && int64(v.Size) == saved.SizeGiB && v.Status != "error" {
			continue
		} else if m.state.Status != "prepared" && have.Done || len(v.Attachments) > 0 {
			return fmt.Errorf("volume %s may have changed in both clouds: delete it here to copy it again, or keep it with --skip for it and its server", id)
		}
		m.Note("Replacing volume %s, because it is unfinished or its source has changed.", cmp.Or(v.Name, id))
		if err := (&Batch{Cloud: m.Cloud}).deleteImportVolume(ctx, v); err != nil {
			return err
		}
	}
	return m.step(ctx, "prepare", p)
}

func (m *Move) startHere(ctx context.Context, p *sourceProject) error {
	err := m.step(ctx, "start", p)
	if err != nil {
		return err
	}
	for _, s := range p.Servers {
		_, failed := m.Settle(ctx, servers.Server{ID: string(s.ID), Name: s.Spec.Name}, "", importWait)
		err = errors.Join(err, failed)
	}
	return err
}
