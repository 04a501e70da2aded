package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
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

type projectMoveFlags struct {
	request                      clusterapi.NewProjectImport
	networkMap, skip             []string
	tempDir                      string
	timeout, shutdownWait        time.Duration
	yes, dryRun, shutdown, start bool
}

// projectMove is one run of `import project`.
type projectMove struct {
	*cloud
	*projectMoveFlags
	source  *cloud
	project identityRecord
	wasOn   map[string]bool // the servers and routers that this run has turned off at the source
	said    map[string]bool // the notes that were printed
	state   clusterapi.ProjectImport

	fromKilonova bool // whose default machine type is not Nova's
}

func newImportProjectCommand(f *cloudFlags) *cobra.Command {
	var q projectMoveFlags
	cmd := f.command("project SOURCE PROJECT", "Move a whole project from another OpenStack cloud, with its IDs and addresses", cobra.ExactArgs(2),
		func(cmd *cobra.Command, c *cloud, args []string) (err error) {
			m := &projectMove{cloud: c, projectMoveFlags: &q, wasOn: map[string]bool{}, said: map[string]bool{}}
			name, ok := strings.CutPrefix(args[0], "openstack://")
			if q.request.Networks, err = flagPairs("network-map", q.networkMap); err != nil {
				return err
			} else if !ok {
				name = ""
			}
			if m.source, err = connectSource(cmd, name, q.timeout); err != nil {
				return err
			}
			defer m.source.close()
			if !c.isAdmin() || !m.source.isAdmin() {
				return errors.New("moving a project needs the role admin in both clouds")
			}
			if m.project, err = projectResource.find(cmd.Context(), m.source, args[1]); err != nil {
				return doing("cloud "+name, err)
			}
			return m.run(cmd)
		})
	cmd.Long = cmd.Short + ".\n\nSOURCE is openstack://CLOUD, with the cloud's name in clouds.yaml."
	cmd.ValidArgsFunction = cobra.NoFileCompletions
	cmd.Example = "  kilonova import project openstack://old shop --dry-run\n  kilonova import project openstack://old shop --shutdown --network-map provider=lan"
	fl := cmd.Flags()
	fl.BoolVar(&q.dryRun, "dry-run", false, "only show the plan")
	fl.BoolVarP(&q.yes, "yes", "y", false, "do not ask")
	fl.BoolVar(&q.shutdown, "shutdown", false, "stop the servers and disable the routers at the source, and turn them on here")
	fl.BoolVar(&q.start, "start", false, "also turn on the servers and routers that were off")
	fl.StringVar(&q.request.As, "as", "", "name of the project here")
	fl.StringVar(&q.request.VolumeType, "volume-type", "", "type of all volumes (default: the one with the same name, or the default)")
	fl.StringVar(&q.request.ExternalNetwork, "external-network", "", "network for gateways and floating IPs (default: the one with the same name)")
	fl.StringArrayVar(&q.networkMap, "network-map", nil, "SOURCE=NETWORK: the network here for one of the source; may be given more than once")
	fl.StringArrayVar(&q.skip, "skip", nil, "ID of a server, volume, image, router or load balancer to leave behind; may be given more than once")
	fl.StringVar(&q.tempDir, "temp-dir", "/var/tmp", "folder for two disks at a time")
	fl.DurationVar(&q.timeout, "source-timeout", 2*time.Minute, "how long the source may be silent")
	fl.DurationVar(&q.shutdownWait, "shutdown-timeout", 10*time.Minute, "how long a server may take to stop")
	return cmd
}

// isKilonova recognizes Kilonova by its provider of routers. Every Neutron serves that path or refuses
// it, while a proxy may answer anything to a path of Kilonova's own API.
func isKilonova(ctx context.Context, network service) (bool, error) {
	type provider struct{ Name string }
	all, err := readList[provider](ctx, network, "service-providers", "service_providers", nil)
	if isHidden(err) {
		return false, nil
	}
	return slices.Contains(all, provider{"kilonova"}), err
}

func (m *projectMove) run(cmd *cobra.Command) (err error) {
	ctx := cmd.Context()
	if m.fromKilonova, err = isKilonova(ctx, m.source.network); err != nil {
		return err
	}
	p, err := m.read(ctx)
	if err == nil {
		err = m.step(ctx, "plan", p)
	}
	if err != nil {
		return err
	}
	if m.state.Status == "complete" {
		return m.repeat(ctx, p)
	}
	refusals := m.printPlan(p)
	result := attributes{"project_id": m.project.ID, "status": m.state.Status, "bytes": p.bytes(), "notes": m.allNotes(p), "refusals": refusals}
	switch {
	case len(refusals) > 0:
		return errors.Join(m.out.result(result), errors.New("nothing was changed, because the plan has refusals"))
	case m.dryRun:
		return m.out.result(result)
	case len(p.live) > 0 && !m.shutdown:
		return fmt.Errorf("nothing was changed, because these are still on at the source: %s; give --shutdown", p.liveNames())
	case !m.yes && !hasTerminal(cmd):
		return errors.New("nothing was changed: give --yes to accept the plan")
	case !m.yes:
		if err := askYes(cmd, "Move the project?"); err != nil {
			return err
		}
	}
	if p, err = m.move(ctx, p); err != nil {
		return fmt.Errorf("the move is not complete, and continues if you repeat the command: %w", err)
	}
	m.out.say("The project has moved. At the source, its servers stay locked and its routers disabled.")
	result["status"], result["notes"] = m.state.Status, m.allNotes(p)
	return m.out.result(result)
}

