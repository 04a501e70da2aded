package cluster

import (
	"slices"
	"time"

	"github.com/tidwall/btree"
)

// BackupID is a UUID in lower-case canonical form.
type BackupID string

// BackupKind says what a backup saves.
type BackupKind string

// The kinds of backups.
const (
	BackupOfVolume  BackupKind = "volume"  // a volume, or a snapshot of one
	BackupOfServer  BackupKind = "server"  // all disks of a server at one moment
	BackupOfCluster BackupKind = "cluster" // the state, as View.WriteBackup writes it
)

// BackupStatus is Cinder's backup status.
type BackupStatus string

// The backup statuses in use.
const (
	BackupCreating  BackupStatus = "creating"
	BackupAvailable BackupStatus = "available"
	BackupRestoring BackupStatus = "restoring"
	BackupDeleting  BackupStatus = "deleting"
	BackupError     BackupStatus = "error"
)

// The statuses that Cinder shows during a backup. No record has them; see View.ShownVolumeStatus.
const (
	VolumeBackingUp   VolumeStatus   = "backing-up"
	SnapshotBackingUp SnapshotStatus = "backing-up"
)

// The names of a manifest's disks. A server's own disks have their IDs, such as RootDiskID, and a
// volume has its ID, in a backup of either kind.
const (
	BackupClusterDisk  = "cluster"  // the only disk of a backup of kind cluster
	BackupFirmwareDisk = "firmware" // a FirmwareState as JSON; Backup.Stored.Disks omits it
	BackupProjectDisk  = "project"  // a large SavedProject, which backups share; Backup.Stored.Disks omits it
)

// Backup is the catalog's entry for one backup. The data is in the target's repository, and outlives
// the source. Maps, slices and Saved are shared between versions of a record: replace them.
type Backup struct {
	ID          BackupID          `json:"id"`
	Revision    uint64            `json:"revision,omitempty"`
	Kind        BackupKind        `json:"kind"`
	Project     ProjectID         `json:"project,omitempty"` // empty for kind cluster
	User        UserID            `json:"user,omitempty"`
	Target      string            `json:"target"`             // the ID of a BackupTarget
	Schedule    string            `json:"schedule,omitempty"` // the ID of the schedule that made it
	Charged     bool              `json:"charged,omitempty"`  // that schedule is a member's; see charged
	Name        string            `json:"name,omitempty"`
	Description string            `json:"description,omitempty"`
	Metadata    map[string]string `json:"metadata,omitempty"`
	Source      BackupSource      `json:"source,omitzero"`
	Cinder      CinderBackup      `json:"cinder,omitzero"`
	SizeGiB     int64             `json:"size_gib,omitempty"` // of all its disks; quotas count this
	Status      BackupStatus      `json:"status,omitempty"`
	Fault       string            `json:"fault,omitempty"` // why it is in error
	Run         BackupRun         `json:"run,omitzero"`
	Stored      StoredBackup      `json:"stored,omitzero"`
	Times       BackupTimes       `json:"times,omitzero"`

	// Saved describes the source when the last attempt began. It is set if Stored.Manifest is.
	Saved *BackupContents `json:"saved,omitempty"`

	Protection BackupProtection `json:"protection,omitzero"`
	Excluded   []string         `json:"excluded,omitempty"` // the IDs of the server's volumes that it leaves out, and SwapDiskID
}

// BackupSource names what was saved. It may be gone since.
type BackupSource struct {
	ID       string     `json:"id,omitempty"` // of the server, the volume or the cluster
	Name     string     `json:"name,omitempty"`
	Snapshot SnapshotID `json:"snapshot,omitempty"` // of the volume, if that is what is read

	// Original is the backup on another target of which this is a copy, and Series the ID of the schedule
	// that read the source, if any.
	Original BackupID `json:"original,omitempty"`
	Series   string   `json:"series,omitempty"`
}

// CinderBackup holds the attributes that only Cinder's API shows.
type CinderBackup struct {
	Container string `json:"container,omitempty"` // stored for the user, and not interpreted
	Zone      string `json:"zone,omitempty"`

	// Parent is set for an incremental backup. Every backup is complete, so no data depends on it.
	Parent BackupID `json:"parent,omitempty"`
}

// StoredBackup says what the repository has of a backup. It is zero until the backup is complete.
type StoredBackup struct {
	Manifest string       `json:"manifest,omitempty"` // the backup's ID in the repository
	Project  ProjectID    `json:"project,omitempty"`  // that the manifest names
	Disks    []BackupDisk `json:"disks,omitempty"`
	Quiesced bool         `json:"quiesced,omitempty"` // the guest's file systems were frozen

	Damaged         bool `json:"damaged,omitempty"` // according to the last verification
	VerifyRequested bool `json:"verify_requested,omitempty"`

	// DescriptionDamaged says that the last verification found only the shared description of its project damaged.
	DescriptionDamaged bool `json:"description_damaged,omitempty" since:"20"`

	// Unreadable is the time of the last verification if that could not read the backup, and else 0.
	Unreadable Time `json:"unreadable,omitempty"`

	Test RestoreTestResult `json:"test,omitzero"`
}

