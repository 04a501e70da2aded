package volume

import (
	"strconv"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
)

func listBackups(detailed bool) func(*call) error {
	return func(c *call) error {
		q := c.listQuery()
		query := cluster.BackupQuery{Project: c.scope(), Kind: cluster.BackupOfVolume, Source: q.Get("volume_id")}
		var items []item
		wanted := c.backupsWanted()
		if marker, err := c.backup(c.View, q.Get("marker")); err == nil && wanted > 0 {
			query.After, items = marker, append(items, c.backupItem(marker, detailed))
		}
		for b := range c.View.Backups(query) {
			next := c.backupItem(b, detailed)
			if wanted > 0 && !next.matches(q) {
				continue
			}
			if items = append(items, next); len(items) == wanted {
				break
			}
		}
		return c.list("backups", items)
	}
}

// backupsWanted returns how many matching backups, in the order of the index, are enough for the
// requested page. It returns 0 if the request needs them all.
func (c *call) backupsWanted() int {
	q := c.listQuery()
	page, err := rest.ParsePage(c.R, true, "created_at")
	newestFirst := len(page.Sort) == 0 || len(page.Sort) == 1 && page.Sort[0].Descending
	if err != nil || !newestFirst || q.Has("offset") || q.Has("with_count") || q.Has("created_at") || q.Has("updated_at") {
		return 0
	}
	return page.Limit + 2 // the marker, and one that shows whether there is another page
}

func (c *call) backupItem(b *cluster.Backup, detailed bool) item {
	render := c.summarizeBackup
	if detailed {
		render = c.renderBackup
	}
	return item{
		id: string(b.ID), born: b.Times.Created, updated: b.Times.Updated, show: func() any { return render(b) },
		maps: map[string]map[string]string{"metadata": b.Metadata},
		values: map[string]string{
			"id": string(b.ID), "name": b.Name, "display_name": b.Name, "description": b.Description, "status": string(b.Status),
			"volume_id": b.Source.ID, "snapshot_id": string(b.Source.Snapshot), "size": strconv.FormatInt(b.SizeGiB, 10),
			"container": b.Cinder.Container, "availability_zone": b.Cinder.Zone, "project_id": string(b.Project),
			"user_id": string(b.User), "data_timestamp": rest.Micros(b.Times.Data),
		},
	}
}
