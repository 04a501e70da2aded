package restore

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/dryrun"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// This file activates a standby: it creates the project's networking, and releases the members in start order.

const (
	// scanPatience is how long an activation waits to learn of newer backups, unless it needs certain ones.
	scanPatience = 3 * time.Second

	// startPatience is how long a server that does not start holds up those with a higher start order.
	startPatience = 5 * time.Minute
)

// Trial is the result of an activation that changes nothing.
type Trial struct {
	Problems []cluster.StandbyProblem // what would fail
	Notes    []string                 // what would differ from the first site
	Withheld []string                 // those of the notes that are about missing rights

	// Addresses are those of the notes that are about the addresses of ports, and about floating IPs that the
	// range of their network here would allow.
	Addresses []string
}

// CheckActivation tries to activate a standby's present copies.
func CheckActivation(view *cluster.View, sb *cluster.Standby, asked cluster.StandbyActivation) (trial Trial) {
	defer trial.catchPanic()
	run := dryrun.New(view, nil)
	asked.Now, asked.Before, asked.NotBefore, asked.Handover = true, 0, 0, ""
	if err := run.Try(&cluster.ActivateStandby{ID: sb.ID, Activation: asked}); err != nil {
		return Trial{Problems: []cluster.StandbyProblem{{Reason: err.Error()}}}
	}
	for _, m := range view.StandbyMembers(sb.ID) {
		if u := m.Update; u != nil && u.Committed && m.Fault == "" { // It needs only a moment.
			_ = run.Try(&cluster.ReportStandbyUpdate{ID: m.ID, Number: u.Number, Node: m.Node, Written: true})
		}
	}
	sb, _ = run.Local().Standby(sb.ID)
	p := newStandbyPass(run.Local(), sb, 0)
	p.commit = run.Commit
	servers := p.serversToRelease()
	p.release(servers, true)
	for _, m := range view.StandbyMembers(sb.ID) {
		if p.pending[m.ID] {
			p.problems = append(p.problems, m.Problem(cmp.Or(m.Fault, "Its disks are being written.")))
		}
	}
	return Trial{cluster.StoredProblems(p.problems), p.notes, p.withheld, p.addresses}
}

// activate takes the steps of an activation that are due, and reports whether it has ended.
func (p *standbyPass) activate() bool {
	a := p.standby.Activation
	strict := a.Before != 0 || a.NotBefore != 0 || a.Handover != ""
	if !a.Now && !a.Scanned && (strict || p.now < a.Began.Add(scanPatience)) {
		return false
	}
	if a.Before != 0 {
		if p.saved = a.Saved; p.saved == nil {
			p.problems = append(p.problems, cluster.StandbyProblem{Reason: cmp.Or(p.standby.Fault, "The target has no backup from before that time.")})
			return true
		}
		p.noteLaterMembers()
	}
	if a.Handover != "" {
		if err := p.takeLastBackups(); err != nil {
			return cluster.CodeOf(err) != cluster.Stale
		}
	}
	if strict || !a.Now && p.standby.Fault == "" {
		p.follow()
		for _, problem := range p.problems { // The present copies may do all the same.
			if _, ok := p.member(memberKey{problem.Kind, problem.ID}); ok && !strict {
				p.note("%s It is activated with its present copy.", problem)
			}
		}
		p.problems = slices.DeleteFunc(p.problems, func(problem cluster.StandbyProblem) bool {
			_, ok := p.member(memberKey{problem.Kind, problem.ID})
			return ok && !strict
		})
	}
	servers, limit := p.serversToRelease(), p.startLimit()
	for _, m := range servers {
		if p.pending[m.ID] {
			limit = min(limit, p.orderOf(m))
		}
	}
	due := slices.DeleteFunc(slices.Clone(servers), func(m *cluster.StandbyMember) bool { return p.pending[m.ID] || p.orderOf(m) > limit })
	last := len(due) == len(servers) && len(p.pending) == 0
	if len(due) > 0 || last {
		p.release(due, last)
	}
	return last && len(p.pending) == 0 && p.outage == nil
}

// noteLaterMembers names the servers and volumes that the project did not have at the time to which it steps back.
func (p *standbyPass) noteLaterMembers() {
	if len(p.standby.Activation.Servers) > 0 {
		return
	}
	had := map[string]bool{}
	for _, ref := range slices.Concat(p.saved.Servers, p.saved.Volumes) {
		had[ref.ID] = true
	}
	for _, m := range p.view.StandbyMembers(p.standby.ID) {
		if !had[m.ID] {
			p.note("The %s %s has no backup from before that time, and is left out.", m.Kind, cmp.Or(m.Name, m.ID))
		}
	}
}

