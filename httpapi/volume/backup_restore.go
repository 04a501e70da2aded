package volume

import (
	"cmp"
	"maps"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/restore"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// volumesFromBackups is the microversion from which a new volume can have a backup_id.
const volumesFromBackups version = 47

func restoreRoutes() []route {
	return []route{
		{"POST", "/backups/{id}/restore", (*call).restoreBackup},
		{"GET", "/backups/{id}/export_record", (*call).exportRecord},
		{"POST", "/backups/import_record", (*call).importRecord},
	}
}

// restorePlanner finds a complete backup of a volume that the caller may see.
func (c *call) restorePlanner(text string) (*restore.Planner, error) {
	id, _ := rest.CanonicalUUID(text)
	b, ok := c.View.Backup(cluster.BackupID(id))
	if !ok || b.Kind != cluster.BackupOfVolume || !c.Caller.Sees(b.Project) {
		return nil, missing("Backup", text)
	}
	p := &restore.Planner{
		View: c.View, Backup: b, Admin: c.Caller.Admin(),
		By: cluster.By{Request: c.Caller.RequestID, User: c.Caller.User.ID, Project: c.Caller.ProjectID()},
	}
	p.RestoreInto(cmp.Or(c.Caller.ProjectID(), b.Project))
	return p, p.Check(cluster.BackupOfVolume)
}

var restoreSchema = schema.Loose(map[string]*schema.Schema{
	"restore": schema.Record(map[string]*schema.Schema{"name": schemaText, "volume_id": schemaUUID.OrNull()}).OrNull(),
}, "restore")

func (c *call) restoreBackup() error {
	planner, err := c.restorePlanner(c.Param("id"))
	if err != nil {
		return err
	}
	body, err := osapi.Decode[struct {
		Restore struct {
			Name   string `json:"name"`
			Volume string `json:"volume_id"`
		} `json:"restore"`
	}](c.R, restoreSchema)
	if err != nil {
		return err
	}
	op := &cluster.RestoreVolumeBackup{Restore: planner.Request()}
	if asked := body.Restore; asked.Volume == "" {
		op, err = planner.ToNewVolume(asked.Name, "")
	} else if v, notFound := c.volume(c.View, asked.Volume); notFound == nil {
		op.Volume = v.ID
	} else {
		err = notFound
	}
	if err != nil {
		return err
	}
	v, err := c.beginRestore(op)
	if err != nil {
		return err
	}
	return c.reply(http.StatusAccepted, map[string]any{"restore": map[string]any{
		"backup_id": planner.Backup.ID, "volume_id": v.ID, "volume_name": v.Name,
	}})
}

// beginRestore commits a restore and returns its volume.
func (c *call) beginRestore(op *cluster.RestoreVolumeBackup) (*cluster.Volume, error) {
	for n := range c.View.Hypervisors() {
		if !c.isUp(n) {
			op.Silent = append(op.Silent, n.ID)
		}
	}
	res, err := c.Change(op)
	if err != nil {
		return nil, err
	}
	return c.volume(c.View, res.IDs[0])
}

// createFromBackup creates a volume with a backup_id. What the request leaves open is as it was saved.
func (c *call) createFromBackup(body *createBody) error {
	w := &body.Volume
	switch {
	case c.Version < volumesFromBackups:
		return bad("backup_id needs microversion 3.47 or later.")
	case orEmpty(w.Image)+orEmpty(w.ImageID)+orEmpty(w.Snapshot)+orEmpty(w.Source) != "":
		return bad("Invalid input received: At most one of imageRef, snapshot_id, source_volid and backup_id can be given.")
	case orEmpty(w.OldGroup) != "":
		return unsupported("consistency groups. Use a generic volume group and group_id")
	case orEmpty(w.Zone) != "" && !c.hasZone(*w.Zone):
		return bad("Availability zone '%s' is invalid.", clip(*w.Zone))
	}
	planner, err := c.restorePlanner(*w.Backup)
	if err != nil {
		return err
	}
	op, err := planner.ToNewVolume("", orEmpty(w.Type))
	if err != nil {
		return err
	}
	v := op.New
	v.Name, v.Description, v.Traits.Zone = orEmpty(w.name()), orEmpty(w.about()), cmp.Or(orEmpty(w.Zone), v.Traits.Zone)
	v.Traits.Multiattach = v.Traits.Multiattach || bool(w.Many)
	if w.Size != nil {
		v.SizeGiB = int64(*w.Size)
	}
	if err := cmp.Or(c.joinGroup(v, orEmpty(w.Group)), replicable(c.View, v, w.Metadata)); err != nil {
		return err
	}
	v.Metadata = orObject(v.Metadata)
	maps.Copy(v.Metadata, w.Metadata)
	v.Metadata["src_backup_id"] = string(planner.Backup.ID) // as Cinder records it
	if op.Hints, err = c.hints(cmp.Or(body.Hints, w.Hints, &hintsBody{})); err != nil {
		return err
	}
	made, err := c.beginRestore(op)
	if err != nil {
		return err
	}
	return c.reply(http.StatusAccepted, map[string]any{"volume": c.render(made, false)})
}