// repeat adds the key pairs that a complete move could not create.
func (m *projectMove) repeat(ctx context.Context, p *sourceProject) (err error) {
	if !m.dryRun {
		err = m.step(ctx, "complete", p)
	}
	m.printNotes(m.notes, m.state.Notes)
	if m.out.say("The project has already moved. Only missing key pairs are added."); len(p.live) > 0 {
		m.note("Warning: these are on again at the source: %s.", p.liveNames())
	}
	return errors.Join(err, m.out.result(attributes{"project_id": m.project.ID, "status": m.state.Status, "notes": m.state.Notes}))
}

func (m *projectMove) step(ctx context.Context, step string, p *sourceProject) error {
	l, err := m.cluster()
	if err != nil {
		return err
	}
	request := m.request
	if request.Source, err = json.Marshal(p.SourceProject); err != nil {
		return err
	}
	request.Step = step
	state, err := callWith(ctx, l, clusterapi.ImportProject, request)
	if err != nil {
		return doing(step+" the project", err)
	}
	m.state = state
	for _, texts := range [][]string{m.state.Notes, m.state.Refusals} {
		for i, text := range texts { // The cluster words these for a standby.
			texts[i] = strings.NewReplacer("with networks (--network)", "with --network-map", "with --network.", "with --network-map.").Replace(text)
		}
	}
	return nil
}

func (m *projectMove) allNotes(p *sourceProject) []string {
	return slices.Concat(p.notes, m.state.Notes)
}

func (m *projectMove) printNotes(to io.Writer, notes []string) {
	for _, note := range notes {
		if !m.said[note] {
			m.said[note] = true
			printLine(to, "Note: %s", note)
		}
	}
}

func (m *projectMove) printPlan(p *sourceProject) (refusals []string) {
	to, saved := m.out.to, &p.Project
	if m.out.json {
		to = m.notes
	}
	printLine(to, "The project %s (%s) moves with its IDs:", saved.Name, saved.ID)
	for _, row := range []struct {
		what  string
		count int
	}{
		{"servers", len(p.Servers)}, {"volumes, with root disks", len(p.Volumes)}, {"images", len(p.Images)}, {"subnets", len(saved.Subnets)},
		{"routers", len(saved.Routers)}, {"floating IPs", len(saved.FloatingIPs)}, {"load balancers", len(saved.Balancers)},
		{"security groups", len(saved.Groups)}, {"server groups", len(saved.Catalog.ServerGroups)},
	} {
		if row.count > 0 {
			printLine(to, "  %s: %d", row.what, row.count)
		}
	}
	printLine(to, "At most %.1f GiB are copied. Each disk passes through a temporary image at the source, while its servers are off.", float64(p.bytes())/(1<<30))
	if len(p.Servers) > 0 {
		printLine(to, "The servers are locked at the source, and stay so.")
	}
	if len(p.live) > 0 {
		printLine(to, "--shutdown turns these off at the source, and on here: %s.", p.liveNames())
	}
	for _, s := range p.Servers {
		if s.Power != cluster.WantOn {
			printLine(to, "The server %s stays off. See --start.", s.Spec.Name)
		}
	}
	m.printNotes(to, m.allNotes(p))
	refusals = append(append([]string{}, p.refusals...), m.state.Refusals...)
	for _, refusal := range refusals {
		printLine(to, "Refused: %s", refusal)
	}
	return refusals
}

// move copies the images while the source still runs, and everything else once it is silent.
func (m *projectMove) move(ctx context.Context, p *sourceProject) (_ *sourceProject, err error) {
	if err := m.step(ctx, "prepare", p); err != nil {
		return nil, err
	}
	if err := m.copyImages(ctx, p); err != nil {
		return nil, err
	}
	if err := m.silence(ctx, p); err != nil {
		return nil, err
	}
	if p, err = m.readSilent(ctx); err != nil {
		return nil, err
	}
	for _, step := range []func(context.Context, *sourceProject) error{m.dropStaleCopies, m.copyImages, m.copyVolumes, m.checkUnchanged, m.startHere, m.checkOneSided} {
		if err := step(ctx, p); err != nil {
			return nil, err
		}
	}
	err = m.step(ctx, "complete", p)
	m.printNotes(m.notes, m.allNotes(p))
	return p, err
}

