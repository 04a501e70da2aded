package clusterapi

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/internal/backup/schedule"
)

// The names of the steps of a ProtectPlan. The checks of Status share them.
const (
	stepTarget     = "target"
	stepBackups    = "backups"
	stepTests      = "tests"
	stepState      = "state"
	stepZones      = "zones"
	stepRecycleBin = "recycle-bin"
	stepMail       = "mail"
	stepOffSite    = "off-site"
)

var optionalSteps = []string{stepState, stepTests, stepRecycleBin}

// The values of ProtectStep.Action.
const (
	stepAdd     = "add"
	stepKeep    = "keep"
	stepSkip    = "skip"
	stepBlocked = "blocked"
)

// What a plan sets up.
const (
	protectTime       = "02:00"
	protectTestEvery  = 7 * 24 * time.Hour
	protectRecycleBin = 24 * time.Hour
)

var (
	protectServerRetention = cluster.BackupRetention{Daily: 7, Weekly: 4, Monthly: 6}
	protectStateRetention  = cluster.BackupRetention{Daily: 14}
)

// missingProtection works out which parts of the cluster's protection are missing, and builds the
// command that adds them. It changes nothing that exists, except that a schedule without restore
// tests gets them.
type missingProtection struct {
	*call
	ProtectPlan
	req      *ProtectRequest
	template cluster.BackupSchedule // what the new schedules have in common
	target   *cluster.BackupTarget  // for the new schedules; nil if there is none
	op       cluster.ProtectCluster
	blocked  error // the first reason why the plan cannot be carried out
}

func (c *call) planProtection(req *ProtectRequest) (*missingProtection, error) {
	p := &missingProtection{call: c, req: req, template: c.newSchedule()}
	times := protectTime
	if req.OffSite {
		times = offSiteTime
	}
	if err := setScheduleTime(&p.template, cmp.Or(schedule.Canonical(req.Schedule), times), req.TimeZone); err != nil {
		return nil, err
	}
	if req.OffSite {
		return p, p.planOffSite()
	}
	if err := p.planTarget(); err != nil {
		return nil, err
	}
	p.planBackups()
	p.planState()
	if err := p.planSettings(); err != nil {
		return nil, err
	}
	return p, p.planMail()
}

func (p *missingProtection) step(name, action, format string, args ...any) {
	p.Steps = append(p.Steps, ProtectStep{name, action, fmt.Sprintf(format, args...)})
}

// block adds a step that cannot be carried out.
func (p *missingProtection) block(name string, code cluster.Code, format string, args ...any) {
	p.step(name, stepBlocked, format, args...)
	if text := p.Steps[len(p.Steps)-1].Text; p.blocked == nil && slices.Contains(optionalSteps, name) {
		p.blocked = cluster.Errorf(code, "%s Nothing was changed. To set up the rest, skip this step (--skip %s).", text, name)
	} else if p.blocked == nil {
		p.blocked = cluster.Errorf(code, "%s Nothing was changed.", text)
	}
}

// skips adds a skipped step if the request asks for that.
func (p *missingProtection) skips(name, consequence string) bool {
	skip := slices.Contains(p.req.Skip, name)
	if skip {
		p.step(name, stepSkip, "%s", consequence)
	}
	return skip
}

func targetLocation(t *cluster.BackupTarget) string {
	if t.S3 != nil {
		return describeS3(t.S3).URL
	}
	return path.Clean(t.Dir)
}

// unusedName returns a name, or the first of name-2, name-3 and so on that is not taken.
func unusedName(name string, taken func(string) bool) string {
	free := name
	for i := 2; taken(free); i++ {
		free = fmt.Sprint(name, "-", i)
	}
	return free
}

// enabledSchedule returns the first enabled schedule of backups that has the given sources, or nil.
func enabledSchedule(view *cluster.View, of cluster.ScheduledSources) *cluster.BackupSchedule {
	for s := range view.BackupSchedulesOf("") {
		if s.Of == of && !s.Disabled && !s.Snapshots {
			return s
		}
	}
	return nil
}

