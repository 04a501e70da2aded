package volume

import (
	"cmp"
	"encoding/json"
	"net/http"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// The microversions that added to backups.
const (
	backupUpdateVersion   version = 9
	backupProjectVersion  version = 18
	backupMetadataVersion version = 43
	backupZoneVersion     version = 51
	backupUserVersion     version = 56
)

// backupBinary is the name of Cinder's backup service.
const backupBinary = "cinder-backup"

func backupRoutes() []route {
	return []route{
		{"GET", "/backups", listBackups(false)},
		{"POST", "/backups", (*call).createBackup},
		{"GET", "/backups/detail", listBackups(true)},
		{"GET", "/backups/{id}", (*call).showBackup},
		{"PUT", "/backups/{id}", (*call).updateBackup},
		{"DELETE", "/backups/{id}", (*call).deleteBackup},
		{"POST", "/backups/{id}/action", (*call).actOnBackup},
	}
}

// backup finds a backup of a volume that the caller sees.
func (c *call) backup(view *cluster.View, text string) (*cluster.Backup, error) {
	id, _ := rest.CanonicalUUID(text)
	b, ok := view.Backup(cluster.BackupID(id))
	if !ok || b.Kind != cluster.BackupOfVolume || !c.Caller.Sees(b.Project) {
		return nil, missing("Backup", text)
	}
	return b, nil
}

func (c *call) summarizeBackup(b *cluster.Backup) map[string]any {
	return map[string]any{"id": b.ID, "name": orNull(b.Name), "links": c.links("/backups/" + string(b.ID))}
}

func (c *call) renderBackup(b *cluster.Backup) map[string]any {
	out := map[string]any{
		"id": b.ID, "name": orNull(b.Name), "links": c.links("/backups/" + string(b.ID)), "description": orNull(b.Description),
		"status": b.Status, "fail_reason": orNull(rest.MessageFor(c.View, c.Caller.Admin(), b.Fault)),
		"size": b.SizeGiB, "object_count": len(b.Stored.Disks),
		"volume_id": b.Source.ID, "snapshot_id": orNull(string(b.Source.Snapshot)),
		"container": orNull(b.Cinder.Container), "availability_zone": orNull(b.Cinder.Zone),
		"is_incremental": b.Cinder.Parent != "", "has_dependent_backups": c.View.HasDependentBackups(b.ID),
		"created_at": stamp(b.Times.Created), "updated_at": stamp(b.Times.Updated), "data_timestamp": stamp(b.Times.Data),
	}
	if c.Version >= backupMetadataVersion {
		out["metadata"] = orObject(b.Metadata)
	}
	if c.Caller.Admin() && c.Version >= backupProjectVersion {
		out["os-backup-project-attr:project_id"] = b.Project
	}
	if c.Caller.Admin() && c.Version >= backupUserVersion {
		out["user_id"] = b.User
	}
	return out
}

func (c *call) showBackup() error {
	b, err := c.backup(c.View, c.Param("id"))
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"backup": c.renderBackup(b)})
}

// backupSchema returns the schema of a request that creates a backup, or else of one that changes it.
func (c *call) backupSchema(create bool) *schema.Schema {
	fields := map[string]*schema.Schema{"name": schemaText, "description": schemaText}
	if c.Version >= backupMetadataVersion {
		fields["metadata"] = schemaMetadata
	}
	if !create {
		return schema.Wrap("backup", schema.Record(fields).OrNull())
	}
	fields["volume_id"], fields["snapshot_id"], fields["container"] = schema.Text(1, maxText), schemaRef, schemaText
	fields["force"], fields["incremental"] = schema.Boolean(), schema.Boolean()
	if c.Version >= backupZoneVersion {
		fields["availability_zone"] = schemaText
	}
	return schema.Wrap("backup", schema.Record(fields, "volume_id"))
}

