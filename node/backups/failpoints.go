package backups

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
)

// The failpoints of this package. Their scopes are a backup's ID and name and those of its source,
// or else a target's ID and name.
const (
	pointStarted   = "backups/take/started"   // the attempt is in the state
	pointOpened    = "backups/take/opened"    // the disks are open at their moment
	pointDisk      = "backups/take/disk"      // the chunks of one disk are uploaded
	pointConfirmed = "backups/take/confirmed" // the cluster has confirmed the attempt; no manifest yet
	pointStored    = "backups/take/stored"    // the manifest is durable, and not reported
	pointReported  = "backups/take/reported"  // the backup is available; its checkpoints are not pruned
	pointCopying   = "backups/copy/chunks"    // a copy has uploaded some of its chunks
	pointLocking   = "backups/lock/some"      // some of a backup's objects are locked
	pointLocked    = "backups/lock/after"     // all are, which is not reported

	pointDeleting   = "backups/delete/before"
	pointDeleted    = "backups/delete/after"
	pointVerified   = "backups/verify/after"
	pointCollecting = "backups/collect/confirm" // before each batch of deletions
	pointCollected  = "backups/collect/after"
)

func withinBackup(ctx context.Context, b *cluster.Backup) context.Context {
	return failpoint.Within(ctx, string(b.ID), b.Name, b.Source.ID, b.Source.Name)
}
