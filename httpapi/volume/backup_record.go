package volume

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/osapi"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/schema"
)

// ManifestReader reads backups on their targets.
type ManifestReader interface {
	// Describe returns the record in a manifest. Its errors have codes.
	Describe(ctx context.Context, target *cluster.BackupTarget, manifest string) (*cluster.Backup, error)
}

const (
	// recordService is the backup_service of a record. Clients expect the name of a Cinder driver.
	recordService = "cinder.backup.drivers.kilonova.KilonovaBackupDriver"

	maxRecordBytes  = 64 << 10
	describeTimeout = 20 * time.Second
)

// backupRecord is the JSON in a backup_url. It only says where the manifest is, and holds no key.
// The first fields have Cinder's names, and only ID counts in an import.
type backupRecord struct {
	ID         string `json:"id"`
	Name       string `json:"display_name"`
	Size       int64  `json:"size"`
	Volume     string `json:"volume_id"`
	Repository string `json:"repository"`
	Manifest   string `json:"manifest"`
}

func decodeBackupRecord(url string) (r backupRecord, err error) {
	data, err := base64.StdEncoding.DecodeString(url)
	if err != nil || json.Unmarshal(data, &r) != nil {
		return r, bad("Invalid input received: Can't decode backup record.")
	}
	var ok bool
	if r.ID, ok = rest.CanonicalUUID(r.ID); !ok || r.Repository == "" || r.Manifest == "" {
		return r, bad("Invalid input received: The backup record needs an id that is a UUID, a repository and a manifest.")
	}
	return r, nil
}

func (c *call) exportRecord() error {
	if err := c.admin("backup:export-import"); err != nil {
		return err
	}
	planner, err := c.restorePlanner(c.Param("id"))
	if err != nil {
		return err
	}
	b := planner.Backup
	target, ok := c.View.BackupTarget(b.Target)
	if !ok || b.Status != cluster.BackupAvailable {
		return bad("Invalid backup: Backup status must be available and not %s.", b.Status)
	}
	data, err := json.Marshal(backupRecord{string(b.ID), b.Name, b.SizeGiB, b.Source.ID, target.Repository, b.Stored.Manifest})
	if err != nil {
		return err
	}
	return c.reply(http.StatusOK, map[string]any{"backup-record": map[string]string{
		"backup_service": recordService, "backup_url": base64.StdEncoding.EncodeToString(data),
	}})
}

var importRecordSchema = schema.Loose(map[string]*schema.Schema{"backup-record": schema.Record(map[string]*schema.Schema{
	"backup_service": schema.Text(0, maxText), "backup_url": schema.Text(0, maxRecordBytes),
}, "backup_service", "backup_url")}, "backup-record")

// importRecord adds a backup to the caller's project. The cluster must have its target.
func (c *call) importRecord() error {
	if err := c.admin("backup:backup-import"); err != nil {
		return err
	}
	body, err := osapi.Decode[struct {
		Record struct {
			Service string `json:"backup_service"`
			URL     string `json:"backup_url"`
		} `json:"backup-record"`
	}](c.R, importRecordSchema)
	if err != nil {
		return err
	}
	if body.Record.Service != recordService {
		return bad("Invalid backup: Only records of the backup service %s can be imported.", recordService)
	}
	record, err := decodeBackupRecord(body.Record.URL)
	if err != nil {
		return err
	}
	op, err := c.importOf(record)
	if err != nil {
		return err
	}
	if _, err := c.Change(op); err != nil {
		return err
	}
	return c.reply(http.StatusCreated, map[string]any{"backup": map[string]any{
		"id": record.ID, "name": orNull(op.Backup.Name), "links": c.links("/backups/" + record.ID),
	}})
}

// importOf reads the manifest that a record names.
func (c *call) importOf(record backupRecord) (*cluster.ImportBackup, error) {
	if _, exists := c.View.Backup(cluster.BackupID(record.ID)); exists && !rest.Repeats(c.R, c.View) {
		return nil, bad("Invalid backup: Backup already exists in database.")
	}
	for target := range c.View.BackupTargets() {
		if target.Repository != record.Repository || c.Manifests == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(c.R.Context(), describeTimeout)
		b, err := c.Manifests.Describe(ctx, target, record.Manifest)
		cancel()
		if err != nil {
			return nil, err
		}
		if b.Kind != cluster.BackupOfVolume {
			return nil, bad("Invalid backup: The record names the backup of a %s, not of a volume.", b.Kind)
		}
		b.ID, b.Project, b.User = cluster.BackupID(record.ID), c.Caller.ProjectID(), c.Caller.User.ID
		b.Schedule, b.Cinder.Parent = "", ""
		return &cluster.ImportBackup{Target: target.ID, Backup: *b, Requested: true}, nil
	}
	return nil, bad("Invalid backup: No backup target of this cluster holds the record's repository. Adopt its target first.")
}