// takeLastBackups limits a pass to the last backups of its handover. Until those exist, the standby follows the others.
func (p *standbyPass) takeLastBackups() (err error) {
	switch p.last, err = p.view.LastBackups(p.standby); {
	case cluster.CodeOf(err) == cluster.Stale:
		p.follow()
	case err != nil:
		p.problems = append(p.problems, cluster.StandbyProblem{Reason: err.Error()})
	default:
		p.saved = p.standby.Activation.Saved
	}
	for _, b := range p.last {
		_, isMember := p.member(memberKey{b.Kind, b.Source.ID})
		in, isServer := p.view.Instance(cluster.InstanceID(b.Source.ID))
		v, isVolume := p.view.Volume(cluster.VolumeID(b.Source.ID))
		saved, _ := b.Saved.Volume(cluster.VolumeID(b.Source.ID))
		inUse := isServer && in.RunsHere() || isVolume && saved != nil && v.Takeovers > saved.Takeovers
		if inUse && !isMember && p.selected(b.Source.ID) && !p.standby.HasReceived(b) {
			p.record(b.Kind, cluster.SavedReference{ID: b.Source.ID, Name: b.Source.Name},
				cluster.Errorf(cluster.Conflict, "It is already in use here, without the writes of that handover."))
		}
	}
	return err
}

// awaitComparison returns errPending until the disks of a member and its volumes have been compared with their backup.
func (p *standbyPass) awaitComparison(m *cluster.StandbyMember) error {
	for _, part := range append(p.view.StandbyParts(cluster.InstanceID(m.ID)), m) {
		switch {
		case !part.Scrub.Requested || !slices.Contains(p.standby.Handover.Backups, part.Backup):
		case p.view.DeclaredDead(part.Node) || !p.view.StandbyAtRest(part):
			return cluster.Errorf(cluster.Conflict, "Its disks cannot be compared with their backup. %s", part.Fault)
		default:
			return errPending
		}
	}
	return nil
}

func (p *standbyPass) orderOf(m *cluster.StandbyMember) int {
	if in, ok := p.view.Instance(cluster.InstanceID(m.ID)); ok {
		return in.StartOrder()
	}
	return cluster.Unordered
}

// startLimit returns the highest start order that the servers which were released do not hold up.
func (p *standbyPass) startLimit() int {
	limit := cluster.Unordered
	for _, id := range p.standby.Activation.Released {
		if in, ok := p.view.Instance(id); ok && p.holdsUp(in) {
			limit = min(limit, in.StartOrder())
		}
	}
	return limit
}

func (p *standbyPass) holdsUp(in *cluster.Instance) bool {
	if in.Status.Task == cluster.TaskPoweringOn {
		return p.now < in.Times.Updated.Add(startPatience)
	}
	return in.Status.VM == cluster.VMActive && p.now < in.Times.Updated.Add(in.StartDelay())
}

// serversToRelease returns the members that the activation names, or else those that the project has, in start
// order. It records a problem for those that the project has and the standby does not.
func (p *standbyPass) serversToRelease() (all []*cluster.StandbyMember) {
	wanted := p.saved.Servers
	if named := p.standby.Activation.Servers; len(named) > 0 {
		wanted = nil
		for _, id := range named {
			wanted = append(wanted, cluster.SavedReference{ID: string(id)})
		}
	}
	for _, s := range wanted {
		in, exists := p.view.Instance(cluster.InstanceID(s.ID))
		if m, ok := p.member(serverKey(s.ID)); ok {
			all = append(all, m)
		} else if !p.pending[s.ID] && exists && in.Project == p.project && in.Mode.TakenOver != "" {
			p.record(cluster.BackupOfServer, s, cluster.Errorf(cluster.Conflict,
				"It has no copy. This cluster keeps its own server off, which `kilonova standby create --overwrite` turns into one."))
		} else if exists && p.standby.Activation.NotBefore != 0 && p.standby.Fault != "" { // The other site may have reclaimed it.
			p.record(cluster.BackupOfServer, s, cluster.Errorf(cluster.Conflict,
				"It already runs here, and nothing shows that it has the other site's writes. %s", p.standby.Fault))
		} else if !p.pending[s.ID] && p.standby.Activated == 0 && (!exists || in.Project != p.project ||
			in.Takeovers == 0 && !p.standby.Overwrite) {
			p.record(cluster.BackupOfServer, s, cluster.Errorf(cluster.Conflict, "It has no copy."))
		}
	}
	slices.SortStableFunc(all, func(a, b *cluster.StandbyMember) int { return p.orderOf(a) - p.orderOf(b) })
	return all
}

