package cluster

import (
	"cmp"
	"iter"
	"slices"
)

// This file says which backup has the latest data of each disk, and so which backups must stay. Nothing
// else compares the times of two backups; a rule in internal/tidy checks that.
//
// One cluster writes to a disk at a time, and each takeover raises the disk's count. Within a cluster, the
// state's time rises with every command, whatever the clocks do. The count and that time therefore order
// all backups of a disk.

// savedPoint is the place of some saved data in the history of its disk.
type savedPoint struct {
	takeovers   uint64
	cluster     string
	timeline    Timeline
	data, local Time // its moment by the clocks of that cluster and of this one
}

// compare is positive if p is the later one. The clock decides only between two clusters of which neither has
// taken over from the other, or has continued from its data.
func (p savedPoint) compare(q savedPoint) int {
	if len(p.timeline) == 0 || len(q.timeline) == 0 {
		return cmp.Compare(len(p.timeline), len(q.timeline))
	}
	if p.cluster == q.cluster {
		return cmp.Or(cmp.Compare(p.data, q.data), cmp.Compare(p.timeline[0].Index, q.timeline[0].Index))
	}
	return cmp.Or(cmp.Compare(p.takeovers, q.takeovers), cmp.Compare(p.forksSince(q), q.forksSince(p)), cmp.Compare(p.local, q.local))
}

// forksSince returns 0 unless q is on an earlier timeline, and p descends from it.
func (p savedPoint) forksSince(q savedPoint) int {
	_, forks := p.timeline.descentOf(q.timeline)
	return forks
}

// savedDisk names a server's own disks or a volume. Another cluster may use one ID for both.
type savedDisk struct {
	kind BackupKind
	id   string
}

func savedDiskOf(d Disk) savedDisk {
	id, _ := d.timeline()
	if _, ok := d.(*Volume); ok {
		return savedDisk{BackupOfVolume, id}
	}
	return savedDisk{BackupOfServer, id}
}

// disks yields what the contents have, the source first.
func (c *BackupContents) disks() iter.Seq[savedDisk] {
	return func(yield func(savedDisk) bool) {
		if c.Server != nil && !yield(savedDisk{BackupOfServer, string(c.Server.ID)}) {
			return
		}
		for i := range c.Volumes {
			if !yield(savedDisk{BackupOfVolume, string(c.Volumes[i].ID)}) {
				return
			}
		}
	}
}

// disk returns the timeline and the count of takeovers of a disk. The timeline is nil if the contents lack it.
func (c *BackupContents) disk(d savedDisk, data Time) (Timeline, uint64) {
	if v, ok := c.Volume(VolumeID(d.id)); ok && d.kind == BackupOfVolume {
		return c.volumeTimeline(v.ID, data), v.Takeovers
	}
	if c.Server != nil && d == (savedDisk{BackupOfServer, string(c.Server.ID)}) {
		return c.serverTimeline(data), c.Server.Takeovers
	}
	return nil, 0
}

func (c *BackupContents) pointOf(d savedDisk, data, local Time) savedPoint {
	timeline, takeovers := c.disk(d, data)
	return savedPoint{takeovers, c.Cluster, timeline, data, local}
}

func (b *Backup) pointOf(d savedDisk) savedPoint {
	return b.Saved.pointOf(d, b.Times.Data, b.DataTime())
}

// DataTime returns the moment that the backup's data is from, by this cluster's clock.
func (b *Backup) DataTime() Time { return cmp.Or(b.Times.Data, b.Times.Created).Add(-b.Times.Lead) }

// SavedData answers from some backups alone, so it also serves a cluster that does not have their disks.
type SavedData struct{ latest map[savedDisk]*Backup }

// LatestOf finds the latest of some complete backups for each disk that they have. The backup of a snapshot
// does not count, because it says nothing about its volume's present data.
func LatestOf(backups []*Backup) SavedData {
	type written struct {
		savedDisk
		cluster string
	}
	var order []written
	byCluster, s := map[written]*Backup{}, SavedData{map[savedDisk]*Backup{}}
	for _, b := range backups {
		if b.Source.Snapshot != "" {
			continue
		}
		for d := range b.Saved.disks() {
			w := written{d, b.Saved.Cluster}
			if byCluster[w] == nil {
				order = append(order, w)
			}
			byCluster[w] = later(d, byCluster[w], b)
		}
	}
	for _, w := range order {
		s.latest[w.savedDisk] = later(w.savedDisk, s.latest[w.savedDisk], byCluster[w])
	}
	return s
}