// BackupDisk is one disk of a backup.
type BackupDisk struct {
	Name  string `json:"name"`
	Bytes int64  `json:"bytes"` // as the guest sees it
}

// BackupTimes are the moments of a backup's life.
type BackupTimes struct {
	Created  Time `json:"created,omitempty"`
	Updated  Time `json:"updated,omitempty"`
	Data     Time `json:"data,omitempty"`     // that the data is from; Cinder's data_timestamp
	Finished Time `json:"finished,omitempty"` // when it became available or failed
	Verified Time `json:"verified,omitempty"` // when it was last verified, whatever the result

	// Lead is how far the times of another cluster's backup were in the future when this one first saw it.
	Lead time.Duration `json:"lead,omitempty"`
}

// Bytes returns the size of all disks together. Until the backup is complete, it is an estimate.
func (b *Backup) Bytes() (sum int64) {
	if b.Stored.Manifest == "" {
		return b.SizeGiB * gib
	}
	for _, d := range b.Stored.Disks {
		sum += d.Bytes
	}
	return sum
}

// Disk finds one of the stored disks by its name.
func (b *Backup) Disk(name string) (BackupDisk, bool) {
	i := slices.IndexFunc(b.Stored.Disks, func(d BackupDisk) bool { return d.Name == name })
	if i < 0 {
		return BackupDisk{}, false
	}
	return b.Stored.Disks[i], true
}

// BackupTotal adds up a set of backups.
type BackupTotal struct {
	Backups int64
	GiB     int64
}

type backupTables struct {
	backups            btree.Map[BackupID, *Backup]
	abandonedManifests btree.Map[string, *AbandonedManifest] // by target and manifest
	backupLists        btree.Map[string, BackupID]           // by list, newest first; see listKeys
	backupWork         btree.Map[string, BackupID]           // see workKeys
	backupTotals       btree.Map[string, BackupTotal]        // see countBackup
}

func (backupTables) commands() []commandDef {
	return []commandDef{
		op("CreateBackup", backupState.createBackup).
			guards(commandSet14, keepsCopies, ignoresLock),
		op("UpdateBackup", backupState.updateBackup).
			guards(ungated, keepsCopies, noServer),
		op("DeleteBackup", backupState.deleteBackup).
			guards(ungated, keepsCopies, noServer),
		op("StartBackup", backupState.startBackup).
			guards(ungated, keepsCopies, noServer),
		op("ReportBackup", backupState.reportBackup).
			guards(ungated, keepsCopies, noServer),
		op("ExpireBackup", backupState.expireBackup).
			guards(ungated, keepsCopies, noServer),
		op("VerifyBackup", backupState.verifyBackup).
			guards(ungated, keepsCopies, noServer),
		op("ReportBackupVerified", backupState.reportBackupVerified).
			guards(ungated, keepsCopies, noServer),
		op("ReportBackupDeleted", backupState.reportBackupDeleted).
			guards(ungated, keepsCopies, noServer),
	}
}

func (backupTables) tables() []tableDef {
	return []tableDef{
		stored(154, func(t *tables) *btree.Map[BackupID, *Backup] { return &t.backups }, backupState.putBackup),
		stored(155, func(t *tables) *btree.Map[string, *AbandonedManifest] { return &t.abandonedManifests },
			backupState.putAbandonedManifest),
		derived("lists of backups", func(t *tables) *btree.Map[string, BackupID] { return &t.backupLists }),
		derived("work on backups", func(t *tables) *btree.Map[string, BackupID] { return &t.backupWork }),
		derived("totals of backups", func(t *tables) *btree.Map[string, BackupTotal] { return &t.backupTotals }),
	}
}

// The first parts of the keys of backupLists, backupWork and backupTotals.
const (
	backupsByProject  = "p" // and kind; either may be empty, for all
	backupsBySource   = "s"
	backupsByTarget   = "t"
	backupsBySchedule = "c"
	backupsByParent   = "i"
	backupsByCharge   = "q" // largest first; see chargeGroup
	failedBackups     = "f" // by schedule; they have no data
	damagedBackups    = "x"
	unreadableBackups = "u" // by target
	deletedManual     = "d" // by project; see checkDeletedGigabytes
	unlockedBackups   = "l" // by target; they are protected, and not locked

	workTake   = "n" // by node
	workSource = "s" // by the server or volume that is being saved
	workDelete = "d" // by target
	workVerify = "v" // by target
)

