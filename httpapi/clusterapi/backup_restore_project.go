package clusterapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// NewProjectRestore is the body of a request to restore a project from a target, below the key
// "project_restore". Repeating the request creates only what is missing.
type NewProjectRestore struct {
	Project         string     `json:"project"`                    // the name or ID that it had when it was saved
	As              string     `json:"as,omitempty"`               // the name of a new project to restore into
	Drill           bool       `json:"drill,omitempty"`            // connects nothing to the outside
	ExternalNetwork string     `json:"external_network,omitempty"` // a name or ID, for gateways and floating IPs
	Before          *time.Time `json:"before,omitempty"`           // leaves out later backups

	// Confirm says that the originals are off. A real restore from another cluster's backups needs it.
	Confirm bool `json:"confirm,omitempty"`

	Networks map[string]string `json:"networks,omitempty"` // from saved names or IDs to those here
}

// ProjectRestore is the response to a NewProjectRestore. The disks are still being written.
type ProjectRestore struct {
	ProjectID   string         `json:"project_id"`
	ProjectName string         `json:"project_name"`
	Items       []RestoredItem `json:"items"`
	Notes       []string       `json:"notes"` // what differs from the original
}

// RestoredItem is a server or a volume of a ProjectRestore, or anything else of the project that could not be restored.
type RestoredItem struct {
	Kind   string `json:"kind"` // "server" or "volume"; with the status "error" also another, such as "floating IP"
	Name   string `json:"name"`
	ID     string `json:"id"`     // empty if it waits or was refused
	Status string `json:"status"` // "waiting", "restoring", "restored", "unchanged" or "error"
	Fault  string `json:"fault"`

	// Existed says that this request did nothing to it. It is then "unchanged" unless an earlier restore created it.
	Existed bool `json:"existed"`

	// These describe the backup that its disks come from. They are empty for one that is "unchanged", and the ID
	// may be for a backup that is gone.
	BackupID string     `json:"backup_id"`
	Saved    *time.Time `json:"saved"`
}

// savedProjects is a BackupRepositories that reads the description of a project from a backup.
type savedProjects interface {
	SavedProject(ctx context.Context, view *cluster.View, b *cluster.Backup) (*cluster.SavedProject, error)
	Unreadable(ctx context.Context, view *cluster.View, target *cluster.BackupTarget) ([]string, error)
}

// commitTimeout limits one of the many commands of a project's restore.
const commitTimeout = 15 * time.Second

// commitStep is the restore.Commit of a request with many commands. They take no part in its idempotency
// key, because a repetition plans others.
func (c *call) commitStep(op cluster.Op) (*cluster.View, error) {
	if err := c.Backend.Local().CheckSite(op); err != nil {
		return c.Backend.Local(), err
	}
	if server, ok := op.(*cluster.RestoreServerBackup); ok {
		if err := c.checkFit(c.Backend.Local(), op, server.Server.ID); err != nil {
			return c.Backend.Local(), err
		}
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), commitTimeout)
	defer cancel()
	res, err := c.Backend.Propose(ctx, cluster.Command{ID: cluster.RequestID(rest.NewUUID()), Time: cluster.At(time.Now()), Op: op})
	if err == nil && res.Err != nil {
		err = res.Err
	}
	return c.Backend.Local(), err
}

var RestoreProject = lateBodyRoute("POST /backup-targets/{target}/restore-project", forAdmins, classSlow, (*call).restoreProjectFrom,
	spec{body: "project_restore", reply: "project_restore", status: http.StatusAccepted,
		summary: "Restore a whole project", doc: "#restores"})

