package libvirt

import (
	"testing"

	"github.com/kilonova/kilonova/virt"
)

// Someone cancels a mirror behind the driver's back. The driver hears of that without asking.
func TestQEMU_JobEventsReportACancelledMirror(t *testing.T) {
	p := newPair(t)
	p.eventually("the driver has subscribed", func() bool { return p.driver.JobEvents(p.id) != 0 })
	p.must("mirror", p.driver.Mirror(p.ctx, p.id, p.sockets))
	p.eventually("it is ready", func() bool { return p.state() == virt.MirrorReady })
	dom, err := p.driver.needRunning(p.ctx, p.id)
	p.must("find the guest", err)
	var jobs []struct{ Device string }
	p.must("list the jobs", p.driver.qmp(p.ctx, dom, "query-block-jobs", nil, &jobs))
	before, other := p.driver.JobEvents(p.id), p.driver.JobEvents("another guest")
	p.must("cancel one", p.driver.qmp(p.ctx, dom, "block-job-cancel", map[string]any{"device": jobs[0].Device, "force": true}, nil))
	p.eventually("an event has come", func() bool { return p.driver.JobEvents(p.id) > before })
	if now := p.driver.JobEvents("another guest"); now != other {
		t.Errorf("the number of another guest has changed from %d to %d", other, now)
	}
}
