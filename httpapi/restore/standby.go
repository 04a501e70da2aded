package restore

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// This file decides what a standby copies, updates and deletes. It keeps nothing between two passes, so any
// leader can continue.

const (
	// These are the pauses after an update from a backup has failed, and after the first copy of a member has.
	updateRetry = 30 * time.Second
	copyRetry   = 2 * time.Minute

	standbyUser = "standby"
)

// memberKey names a server or a volume. The first site may use one ID for both.
type memberKey struct {
	kind cluster.BackupKind
	id   string
}

func serverKey(id string) memberKey { return memberKey{cluster.BackupOfServer, id} }
func volumeKey(id string) memberKey { return memberKey{cluster.BackupOfVolume, id} }

// standbyPass is one pass over a standby.
type standbyPass struct {
	builder
	standby *cluster.Standby
	now     cluster.Time
	saved   *cluster.SavedProject

	last     []*cluster.Backup // of the handover that an activation names, once they are known
	latest   cluster.SavedData
	chosen   map[memberKey]*cluster.Backup
	owner    map[string]string // the server in whose backup a volume is
	excluded map[string]bool   // the volumes that those backups leave out, or have as a server's own disk

	pending  map[string]bool // what is on its way to its chosen backup
	problems []cluster.StandbyProblem
	outage   error // of the cluster, which ends the pass
}

// AdvanceStandby takes the steps of a standby that are due, and reports its problems.
func AdvanceStandby(view *cluster.View, commit Commit, sb *cluster.Standby, now cluster.Time) (err error) {
	defer reportPanic(commit, sb, &err)
	if !sb.Follows() || sb.Saved == nil {
		return nil
	}
	p := newStandbyPass(view, sb, now)
	p.commit = func(op cluster.Op) (*cluster.View, error) {
		// A lasting refusal would otherwise be an entry in the log with every pass.
		if err := cmp.Or(p.outage, p.view.Fork().Try(op)); err != nil {
			return nil, err
		}
		view, err := commit(op)
		if refusal := new(cluster.Error); err != nil && (!errors.As(err, &refusal) || refusal.Code == cluster.Unavailable) {
			p.outage = err
		}
		return view, err
	}
	report := &cluster.ReportStandby{ID: sb.ID}
	if sb.Activating() {
		report.Activation, report.Ended = sb.Activation.Number, p.activate()
		report.Notes = slices.DeleteFunc(p.notes, func(note string) bool { return slices.Contains(sb.Activation.Notes, note) })
	} else {
		p.follow()
		p.silenceBalancers()
		p.expire()
	}
	report.Problems = cluster.StoredProblems(p.problems)
	if !report.Ended && len(report.Notes) == 0 && slices.Equal(report.Problems, sb.Problems) {
		return p.outage
	}
	return p.do(report)
}

func newStandbyPass(view *cluster.View, sb *cluster.Standby, now cluster.Time) *standbyPass {
	p := &standbyPass{standby: sb, now: now, saved: sb.Saved, pending: map[string]bool{}}
	p.view, p.project, p.seed, p.keepsIDs = view, sb.Project, string(sb.Project), true
	p.limited = true
	return p
}

// before returns the time to which an activation steps back, or 0.
func (p *standbyPass) before() cluster.Time {
	if p.standby.Activating() {
		return p.standby.Activation.Before
	}
	return 0
}

// choose finds the latest backup of each server. A volume goes with the latest of those that has it, and any
// other volume has its latest backup of any kind.
func (p *standbyPass) choose() {
	p.chosen, p.owner, p.excluded = map[memberKey]*cluster.Backup{}, map[string]string{}, map[string]bool{}
	all := p.last
	if all == nil {
		all = p.view.StandbyBackups(p.standby, p.before())
	}
	p.latest = cluster.LatestOf(all)
	var ofServers []*cluster.Backup
	for _, s := range p.saved.Servers {
		if b := p.latest.Server(s.ID); b != nil {
			p.chosen[serverKey(s.ID)], ofServers = b, append(ofServers, b)
			for _, id := range b.Excluded {
				p.excluded[id] = true
			}
		}
	}
	for _, v := range p.saved.Volumes {
		p.chosen[volumeKey(v.ID)] = p.latest.Volume(v.ID)
		p.excluded[v.ID] = p.excluded[v.ID] || p.saved.SavedAsOwnDisk(v.ID, p.latest)
	}
	withServer := cluster.LatestOf(ofServers)
	for _, b := range ofServers {
		for _, v := range b.Saved.Volumes {
			if id := string(v.ID); withServer.Volume(id) == b {
				p.chosen[volumeKey(id)], p.owner[id] = b, b.Source.ID
			}
		}
	}
}

