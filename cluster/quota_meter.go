package cluster

import (
	"cmp"
	"slices"
	"strings"
)

// This file keeps the records behind View.Statement. A meter says what a subject has had since a time.
// After each command, the meters of the subjects that it touched are compared with the records. One that
// differs is added to the lines of its months, and begins again. Only Apply's time is used, and no loop
// takes part, so a change of the leader cannot count anything twice. See docs/design/usage.md.

// meter is what a subject has in one project.
type meter struct {
	Subject UsageSubject `json:"subject"`
	Since   Time         `json:"since"`
	Amounts Amounts      `json:"amounts"`
}

// meteredID names a subject in all projects. A server that has moved may have left backups behind.
type meteredID struct{ kind, id string }

func (m *meter) id() meteredID { return meteredID{m.Subject.Type, m.Subject.ID} }
func (m *meter) key() string   { return key(m.Subject.Type, m.Subject.ID, string(m.Subject.Project)) }

func (s quotaState) putMeter(m *meter) { s.t.meters.Set(m.key(), m) }

func (s quotaState) putUsageLine(l *UsageLine) {
	if old, had := s.t.usageLines.Set(l.key(), l); had {
		s.countEnded(old, -1)
	}
	s.countEnded(l, 1)
}

func (s quotaState) dropUsageLine(l *UsageLine) {
	s.t.usageLines.Delete(l.key())
	s.countEnded(l, -1)
}

func (l *UsageLine) statementKey() string {
	return key(sortable(uint64(l.Month)), string(l.Subject.Project))
}

func (s quotaState) countEnded(l *UsageLine, more int64) {
	if !l.Ended {
		return
	}
	if n, _ := s.t.endedLines.Get(l.statementKey()); n+more == 0 {
		s.t.endedLines.Delete(l.statementKey())
	} else {
		s.t.endedLines.Set(l.statementKey(), n+more)
	}
}

// remeter notes that the present command may have changed what a subject has.
func (s quotaState) remeter(kind, id string) { s.unmetered = append(s.unmetered, meteredID{kind, id}) }

// meteredAs returns the subject that a volume counts for: the server that has had it longest, or itself.
func (v *Volume) meteredAs() (kind, id string) {
	if len(v.Attachments) > 0 {
		return UsageOfServer, string(v.Attachments[0].Instance)
	}
	return UsageOfVolume, string(v.ID)
}

// floatingIPMeteredAs returns the subject that a floating IP counts for: the server that it leads to, or itself.
func (t *tables) floatingIPMeteredAs(f *FloatingIP) (kind, id string) {
	if p, ok := t.ports.Get(f.Target); ok && p.Device != "" && strings.HasPrefix(p.DeviceOwner, computePrefix) {
		return UsageOfServer, p.Device
	}
	return UsageOfFloatingIP, string(f.ID)
}

func (s quotaState) remeterVolume(v *Volume) {
	s.remeter(v.meteredAs())
	s.remeter(UsageOfVolume, string(v.ID)) // The line of its backups has its name.
}

func (s quotaState) remeterFloatingIP(f *FloatingIP) { s.remeter(s.t.floatingIPMeteredAs(f)) }

func (s quotaState) remeterPort(p *Port) {
	if s.t.floatingIPsTo.Len() == 0 {
		return
	}
	for id := range prefixed(&s.t.floatingIPsTo, string(p.ID)+sep) {
		s.remeter(UsageOfFloatingIP, string(id))
		s.remeter(UsageOfServer, p.Device)
	}
}

// remeterProject is for a project that got another name.
func (s quotaState) remeterProject(p ProjectID) {
	for m := range values(&s.t.meters) {
		if m.Subject.Project == p {
			s.unmetered = append(s.unmetered, m.id())
		}
	}
}

// meterable returns every subject that has a record or a meter.
func (t *tables) meterable() (all []meteredID) {
	add := func(kind, id string) { all = append(all, meteredID{kind, id}) }
	for in := range values(&t.instances) {
		add(UsageOfServer, string(in.ID))
	}
	for v := range values(&t.volumes) {
		add(v.meteredAs())
	}
	for f := range values(&t.floatingIPs) {
		add(t.floatingIPMeteredAs(f))
	}
	for b := range values(&t.backups) {
		add(string(b.Kind), b.Source.ID)
	}
	for m := range values(&t.meters) {
		all = append(all, m.id())
	}
	return distinctSubjects(all)
}

