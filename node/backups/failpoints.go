package backups

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
)

// The failpoints of this package. Their scopes are a backup's ID and name and those of its source,
// or else a target's ID and name.
const (
	PointStarted   = "backups/take/started"   // the attempt is in the state
	PointOpened    = "backups/take/opened"    // the disks are open at their moment
	PointDisk      = "backups/take/disk"      // the chunks of one disk are uploaded
	PointConfirmed = "backups/take/confirmed" // the cluster has confirmed the attempt; no manifest yet
	PointStored    = "backups/take/stored"    // the manifest is durable, and not reported
	PointReported  = "backups/take/reported"  // the backup is available; its checkpoints are not pruned
	PointCopying   = "backups/copy/chunks"    // a copy has uploaded some of its chunks
	PointLocking   = "backups/lock/some"      // some of a backup's objects are locked
	PointLocked    = "backups/lock/after"     // all are, which is not reported

	PointDeleting   = "backups/delete/before"
	PointDeleted    = "backups/delete/after"
	PointVerified   = "backups/verify/after"
	PointCollecting = "backups/collect/confirm" // before each batch of deletions
	PointCollected  = "backups/collect/after"
)

func withinBackup(ctx context.Context, b *cluster.Backup) context.Context {
	return failpoint.Within(ctx, string(b.ID), b.Name, b.Source.ID, b.Source.Name)
}