func (c *call) restoreProjectFrom(read lateBody[NewProjectRestore]) (ProjectRestore, error) {
	target, err := c.pathTarget()
	if err != nil {
		return ProjectRestore{}, err
	}
	body, err := read()
	if err != nil {
		return ProjectRestore{}, err
	}
	req, err := c.planProjectRestore(target, &body)
	if err != nil {
		return ProjectRestore{}, err
	}
	result, err := restore.Project(c.view, c.commitStep, req)
	if refusal := new(cluster.Error); errors.As(err, &refusal) {
		return ProjectRestore{}, cluster.Errorf(refusal.Code, "The restore stopped, and can be run again: %v", err)
	} else if err != nil {
		return ProjectRestore{}, err
	}
	c.view = c.Backend.Local()
	out := ProjectRestore{ProjectID: string(result.Project), Items: []RestoredItem{}, Notes: append([]string{}, result.Notes...)}
	if body.Before != nil {
		out.Notes = append(out.Notes, c.notesOnLaterSources(req.Backups)...)
	}
	if p, ok := c.view.Project(result.Project); ok {
		out.ProjectName = p.Name
	}
	bySource := map[string][]*cluster.Backup{}
	for _, b := range req.Backups {
		bySource[b.Source.ID] = append(bySource[b.Source.ID], b)
	}
	for _, item := range result.Items {
		if item.Backup == nil {
			out.Items = append(out.Items, RestoredItem{Kind: item.Kind, Name: item.Name, Status: "error", Fault: item.Err.Error()})
			continue
		}
		out.Items = append(out.Items, c.describeRestored(item, slices.Concat(bySource[item.Backup.Source.ID], bySource[item.ID])))
	}
	return out, nil
}

func (c *call) planProjectRestore(target *cluster.BackupTarget, asked *NewProjectRestore) (req *restore.ProjectRequest, err error) {
	req = &restore.ProjectRequest{As: asked.As, Drill: asked.Drill, By: c.by(), Silent: c.silentNodes()}
	if req.Backups, err = c.backupsOfProject(target, asked); err != nil {
		return nil, err
	}
	for b := range c.view.Backups(cluster.BackupQuery{Target: target.ID, Project: req.Backups[0].Project, Status: cluster.BackupError}) {
		if b.Stored.Damaged {
			req.Damaged = append(req.Damaged, b)
		}
	}
	if !asked.Drill && !asked.Confirm && (target.ReadOnly || slices.ContainsFunc(req.Backups, c.view.ForeignBackup)) {
		return nil, cluster.Errorf(cluster.Conflict, "Servers that still run in the cluster that has saved them on %s would run twice. "+
			"Confirm that they are off, or restore as a drill.", target.Name).Because(cluster.CauseMayRunTwice)
	}
	req.By.User = cmp.Or(req.By.User, socketUser)
	if asked.ExternalNetwork != "" {
		if req.External, err = c.findExternalNetwork(asked); err != nil {
			return nil, err
		}
	}
	if asked.Drill && len(asked.Networks) > 0 {
		return nil, cluster.Errorf(cluster.Invalid, "A drill has only networks of its own.")
	}
	mapping, err := c.findMapping(asked.Networks, "")
	if req.Networks = mapping.Networks; err != nil {
		return nil, err
	}
	reader, ok := c.Repositories.(savedProjects)
	if !ok {
		return nil, cluster.Errorf(cluster.Unsupported, "This node does not support backup targets.")
	}
	err = c.reachTarget(target, false, func(ctx context.Context) (err error) {
		if req.Unreadable, err = reader.Unreadable(ctx, c.view, target); err != nil {
			return err
		}
		req.Saved, err = reader.SavedProject(ctx, c.view, cmp.Or(cluster.LatestOf(req.Backups).Last(), req.Backups[0]))
		return err
	})
	if err == nil && req.Saved == nil {
		err = cluster.Errorf(cluster.Conflict, "The project's newest backup does not describe its networks, as those of version 0.2.0 do not. "+
			"Restore its servers one by one.")
	}
	return req, err
}

// notesOnLaterSources names a project's servers and volumes that have backups, but none among the chosen ones.
func (c *call) notesOnLaterSources(chosen []*cluster.Backup) (notes []string) {
	known := map[string]bool{}
	for _, b := range chosen {
		known[b.Source.ID] = true
		for _, v := range b.Saved.Volumes {
			known[string(v.ID)] = true
		}
	}
	for b := range c.view.Backups(cluster.BackupQuery{Target: chosen[0].Target, Project: chosen[0].Project}) {
		if b.Status == cluster.BackupAvailable && !known[b.Source.ID] {
			known[b.Source.ID] = true
			notes = append(notes, fmt.Sprintf("The %s %s has no backup from before that time, and is left out.", b.Kind, cmp.Or(b.Source.Name, b.Source.ID)))
		}
	}
	return notes
}

