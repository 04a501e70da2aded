package libvirt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/durable"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// reflinkPauseFile says that the guest is paused for reflinks, or may be, and has to be resumed.
const reflinkPauseFile = "paused-for-reflinks"

// captureReflinks is Capture for copies that are reflinks. QEMU takes no part, so a mirror goes on.
// One reflink shows one moment by itself. For several, the guest is paused.
func (d *Driver) captureReflinks(ctx context.Context, id cluster.InstanceID, f deviceChange, all []copying, quiesce bool) (err error) {
	for _, c := range all {
		if !c.Reflink || c.disk.Driver.Type != string(disk.Raw) || c.disk.Source.File == "" {
			return fmt.Errorf("disk %s cannot be copied with a reflink: %w", c.Disk, virt.ErrUnsupported)
		}
	}
	if f.on && quiesce {
		thaw, quietErr := d.quiet(ctx, id, f, all)
		if quietErr != nil {
			return quietErr
		}
		defer func() { err = errors.Join(err, thaw()) }()
	}
	reflinkAll := func() error {
		for _, c := range all {
			if err := disk.Reflink(c.disk.Source.File, c.Path); err != nil {
				return err
			}
		}
		return nil
	}
	if len(all) == 1 {
		return reflinkAll()
	}
	return d.whilePaused(ctx, id, f.dom, reflinkAll)
}

// whilePaused runs do while the guest does not run. QEMU completes the writes in flight when it
// pauses a guest. It is an error if something has started or resumed the guest meanwhile.
func (d *Driver) whilePaused(ctx context.Context, id cluster.InstanceID, dom rpc.Domain, do func() error) (err error) {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	done, err := d.captures.pauses.take(ctx, id)
	if err != nil {
		return err
	}
	defer done()
	before, err := d.power(ctx, dom)
	if err != nil {
		return err
	}
	if before == virt.PowerRunning {
		note := filepath.Join(at.dir, reflinkPauseFile)
		if err := durable.Replace(note, nil); err != nil {
			return err
		}
		// The pause is awaited even if ctx ends: it could otherwise take effect after the resume.
		late, cancel := context.WithTimeout(context.WithoutCancel(ctx), agentTimeout)
		defer cancel()
		if err := tell(late, d.rpc, "suspend domain", func(l *rpc.Libvirt) error { return l.DomainSuspend(dom) }); err != nil {
			return err // resumeForgotten finds the note.
		}
		defer func() { err = errors.Join(err, d.resumeAfterReflinks(context.WithoutCancel(ctx), id, note)) }()
		before = virt.PowerPaused
	}
	if err := do(); err != nil {
		return err
	}
	after, err := d.power(ctx, dom)
	if err == nil && after != before {
		err = fmt.Errorf("the guest was started or stopped while its disks were copied: %w", virt.ErrUnavailable)
	}
	return err
}

// resumeAfterReflinks resumes a guest that whilePaused has paused, and removes the note. A guest that
// is paused for another reason, such as a migration or a disk error, stays so.
func (d *Driver) resumeAfterReflinks(ctx context.Context, id cluster.InstanceID, note string) error {
	ctx, cancel := context.WithTimeout(ctx, abortTimeout)
	defer cancel()
	dom, err := d.find(ctx, id)
	if errors.Is(err, virt.ErrNotFound) {
		return removeFile(note)
	} else if err != nil {
		return err
	}
	state, reason, err := d.state(ctx, dom)
	if err != nil {
		return err
	}
	if state == rpc.DomainPaused && rpc.DomainPausedReason(reason) == rpc.DomainPausedUser {
		if err := tell(ctx, d.rpc, "resume domain", func(l *rpc.Libvirt) error { return l.DomainResume(dom) }); err != nil {
			return err
		}
		d.clocks.behind(id)
	}
	return removeFile(note)
}

// resumeForgotten resumes guests that stayed paused because this program or libvirtd ended while
// their disks were copied.
func (d *Driver) resumeForgotten(ctx context.Context) {
	notes, _ := filepath.Glob(filepath.Join(d.store.root, "*", reflinkPauseFile))
	for _, note := range notes {
		id := cluster.InstanceID(filepath.Base(filepath.Dir(note)))
		soon, cancel := context.WithTimeout(ctx, jobPoll)
		done, err := d.captures.pauses.take(soon, id)
		cancel()
		if err != nil {
			continue // Whoever has the lock resumes it.
		}
		if _, err := os.Stat(note); err == nil {
			if err := d.resumeAfterReflinks(ctx, id, note); err != nil {
				d.log.Warn("failed to resume guest that was paused for a snapshot, will retry", "instance", id, "err", err)
			}
		}
		done()
	}
}