func distinctSubjects(ids []meteredID) []meteredID {
	slices.SortFunc(ids, func(a, b meteredID) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.kind, b.kind)) })
	return slices.Compact(ids)
}

// reading is what a subject has at present, with one meter for each project.
type reading struct {
	t      *tables
	of     meteredID
	meters []meter
}

// add counts a record. The first name that is given for a project stays.
func (r *reading) add(project ProjectID, name string, more Amounts) {
	i := slices.IndexFunc(r.meters, func(m meter) bool { return m.Subject.Project == project })
	if i < 0 {
		subject := UsageSubject{Project: project, Type: r.of.kind, ID: r.of.id}
		if p, ok := r.t.projects.Get(project); ok {
			subject.ProjectName = p.Name
		}
		i, r.meters = len(r.meters), append(r.meters, meter{Subject: subject, Since: r.t.meta.Time})
	}
	m := &r.meters[i]
	m.Subject.Name, m.Amounts = cmp.Or(m.Subject.Name, name), m.Amounts.plus(more, 1)
}

func (r *reading) addVolume(v *Volume, name string) {
	var has Amounts
	if kind, id := v.meteredAs(); r.of == (meteredID{kind, id}) {
		has = Amounts{Disks: []PoolAmount{{v.Backend().Name(), v.SizeGiB}}, ReplicaGiB: v.File.Copy.SizeGiB}
	}
	r.add(v.Project, name, has)
}

func (r *reading) addFloatingIP(f *FloatingIP, name string) {
	if kind, id := r.t.floatingIPMeteredAs(f); r.of == (meteredID{kind, id}) {
		r.add(f.Project, name, Amounts{FloatingIPs: 1})
	}
}

// metered returns what an instance has without its volumes. A standby has only its disks.
func (t *tables) metered(in *Instance) (has Amounts) {
	size := in.Spec.Size()
	if in.holdsRoom() && in.Times.Launched != 0 {
		has.VCPUs, has.MemoryMiB = size.VCPUs, size.MemoryMiB
	}
	if in.holdsRoom() && (in.Times.Launched != 0 || in.Mode.Standby) {
		has.Disks = []PoolAmount{{DefaultBackend().Name(), t.meteredDisksGiB(in, size.DiskGiB)}}
	}
	copies := []*Replica{in.Replica}
	if in.Spec.AsksThird() { // Any other third copy only moves the replica, as for a drain.
		copies = append(copies, in.Third)
	}
	for _, r := range copies {
		if r != nil {
			volumesGiB := r.RoomGiB() - r.DiskGiB
			has.ReplicaGiB += t.meteredDisksGiB(in, r.DiskGiB) + volumesGiB
		}
	}
	return has
}

// meteredDisksGiB returns how much counts of the space that a node reserves for one copy of an
// instance's own disks. The node reserves all that the flavor allows, but only the disks count.
func (t *tables) meteredDisksGiB(in *Instance, reservedGiB int64) int64 {
	if !t.allKnow(CommandSet20) {
		return reservedGiB
	}
	return min(reservedGiB, in.Spec.ownDisksGiB())
}

// read returns the meters that the records imply for a subject.
func (t *tables) read(of meteredID) []meter {
	r := reading{t: t, of: of}
	switch of.kind {
	case UsageOfServer:
		if in, ok := t.instances.Get(InstanceID(of.id)); ok {
			r.add(in.Project, in.Spec.Name, t.metered(in))
		}
		for v := range resolved(&t.volumesOf, &t.volumes, of.id+sep) {
			r.addVolume(v, "")
		}
		if t.floatingIPsTo.Len() > 0 {
			for p := range t.portsOfDevice(of.id) {
				for f := range resolved(&t.floatingIPsTo, &t.floatingIPs, string(p.ID)+sep) {
					r.addFloatingIP(f, "")
				}
			}
		}
	case UsageOfVolume:
		if v, ok := t.volumes.Get(VolumeID(of.id)); ok {
			r.addVolume(v, v.Name)
		}
	case UsageOfFloatingIP:
		if f, ok := t.floatingIPs.Get(FloatingIPID(of.id)); ok {
			r.addFloatingIP(f, f.Address)
		}
	}
	for b := range resolved(&t.backupLists, &t.backups, key(backupsBySource, of.id, "")) {
		if string(b.Kind) == of.kind && b.Project != "" && b.Stored.Manifest != "" && b.Status != BackupDeleting && t.metersTarget(b.Target) {
			r.add(b.Project, b.Source.Name, Amounts{BackupGiB: b.SizeGiB})
		}
	}
	return slices.DeleteFunc(r.meters, func(m meter) bool { return m.Amounts.equal(Amounts{}) })
}

