package cluster

import (
	"cmp"
	"iter"
)

// ServerPeriod is a time in which a server had one flavor and one project, for Nova's usage API. The last
// period of a server follows from its record. The others are stored, and so is the last once the record is
// forgotten.
type ServerPeriod struct {
	Server    InstanceID `json:"server"`
	Name      string     `json:"name"`
	Project   ProjectID  `json:"project"`
	Flavor    string     `json:"flavor"` // its name
	VCPUs     int64      `json:"vcpus"`
	MemoryMiB int64      `json:"memory_mib"`
	DiskGiB   int64      `json:"disk_gib"` // the flavor's root and ephemeral disks
	From      Time       `json:"from"`     // 0: it was never launched
	To        Time       `json:"to"`       // 0: it has not ended
}

// LastPeriod returns the time since the instance was launched, or last got another flavor or project.
func (i *Instance) LastPeriod() ServerPeriod {
	f := &i.Spec.Flavor
	return ServerPeriod{
		Server: i.ID, Name: i.Spec.Name, Project: i.Project, Flavor: f.Name, VCPUs: f.VCPUs, MemoryMiB: f.MemoryMiB,
		DiskGiB: f.DiskGiB + f.Ephemeral, From: cmp.Or(i.Times.Period, i.Times.Launched), To: i.Times.Terminated,
	}
}

func (p *ServerPeriod) key() string    { return key(string(p.Server), sortable(uint64(p.From))) }
func (p *ServerPeriod) endKey() string { return key(sortable(uint64(p.To)), p.key()) }

func (s quotaState) putServerPeriod(p *ServerPeriod) {
	s.t.serverPeriods.Set(p.key(), p)
	s.t.serverPeriodEnds.Set(p.endKey(), p)
}

// endServerPeriod stores the period that ends if an instance is about to get another flavor or project,
// or to become the copy of a standby.
func (s quotaState) endServerPeriod(in *Instance) {
	old, ok := s.t.instances.Get(in.ID)
	if !ok || old.Times.Launched == 0 || s.t.meta.Metered == 0 {
		return
	}
	in.Times.Period = old.Times.Period
	was, is := old.LastPeriod(), in.LastPeriod()
	if is.Name, is.From = was.Name, was.From; is != was || in.Times.Launched == 0 {
		ended := was
		ended.To, in.Times.Period = s.t.meta.Time, s.t.meta.Time
		s.keepServerPeriod(&ended)
	}
	if in.Times.Launched == 0 {
		in.Times.Period = 0
	}
}

// archiveUsage keeps what a deleted instance used, before its record goes.
func (s quotaState) archiveUsage(in *Instance) {
	switch p := in.LastPeriod(); {
	case p.From == 0:
	case s.t.meta.Metered == 0:
		s.addToDays(&p)
	default:
		s.keepServerPeriod(&p)
	}
}

func (s quotaState) keepServerPeriod(p *ServerPeriod) {
	if p.From < p.To {
		s.putServerPeriod(p)
	}
}

// forgetServerPeriods drops the periods that are too old. Of too many, the oldest become sums of days.
func (s quotaState) forgetServerPeriods() {
	for {
		_, p, ok := s.t.serverPeriodEnds.Min()
		if !ok || s.t.serverPeriods.Len() <= maxServerPeriods && p.To.Add(usageRetention) >= s.t.meta.Time.day() {
			return
		}
		s.addToDays(p)
		s.t.serverPeriods.Delete(p.key())
		s.t.serverPeriodEnds.Delete(p.endKey())
	}
}

// ServerPeriods yields the stored periods by server and time, beginning at the server first.
//
//go:noinline
func (v *View) ServerPeriods(first InstanceID) iter.Seq[*ServerPeriod] {
	return func(yield func(*ServerPeriod) bool) {
		tablesOf(v).serverPeriods.Ascend(string(first), func(_ string, p *ServerPeriod) bool { return yield(p) })
	}
}
