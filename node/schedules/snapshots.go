package schedules

import (
	"cmp"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backup/schedule"
)

// expiredSnapshots is expired for a schedule of snapshots. Only available ones count.
func expiredSnapshots(view *cluster.View, s *cluster.BackupSchedule, zone *time.Location, now time.Time) []cluster.BackupID {
	byServer := map[cluster.InstanceID][]*cluster.ServerSnapshot{}
	for n := range view.ServerSnapshots(s.Of.Server) {
		if n.Schedule == s.ID && n.Status == cluster.ServerSnapshotAvailable && n.Created <= cluster.At(now.Add(maxClockSkew)) {
			byServer[n.Server] = append(byServer[n.Server], n)
		}
	}
	var ids []cluster.BackupID
	for _, snapshots := range byServer {
		slices.SortFunc(snapshots, func(a, b *cluster.ServerSnapshot) int { return cmp.Compare(b.Created, a.Created) })
		created := make([]time.Time, len(snapshots))
		for i, n := range snapshots {
			created[i] = n.Created.Std()
		}
		for _, i := range schedule.Retention(s.Keep).Expired(created, zone) {
			ids = append(ids, cluster.BackupID(snapshots[i].ID))
		}
	}
	return ids
}