// metersTarget reports whether the backups on a target count. Those on a read-only one count in the cluster that writes them.
func (t *tables) metersTarget(id string) bool {
	target, ok := t.backupTargets.Get(id)
	return !ok || !target.ReadOnly || !t.allKnow(CommandSet20)
}

// remeterReadOnlyTargets is for a command that may change what metersTarget says.
func (s quotaState) remeterReadOnlyTargets() {
	for b := range values(&s.t.backups) {
		if target, ok := s.t.backupTargets.Get(b.Target); ok && target.ReadOnly {
			s.remeter(string(b.Kind), b.Source.ID)
		}
	}
}

// settleMeters runs after every command, also after a refused one.
func (s quotaState) settleMeters() {
	if s.t.meta.Metered == 0 {
		if s.t.meta.Time == 0 || s.t.nodes.Len() == 0 || !s.t.allKnow(commandSet19) {
			return
		}
		s.t.meta.Metered, s.unmetered = s.t.meta.Time, s.t.meterable()
	}
	for _, id := range distinctSubjects(s.unmetered) {
		now := s.t.read(id)
		for _, old := range collect(prefixed(&s.t.meters, key(id.kind, id.id, ""))) {
			i := slices.IndexFunc(now, func(m meter) bool { return m.Subject.Project == old.Subject.Project })
			if i < 0 {
				s.closeMeter(old, true)
				continue
			}
			if id.kind == UsageOfServer { // Its volumes may outlast its record for a moment.
				now[i].Subject.Name = cmp.Or(now[i].Subject.Name, old.Subject.Name)
			}
			if now[i].Subject == old.Subject && now[i].Amounts.equal(old.Amounts) {
				now = slices.Delete(now, i, i+1)
			} else {
				s.closeMeter(old, false)
			}
		}
		for _, m := range now {
			s.putMeter(&m)
		}
	}
}

// closeMeter adds a meter to the lines of its months, and removes it. ended says that none follows it.
func (s quotaState) closeMeter(m *meter, ended bool) {
	s.t.meters.Delete(m.key())
	now := s.t.meta.Time
	for month := max(m.Since.Month(), s.t.oldestMonth()); month <= now; month = month.NextMonth() {
		l := &UsageLine{Month: month, Subject: m.Subject, Until: min(now, month.NextMonth()), Ended: ended && month == now.Month()}
		ms := millisecondsBetween(max(m.Since, month), l.Until)
		if ms == 0 && !l.Ended {
			continue
		}
		if old, had := s.t.usageLines.Get(l.key()); had {
			l.Used = old.Used
			s.dropUsageLine(old)
		}
		if ms > 0 {
			l.Used = l.Used.plus(m.Amounts, ms)
		}
		if n, _ := s.t.endedLines.Get(l.statementKey()); l.Ended && n >= maxEndedLines {
			l.Subject.Type, l.Subject.ID, l.Subject.Name, l.Ended = UsageOfOthers, "", "", false
			others, _ := lookup(&s.t.usageLines, l.key())
			l.Used = l.Used.plus(others.Used, 1)
		}
		if !l.Used.equal(Amounts{}) {
			s.putUsageLine(l)
		}
	}
}

// forgetUsageLines drops the months that are too old.
func (s quotaState) forgetUsageLines() {
	for {
		_, l, ok := s.t.usageLines.Min()
		if !ok || l.Month >= s.t.oldestMonth() {
			return
		}
		s.dropUsageLine(l)
	}
}

// meters reports a subject that was changed without a call of remeter.
func (c *verifier) meters() {
	t := tablesOf(c.v)
	if t.meta.Metered == 0 {
		return
	}
	for _, id := range t.meterable() {
		want := t.read(id)
		same := len(want) == len(collect(prefixed(&t.meters, key(id.kind, id.id, ""))))
		for _, m := range want {
			kept, _ := lookup(&t.meters, m.key())
			same = same && kept.Amounts.equal(m.Amounts)
		}
		if !same {
			c.fail("the meters of %s %s do not match its records, which imply %v", id.kind, id.id, want)
		}
	}
}