func (c *call) createBackup() error {
	body, err := osapi.Decode[struct {
		Backup struct {
			named
			Volume      string            `json:"volume_id"`
			Snapshot    string            `json:"snapshot_id"`
			Container   string            `json:"container"`
			Zone        string            `json:"availability_zone"`
			Force       osapi.FlexBool    `json:"force"`
			Incremental osapi.FlexBool    `json:"incremental"`
			Metadata    map[string]string `json:"metadata"`
		} `json:"backup"`
	}](c.R, c.backupSchema(true))
	if err != nil {
		return err
	}
	w := &body.Backup
	v, err := c.volume(c.View, w.Volume)
	if err != nil {
		return err
	}
	op := &cluster.CreateBackup{
		ID: cluster.BackupID(rest.NewUUID()), User: c.Caller.User.ID, Volume: v.ID, Name: orEmpty(w.name()), Description: orEmpty(w.about()),
		Metadata: w.Metadata, Force: bool(w.Force), Incremental: bool(w.Incremental), Container: w.Container,
		Zone: cmp.Or(w.Zone, c.View.ZoneOfVolume(v)),
	}
	if w.Zone != "" && !c.hasBackupZone(w.Zone) {
		return bad("Invalid input received: Availability zone '%s' is invalid.", clip(w.Zone))
	}
	if w.Snapshot != "" {
		n, err := c.snapshot(c.View, w.Snapshot)
		if err != nil {
			return err
		}
		op.Snapshot = n.ID
	}
	return c.changeBackup(op, http.StatusAccepted)
}

// hasBackupZone reports whether a zone has a node, and so a backup service.
func (c *call) hasBackupZone(zone string) bool {
	for n := range c.View.Hypervisors() {
		if c.View.ZoneOf(n) == zone {
			return true
		}
	}
	return false
}

// changeBackup commits a command and replies with the summary of its backup.
func (c *call) changeBackup(op cluster.Op, status int) error {
	res, err := c.Change(op)
	if err != nil {
		return err
	}
	b, err := c.backup(c.View, res.IDs[0])
	if err != nil {
		return err
	}
	return c.reply(status, map[string]any{"backup": c.summarizeBackup(b)})
}

func (c *call) updateBackup() error {
	if c.Version < backupUpdateVersion {
		return cluster.Errorf(cluster.NotFound, "Changing a backup needs microversion 3.%d or later.", backupUpdateVersion)
	}
	b, err := c.backup(c.View, c.Param("id"))
	if err != nil {
		return err
	}
	body, err := osapi.Decode[struct {
		Backup struct {
			named
			Metadata *map[string]string `json:"metadata"`
		} `json:"backup"`
	}](c.R, c.backupSchema(false))
	if err != nil {
		return err
	}
	w := &body.Backup
	return c.changeBackup(&cluster.UpdateBackup{ID: b.ID, Name: w.name(), Description: w.about(), Metadata: w.Metadata}, http.StatusOK)
}

func (c *call) deleteBackup() error {
	b, err := c.backup(c.View, c.Param("id"))
	if err != nil {
		return err
	}
	if b.IsCopy() {
		if err := c.admin("backup:delete"); err != nil {
			return err
		}
	}
	return c.then(c.View.BackupDeletion(b), http.StatusAccepted)
}

func (c *call) actOnBackup() error {
	b, err := c.backup(c.View, c.Param("id"))
	if err != nil {
		return err
	}
	name, raw, err := c.oneAction()
	if err != nil {
		return err
	}
	switch name {
	case "os-reset_status":
		return c.resetBackup(b, raw)
	case "os-force_delete":
		if err := c.admin("volume_extension:backup_admin_actions:force_delete"); err != nil {
			return err
		}
		op := c.View.BackupDeletion(b)
		op.Force = true
		return c.then(op, http.StatusAccepted)
	}
	return bad("There is no such action: %s", clip(name))
}

func (c *call) resetBackup(b *cluster.Backup, raw json.RawMessage) error {
	if err := c.admin("volume_extension:backup_admin_actions:reset_status"); err != nil {
		return err
	}
	body, err := read[struct {
		Status cluster.BackupStatus `json:"status"`
	}](raw, schema.Record(map[string]*schema.Schema{"status": schema.OneOf("available", "error")}, "status"))
	if err != nil {
		return err
	}
	return c.then(&cluster.UpdateBackup{ID: b.ID, Status: body.Status}, http.StatusAccepted)
}

// backupServices shows each node as a backup service, once the cluster has a target.
func (c *call) backupServices(host string) (all []any) {
	if _, ok := c.View.BackupTarget(""); !ok {
		return nil
	}
	for n := range c.View.Hypervisors() {
		if host == "" || host == n.Name {
			s := c.serviceOf(n, n.Name)
			s["binary"] = backupBinary
			delete(s, "replication_status")
			delete(s, "active_backend_id")
			delete(s, "frozen")
			all = append(all, s)
		}
	}
	return all
}