// checkReleasable says why a member cannot be activated now.
func (p *standbyPass) checkReleasable(m *cluster.StandbyMember) error {
	a := p.standby.Activation
	leader, _ := p.view.StandbyMember(cmp.Or(m.With, m.ID))
	if err := p.busy(m); err != nil && (leader.Update == nil || leader.Update.Committed) && (m.Backup != "" || !a.Now) {
		return err
	}
	switch chosen := p.chosen[memberKey{m.Kind, m.ID}]; {
	case m.Backup == "":
		return cluster.Errorf(cluster.Conflict, "It has no complete copy. %s", m.Fault)
	case a.Before != 0 && (chosen == nil || chosen.ID != m.Backup), m.Data < a.NotBefore:
		return cluster.Errorf(cluster.Conflict, "It did not get a backup of the time that was asked for. %s", m.Fault)
	case a.Handover != "" && (chosen == nil || chosen.ID != m.Backup):
		return cluster.Errorf(cluster.Conflict, "It did not get a last backup of that handover. %s", m.Fault)
	case a.Handover != "":
		if err := p.awaitComparison(m); err != nil {
			return err
		}
	case m.Fault != "":
		p.note("%s It is activated with its present copy.", m.Problem(m.Fault))
	}
	p.noteGrants(m)
	return nil
}

// noteLaterVolumes names the backups with later data of a server's volumes, which return with the server's moment.
func (p *standbyPass) noteLaterVolumes(m *cluster.StandbyMember) {
	for _, v := range m.Saved.Volumes {
		if b, used := p.latest.Volume(string(v.ID)), p.chosen[volumeKey(string(v.ID))]; used != nil && b.HasLaterVolume(string(v.ID), used) {
			p.note("The volume %s has the data of its server's backup. Backup %s has newer data of it.", cmp.Or(v.Name, string(v.ID)), b.ID)
		}
	}
}

// release activates servers of the lowest start order that starts. With last, and once no server is left, it also
// activates what none of them has. A check releases all at once.
func (p *standbyPass) release(servers []*cluster.StandbyMember, last bool) {
	if p.standby.Settled && len(servers) == 0 { // The project is this site's, and whatever it lacks was deleted here.
		p.ensureCatalog(nil)
		return
	}
	r := p.networking(servers)
	defer p.takeResults(r)
	p.freePorts(r)
	all := false
	err := r.equalize(func() bool {
		p.releaseServers(r, servers)
		if all = last && len(p.pending) == 0 && p.selected(""); all {
			p.releaseVolumes()
		}
		p.ensureCatalog(servers)
		if r.view = p.view; all {
			r.listUndescribed()
		}
		p.connectServers(r, all)
		return all
	})
	switch {
	case errors.Is(err, errStillOpen):
		p.problems = append(p.problems, cluster.StandbyProblem{Reason: "No server starts while the project's networking here could be more open than at the other site."})
	case err != nil:
		p.problems = append(p.problems, cluster.StandbyProblem{Reason: fmt.Sprintf("The project's networks cannot be created: %v", err)})
	case all && p.standby.Activated == 0:
		p.takeQuota(p.saved.Limits)
	}
}

func (p *standbyPass) releaseServers(r *projectRestore, servers []*cluster.StandbyMember) {
	limit := cluster.Unordered
	for _, m := range servers {
		order := p.orderOf(m)
		if order > limit {
			p.pending[m.ID] = true
			continue
		}
		err := p.checkReleasable(m)
		if err == nil {
			p.noteLaterVolumes(m)
			err = p.releaseServer(r, m)
		}
		p.record(m.Kind, cluster.SavedReference{ID: m.ID, Name: m.Name}, err)
		if p.now != 0 && (p.pending[m.ID] || err == nil && m.Saved.Server.Power != cluster.WantOff) {
			limit = order
		}
	}
}

// takeResults adds the notes and failures of the project's networking to those of the pass.
func (p *standbyPass) takeResults(r *projectRestore) {
	for _, note := range r.notes {
		p.note("%s", note)
	}
	p.withheld, p.addresses = append(p.withheld, r.withheld...), append(p.addresses, r.addresses...)
	for _, item := range r.failed {
		p.problems = append(p.problems, cluster.StandbyProblem{Reason: fmt.Sprintf("The %s %s: %v", item.Kind, item.Name, item.Err)})
	}
}

