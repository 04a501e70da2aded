package volumes

import (
	"sync"

	"github.com/kilonova/kilonova/cluster"
)

// hotplugEvent records that a running guest has attached or detached a volume as requested. Only
// the reconciler changes a guest's volumes, one at a time, so no older operation can undo it,
// although the domain still has the stamp of an earlier generation.
type hotplugEvent struct {
	attachment cluster.Attachment // as it was asked for
	report     cluster.AttachmentReport
}

// hotplugQueue holds the events that have not been reported yet. It is safe for concurrent use.
type hotplugQueue struct {
	pending chan struct{} // gets something when there is one; it has room for that

	mu  sync.Mutex
	all []hotplugEvent
}

// VolumeHotplugged tells the loop that the reconciler has attached (has is true) or detached a
// volume of a running guest. It does not block.
func (l *Loop) VolumeHotplugged(view *cluster.View, in *cluster.Instance, id cluster.VolumeID, has bool) {
	vol, ok := view.Volume(id)
	if !ok {
		return
	}
	a, ok := vol.AttachmentTo(in.ID)
	if !ok || has && a.State != cluster.Attaching || !has && a.State != cluster.Detaching {
		return // nobody waits for it
	}
	r := view.ReportOn(id, in)
	r.Attached, r.Detached = has, !has
	l.hotplugs.mu.Lock()
	l.hotplugs.all = append(l.hotplugs.all, hotplugEvent{*a, r})
	l.hotplugs.mu.Unlock()
	select {
	case l.hotplugs.pending <- struct{}{}:
	default:
	}
}

// take gives what there is to tell the state, and forgets it: what cannot be told now is found by a look at the domains. Where the attachment is not as it was
// then, nothing follows from it any more.
func (h *hotplugQueue) take(view *cluster.View) (reports []cluster.AttachmentReport) {
	h.mu.Lock()
	all := h.all
	h.all = nil
	h.mu.Unlock()
	for _, x := range all {
		if vol, ok := view.Volume(x.report.Volume); ok {
			if a, ok := vol.AttachmentTo(x.report.Instance); ok && *a == x.attachment {
				reports = append(reports, x.report)
			}
		}
	}
	return reports
}