// age sorts backups newest first.
func (b *Backup) age() string { return key(sortable(^uint64(b.Times.Created)), invert(string(b.ID))) }

func (b *Backup) listKeys() []string {
	age, kind := b.age(), string(b.Kind)
	keys := []string{
		key(backupsByProject, "", "", age), key(backupsByProject, "", kind, age),
		key(backupsBySource, b.Source.ID, age), key(backupsByTarget, b.Target, age),
	}
	if p := string(b.Project); p != "" {
		keys = append(keys, key(backupsByProject, p, "", age), key(backupsByProject, p, kind, age))
	}
	if b.Schedule != "" {
		keys = append(keys, key(backupsBySchedule, b.Schedule, age))
		if b.charged() {
			keys = append(keys, b.chargeGroup()+key(sortable(^uint64(b.SizeGiB)), age))
		}
		if b.Status == BackupError && b.Stored.Manifest == "" {
			keys = append(keys, key(failedBackups, b.Schedule, age))
		}
	}
	if b.Protected() && !b.Protection.Locked {
		keys = append(keys, key(unlockedBackups, b.Target, age))
	}
	if b.Cinder.Parent != "" {
		keys = append(keys, key(backupsByParent, string(b.Cinder.Parent), age))
	}
	return keys
}

// takeKind divides a node's queue, because copies have their own limit.
func takeKind(copies bool) string {
	if copies {
		return "c"
	}
	return "b"
}

func (b *Backup) workKeys() []string {
	oldestFirst := key(sortable(uint64(b.Times.Created)), string(b.ID))
	switch {
	case b.Status == BackupCreating && b.IsCopy():
		return []string{key(workTake, string(b.Run.Node), takeKind(true), oldestFirst)}
	case b.Status == BackupCreating:
		return []string{key(workTake, string(b.Run.Node), takeKind(false), oldestFirst), key(workSource, b.Source.ID, oldestFirst)}
	case b.Status == BackupDeleting:
		return []string{key(workDelete, b.Target, oldestFirst)}
	case b.Stored.VerifyRequested:
		return []string{key(workVerify, b.Target, oldestFirst)}
	}
	return nil
}

func (s backupState) putBackup(b *Backup) {
	if old, had := s.t.backups.Get(b.ID); had {
		s.unlistBackup(old)
	}
	s.countBackup(b, 1)
	s.t.backups.Set(b.ID, b)
	for _, k := range b.listKeys() {
		s.t.backupLists.Set(k, b.ID)
	}
	for _, k := range b.workKeys() {
		s.t.backupWork.Set(k, b.ID)
	}
	if b.Protection.Ends != 0 {
		s.t.backupDeadlines.Set(b.deadlineKey(), b.ID)
	}
}

func (s backupState) dropBackup(b *Backup) {
	s.unlistBackup(b)
	s.touchAllRestores()
}

func (s backupState) unlistBackup(b *Backup) {
	s.t.backups.Delete(b.ID)
	for _, k := range b.listKeys() {
		s.t.backupLists.Delete(k)
	}
	for _, k := range b.workKeys() {
		s.t.backupWork.Delete(k)
	}
	if b.Protection.Ends != 0 {
		s.t.backupDeadlines.Delete(b.deadlineKey())
	}
	s.countBackup(b, -1)
}

// saveBackup stores a new or changed backup.
func (s backupState) saveBackup(b *Backup) {
	b.Revision, b.Times.Updated = s.t.meta.Index, s.t.meta.Time
	s.putBackup(b)
}

func (s backupState) addBackupTotal(k string, part BackupTotal, times int64) {
	total, _ := s.t.backupTotals.Get(k)
	total.Backups += times * part.Backups
	total.GiB += times * part.GiB
	if total == (BackupTotal{}) {
		s.t.backupTotals.Delete(k)
	} else {
		s.t.backupTotals.Set(k, total)
	}
}

// countBackup adds a backup to the totals, or subtracts it. b must not be in backupLists.
func (s backupState) countBackup(b *Backup, times int64) {
	add := func(k string, part BackupTotal) { s.addBackupTotal(k, part, times) }
	s.quota().remeter(string(b.Kind), b.Source.ID)
	whole := BackupTotal{Backups: 1, GiB: b.SizeGiB}
	add(key(backupsByTarget, b.Target, string(b.Kind), string(b.Status)), whole)
	add(key(backupsByProject, string(b.Project)), s.t.addedCharge(b))
	if b.Stored.Damaged {
		add(damagedBackups, whole)
	}
	if b.Stored.Unreadable != 0 {
		add(key(unreadableBackups, b.Target), whole)
	}
}
