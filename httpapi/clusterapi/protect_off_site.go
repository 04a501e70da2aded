package clusterapi

import "github.com/kilonova/kilonova/cluster"

// offSiteTime is when the backups are copied. The nightly ones have usually ended by then.
const offSiteTime = "05:00"

// planOffSite plans a second target with the recovery key of the first, and a schedule that copies
// the backups to it.
func (p *missingProtection) planOffSite() error {
	if req := p.req; req.Dir == "" && req.S3 == nil || req.Mail != nil || req.Survive != "" || len(req.Skip) > 0 {
		return cluster.Errorf(cluster.Invalid, "An off-site copy needs a directory or a bucket, and is set up apart from the other steps.")
	}
	first := ""
	if s := enabledSchedule(p.view, ofAllProjects); s != nil {
		first = s.Target
	}
	from, err := p.findTarget(first)
	if err != nil {
		return err
	}
	name := unusedName(stepOffSite, func(name string) bool { _, taken := p.view.BackupTarget(name); return taken })
	to, err := p.newTarget(&BackupTargetRequest{Name: name, Dir: p.req.Dir, S3: p.req.S3, ForCopiesOf: from.ID})
	if err != nil {
		return err
	}
	for t := range p.view.BackupTargets() {
		if targetLocation(t) != targetLocation(&to) {
			continue
		}
		if t.ID == from.ID || t.RecoveryKey != from.RecoveryKey {
			return cluster.Errorf(cluster.Conflict, "Target %s is at that location. The copies need another one.", t.Name)
		}
		p.keepTarget(t)
	}
	if p.target == nil {
		if err := p.view.CheckBackupTarget(to); err != nil {
			return err
		}
		p.addTarget(to)
		p.step(stepTarget, stepAdd, "Copies go to %s, as target %s. It has the recovery key of target %s.", targetLocation(&to), name, from.Name)
	}
	for s := range p.view.BackupSchedulesOf("") {
		if s.Of.Target == from.ID && s.Target == p.target.ID && !s.Disabled {
			p.step(stepOffSite, stepKeep, "Schedule %s copies the backups of target %s.%s", s.Name, from.Name, p.otherTime(s))
			return nil
		}
	}
	s := p.planSchedule(stepOffSite, cluster.ScheduledSources{Target: from.ID}, protectServerRetention, p.target)
	p.putSchedule(s)
	p.step(stepOffSite, stepAdd, "Schedule %s copies the backups of target %s now and at %s (%s), and keeps %d daily, %d weekly and %d monthly ones.",
		s.Name, from.Name, s.Calendar, s.TimeZone, s.Keep.Daily, s.Keep.Weekly, s.Keep.Monthly)
	return nil
}
