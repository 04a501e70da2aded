package clusterapi

import (
	"cmp"
	"iter"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/listing"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// Backup is a backup on a target, as the API shows it.
type Backup struct {
	ID         string       `json:"id"`
	Name       string       `json:"name"`
	Kind       string       `json:"kind"` // "server", "volume" or "cluster"
	ProjectID  string       `json:"project_id"`
	TargetID   string       `json:"target_id"`
	ScheduleID string       `json:"schedule_id"`
	Source     BackupSource `json:"source"`
	BackupState
	SizeBytes     int64        `json:"size_bytes"`
	ReadBytes     int64        `json:"read_bytes"`
	UploadedBytes int64        `json:"uploaded_bytes"`
	Quiesced      bool         `json:"quiesced"`
	Disks         []BackupDisk `json:"disks"`
	Created       time.Time    `json:"created"`
	Finished      *time.Time   `json:"finished"`
	Verified      *time.Time   `json:"verified"`
	BackupSafety

	// These are what a restored server needs.
	VCPUs      int64   `json:"vcpus,omitempty"`
	MemoryMiB  int64   `json:"memory_mib,omitempty"`
	VolumesGiB []int64 `json:"volumes_gib,omitempty"`

	Restores []RunningRestore `json:"restores,omitzero"` // to the servers that the caller sees, while it has any restore
}

// BackupState is what is happening to a backup.
type BackupState struct {
	Status    string `json:"status"`
	Progress  int    `json:"progress"` // percent
	Waiting   string `json:"waiting"`  // why a backup that is being created has not begun
	Fault     string `json:"fault"`
	Verifying bool   `json:"verifying"` // a requested verification has not ended
	Damaged   bool   `json:"damaged"`   // according to the last verification

	Unreadable bool `json:"unreadable"` // the last verification could not read it

	// Abandoned means that its server or volume has since gone back on its data, as in a restore or a rebuild.
	// Nothing chooses it as the newest, but it can be restored by its ID.
	Abandoned bool `json:"abandoned"`
}

// BackupSource is the server, the volume or the cluster that was saved, with its name at the time.
type BackupSource struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// BackupDisk is one disk of a backup.
type BackupDisk struct {
	Name      string `json:"name"`
	SizeBytes int64  `json:"size_bytes"`
}

// Backups is a page of backups, newest first.
type Backups struct {
	Backups    []Backup `json:"backups"`
	NextMarker string   `json:"next_marker,omitempty"` // set if there is another page
}

// NewBackup is the body of a request to create a backup, below the key "backup". Exactly one of
// Server, Volume and Cluster is set. Server, Volume and Target are names or IDs.
type NewBackup struct {
	Server  string `json:"server,omitempty"`
	Volume  string `json:"volume,omitempty"`
	Cluster bool   `json:"cluster,omitempty"`
	Name    string `json:"name,omitempty"`
	Target  string `json:"target,omitempty"`

	ProtectSeconds int64     `json:"protect_seconds,omitempty"` // for which nobody can delete it
	Exclude        *[]string `json:"exclude,omitempty"`         // volumes of the server, and "swap"
}

func (c *call) renderBackup(b *cluster.Backup) Backup {
	out := Backup{
		ID: string(b.ID), Name: b.Name, Kind: string(b.Kind), ProjectID: string(b.Project), TargetID: b.Target, ScheduleID: b.Schedule,
		Source: BackupSource{ID: b.Source.ID, Name: b.Source.Name},
		BackupState: BackupState{
			Status: string(b.Status), Progress: b.Run.Progress.Percent, Waiting: b.Run.Waiting, Fault: b.Fault,
			Verifying: b.Stored.VerifyRequested, Damaged: b.Stored.Damaged, Unreadable: b.Stored.Unreadable != 0,
			Abandoned: c.view.BackupAbandoned(b),
		},
		SizeBytes: b.Bytes(), ReadBytes: b.Run.Progress.ReadBytes, UploadedBytes: b.Run.Progress.UploadedBytes,
		Quiesced: b.Stored.Quiesced, Disks: []BackupDisk{}, BackupSafety: c.describeSafety(b), Restores: c.describeRestores(b),
		Created: b.Times.Created.Std(), Finished: optionalTime(b.Times.Finished), Verified: optionalTime(b.Times.Verified),
	}
	if t, ok := c.view.BackupTarget(b.Target); ok && t.Health.Fault != "" && b.Status == cluster.BackupCreating && b.Run.Manifest == "" {
		out.Waiting = cmp.Or(out.Waiting, "its target cannot be used")
	}
	out.Fault, out.Waiting = rest.MessageFor(c.view, c.admin, out.Fault), rest.MessageFor(c.view, c.admin, out.Waiting)
	for _, d := range b.Stored.Disks {
		out.Disks = append(out.Disks, BackupDisk{Name: d.Name, SizeBytes: d.Bytes})
	}
	if b.Saved != nil && b.Saved.Server != nil {
		out.VCPUs, out.MemoryMiB = b.Saved.Server.Spec.Flavor.VCPUs, b.Saved.Server.Spec.Flavor.MemoryMiB
		for _, v := range b.Saved.Volumes {
			out.VolumesGiB = append(out.VolumesGiB, v.SizeGiB)
		}
	}
	return out
}

// findBackup finds a backup that the caller sees by its ID.
func (c *call) findBackup(text string) (*cluster.Backup, error) {
	id, _ := rest.CanonicalUUID(text)
	if b, ok := c.view.Backup(cluster.BackupID(id)); ok && c.sees(b.Project) {
		return b, nil
	}
	return nil, notFound("Backup", text)
}

func (c *call) replyBackup(id string, err error) (Backup, error) {
	if err != nil {
		return Backup{}, err
	}
	b, err := c.findBackup(id)
	if err != nil {
		return Backup{}, err
	}
	return c.renderBackup(b), nil
}

var ShowBackup = route("GET /backups/{backup}", forReaders, classRead, (*call).showBackup,
	spec{reply: "backup", summary: "Show a backup", doc: "#backups"})

func (c *call) showBackup() (Backup, error) { return c.replyBackup(rest.Param(c.r, "backup"), nil) }

// backupFilter selects backups. The names have no index.
type backupFilter struct {
	cluster.BackupQuery
	name, sourceName string
	search           string // in lower case
}

func (f *backupFilter) matchesNames(b *cluster.Backup) bool {
	return (f.name == "" || f.name == b.Name) &&
		(f.sourceName == "" || f.sourceName == b.Source.Name || HasShortID(b.Source.ID, f.sourceName)) &&
		(strings.Contains(strings.ToLower(b.Name), f.search) || strings.Contains(strings.ToLower(b.Source.Name), f.search))
}

var (
	backupKinds    = []cluster.BackupKind{"", cluster.BackupOfServer, cluster.BackupOfVolume, cluster.BackupOfCluster}
	backupStatuses = []cluster.BackupStatus{
		"", cluster.BackupCreating, cluster.BackupAvailable, cluster.BackupRestoring, cluster.BackupDeleting, cluster.BackupError,
		cluster.BackupDeleted,
	}
)

func (c *call) readBackupFilter() (f backupFilter, err error) {
	q := c.r.URL.Query()
	f.Kind, f.Status, f.name = cluster.BackupKind(q.Get("kind")), cluster.BackupStatus(q.Get("status")), q.Get("name")
	f.search = strings.ToLower(q.Get("search"))
	if !slices.Contains(backupKinds, f.Kind) {
		return f, cluster.Errorf(cluster.Invalid, "The parameter kind must be server, volume or cluster.")
	}
	if !slices.Contains(backupStatuses, f.Status) {
		return f, cluster.Errorf(cluster.Invalid, "The parameter status must be creating, available, restoring, deleting, deleted or error.")
	}
	for _, kind := range []cluster.BackupKind{cluster.BackupOfServer, cluster.BackupOfVolume} {
		text := q.Get(string(kind))
		if text == "" {
			continue
		}
		if f.Kind != "" && f.Kind != kind {
			return f, cluster.Errorf(cluster.Invalid, "The parameters kind, server and volume contradict each other.")
		}
		if id, ok := rest.CanonicalUUID(text); ok {
			f.Kind, f.Source, f.Inherited = kind, id, true
		} else {
			f.Kind, f.sourceName = kind, text
		}
	}
	if text := q.Get("target"); text != "" {
		t, err := c.findTarget(text)
		if err != nil {
			return f, err
		}
		f.Target = t.ID
	}
	if text := q.Get("schedule"); text != "" {
		if f.Schedule, err = c.scheduleID(text); err != nil {
			return f, err
		}
	}
	if c.admin && !q.Has("project_id") && (f.Kind == cluster.BackupOfCluster || f.Source != "" || f.Schedule != "") {
		return f, nil // the filter decides the project
	}
	f.Project, err = c.listedProject()
	return f, err
}

// selectedBackups yields what a query selects. As in the status, the backup from which a server was
// restored counts as its oldest.
func (c *call) selectedBackups(q cluster.BackupQuery) iter.Seq[*cluster.Backup] {
	in, ok := c.view.Instance(cluster.InstanceID(q.Source))
	if !ok || len(in.Predecessors) > 0 {
		return c.view.Backups(q)
	}
	origin, ok := c.view.Backup(in.RestoredFrom)
	if !ok || origin.Project != in.Project || origin.Source.ID == q.Source {
		return c.view.Backups(q)
	}
	all := slices.Collect(c.view.Backups(q))
	if q.Source, q.Inherited = origin.Source.ID, false; slices.Contains(slices.Collect(c.view.Backups(q)), origin) {
		all = append(all, origin)
	}
	return slices.Values(all)
}

var ListBackups = route("GET /backups?kind&status&name&search&server&volume&target&schedule&project_id&all_projects&limit&marker",
	forReaders, classRead, (*call).listBackups,
	spec{summary: "List backups", doc: "#backups"})

func (c *call) listBackups() (Backups, error) {
	f, err := c.readBackupFilter()
	if err != nil {
		return Backups{}, err
	}
	page, err := rest.ParsePage(c.r, true)
	if err != nil {
		return Backups{}, err
	}
	if page.Marker != "" {
		find := c.findBackup
		if f.Status == cluster.BackupDeleted {
			find = c.findDeletedBackup
		}
		if f.After, err = find(page.Marker); err != nil {
			return Backups{}, cluster.Errorf(cluster.Invalid, "The marker %.64q is not the ID of a backup.", page.Marker)
		}
	}
	found, err := listing.Spec[*cluster.Backup, *cluster.Backup]{
		Records: c.selectedBackups(f.BackupQuery), // They begin after the marker.
		ID:      func(b *cluster.Backup) string { return string(b.ID) },
		Item:    func(b *cluster.Backup) (*cluster.Backup, bool) { return b, f.matchesNames(b) },
	}.Read(listing.Query{Limit: cmp.Or(page.Limit, rest.MaxPage), LookAhead: true})
	out := Backups{Backups: []Backup{}}
	for _, b := range found.Items {
		out.Backups = append(out.Backups, c.renderBackup(b))
	}
	if found.More {
		out.NextMarker = out.Backups[len(out.Backups)-1].ID
	}
	return out, err
}

var CreateBackup = bodyRoute("POST /backups", forMembers, classWrite, (*call).createBackup,
	spec{body: "backup", reply: "backup", status: http.StatusAccepted, summary: "Create a backup", doc: "#backups"})

func (c *call) createBackup(req NewBackup) (_ Backup, err error) {
	if t, err := c.findTarget(req.Target); err == nil && IsShortID(req.Target) {
		req.Target = t.ID
	}
	op := &cluster.CreateBackup{ID: cluster.BackupID(rest.NewUUID()), User: c.user, Target: req.Target, Name: req.Name, Cluster: req.Cluster}
	if op.Protect, err = c.protection(req.ProtectSeconds); err != nil {
		return Backup{}, err
	}
	exclude := *cmp.Or(req.Exclude, new([]string))
	switch {
	case len(exclude) > 0 && req.Server == "":
		return Backup{}, cluster.Errorf(cluster.Invalid, "Only the backup of a server can exclude disks.")
	case countTrue(req.Server != "", req.Volume != "", req.Cluster) != 1:
		return Backup{}, cluster.Errorf(cluster.Invalid, "A backup needs exactly one of server, volume and cluster.")
	case req.Cluster:
		if err := c.requireUnrestrictedAdmin(); err != nil {
			return Backup{}, err
		}
	case req.Server != "":
		in, err := c.findServer(req.Server, c.project)
		if err != nil {
			return Backup{}, err
		}
		op.Server = in.ID
		if op.Exclude, err = c.excludedDisks(exclude, in.Project); err != nil {
			return Backup{}, err
		}
	default:
		v, err := c.findVolume(req.Volume)
		if err != nil {
			return Backup{}, err
		}
		op.Volume, op.Force = v.ID, true
	}
	return c.replyBackup(c.change(op))
}

var DeleteBackup = action("DELETE /backups/{backup}?force&purge", forMembers, classWrite, (*call).deleteBackup,
	spec{summary: "Delete a backup", doc: "#backups"})

func (c *call) deleteBackup() error {
	force, forceErr := c.flag("force")
	purge, purgeErr := c.flag("purge")
	b, err := c.findBackup(rest.Param(c.r, "backup"))
	if deleted, missing := c.findDeletedBackup(rest.Param(c.r, "backup")); missing == nil && purge {
		b, err = deleted, nil
	}
	if err != nil {
		return c.unlessRepeated(err)
	}
	switch err = cmp.Or(forceErr, purgeErr); {
	case err != nil:
	case b.Kind == cluster.BackupOfCluster, purge:
		err = c.requireUnrestrictedAdmin()
	case force:
		err = c.requireAdmin()
	case b.IsCopy() && !c.admin:
		err = cluster.Errorf(cluster.Forbidden, "Only administrators can delete the copy of a backup.")
	}
	if err == nil {
		op := c.view.BackupDeletion(b)
		op.Force, op.Purge = force, purge
		_, err = c.change(op)
	}
	return err
}

var VerifyBackup = route("POST /backups/{backup}/verify", forMembers, classWrite, (*call).verifyBackup,
	spec{reply: "backup", status: http.StatusAccepted, summary: "Verify a backup"})

func (c *call) verifyBackup() (Backup, error) {
	b, err := c.findBackup(rest.Param(c.r, "backup"))
	if err != nil {
		return Backup{}, err
	}
	return c.replyBackup(c.change(&cluster.VerifyBackup{ID: b.ID}))
}
