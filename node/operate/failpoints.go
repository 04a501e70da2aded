package operate

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
)

// The failpoints (package node/failpoint) of this package, in the order in which a step comes by them.
const (
	pointCopyConfirmed  = "operate/copying/confirmed"    // at the destination, before anything was done
	pointCopyListed     = "operate/copying/listed"       // the source gave the list of its disks
	pointCopyImported   = "operate/copying/after-import" // one disk is here
	pointCopyVolume     = "operate/copying/after-volume" // the file of a volume is here
	pointCopyDone       = "operate/copying/done"         // all are, and nobody knows yet
	pointCopyAdvanced   = "operate/copying/advanced"     // the state has it
	pointCopyBlock      = "operate/copying/block"        // at the source, before a block is sent
	pointSyncDone       = "operate/syncing/advanced"
	pointCaptureBegun   = "operate/capturing/confirmed"
	pointCaptureCopied  = "operate/capturing/after-capture" // the disk is in a file
	pointCaptureStored  = "operate/capturing/after-import"  // and in the image store
	pointCaptureActive  = "operate/capturing/active"        // and the image is complete
	pointCaptureDone    = "operate/capturing/advanced"
	pointMigrateBegun   = "operate/migrating/confirmed"
	pointMigrateLanding = "operate/migrating/landing"  // the destination has prepared
	PointMigrateSending = "operate/migrating/sending"  // the first progress was told
	PointMigrateSent    = "operate/migrating/sent"     // the driver says that the guest is there, where it stands still yet
	PointMigrateResumed = "operate/migrating/resumed"  // it runs there
	pointMigrateDone    = "operate/migrating/advanced" // the state has it
	pointAskBegun       = "operate/asking/confirmed"   // at the destination of a migration whose source was given up
	pointAskDone        = "operate/asking/advanced"
	pointLandReceived   = "operate/landing/after-receive"  // at the destination: its disks are made
	pointLandStream     = "operate/landing/before-stream"  // at the destination: a stream is asked for
	pointLandArrival    = "operate/landing/before-arrival" // at the destination: it is asked what became of the guest
	pointLandResume     = "operate/landing/before-resume"  // at the destination: it is to let the guest go on
	PointSwapClosed     = "operate/swap/closed"            // at the destination of a swap: the replica is closed
	PointSwapTracked    = "operate/swap/tracked"           // and the guest's mirrors have started
)

// Points lists all failpoints of this package.
func Points() []string {
	return []string{
		pointCopyConfirmed, pointCopyListed, pointCopyImported, pointCopyVolume, pointCopyDone, pointCopyAdvanced, pointCopyBlock,
		pointCaptureBegun, pointCaptureCopied, pointCaptureStored, pointCaptureActive, pointCaptureDone,
		pointMigrateBegun, pointMigrateLanding, PointMigrateSending, PointMigrateSent, PointMigrateResumed, pointMigrateDone,
		pointAskBegun, pointAskDone, pointLandReceived, pointLandStream, pointLandArrival, pointLandResume,
		PointSwapClosed, PointSwapTracked,
	}
}

// advanced are the places after the state has the end of a step.
var advanced = map[cluster.OperationStep]string{
	cluster.StepCopying: pointCopyAdvanced, cluster.StepCapturing: pointCaptureDone, cluster.StepMigrating: pointMigrateDone,
	cluster.StepAsking: pointAskDone, cluster.StepSyncing: pointSyncDone,
}

// within gives the places their scope: the instance that they are come by for.
func within(ctx context.Context, id cluster.InstanceID) context.Context {
	return failpoint.Within(ctx, string(id))
}
