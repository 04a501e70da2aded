package libvirt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

const (
	pivotPoll     = 2 * time.Millisecond
	inStepTimeout = time.Minute      // for a mirror that has fallen behind since CopyDisk
	readyTimeout  = 10 * time.Second // for the rest of the copy, while the guest is paused
)

var errTargetSlow = errors.New("the target does not keep up with the guest's writes")

// PivotDisk implements virt.DiskMover.
func (d *Driver) PivotDisk(ctx context.Context, id cluster.InstanceID) error {
	defer d.views.forget(id)
	m, err := d.openMove(ctx, id)
	if err == nil && !m.Switching {
		err = m.hold(ctx)
	}
	if err == nil {
		err = m.pivot(ctx)
	}
	if err == nil && m.Mirrored {
		err = m.removeSwitches(ctx)
	}
	if err == nil {
		err = m.becomeVolume(ctx)
	}
	if err != nil {
		return fmt.Errorf("switch disk %s to its copy: %w", m.Disk, err)
	}
	return nil
}

// hold records that only EndDiskMove may resume the guest. A pause waits for the target, so hold first
// checks that the target still takes writes.
func (m *diskMove) hold(ctx context.Context) error {
	bounded, cancel := context.WithTimeout(ctx, inStepTimeout)
	defer cancel()
	if err := m.catchUp(bounded, func(_, _ int64) {}); err != nil {
		if bounded.Err() != nil && ctx.Err() == nil {
			return errTargetSlow
		}
		return err
	}
	unlock, err := m.driver.takeOverPause(ctx, m.dom)
	if err != nil {
		return err
	}
	defer unlock()
	power, err := m.driver.power(ctx, m.dom)
	if err != nil {
		return err
	}
	if err := os.WriteFile(m.at.pivoted(), nil, 0o600); err != nil { // saveMove syncs the directory.
		return err
	}
	m.Switching, m.Resume = true, power == virt.PowerRunning
	return m.at.saveMove(m.moveRecord)
}

// pivot pauses the guest, which flushes the source, and completes the job. QEMU switches only after
// it has copied every dirty block and flushed the target.
func (m *diskMove) pivot(ctx context.Context) error {
	d := m.driver
	d.pauses.switched.LoadOrStore(m.id, time.Now())
	// A call that was abandoned could take effect after the resume.
	call := func(what string, f func(*rpc.Libvirt) error) error {
		return tell(context.WithoutCancel(ctx), d.rpc, what, f)
	}
	if err := call("suspend domain", func(l *rpc.Libvirt) error { return l.DomainSuspend(m.dom) }); err != nil {
		return unavailableIfHeld(err)
	}
	if m.Mirrored && !m.Pivoted {
		if err := m.endMirrors(ctx); err != nil {
			return unavailableIfHeld(err)
		}
	}
	var refusal error
	for deadline := time.Now().Add(readyTimeout); ; {
		j, err := m.job(ctx)
		if err != nil {
			return unavailableIfHeld(err)
		}
		if j.ID == "" {
			break
		}
		if time.Now().After(deadline) {
			// An earlier request may yet complete the job, so only its end tells the outcome.
			if err := m.cancel(ctx); err != nil {
				return unavailableIfHeld(err)
			}
			refusal = errors.Join(errTargetSlow, refusal)
			break
		}
		if j.Status == jobReady { // libvirt refuses until it has heard so, too.
			refusal = call("pivot", func(l *rpc.Libvirt) error {
				return l.DomainBlockJobAbort(m.dom, m.Device, rpc.DomainBlockJobAbortPivot)
			})
		}
		if !backoff.Sleep(ctx, pivotPoll) {
			return fmt.Errorf("%w: %w", virt.ErrUnavailable, ctx.Err())
		}
	}
	if open, err := m.targetOpen(ctx); err != nil || open {
		return unavailableIfHeld(err)
	}
	return errors.Join(errCopyEnded, refusal)
}

// unavailableIfHeld marks an error as temporary if libvirt was only busy with the domain.
func unavailableIfHeld(err error) error {
	if isHeld(err) {
		return fmt.Errorf("%w: %w", virt.ErrUnavailable, err)
	}
	return err
}