var (
	ofAllProjects = cluster.ScheduledSources{AllProjects: true}
	ofState       = cluster.ScheduledSources{Cluster: true}
)

func (p *missingProtection) planTarget() error {
	if p.req.Dir == "" && p.req.S3 == nil {
		if t, ok := p.view.BackupTarget(""); ok {
			p.keepTarget(t)
		} else {
			p.block(stepTarget, cluster.Invalid, "Backups need a directory that every node has mounted (--dir), or a bucket (--s3).")
		}
		return nil
	}
	name := unusedName("backups", func(name string) bool { _, taken := p.view.BackupTarget(name); return taken })
	wanted, err := p.newTarget(&BackupTargetRequest{Name: name, Dir: p.req.Dir, S3: p.req.S3})
	if err != nil {
		return err
	}
	for t := range p.view.BackupTargets() {
		if targetLocation(t) == targetLocation(&wanted) {
			if p.keepTarget(t); t.S3 != nil && (t.S3.AccessKey != wanted.S3.AccessKey || t.S3.SecretKey != wanted.S3.SecretKey) {
				p.Steps[len(p.Steps)-1].Text += " Its S3 key stays, unless you edit the target (`kilonova backup target set`)."
			}
			return nil
		}
	}
	if err := p.view.CheckBackupTarget(wanted); err != nil {
		return err
	}
	servers := enabledSchedule(p.view, ofAllProjects)
	forState := p.socket && enabledSchedule(p.view, ofState) == nil && !slices.Contains(p.req.Skip, stepState)
	if servers != nil && !forState {
		p.block(stepTarget, cluster.Conflict, "Backups already go to target %s, so nothing would be written to %s. "+
			"Leave the location out, or set up an off-site copy there (`kilonova cluster protect --off-site`).",
			p.targetName(servers.Target), targetLocation(&wanted))
		return nil
	}
	p.addTarget(wanted)
	if servers == nil {
		p.step(stepTarget, stepAdd, "Backups go to %s, as target %s.", targetLocation(p.target), name)
	} else {
		p.step(stepTarget, stepAdd, "The cluster's state goes to %s, as target %s. The servers' backups stay in target %s, which has its own recovery key.",
			targetLocation(p.target), name, p.targetName(servers.Target))
	}
	return nil
}

func (p *missingProtection) keepTarget(t *cluster.BackupTarget) {
	switch p.target = t; {
	case t.ReadOnly:
		p.block(stepTarget, cluster.Conflict, "Target %s belongs to another cluster, and is read-only here. Use another location.", t.Name)
	case t.Health.Fault != "":
		p.block(stepTarget, cluster.Conflict, "Target %s cannot be used: %s.", t.Name, strings.TrimSuffix(p.view.ReplaceHosts(t.Health.Fault, ""), "."))
	case !p.socket && !t.AddedThroughAPI:
		p.step(stepTarget, stepKeep, "Target %s is at %s. Only root on a node can read its key.", t.Name, targetLocation(t))
	default:
		p.step(stepTarget, stepKeep, "Target %s is at %s. An administrator can show its key (`kilonova backup target recovery-key %s`).",
			t.Name, targetLocation(t), argument(t.Name, t.ID))
	}
}

func (c *call) targetName(id string) string {
	if t, ok := c.view.BackupTarget(id); ok {
		return t.Name
	}
	return id
}

func (p *missingProtection) addTarget(t cluster.BackupTarget) {
	p.op.Target = &cluster.CreateBackupTarget{Target: t}
	p.target = &p.op.Target.Target
}