// silence locks the source's servers, so that no member starts them again, and turns off what is on.
// It also replaces a member's own lock, which that member could lift.
func (m *projectMove) silence(ctx context.Context, p *sourceProject) error {
	act := func(id string, body attributes) error {
		return service(m.source.compute).call(ctx, http.MethodPost, "servers/"+id+"/action", body, "", nil)
	}
	for _, s := range p.Servers {
		id := string(s.ID)
		m.wasOn[id] = p.live[id] != ""
		if err := act(id, attributes{"lock": attributes{"locked_reason": p.locks[id].moveReason(m.wasOn[id])}}); err != nil {
			return doing("lock the source's server "+s.Spec.Name, err)
		}
		if p.live[id] == "" {
			continue
		}
		m.note("Stopping %s at the source.", s.Spec.Name)
		if err := doing("stop the source's server "+s.Spec.Name, act(id, attributes{"os-stop": nil})); err != nil && !hasStatus(err, http.StatusConflict) {
			return err // A conflict means that it is stopping already, which the wait checks.
		}
	}
	compute, err := m.source.compute()
	for _, s := range p.Servers {
		if err == nil && p.live[string(s.ID)] != "" {
			_, err = m.source.settle(ctx, compute, servers.Server{ID: string(s.ID), Name: s.Spec.Name}, "SHUTOFF", m.shutdownWait)
		}
	}
	for _, r := range p.Project.Routers {
		if id := string(r.Router.ID); err == nil && p.live[id] != "" {
			m.wasOn[id] = true
			body := attributes{"router": attributes{"admin_state_up": false}}
			err = doing("disable the source's "+p.live[id], service(m.source.network).call(ctx, http.MethodPut, "routers/"+id, body, "", nil))
		}
	}
	return err
}

func (m *projectMove) readSilent(ctx context.Context) (*sourceProject, error) {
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
func (m *projectMove) checkOff(ctx context.Context, p *sourceProject) error {
	// Nova shows who holds a lock only through this filter.
	query := url.Values{"all_tenants": {"1"}, "project_id": {m.project.ID}, "locked_by": {"admin"}}
	locked, err := readList[struct {
		ID, Status string
		Locked     bool
		Task       string `json:"OS-EXT-STS:task_state"`
	}](ctx, m.source.compute, "servers/detail", "servers", query)
	if err != nil {
		return err
	}
	off := map[string]bool{}
	for _, s := range locked {
		off[s.ID] = s.Locked && s.Status == "SHUTOFF" && !isStarting(s.Task)
	}
	for _, s := range p.Servers {
		if !off[string(s.ID)] {
			return fmt.Errorf("the source's server %s is on, or has no administrator's lock", oneLine(s.Spec.Name))
		}
	}
	routers, err := readList[neutronRouter](ctx, m.source.network, "routers", "routers", url.Values{"project_id": {m.project.ID}})
	for _, r := range routers {
		if r.Project == m.project.ID && r.Enabled && r.Gateway.Network != "" && !slices.Contains(m.skip, r.ID) {
			return fmt.Errorf("the source's router %s is enabled", oneLine(r.label()))
		}
	}
	return unlessMissing(err)
}

func isStarting(task string) bool { return task == "powering-on" || strings.HasPrefix(task, "reboot") }

func (m *projectMove) checkOneSided(ctx context.Context, p *sourceProject) error {
	return doing("the project has started here, so it must be off at the source", m.checkOff(ctx, p))
}

func (m *projectMove) checkUnchanged(ctx context.Context, p *sourceProject) error {
	now, err := m.readSilent(ctx)
	if err == nil && (!reflect.DeepEqual(now.SourceProject, p.SourceProject) || !maps.EqualFunc(now.disks, p.disks, sameDisk)) {
		err = errors.New("the project has changed at the source during the copy")
	}
	return err
}

// dropStaleCopies deletes the copies that are unfinished or whose source may have changed, and has what is missing created.
// Once a server may have run here, a copy may have the newer data.
func (m *projectMove) dropStaleCopies(ctx context.Context, p *sourceProject) error {
	for _, saved := range p.Volumes {
		var v volumes.Volume
		id := string(saved.ID)
		have, begun := m.state.Copies[id]
		if err := doing("read volume "+id, service(m.volume).call(ctx, http.MethodGet, "volumes/"+id, nil, "volume", &v)); isMissing(err) {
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
		m.note("Replacing volume %s, because it is unfinished or its source has changed.", cmp.Or(v.Name, id))
		if err := (&importBatch{cloud: m.cloud}).deleteImportVolume(ctx, v); err != nil {
			return err
		}
	}
	return m.step(ctx, "prepare", p)
}

func (m *projectMove) startHere(ctx context.Context, p *sourceProject) error {
	compute, err := m.compute()
	if err = cmp.Or(err, m.step(ctx, "start", p)); err != nil {
		return err
	}
	for _, s := range p.Servers {
		_, failed := m.settle(ctx, compute, servers.Server{ID: string(s.ID), Name: s.Spec.Name}, "", importWait)
		err = errors.Join(err, failed)
	}
	return err
}
