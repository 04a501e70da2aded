package sim

import (
	"context"
	"fmt"
	"io"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/writerecord"
)

var (
	_ virt.AheadSender   = (*Driver)(nil)
	_ virt.FlushFollower = (*Driver)(nil)
)

func (d *Driver) recentWrites() *writerecord.Store {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.recent
}

// SendAhead implements virt.AheadSender.
func (d *Driver) SendAhead(id cluster.InstanceID, disk virt.DiskID, replica, mirror io.Writer, wanted func() bool) virt.AheadStream {
	return d.recentWrites().NewStream(id, disk, replica, mirror, wanted)
}

// AdjustSendingAhead implements virt.AheadSender. Simulated disks take no time, so all of them send ahead, for
// the sake of the tests.
func (d *Driver) AdjustSendingAhead(context.Context, cluster.InstanceID, []virt.DiskID) error {
	return nil
}

// sendAhead offers a write before the local disk gets it. QEMU's mirror lets only one write of a range get
// that far, and this one only one write at all. The lock is held.
func (m *mirror) sendAhead(w piece) {
	a := m.driver.recent.Stream(m.guest, m.disk)
	if a == nil || len(m.writes) > 0 || !m.inSync() || isZero(w.Data) {
		return
	}
	if send := a.Offer(w.Offset, w.Data); send != nil {
		m.driver.loop.Go(send)
	}
}

// SyncAtFlush implements virt.FlushFollower.
func (d *Driver) SyncAtFlush(id cluster.InstanceID, disks map[virt.DiskID]bool) error {
	return d.recentWrites().SyncAtFlush(id, disks)
}

// SyncReplica implements virt.FlushFollower.
func (d *Driver) SyncReplica(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	return d.recentWrites().SyncReplica(ctx, id, disk)
}

// LostWrites implements virt.FlushFollower.
func (d *Driver) LostWrites(id cluster.InstanceID, disk virt.DiskID) bool {
	return d.recentWrites().LostWrites(id, disk)
}

// ForgetLostWrites implements virt.FlushFollower.
func (d *Driver) ForgetLostWrites(id cluster.InstanceID) error {
	return d.recentWrites().ForgetLostWrites(id)
}

// OweRecent implements virt.FlushFollower.
func (d *Driver) OweRecent(ctx context.Context, p virt.CopyPair, disks []virt.DiskID) error {
	for _, disk := range disks {
		r, err := d.domainRecord(ctx, p, disk)
		if err != nil {
			return err
		}
		r.Age()
	}
	return nil
}

// flushReplica passes a guest's flush on, as QEMU's quorum does.
func (d *Driver) flushReplica(id cluster.InstanceID, disk virt.DiskID) error {
	d.mu.Lock()
	m, records := d.mirrors[id][disk], d.recent
	d.mu.Unlock()
	if m == nil {
		return nil
	}
	if err := records.Flush(m.ctx, writerecord.EarlyNameOf(id, disk)); err != nil {
		return fmt.Errorf("guest %s: stopped before its flush was acknowledged", id)
	}
	return nil
}
