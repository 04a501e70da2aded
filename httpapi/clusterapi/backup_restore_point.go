package clusterapi

import (
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
)

// RestorePoint is the latest backup that a server's disks descend from.
type RestorePoint struct {
	BackupID string    `json:"backup_id"`
	Time     time.Time `json:"time"`                // of its data
	ServerID string    `json:"server_id,omitempty"` // empty if the server was deleted

	ByClock bool `json:"by_clock,omitempty"` // it records no timeline, so it was chosen by its time

	// AbandonedID is a later backup that was passed over, because the server has abandoned its data.
	AbandonedID string `json:"abandoned_backup_id,omitempty"`
}

var ShowRestorePoint = route("GET /instances/{instance}/restore-point?before", forReaders, classRead, (*call).showRestorePoint,
	spec{reply: "restore_point",
		summary: "Find a server's newest backup, also by the name of a deleted server", doc: "../operations/restore.md"})

func (c *call) showRestorePoint() (RestorePoint, error) {
	text, before := rest.Param(c.r, "instance"), c.r.URL.Query().Get("before")
	limit, err := time.Parse(time.RFC3339, before)
	if err != nil && before != "" {
		return RestorePoint{}, cluster.Errorf(cluster.Invalid, "The parameter before must be a time such as 2026-12-24T18:00:00Z.")
	}
	var point RestorePoint
	in, err := c.findServer(text, c.project)
	if cluster.CodeOf(err) == cluster.NotFound && c.admin {
		in, err = c.findServer(text, "")
	}
	switch {
	case err == nil:
		point.ServerID = string(in.ID)
	case cluster.CodeOf(err) == cluster.NotFound:
		in, err = c.findDeletedServer(text)
	}
	if err != nil {
		return RestorePoint{}, err
	}
	backups, abandoned := c.view.BackupsOfServer(in), c.view.AbandonedBackup(in)
	for _, b := range backups {
		if point.BackupID, point.Time = string(b.ID), b.DataTime().Std(); before == "" || point.Time.Before(limit) {
			if point.ByClock = c.view.ChosenByClock(in, b); abandoned != nil && cluster.CompareTaken(abandoned, b) > 0 {
				point.AbandonedID = string(abandoned.ID)
			}
			return point, nil
		}
	}
	if len(backups) > 0 {
		return RestorePoint{}, cluster.Errorf(cluster.NotFound, "Server %.64s has no backup from before that time. Its oldest is from %s.",
			text, point.Time.UTC().Format(time.RFC3339))
	}
	if abandoned != nil {
		return RestorePoint{}, cluster.Errorf(cluster.NotFound, "Server %.64s has only backups whose data it has abandoned, as in a restore or a rebuild. "+
			"To restore one anyway, name it. The last one is %s.", text, abandoned.ID)
	}
	for b := range c.view.Backups(cluster.BackupQuery{Kind: cluster.BackupOfServer, Project: in.Project, Status: cluster.BackupAvailable}) {
		if b.Source.Name == in.Spec.Name && b.Source.ID != string(in.ID) {
			return RestorePoint{}, cluster.Errorf(cluster.NotFound, "Server %.64s has no backup that can be restored. Backup %s from %s belongs to "+
				"another server that had this name, with the ID %s. To restore it, name the backup or that ID.",
				text, b.ID, b.DataTime().Std().UTC().Format(time.RFC3339), b.Source.ID)
		}
	}
	return RestorePoint{}, cluster.Errorf(cluster.NotFound, "Server %.64s has no backup that can be restored.", text)
}

// findDeletedServer finds a server by the ID or the name that its backups have recorded.
func (c *call) findDeletedServer(text string) (*cluster.Instance, error) {
	query := cluster.BackupQuery{Kind: cluster.BackupOfServer}
	if !c.admin {
		query.Project = c.project
	}
	var found []*cluster.Instance
	for b := range c.view.Backups(query) {
		id := cluster.InstanceID(b.Source.ID)
		known := slices.ContainsFunc(found, func(in *cluster.Instance) bool { return in.ID == id })
		if !known && (b.Source.ID == text || b.Source.Name == text) {
			found = append(found, &cluster.Instance{ID: id, Project: b.Project})
		}
	}
	in, err := only("Server", text, found, func(in *cluster.Instance) string { return string(in.ID) })
	if err != nil {
		return nil, err
	}
	return c.view.AsLastSeen(in.ID, in.Project), nil
}

// restoreInPlace begins the restore of a server with NewRestore.Replace.
func (c *call) restoreInPlace(p *restore.Planner, req *NewRestore) (Restore, error) {
	id := p.Backup.Saved.Server.ID
	if req.Server != "" {
		in, err := c.findServer(req.Server, p.Project)
		if err != nil {
			return Restore{}, err
		}
		id = in.ID
	}
	op, warning, err := p.InPlace(id, req.VolumeType, req.RollBackVolumes)
	if err != nil {
		return Restore{}, err
	}
	if in, ok := c.view.Instance(id); ok && op.Lost != nil && in.Node != "" && (in.Node == c.Self || c.Members.Members()[in.Node].Up) {
		return Restore{}, cluster.Errorf(cluster.Conflict, "The host of server %s is marked as down, but answers. It may still run the server.", in.Spec.Name)
	}
	out := Restore{Warning: warning}
	out.ServerID, err = c.change(op)
	return out, err
}
