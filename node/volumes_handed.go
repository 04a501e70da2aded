package node

import (
	"sync"

	"github.com/kilonova/kilonova/cluster"
)

// handover is that a running guest has got a volume, or has let go of it, as an attachment asked for. The reconciler saw it with its own eyes. It alone changes
// the guest's volumes, one thing at a time, so nothing older can undo it, although the domain still bears the stamp of an earlier generation.
type handover struct {
	attachment cluster.Attachment // as it was asked for
	report     cluster.AttachmentReport
}

// handovers are those that the state has not been told. Several may use them at a time.
type handovers struct {
	stir chan struct{} // gets something when there is one; it has room for that

	mu  sync.Mutex
	all []handover
}

// guestFitted implements Fitted of reconcile.Config.
func (v *volumes) guestFitted(view *cluster.View, in *cluster.Instance, id cluster.VolumeID, has bool) {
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
	v.handed.mu.Lock()
	v.handed.all = append(v.handed.all, handover{*a, r})
	v.handed.mu.Unlock()
	select {
	case v.handed.stir <- struct{}{}:
	default:
	}
}

// take gives what there is to tell the state, and forgets it: what cannot be told now is found by a look at the domains. Where the attachment is not as it was
// then, nothing follows from it any more.
func (h *handovers) take(view *cluster.View) (reports []cluster.AttachmentReport) {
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