// networking returns what makes the project equal to its description, for a pass that releases some servers.
func (p *standbyPass) networking(servers []*cluster.StandbyMember) *projectRestore {
	r := &projectRestore{builder: p.builder, saved: p.saved, ports: map[cluster.PortID]cluster.PortID{}}
	r.notes, r.withheld, r.addresses = nil, nil, nil
	r.networks, r.defaults = map[string]cluster.NetworkID{}, defaultGroups(p.view)
	r.commit = func(op cluster.Op) (*cluster.View, error) {
		err := p.do(op)
		return p.view, err
	}
	for _, mapping := range []cluster.NetworkMapping{p.standby.Mapping, p.standby.Activation.Mapping} {
		maps.Copy(r.networks, mapping.Networks)
		if n, ok := p.view.Network(mapping.External); ok {
			r.external = n
		}
	}
	r.origin, r.started, r.attached = "at the other site", p.standby.Activation.Released, map[cluster.PortID]bool{}
	switch {
	case p.standby.Settled: // A server that was left out needs only its networks, groups and floating IPs.
		needed := *p.saved
		needed.Routers, needed.Ports, r.saved = nil, nil, &needed
	case p.standby.Activated != 0: // This site's settings are the newer ones.
	case len(r.started) == 0 && len(p.saved.Servers) > 0 &&
		!slices.ContainsFunc(servers, func(m *cluster.StandbyMember) bool { return p.checkReleasable(m) == nil }):
		// Nothing will start, and this site's own servers may yet be reclaimed.
	case p.before() != 0:
		r.scope = removesParts
	default:
		r.scope = removesResources
	}
	return r
}

func (p *standbyPass) releaseServer(r *projectRestore, m *cluster.StandbyMember) error {
	op := &cluster.ReleaseStandbyMember{ID: m.ID, Activation: p.standby.Activation.Number, Backup: m.Backup}
	r.view = p.view
	for _, saved := range m.Saved.Server.Ports {
		if err := r.ensureServerPort(saved, m.ID); err != nil {
			return err
		}
		r.noteAddresses("server "+m.Name, saved.ID, saved)
		op.Ports = append(op.Ports, saved.ID)
	}
	for _, saved := range m.Saved.Volumes {
		op.Attachments = append(op.Attachments, cmp.Or(saved.Attachment, &cluster.Attachment{ID: cluster.AttachmentID(rest.NewUUID())}).ID)
	}
	return p.do(op)
}

// releaseVolumes activates the volumes that no server has.
func (p *standbyPass) releaseVolumes() {
	for _, v := range p.saved.Volumes {
		m, ok := p.member(volumeKey(v.ID))
		if !ok {
			if _, exists := p.view.Volume(cluster.VolumeID(v.ID)); !exists && p.standby.Activated == 0 {
				p.note("The volume %s has no copy.", cmp.Or(v.Name, v.ID))
			}
			continue
		}
		if server, waits := p.serverWith(m); waits && server.Missing == 0 {
			continue
		}
		err := p.checkReleasable(m)
		if err == nil {
			err = p.do(&cluster.ReleaseStandbyMember{ID: m.ID, Activation: p.standby.Activation.Number, Backup: m.Backup})
		}
		p.record(m.Kind, v, err)
	}
}

// ensureServerPort creates a port of a standby's server under its saved ID. One that this cluster's own server had
// keeps its network, and gets the saved settings as far as the standby may choose them.
func (r *projectRestore) ensureServerPort(saved cluster.SavedPort, server string) error {
	r.remap(&saved)
	if old, ok := r.view.Port(saved.ID); ok {
		if old.Project != r.project || old.Device != "" && old.Device != server {
			return cluster.Errorf(cluster.Conflict, "Its port %s is in use in this cluster.", saved.ID)
		}
		port, err := r.withSettings(old, &saved)
		if err != nil || reflect.DeepEqual(port, old) {
			return err
		}
		return r.do(&cluster.PutPort{Port: *port})
	}
	port, err := r.standbyPort(saved)
	if err != nil {
		return err
	}
	port.ID, port.DNSName = saved.ID, saved.DNSName
	return r.do(&cluster.PutPort{Port: *port})
}

// connectServers records the ports that are active here. Unless all the rest follows, it creates the trunks and floating IPs of
// the servers that the activation has started or names.
func (p *standbyPass) connectServers(r *projectRestore, all bool) {
	sb, ok := p.view.Standby(p.standby.ID)
	if !ok || sb.Activation == nil {
		return
	}
	started, due := slices.Concat(sb.Activation.Released, sb.Activation.Servers), map[cluster.PortID]bool{}
	for port := range r.view.PortsIn(r.project) {
		if in, ok := r.view.Instance(cluster.InstanceID(port.Device)); ok && in.Takeovers > 0 && !in.IsStandby() || port.Device == "" {
			r.ports[port.ID], due[port.ID] = port.ID, ok && slices.Contains(started, in.ID)
		}
	}
	if all {
		return
	}
	for _, x := range r.saved.Trunks {
		if due[x.Parent] {
			r.ensureTrunk(x)
		}
	}
	for _, f := range r.saved.FloatingIPs {
		if due[f.Target] || slices.ContainsFunc(f.Forwardings, func(x cluster.PortForwarding) bool { return due[x.Target] }) {
			r.fail("floating IP", f.Address, r.ensureFloatingIP(f))
		}
	}
}