// planSchedule returns a new schedule. Without a target, the plan is blocked anyway.
func (p *missingProtection) planSchedule(
	name string, of cluster.ScheduledSources, keep cluster.BackupRetention, t *cluster.BackupTarget,
) cluster.BackupSchedule {
	s, others := p.template, slices.Collect(p.view.BackupSchedulesOf(""))
	s.ID, s.Of, s.Keep = rest.NewUUID(), of, keep
	s.Name = unusedName(name, func(name string) bool {
		return slices.ContainsFunc(others, func(other *cluster.BackupSchedule) bool { return other.Name == name })
	})
	if t != nil {
		s.Target = t.ID
	}
	return s
}

func (p *missingProtection) putSchedule(s cluster.BackupSchedule) {
	p.op.Schedules = append(p.op.Schedules, cluster.PutBackupSchedule{Schedule: s})
}

func (p *missingProtection) planBackups() {
	old := enabledSchedule(p.view, ofAllProjects)
	var s cluster.BackupSchedule
	if old == nil {
		s = p.planSchedule("nightly", ofAllProjects, protectServerRetention, p.target)
		p.step(stepBackups, stepAdd, "Schedule %s saves all projects at %s (%s), and keeps %d daily, %d weekly and %d monthly backups.",
			s.Name, s.Calendar, s.TimeZone, s.Keep.Daily, s.Keep.Weekly, s.Keep.Monthly)
	} else {
		s = *old
		p.step(stepBackups, stepKeep, "Schedule %s saves all projects to target %s.%s", old.Name, p.targetName(old.Target), p.otherTime(old))
	}
	if addsTests := p.planTests(&s); addsTests || old == nil {
		p.putSchedule(s)
	}
}

// planTests gives a schedule restore tests, and reports whether that has changed it.
func (p *missingProtection) planTests(s *cluster.BackupSchedule) bool {
	options := s.Settings()
	if options.TestEvery != 0 {
		p.step(stepTests, stepKeep, "Schedule %s has restore tests.", s.Name)
		return false
	}
	if p.skips(stepTests, "Nothing shows that servers boot from their backups.") {
		return false
	}
	options.TestEvery = protectTestEvery
	s.Options = &options
	p.step(stepTests, stepAdd, "Once a week, each server is booted from its backup on an isolated network.")
	return true
}

// otherTime says that a schedule which is kept does not run when a new one would, or returns "".
func (p *missingProtection) otherTime(s *cluster.BackupSchedule) string {
	flags := ""
	if p.req.Schedule != "" && p.template.Calendar != s.Calendar {
		flags += " --schedule '" + p.template.Calendar + "'"
	}
	if p.req.TimeZone != "" && p.template.TimeZone != s.TimeZone {
		flags += " --time-zone " + p.template.TimeZone
	}
	if flags == "" {
		return ""
	}
	return fmt.Sprintf(" Its time stays %s (%s), unless you edit it (`kilonova backup schedule set %s%s`).", s.Calendar, s.TimeZone, argument(s.Name, s.ID), flags)
}

func mayHoldState(t *cluster.BackupTarget) bool { return !t.AddedThroughAPI && !t.ReadOnly }

// planState keeps the rule that administrators cannot read the key of a target that has the state.
func (p *missingProtection) planState() {
	if s := enabledSchedule(p.view, ofState); s != nil {
		p.step(stepState, stepKeep, "Schedule %s saves the cluster's state to target %s.%s", s.Name, p.targetName(s.Target), p.otherTime(s))
		return
	}
	if p.skips(stepState, "The cluster's state has no backup. Without it, a lost cluster must be set up again by hand.") {
		return
	}
	candidates := slices.Collect(p.view.BackupTargets())
	if p.target != nil {
		candidates = slices.Insert(candidates, 0, p.target)
	}
	i := slices.IndexFunc(candidates, mayHoldState)
	switch {
	case i >= 0:
		s := p.planSchedule("cluster-state", ofState, protectStateRetention, candidates[i])
		p.putSchedule(s)
		p.step(stepState, stepAdd, "Schedule %s saves the cluster's state to target %s now and at %s, and keeps %d daily backups.",
			s.Name, candidates[i].Name, s.Calendar, s.Keep.Daily)
	case p.socket && p.target == nil:
		p.step(stepState, stepAdd, "A schedule saves the cluster's state.")
	default:
		p.block(stepState, cluster.Forbidden, "The cluster's state holds the keys of all hosts, so it needs a target whose recovery key "+
			"administrators cannot read. Root adds one on a node, with `kilonova cluster protect` and an empty directory.")
	}
}