// selected reports whether a pass concerns a server, or with "" the volumes that none has.
func (p *standbyPass) selected(server string) bool {
	a := p.standby.Activation
	return !p.standby.Activating() || len(a.Servers) == 0 || slices.Contains(a.Servers, cluster.InstanceID(server))
}

// follow brings each server and volume of the project a step closer to its chosen backup.
func (p *standbyPass) follow() {
	p.choose()
	for _, s := range p.saved.Servers {
		if p.selected(s.ID) {
			p.record(cluster.BackupOfServer, s, p.followServer(s.ID))
		}
	}
	for _, v := range p.saved.Volumes {
		if p.selected("") && p.owner[v.ID] == "" && (p.chosen[volumeKey(v.ID)] != nil || !p.excluded[v.ID]) {
			p.record(cluster.BackupOfVolume, v, p.followVolume(v.ID))
		}
	}
}

var (
	errPending  = cluster.Errorf(cluster.Stale, "It is being written.")
	errNoBackup = errors.New("It has no backup on the target.") //lint:ignore ST1005 It is shown to users.
)

// record records the outcome of a step for a server or a volume.
func (p *standbyPass) record(kind cluster.BackupKind, of cluster.SavedReference, err error) {
	if cluster.CodeOf(err) == cluster.Stale || p.outage != nil {
		p.pending[of.ID] = true
	} else if err != nil && !slices.ContainsFunc(p.problems, func(known cluster.StandbyProblem) bool { return known.ID == of.ID }) {
		p.problems = append(p.problems, cluster.StandbyProblem{ID: of.ID, Kind: kind, Name: of.Name, Reason: err.Error(), Waiting: err == errNoBackup})
	}
}

// begin commits a step that takes time.
func (p *standbyPass) begin(op cluster.Op) error { return cmp.Or(p.do(op), error(errPending)) }

// member returns the standby's member with a kind and an ID.
func (p *standbyPass) member(key memberKey) (*cluster.StandbyMember, bool) {
	m, ok := p.view.StandbyMember(key.id)
	return m, ok && m.Kind == key.kind && m.Standby == p.standby.ID
}

// rests reports whether a member has just failed to get a backup. An activation tries each once.
func (p *standbyPass) rests(m *cluster.StandbyMember, b *cluster.Backup) bool {
	switch {
	case m.Fault == "":
		return false
	case p.standby.Activating():
		return m.FailedAt >= p.standby.Activation.Began && m.FailedBackup != "" // A scrub names none.
	case p.view.StandbyHost(m) == "":
		return p.now < m.FailedAt.Add(copyRetry)
	}
	return m.FailedBackup == b.ID && p.now < m.FailedAt.Add(updateRetry)
}

// isAhead reports whether a member has newer data than a backup. Only an operator takes a standby back.
func (p *standbyPass) isAhead(m *cluster.StandbyMember, b *cluster.Backup) bool {
	return m.IsAhead(b) && p.before() == 0 && p.last == nil && p.view.StandbyHost(m) != ""
}

// busy returns errPending while a member is being written, unless its host is down.
func (p *standbyPass) busy(m *cluster.StandbyMember) error {
	leader, _ := p.view.StandbyMember(cmp.Or(m.With, m.ID))
	switch {
	case !p.view.StandbyBusy(m):
		return nil
	case leader.Update != nil && p.view.DeclaredDead(leader.Node):
		return cluster.Errorf(cluster.Conflict, "Its host is down.")
	case leader.Update != nil && leader.Update.Committed && p.standby.Activating() && leader.Fault != "":
		return cluster.Errorf(cluster.Conflict, "%s", leader.Fault)
	}
	return errPending
}

func (p *standbyPass) followServer(id string) error {
	b := p.chosen[serverKey(id)]
	m, isMember := p.member(serverKey(id))
	if !isMember {
		return p.addServer(id, b)
	}
	if err := p.freeFloatingIPs(m); err != nil {
		return err
	}
	if err := p.busy(m); err != nil || b == nil || p.rests(m, b) || p.isAhead(m, b) {
		return err
	}
	if p.view.StandbyHost(m) == "" { // Its first copy has failed, or its host was removed.
		return p.dropServer(id, b)
	}
	update, current := &cluster.UpdateStandbyMember{ID: id, Backup: b.ID}, m.Backup == b.ID
	var waits error
	for i := range b.Saved.Volumes {
		saved := &b.Saved.Volumes[i]
		if p.owner[string(saved.ID)] != id {
			continue
		}
		if v, err := p.prepareVolume(saved, b, m); err != nil {
			waits = cmp.Or[error](waits, cluster.Errorf(cluster.CodeOf(err), "Volume %s: %v", cmp.Or(saved.Name, string(saved.ID)), err))
		} else if v != nil {
			update.Volumes, current = append(update.Volumes, saved.ID), current && v.Backup == b.ID
		}
	}
	if waits != nil || current {
		return waits
	}
	return p.begin(update)
}