// targetOpen asks QEMU whether one of the guest's devices is connected to the target.
func (m *diskMove) targetOpen(ctx context.Context) (bool, error) {
	var devices []struct{ Inserted blockNode }
	err := m.driver.qmp(ctx, m.dom, "query-block", nil, &devices)
	for _, device := range devices {
		var options any
		device.Inserted.File = strings.TrimPrefix(device.Inserted.File, "blkdebug::")           // See addSwitch.
		_ = json.Unmarshal([]byte(strings.TrimPrefix(device.Inserted.File, "json:")), &options) // Most names are paths.
		if device.Inserted.opens(m.Target) || namesFile(options, m.Target) {
			return true, nil
		}
	}
	return false, err
}

// namesFile reports whether the options of a block node lead to a file, below any number of filters and formats.
func namesFile(options any, path string) bool {
	node, ok := options.(map[string]any)
	return ok && (node["filename"] == path || namesFile(node["file"], path) || namesFile(node["image"], path))
}

// cancel ends the job by force, and waits until it is gone. libvirt's own abort would first have a
// ready job catch up, which needs a working target.
func (m *diskMove) cancel(ctx context.Context) error {
	d := m.driver
	j, err := m.job(ctx)
	if err != nil || j.ID == "" {
		return err
	}
	send := func() error { return d.qmp(ctx, m.dom, "job-cancel", qmpObject{"id": j.ID}, nil) }
	var refusal error // also of a job that ends just now
	if m.Synchronous && !m.Switching {
		refusal = d.whilePaused(ctx, m.id, m.dom, send) // No write may be in flight: see endMirror.
	} else {
		refusal = send()
	}
	for deadline := time.Now().Add(abortTimeout); time.Now().Before(deadline) && backoff.Sleep(ctx, movePoll); {
		if j, err = m.job(ctx); err != nil || j.ID == "" {
			return err
		}
	}
	if j.Status == jobConcluded { // libvirtd died before it had recorded the job.
		return d.qmp(ctx, m.dom, "job-dismiss", qmpObject{"id": j.ID}, nil)
	}
	return errors.Join(fmt.Errorf("%w: the copy still waits for its target", virt.ErrUnavailable), refusal)
}

// EndDiskMove implements virt.DiskMover.
func (d *Driver) EndDiskMove(ctx context.Context, id cluster.InstanceID, switched bool) error {
	m, err := d.openMove(ctx, id)
	if m.Merged != "" || m.Overlay != "" { // Its move has not begun, or has ended.
		return nil
	}
	if errors.Is(err, virt.ErrNotRunning) {
		err = nil
	} else if err == nil && m.ID != "" {
		err = m.end(ctx, switched)
	}
	if err == nil {
		err = d.store.endMove(id, m.ID)
	}
	if err != nil {
		return fmt.Errorf("end the disk move of %s: %w", id, err)
	}
	if began, paused := d.pauses.switched.LoadAndDelete(id); paused {
		d.log.Debug("paused guest to switch disk", "instance", id, "took", time.Since(began.(time.Time))) // "make bench" looks for it
	}
	d.views.forget(id)
	d.emit(virt.Event{ID: id})
	return nil
}

func (m *diskMove) end(ctx context.Context, switched bool) error {
	d := m.driver
	if err := m.cancel(ctx); err != nil || !m.Switching {
		return err
	}
	switch open, err := m.targetOpen(ctx); {
	case err != nil:
		return err
	case open != switched:
		d.log.Warn("guest has another copy of its disk open than the cluster names, powering it off", "instance", m.id, "disk", m.Disk)
		return d.destroy(ctx, m.dom)
	case !m.Resume:
		return nil
	}
	err := tell(ctx, d.rpc, "resume domain", func(l *rpc.Libvirt) error { return l.DomainResume(m.dom) })
	if err != nil && !hasCode(err, rpc.ErrOperationInvalid) { // It is running or off.
		return err
	}
	d.pauses.resumed.Store(m.id, time.Now())
	d.clocks.behind(m.id)
	return nil
}