// later returns b if it has later data of a disk than a, or if a is nil.
func later(d savedDisk, a, b *Backup) *Backup {
	if a == nil || b.pointOf(d).compare(a.pointOf(d)) > 0 {
		return b
	}
	return a
}

// Server returns the backup with the latest data of a server's own disks, or nil.
func (s SavedData) Server(id string) *Backup { return s.latest[savedDisk{BackupOfServer, id}] }

// Volume returns the backup with the latest data of a volume, or nil. It may be that of a server.
func (s SavedData) Volume(id string) *Backup { return s.latest[savedDisk{BackupOfVolume, id}] }

// Last returns the backup that was taken last, whose description of the project is the latest. It is nil if
// there is none.
func (s SavedData) Last() (last *Backup) {
	byCluster := map[string]*Backup{}
	for _, b := range s.latest {
		if other := byCluster[b.Saved.Cluster]; other == nil || CompareTaken(b, other) > 0 {
			byCluster[b.Saved.Cluster] = b
		}
	}
	for _, b := range byCluster {
		if last == nil || CompareTaken(b, last) > 0 {
			last = b
		}
	}
	return last
}

// CompareTaken is positive if a was taken after b. Both are complete, and may have different disks.
func CompareTaken(a, b *Backup) int {
	taken := func(b *Backup) savedPoint {
		for source := range b.Saved.disks() {
			p := b.pointOf(source)
			p.takeovers = 0
			return p
		}
		return savedPoint{}
	}
	return cmp.Or(taken(a).compare(taken(b)), cmp.Compare(a.ID, b.ID))
}

// ofLastWriter keeps the backups of the cluster whose backup has the latest date. An operator who steps back in time
// trusts only that date, and no count of takeovers that a manifest claims.
func ofLastWriter(backups []*Backup) []*Backup {
	if len(backups) == 0 {
		return nil
	}
	last := slices.MaxFunc(backups, func(a, b *Backup) int { return cmp.Compare(a.DataTime(), b.DataTime()) })
	return slices.DeleteFunc(backups, func(b *Backup) bool { return b.Saved.Cluster != last.Saved.Cluster })
}

// HasLaterVolume reports whether the backup has later data of a volume than another one. Both have it.
func (b *Backup) HasLaterVolume(id string, than *Backup) bool {
	return later(savedDisk{BackupOfVolume, id}, than, b) != than
}

// DataTime returns the moment of the member's copy by this cluster's clock, or 0 if it has none.
func (m *StandbyMember) DataTime() Time {
	if m.Data == 0 {
		return 0
	}
	return m.Data.Add(-m.Lead)
}

// IsAhead reports whether the member's copy has later data than a backup that has its disk.
func (m *StandbyMember) IsAhead(b *Backup) bool {
	d := savedDisk{m.Kind, m.ID}
	return m.Backup != "" && m.Saved.pointOf(d, m.Data, m.DataTime()).compare(b.pointOf(d)) > 0
}

// latestAncestor is LatestOf for a disk that this cluster has. Its record also shows which data it has
// abandoned. The result is nil if none of the backups has data from which the disk can continue.
func (t *tables) latestAncestor(d Disk, backups iter.Seq[*Backup]) (latest *Backup, at standing) {
	for b := range backups {
		s := t.diskStanding(d, b)
		if s.descent != abandoned && (latest == nil || cmp.Or(s.compare(at), cmp.Compare(b.Source.Original, latest.Source.Original)) < 0) {
			latest, at = b, s
		}
	}
	return latest, at
}

// diskStanding places what a backup has of one disk. One that cannot restore the disk counts as abandoned.
func (t *tables) diskStanding(d Disk, b *Backup) standing {
	if !b.Restorable() || b.Source.Snapshot != "" {
		return standing{descent: abandoned}
	}
	timeline, _ := b.Saved.disk(savedDiskOf(d), b.DataTime())
	if timeline == nil {
		return standing{descent: abandoned}
	}
	s := t.standingOf(d, timeline, b.Saved.hasTimelines(), b.DataTime())
	if t.isForeign(b) && (s.descent != ancestor || s.forks == 0) { // The disk has not come from there.
		s.descent = abandoned
	}
	return s
}