// freeFloatingIPs ends the floating IPs and port forwardings of this cluster's own server once it is a copy, because
// the other site may answer for them on the same network. Its activation brings them back.
func (p *standbyPass) freeFloatingIPs(m *cluster.StandbyMember) error {
	in, ok := p.view.Instance(cluster.InstanceID(m.ID))
	if !ok || m.Original || p.standby.Activating() {
		return nil
	}
	return p.disassociate(in.Ports...)
}

// silenceBalancers is freeFloatingIPs for the load balancers that the other site has too, once no server runs here.
func (p *standbyPass) silenceBalancers() {
	if len(p.saved.Balancers) == 0 {
		return
	}
	copied := false
	for in := range p.view.InstancesOf(p.project, nil) {
		if in.RunsHere() && in.Wanted == cluster.WantOn {
			return
		}
		m, ok := p.member(serverKey(string(in.ID)))
		copied = copied || ok && !m.Original
	}
	for _, saved := range p.saved.Balancers {
		if b, ok := p.view.LoadBalancer(saved.Balancer.ID); ok && b.Project == p.project && copied && p.standby.Activated == 0 {
			if err := p.disassociate(b.Port); err != nil {
				p.problems = append(p.problems, cluster.StandbyProblem{Reason: "A load balancer keeps its floating IP here. " + err.Error()})
			}
		}
	}
}