// backupsOfProject returns the backups of a project that can be restored, newest first.
func (c *call) backupsOfProject(target *cluster.BackupTarget, asked *NewProjectRestore) ([]*cluster.Backup, error) {
	byProject, named := map[cluster.ProjectID][]*cluster.Backup{}, []*cluster.Backup{}
	for b := range c.view.Backups(cluster.BackupQuery{Target: target.ID}) {
		usable := b.Status == cluster.BackupAvailable || b.Status == cluster.BackupRestoring
		if !usable || b.Project == "" || b.Project != b.Stored.Project || asked.Before != nil && b.Times.Created.Std().After(*asked.Before) {
			continue
		}
		if len(byProject[b.Project]) == 0 && (string(b.Project) == asked.Project || b.Saved.ProjectName == asked.Project) {
			named = append(named, b)
		}
		byProject[b.Project] = append(byProject[b.Project], b)
	}
	if len(named) == 0 {
		return nil, cluster.Errorf(cluster.NotFound, "The target %s has no available backup of a project %.64q.", target.Name, asked.Project)
	}
	newest, err := only("Saved project", asked.Project, named, func(b *cluster.Backup) string { return string(b.Project) })
	if err != nil {
		return nil, err
	}
	return byProject[newest.Project], nil
}

func (c *call) findExternalNetwork(asked *NewProjectRestore) (*cluster.Network, error) {
	if asked.Drill {
		return nil, cluster.Errorf(cluster.Invalid, "A drill has no external network.")
	}
	var found []*cluster.Network
	for n := range c.view.Networks() {
		if n.External && (n.Name == asked.ExternalNetwork || string(n.ID) == asked.ExternalNetwork) {
			found = append(found, n)
		}
	}
	return only("External network", asked.ExternalNetwork, found, func(n *cluster.Network) string { return string(n.ID) })
}

func (c *call) describeRestored(item restore.Item, all []*cluster.Backup) RestoredItem {
	b := item.Backup
	out := RestoredItem{Kind: string(b.Kind), Name: b.Source.Name, ID: item.ID, BackupID: string(b.ID), Status: "restored", Existed: item.Existed}
	out.Saved = optionalTime(b.DataTime())
	in, isServer := c.view.Instance(cluster.InstanceID(item.ID))
	v, isVolume := c.view.Volume(cluster.VolumeID(item.ID))
	switch {
	case item.Existed && item.ID == b.Source.ID:
		out.Status, out.BackupID, out.Saved = "unchanged", "", nil
	case item.Existed && isServer:
		c.setOrigin(&out, in, in.RestoredFrom, all)
	case item.Existed && isVolume:
		r, _ := c.view.BackupRestore(v.Restore)
		c.setOrigin(&out, v, cmp.Or(r, &cluster.BackupRestore{}).Backup, all)
	}
	const remedy = " Delete it, and run the restore again."
	switch {
	case item.Err != nil:
		out.Status, out.Fault = "error", item.Err.Error()
	case item.Waiting:
		out.Status = "waiting"
	case isServer && in.Status.Fault != nil:
		out.Status, out.Fault = "error", in.Status.Fault.Message+remedy
	case out.Status == "unchanged":
	case isServer && in.Status.VM == cluster.VMBuilding, isVolume && v.Status == cluster.VolumeRestoring:
		out.Status = "restoring"
	case isVolume && v.Unrestored():
		out.Status, out.Fault = "error", "The volume could not be restored."+remedy
	}
	out.Fault = rest.MessageFor(c.view, c.admin, out.Fault)
	return out
}

// setOrigin names the backup that an existing disk really comes from. first is the one that has created it.
func (c *call) setOrigin(out *RestoredItem, d cluster.Disk, first cluster.BackupID, all []*cluster.Backup) {
	origin, saved := c.view.OriginOf(d, all)
	if b, ok := c.view.Backup(first); ok && origin == nil && (saved == 0 || saved == b.DataTime()) {
		origin, saved = b, b.DataTime()
	}
	out.BackupID, out.Saved = string(cmp.Or(origin, &cluster.Backup{}).ID), optionalTime(saved)
}
