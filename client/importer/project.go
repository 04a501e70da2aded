package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/virt/vmimport"
)

// MoveOptions say how a project is moved.
type MoveOptions struct {
	// FindProject finds the project at the source.
	FindProject func(ctx context.Context, source *client.Cloud) (Project, error)

	As              string // its name here
	VolumeType      string
	ExternalNetwork string
	NetworkMap      map[string]string // by the name or the ID at the source
	Skip            []string          // the IDs of what is left behind

	MachineType    string // of the servers whose own the source does not tell: pc or q35
	TransferFormat string // in which volumes are requested: raw or qcow2; by default the first that works

	AcceptOpenBalancers bool // A load balancer may admit more clients than at the source.

	NewIDs   bool   // The project gets IDs that follow from its name here.
	Rehearse string // the name of an isolated copy, which is made while the source runs on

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

	clusterID    string
	tried        map[string]scratchResult // by volume type
	pathRefusals []string

	forceWorks   bool // Cinder saves attached volumes.
	begunBefore  bool // An earlier run has prepared the project.
	movedBefore  bool // An earlier run has completed the move.
	fromKilonova bool // whose default machine type is not Nova's
}

// PlanMove reads a project, and asks the cluster what would become of it. It changes nothing but
// scratch volumes at the source. The caller closes the move.
func PlanMove(ctx context.Context, c *client.Cloud, s Source, o MoveOptions) (*Move, error) {
	switch {
	case !slices.Contains([]string{"", vmimport.I440FX, vmimport.Q35}, o.MachineType):
		return nil, wrongOption("--machine-type must be pc or q35")
	case !slices.Contains([]string{"", "raw", "qcow2"}, o.TransferFormat):
		return nil, wrongOption("--transfer-format must be raw or qcow2")
	case o.NewIDs && o.As == "":
		return nil, wrongOption("--new-ids needs a name in --as, from which the IDs follow")
	case o.Rehearse != "": // It joins no network of this cluster.
		o.NetworkMap, o.ExternalNetwork = nil, ""
	}
	source, err := s.connectOpenStack(ctx)
	if err != nil {
		return nil, err
	}
	m := &Move{Cloud: c, options: o, source: source, wasOn: map[string]bool{}, tried: map[string]scratchResult{}}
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
	l, err := m.Cluster()
	if err != nil {
		return err
	}
	overview, err := client.Call(ctx, l, clusterapi.ShowOverview)
	if err != nil {
		return err
	}
	m.clusterID = overview.ClusterID
	if m.last, err = m.read(ctx); err != nil {
		return err
	}
	if err := m.step(ctx, "plan", m.last); err != nil {
		return err
	}
	m.begunBefore, m.movedBefore = m.state.Status != "new", m.IsComplete()
	if !m.movedBefore {
		m.pathRefusals, err = m.tryPath(ctx)
	}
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
	request := clusterapi.NewProjectImport{
		Step: step, As: m.nameHere(), VolumeType: o.VolumeType, ExternalNetwork: o.ExternalNetwork, Networks: o.NetworkMap,
		AcceptOpenBalancers: o.AcceptOpenBalancers,
	}
	if request.Source, err = m.encode(p); err != nil {
		return err
	}
	state, err := client.CallWith(ctx, l, clusterapi.ImportProject, request)
	if err != nil {
		return client.Doing(step+" the project", err)
	}
	m.state = state
	words := strings.NewReplacer("with networks (--network)", "with --network-map", "(--network)", "(--network-map)", "with --network.", "with --network-map.")
	for _, texts := range [][]string{m.state.Notes, m.state.Refusals} {
		for i, text := range texts { // The cluster words these for a standby.
			texts[i] = words.Replace(text)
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
	}
	steps := []func(context.Context, *sourceProject) error{
		m.checkShutdown, m.prepare, m.copyImages, m.stopSource,
		m.dropStaleCopies, m.copyImages, m.copyVolumes, m.checkUnchanged, m.startHere, m.checkOneSided,
	}
	if m.isRehearsal() {
		steps = []func(context.Context, *sourceProject) error{m.dropStaleCopies, m.copyImages, m.copyVolumes, m.startHere}
	}
	for _, step := range steps {
		if err := step(ctx, m.last); err != nil {
			return err
		}
	}
	return m.step(ctx, "complete", m.last)
}

func (m *Move) checkShutdown(context.Context, *sourceProject) error { return m.NeedsShutdown() }

func (m *Move) prepare(ctx context.Context, p *sourceProject) error { return m.step(ctx, "prepare", p) }

// stopSource turns the project off at the source, and reads it in that state. The plan may be hours
// old, so it is first made again.
func (m *Move) stopSource(ctx context.Context, _ *sourceProject) error {
	p, err := m.readAgain(ctx)
	if err != nil {
		return err
	}
	m.last = p
	if err := m.NeedsShutdown(); err != nil {
		return err
	}
	if err := m.prepare(ctx, p); err != nil {
		return err
	}
	if err := m.silence(ctx, p); err != nil {
		return err
	}
	if p, err = m.readSilent(ctx); err == nil {
		m.last = p
	}
	return err
}

// dropStaleCopies deletes the copies that are unfinished or whose source may have changed, and has what is missing created.
// Once a server may have run here, a copy may have the newer data.
func (m *Move) dropStaleCopies(ctx context.Context, p *sourceProject) error {
	for _, saved := range p.Volumes {
		var v volumes.Volume
		id := string(saved.ID)
		have, begun := m.state.Copies[m.idHere(id)]
		if err := client.Doing("read volume "+id, m.Volume().Get(ctx, "volumes/"+m.idHere(id), "volume", &v)); client.IsMissing(err) {
			continue
		} else if err != nil {
			return err
		}
		if v.TenantID != m.idHere(m.project.ID) { // The next step refuses it.
			continue
		}
		if (!begun || have.Done && have.Source == p.disks[id].version()) && int64(v.Size) == saved.SizeGiB && v.Status != "error" {
			continue
		} else if m.state.Status != "prepared" && have.Done || len(v.Attachments) > 0 {
			return fmt.Errorf("volume %s may have changed in both clouds: delete it here to copy it again, or keep it with --skip for it and its server", id)
		}
		m.Note("Replacing volume %s, because it is unfinished or its source has changed.", cmp.Or(v.Name, id))
		if err := deleteImportVolume(ctx, m.Cloud, v); err != nil {
			return err
		}
	}
	return m.prepare(ctx, p)
}

func (m *Move) startHere(ctx context.Context, p *sourceProject) error {
	err := m.step(ctx, "start", p)
	if err != nil {
		return err
	}
	for _, s := range p.Servers {
		_, failed := m.Settle(ctx, servers.Server{ID: m.idHere(string(s.ID)), Name: s.Spec.Name}, "", importWait)
		err = errors.Join(err, failed)
	}
	return err
}
