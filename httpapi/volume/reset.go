package volume

import (
	"encoding/json"
	"net/http"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/schema"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// resettable are the statuses that an administrator may set.
var resettable = []any{"creating", "available", "deleting", "error", "error_deleting", "error_extending", "attaching", "detaching", "in-use",
	"maintenance", "extending", "reserved", "uploading", nil}

var resetSchema = schema.Loose(map[string]*schema.Schema{
	"status": schema.OneOf(resettable...), "attach_status": schema.Text(1, maxText).OrNull(),
	"migration_status": schema.Text(1, maxText).OrNull(),
})

// resetStatus sets a volume's status. The attach status and the migration status follow from what
// the nodes do, so a request may only confirm them.
func (c *call) resetStatus(v *cluster.Volume, raw json.RawMessage) error {
	denied := c.admin("volume_extension:volume_admin_actions:reset_status")
	if denied != nil && !v.SurvivedRestore() {
		return denied
	}
	body, err := read[struct {
		Status    cluster.VolumeStatus `json:"status"`
		Attach    string               `json:"attach_status"`
		Migration string               `json:"migration_status"`
	}](raw, resetSchema)
	if err != nil {
		return err
	}
	if denied != nil && body.Status != cluster.VolumeAvailable {
		return denied
	}
	if denied != nil { // Its owner may go back to the data that a failed restore has left.
		op := &cluster.UpdateVolume{ID: v.ID, Status: body.Status, From: []cluster.VolumeStatus{cluster.VolumeErrorRestoring}}
		return c.then(op, http.StatusAccepted)
	}
	attach, migration := "detached", "none"
	if len(v.Attachments) > 0 {
		attach = "attached"
	}
	if v.File.Next.Node != "" {
		migration = "migrating"
	}
	switch {
	case body.Attach != "" && !strings.EqualFold(body.Attach, attach):
		return bad("attach_status cannot be set to %s: volume %s is %s. Attach it to a server, or use os-force_detach.",
			clip(body.Attach), v.ID, attach)
	case body.Migration != "" && !strings.EqualFold(body.Migration, migration):
		return bad("migration_status cannot be set to %s: it follows from the migration of volume %s, and is %s.",
			clip(body.Migration), v.ID, migration)
	case body.Status == "":
		return c.done(http.StatusAccepted)
	}
	return c.then(&cluster.UpdateVolume{ID: v.ID, Status: body.Status}, http.StatusAccepted)
}

var progressSchema = schema.Record(map[string]*schema.Schema{
	"status":   schema.Text(1, maxText),
	"progress": {Types: []string{"string", "null"}, Pattern: lazyregexp.New(`^(100|[0-9]{1,2})%$`)},
}, "status")

// updateSnapshotStatus takes the status and the progress of a snapshot that is being created or deleted.
func (c *call) updateSnapshotStatus(n *cluster.VolumeSnapshot, raw json.RawMessage) error {
	body, err := read[struct {
		Status   cluster.SnapshotStatus `json:"status"`
		Progress string                 `json:"progress"`
	}](raw, progressSchema)
	if err != nil {
		return err
	}
	if c.Caller.Admin() && body.Progress == "" { // an administrator may set any status
		return c.resetSnapshot(n, raw)
	}
	return c.then(&cluster.ReportSnapshotProgress{ID: n.ID, Status: body.Status, Progress: body.Progress}, http.StatusAccepted)
}