func (p *standbyPass) disassociate(ports ...cluster.PortID) error {
	for _, port := range ports {
		for _, f := range slices.Collect(p.view.FloatingIPsTo(port)) {
			if next := *f; f.Target == port {
				next.Target, next.FixedAddress = "", ""
				if err := p.do(&cluster.PutFloatingIP{FloatingIP: next}); err != nil {
					return err
				}
			}
			for _, x := range f.Forwardings {
				if x.Target != port {
					continue
				} else if err := p.do(&cluster.DeletePortForwarding{FloatingIP: f.ID, ID: x.ID}); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// dropServer deletes a server without disks, and its volumes without data, so that they are placed together again.
func (p *standbyPass) dropServer(id string, b *cluster.Backup) error {
	for _, saved := range b.Saved.Volumes {
		if m, ok := p.member(volumeKey(string(saved.ID))); ok && p.view.StandbyHost(m) == "" && !p.view.StandbyBusy(m) {
			if err := p.do(&cluster.DropStandbyMember{ID: m.ID}); err != nil {
				return err
			}
		}
	}
	return p.begin(&cluster.DropStandbyMember{ID: id})
}

func (p *standbyPass) add(id string, b *cluster.Backup) (*cluster.AddStandbyMember, *Planner) {
	by := cluster.By{Request: "req-" + rest.NewUUID(), User: standbyUser, Project: p.project}
	if b.Saved.Server != nil {
		by.User = cmp.Or(b.Saved.Server.User, by.User)
	}
	planner := &Planner{View: p.view, Backup: b, Project: p.project, By: by, Admin: true, standby: true}
	return &cluster.AddStandbyMember{Standby: p.standby.ID, ID: id, Restore: planner.Request()}, planner
}

func (p *standbyPass) addServer(id string, b *cluster.Backup) (err error) {
	in, exists := p.view.Instance(cluster.InstanceID(id))
	switch {
	case exists && in.Wanted == cluster.WantDeleted:
		return errPending
	case p.standby.Activated != 0, exists && in.Project == p.project && (b == nil || in.Takeovers > b.Saved.Server.Takeovers):
		return nil // It runs here.
	case b == nil:
		return errNoBackup
	case !exists && p.view.RestoresAreFull():
		return errPending
	}
	_ = p.ensureGroup(&p.saved.Catalog, b.Saved.Server.Spec.Scheduling.Group) // The copy matters more, and the activation notes the lack.
	op, planner := p.add(id, b)
	if exists {
		return p.begin(op)
	}
	for _, saved := range b.Saved.Volumes {
		if v, ok := p.view.Volume(saved.ID); ok && v.File.Remove && v.Status == cluster.VolumeDeleting {
			return errPending
		}
	}
	planner.Backup = withPorts(b, func(*cluster.SavedPort) {})
	planner.Backup.Saved.Server.Ports = nil
	planner.Backup.Saved.Volumes = slices.DeleteFunc(slices.Clone(b.Saved.Volumes), func(v cluster.SavedVolume) bool {
		_, exists := p.view.Volume(v.ID)
		_, isMember := p.view.StandbyMember(string(v.ID))
		return exists || isMember || p.owner[string(v.ID)] != id
	})
	if op.Server, err = planner.ToNewServer(ServerChanges{}); err != nil {
		return err
	}
	p.leaveFullGroup(&op.Server.Spec.Scheduling)
	saved := &b.Saved.Server.Spec
	op.Server.Spec.Access, op.Server.Spec.NoDrive = saved.Access, saved.NoDrive
	op.Server.Spec.Locked, op.Server.Spec.LockReason = saved.Locked, saved.LockReason
	for i, v := range op.Server.Server.Volumes {
		v.New.ID = planner.Backup.Saved.Volumes[i].ID
	}
	return p.begin(op)
}

// prepareVolume returns the member of a volume once an update from a backup can write it, with a server unless
// that is nil. It returns nil for a volume that is in use here.
func (p *standbyPass) prepareVolume(saved *cluster.SavedVolume, b *cluster.Backup, server *cluster.StandbyMember) (_ *cluster.StandbyMember, err error) {
	id := string(saved.ID)
	m, isMember := p.member(volumeKey(id))
	v, exists := p.view.Volume(saved.ID)
	op, planner := p.add(id, b)
	switch {
	case isMember && p.busy(m) != nil:
		return nil, p.busy(m)
	case isMember && (!exists || v.File.Remove):
		return nil, p.begin(&cluster.DropStandbyMember{ID: id})
	case isMember:
		if p.view.StandbyReaches(p.view.StandbyHost(cmp.Or(server, m)), saved.ID) {
			return m, nil
		} else if p.rests(m, b) {
			return nil, cluster.Errorf(cluster.Conflict, "%s", m.Fault)
		}
	case exists && v.File.Remove:
		return nil, errPending
	case exists && v.Project == p.project && v.Takeovers > saved.Takeovers, p.standby.Activated != 0 && server == nil:
		return nil, nil
	case exists:
		return nil, p.begin(op)
	}
	if server != nil {
		op.Beside = cluster.InstanceID(server.ID)
	}
	if op.Volume, err = planner.Volume(saved, ""); err != nil {
		return nil, err
	}
	return nil, p.begin(op)
}

func (p *standbyPass) followVolume(id string) error {
	b := p.chosen[volumeKey(id)]
	if b == nil {
		if _, exists := p.view.Volume(cluster.VolumeID(id)); exists {
			return nil
		}
		return errNoBackup
	}
	saved, _ := b.Saved.Volume(cluster.VolumeID(id))
	m, err := p.prepareVolume(saved, b, nil)
	if m == nil || m.Backup == b.ID || p.rests(m, b) || p.isAhead(m, b) {
		return err
	}
	return p.begin(&cluster.UpdateStandbyMember{ID: id, Backup: b.ID})
}

// serverWith returns the member whose copy of a server includes a volume, if any.
func (p *standbyPass) serverWith(volume *cluster.StandbyMember) (*cluster.StandbyMember, bool) {
	if volume.Saved == nil || volume.Saved.Server == nil || volume.Kind != cluster.BackupOfVolume {
		return nil, false
	}
	server, ok := p.member(serverKey(string(volume.Saved.Server.ID)))
	return server, ok && server.Backup == volume.Backup
}

// expire deletes the members that the first site has not had for long enough.
func (p *standbyPass) expire() {
	for _, m := range p.view.StandbyMembers(p.standby.ID) {
		if _, needed := p.serverWith(m); m.Missing != 0 && p.now >= m.Missing.Add(cluster.StandbyRetention) && !needed {
			p.record(m.Kind, cluster.SavedReference{ID: m.ID, Name: m.Name}, p.do(&cluster.DropStandbyMember{ID: m.ID}))
		}
	}
}

// StandbyProject creates the project of a standby, unless it exists. It has no limits until its activation, because
// it also keeps what the first site has deleted.
func StandbyProject(view *cluster.View, commit Commit, id cluster.ProjectID, name string) error {
	if _, exists := view.Project(id); exists {
		return nil
	}
	if projectNameTaken(view, name) {
		return cluster.Errorf(cluster.Conflict, "This cluster has another project named %.64q. Give this one another name", name).
			WithHint(" (--as).")
	}
	b := &builder{view: view, commit: commit}
	return b.ensureProject(cluster.Project{ID: id, Name: name}, noLimits())
}

func noLimits() map[cluster.QuotaName]int64 {
	limits := map[cluster.QuotaName]int64{}
	for name := range cluster.DefaultQuota {
		limits[name] = cluster.Unlimited
	}
	return limits
}