func (p *missingProtection) planSettings() error {
	var change Settings
	if err := p.planZones(&change); err != nil {
		return err
	}
	switch bin := p.view.Settings().RecycleBin; {
	case bin > 0 || p.DeferredDelete > 0:
		p.step(stepRecycleBin, stepKeep, "Deleted servers can be restored for %s.", periodText(cmp.Or(bin, p.DeferredDelete)))
	case !p.skips(stepRecycleBin, "Deleted servers are erased at once."):
		change.RecycleBin = protectRecycleBin.String()
		p.step(stepRecycleBin, stepAdd, "Deleted servers can be restored for %s. Until then they keep their quota, volumes and ports, "+
			"and a client that waits for the deletion keeps waiting. A project can be exempted (`kilonova project set PROJECT --recycle-bin=false`).", periodText(protectRecycleBin))
	}
	if change.Survive == "" && change.RecycleBin == "" {
		return nil
	}
	next, err := p.changedSettings(p.view, &change)
	p.op.Settings = &cluster.PutSettings{Settings: next}
	return err
}

// alertReceivers returns the mail destinations and webhooks that are told of failed backups.
func alertReceivers(view *cluster.View) (all []*cluster.Webhook) {
	for w := range view.Webhooks() {
		if len(w.Actions) == 0 || slices.ContainsFunc(w.Actions, func(prefix string) bool { return strings.HasPrefix("backup.failed", prefix) }) {
			all = append(all, w)
		}
	}
	return all
}

func (p *missingProtection) planMail() error {
	receivers := alertReceivers(p.view)
	switch {
	case p.req.Mail == nil && len(receivers) > 0:
		p.step(stepMail, stepKeep, "Failures are reported to %s.", receivers[0].Name)
		return nil
	case p.req.Mail == nil:
		p.step(stepMail, stepSkip, "Nobody is told of failed backups or dead hosts.")
		return nil
	case p.URLs == nil:
		return cluster.Errorf(cluster.Unsupported, "This node does not support mail.")
	}
	p.req.Mail.Format = string(cluster.WebhookMail)
	w, err := p.req.Mail.webhook(p.URLs)
	if err != nil {
		return err
	}
	to := strings.Join(w.Mail.To, ", ")
	for _, old := range receivers {
		if old.Mail != nil && old.URL == w.URL && !slices.ContainsFunc(w.Mail.To, func(a string) bool { return !slices.Contains(old.Mail.To, a) }) {
			p.step(stepMail, stepKeep, "Mail destination %s reports failures to %s.", old.Name, to)
			if old.Mail.From != w.Mail.From || old.Mail.User != w.Mail.User || old.Secret != w.Secret {
				p.Steps[len(p.Steps)-1].Text += " Its sender and login stay; to change them, first remove it (`kilonova mail remove`)."
			}
			return nil
		}
	}
	w.Name = unusedName(cmp.Or(w.Name, "alerts"), func(name string) bool { _, taken := p.view.Webhook(name); return taken })
	p.op.Mail = &cluster.CreateWebhook{Webhook: w}
	p.step(stepMail, stepAdd, "Failed backups, dead hosts and full disks are mailed to %s.", to)
	return nil
}

// counted returns a number with its noun, such as "1 host" or "2 hosts".
func counted(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// periodText rounds a duration down to a unit that suits it, such as "5 hours".
func periodText(d time.Duration) string {
	switch {
	case d >= 48*time.Hour:
		return counted(int(d/(24*time.Hour)), "day")
	case d >= 2*time.Hour:
		return counted(int(d/time.Hour), "hour")
	}
	return counted(max(1, int(d/time.Minute)), "minute")
}