// LatestBackupOf returns the backup with the latest data of a volume, or nil. It looks at all backups of the
// project, because any server may have had the volume.
func (v *View) LatestBackupOf(vol *Volume) *Backup {
	b, _ := tablesOf(v).latestAncestor(vol, v.Backups(BackupQuery{Project: vol.Project}))
	return b
}

// backupsAround yields the backups that a query selects of a disk itself, of the servers that have it now, and
// of the query's source.
func (t *tables) backupsAround(d Disk, q BackupQuery) iter.Seq[*Backup] {
	sources := []string{savedDiskOf(d).id}
	if v, ok := d.(*Volume); ok {
		for _, a := range v.Attachments {
			sources = append(sources, string(a.Instance))
		}
	}
	if q.Source != "" && !slices.Contains(sources, q.Source) {
		sources = append(sources, q.Source)
	}
	var all []*Backup
	for _, source := range sources {
		q.Source = source
		all = slices.AppendSeq(all, t.findBackups(q))
	}
	return slices.Values(all)
}

// hasLatestData reports whether a backup is the latest on its target of a disk that still exists.
func (t *tables) hasLatestData(b *Backup) bool {
	if !b.Restorable() {
		return false
	}
	isLatest := func(d Disk) bool {
		latest, _ := t.latestAncestor(d, t.backupsAround(d, BackupQuery{Source: b.Source.ID, Project: b.Project, Target: b.Target}))
		return latest == b
	}
	if in, ok := t.instances.Get(InstanceID(b.Source.ID)); ok && in.Wanted != WantDeleted && isLatest(in) {
		return true
	}
	return slices.ContainsFunc(b.Saved.Volumes, func(saved SavedVolume) bool {
		v, ok := t.volumes.Get(saved.ID)
		return ok && v.Project == b.Project && !v.File.Remove && isLatest(v)
	})
}

// LaterBackup is a backup with later data of one disk than its server would return with.
type LaterBackup struct {
	Volume *Volume // nil for the server's own disks
	Backup *Backup
}

// LaterBackups returns what a server's return passes over. All its disks return from one moment, and one of them
// may have been saved since, alone or beside data that another has abandoned.
func (v *View) LaterBackups(in *Instance, one *ServerReturn) (all []LaterBackup) {
	t := tablesOf(v)
	check := func(d Disk, vol *Volume) {
		chosen := standing{descent: abandoned}
		if b, ok := t.backups.Get(one.Backup); ok {
			chosen = t.diskStanding(d, b)
		} else if c, ok := in.KeptCopy(one.Copy); ok && (vol == nil || !slices.Contains(one.Detached, vol.ID)) {
			chosen = t.standingOf(d, t.keptData(d, &c), c.Timelines != nil, c.Time)
		}
		if b, at := t.latestAncestor(d, t.backupsAround(d, BackupQuery{Project: in.Project})); b != nil && at.compare(chosen) < 0 {
			all = append(all, LaterBackup{vol, b})
		}
	}
	if !in.Spec.Boot.Volume || in.Spec.HasOwnEphemeral() {
		check(in, nil)
	}
	for vol := range resolved(&t.volumesOf, &t.volumes, string(in.ID)+sep) {
		if !slices.Contains(one.Kept, vol.ID) {
			check(vol, vol)
		}
	}
	return all
}

// chooseIncrementalParent names the available backup with the newest data that is not newer than b's.
func (t *tables) chooseIncrementalParent(b *Backup) *Error {
	var parent *Backup
	for other := range t.findBackups(BackupQuery{Source: b.Source.ID, Project: b.Project, Status: BackupAvailable}) {
		if !other.IsCopy() && other.Times.Data <= b.Times.Data && (parent == nil || other.Times.Data > parent.Times.Data) {
			parent = other
		}
	}
	if parent == nil {
		return invalidBackup("No backups available to do an incremental backup.")
	}
	b.Cinder.Parent = parent.ID
	return nil
}
