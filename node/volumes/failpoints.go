package volumes

import (
	"context"
	"strings"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/failpoint"
)

// The failpoints around a report of attached and detached volumes.
const (
	pointAttachments     = "volumes/attachments/before"
	pointAttachmentsTold = "volumes/attachments/after"
)

// The failpoints of Copy. At both, the new disk has a temporary name.
const (
	pointCopyStarted = "volumes/copy/started"
	pointCopyWritten = "volumes/copy/written"
)

// Points lists the failpoints of this package.
func Points() []string {
	all := []string{pointAttachments, pointAttachmentsTold, pointCopyStarted, pointCopyWritten}
	for _, k := range []taskKind{
		createVolume, growVolume, uploadVolume, retypeVolume, removeVolume, moveVolume, replicateVolume, removeObsoleteCopy,
		createSnapshot, createSnapshotGroup, removeSnapshot, revertVolume, moveSnapshot,
	} {
		all = append(all, volumePoint(k, "before"), volumePoint(k, "after"))
	}
	return append(all, pointMoveBegun, pointMoveCreated, pointMoveCopied, pointMoveSwitching, pointMovePivoted, pointMoveCommitted,
		pointMoveEnded, pointMoveCleaned)
}

// volumePoint names the failpoint before a task, or the one after it and before its report.
func volumePoint(kind taskKind, when string) string {
	return "volumes/" + strings.ReplaceAll(string(kind), " ", "-") + "/" + when
}

// withinVolume gives the places their scopes: the volume's ID, and the IDs and names of the instances that have it.
func withinVolume(ctx context.Context, view *cluster.View, v *cluster.Volume) context.Context {
	if !failpoint.Armed() {
		return ctx
	}
	scopes := []string{string(v.ID)}
	for _, a := range v.Attachments {
		scopes = append(scopes, string(a.Instance))
		if in, ok := view.Instance(a.Instance); ok {
			scopes = append(scopes, in.Spec.Name)
		}
	}
	return failpoint.Within(ctx, scopes...)
}

// hitForEach hits a failpoint once for each attachment report.
func hitForEach(ctx context.Context, view *cluster.View, point string, told []cluster.AttachmentReport) error {
	if !failpoint.Armed() {
		return nil
	}
	for _, a := range told {
		scopes := []string{string(a.Instance), string(a.Volume)}
		if in, ok := view.Instance(a.Instance); ok {
			scopes = append(scopes, in.Spec.Name)
		}
		if err := failpoint.Hit(failpoint.Within(ctx, scopes...), point); err != nil {
			return err
		}
	}
	return nil
}
