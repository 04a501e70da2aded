package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

const (
	jobPoll = 200 * time.Millisecond
	// abortTimeout bounds what is cleared away after the caller has given up.
	abortTimeout = 10 * time.Second
)

// Capture writes copies of disks to new files. Of a running guest QEMU copies the disks as they were when the copies began, all at the same moment, while
// the guest goes on; what the guest overwrites meanwhile is copied first.
func (d *Driver) Capture(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, quiesce bool, progress func(int)) error {
	if progress == nil {
		progress = func(int) {}
	}
	if err := d.capture(ctx, id, copies, captureOptions{quiesce: quiesce, progress: progress}); err != nil {
		return fmt.Errorf("capture %d disks of %s: %w", len(copies), id, err)
	}
	return nil
}

// captureLocks serializes the captures of each instance: libvirt runs one backup job per domain,
// and every job of an instance writes to the same file.
type captureLocks struct {
	copies  instanceLocks
	freezes instanceLocks // while its file systems are frozen, or may be
}

// copying is a disk that is copied.
type copying struct {
	virt.Copy
	disk diskView
	temp string // QEMU writes here: nowhere but in the instance's own directory is sure to be open to its user
}

// captureOptions are the arguments of Capture and CaptureAt besides the copies.
type captureOptions struct {
	quiesce  bool
	progress func(int)
	moment   *virt.Moment // may be nil
}

func (d *Driver) capture(ctx context.Context, id cluster.InstanceID, copies []virt.Copy, o captureOptions) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	done, err := d.captures.copies.take(ctx, id)
	if err != nil {
		return err
	}
	defer done()
	if len(copies) == 1 && copies[0].KeepMirror {
		return d.captureMirrored(ctx, id, copies[0], o)
	}
	allow, err := d.excludeBackups(ctx, id, "a snapshot of the server was started")
	if err != nil {
		return err
	}
	defer allow()
	f, err := d.fit(ctx, id)
	if err != nil {
		return err
	}
	all, err := copiesOf(f, at, copies)
	if err == nil && slices.ContainsFunc(copies, func(c virt.Copy) bool { return c.Reflink }) {
		return d.captureReflinks(ctx, id, f, all, o.quiesce)
	}
	if err == nil {
		copied := func(id virt.DiskID) bool {
			return slices.ContainsFunc(copies, func(c virt.Copy) bool { return c.Disk == id })
		}
		err = errors.Join(d.endBackup(ctx, f.dom), d.endMirror(ctx, f.dom, copied), at.clearCaptures())
	}
	if err != nil {
		return err
	}
	defer at.clearCaptures()
	if f.on {
		err = d.backup(ctx, id, f, all, o)
	} else {
		err = d.atMoment(ctx, id, f, o.moment, func() error { return copyOff(ctx, all) })
	}
	for _, c := range all {
		if err == nil {
			err = moveFile(ctx, c.temp, c.Path)
		}
	}
	if err == nil {
		o.progress(100)
	}
	return err
}

func copiesOf(f deviceChange, at place, copies []virt.Copy) ([]copying, error) {
	var all []copying
	for i, c := range copies {
		if !plainPath(c.Path) {
			return nil, fmt.Errorf("%q: want an absolute path", c.Path)
		}
		disk, there := f.live.disk(c.Disk)
		if !there {
			return nil, fmt.Errorf("disk %s: %w", c.Disk, virt.ErrNotFound)
		}
		all = append(all, copying{c, disk, at.capture(i)})
	}
	return all, nil
}

// copyOff copies the disks of a guest that is off. QEMU's locks keep it off meanwhile.
func copyOff(ctx context.Context, all []copying) error {
	for _, c := range all {
		if c.disk.remote() {
			return fmt.Errorf("disk %s is in a Ceph pool: %w", c.Disk, virt.ErrNotRunning)
		}
		to := disk.QCOW2
		if c.Secret != nil { // the container itself is copied
			to = disk.Raw
		}
		if err := disk.Convert(ctx, c.disk.Source.File, disk.Format(c.disk.Driver.Type), c.temp, to); err != nil {
			return err
		}
	}
	return nil
}

// backup lets QEMU copy the disks, and waits for it.
func (d *Driver) backup(ctx context.Context, id cluster.InstanceID, f deviceChange, all []copying, o captureOptions) error {
	text, err := backupXML(f.live, all)
	if err != nil {
		return err
	}
	for _, c := range all {
		if err := d.keepSecrets(ctx, []virt.Disk{{ID: c.Disk, Secret: c.Secret}}); err != nil { // a restarted libvirtd has forgotten them
			return err
		}
	}
	flags, err := d.makeTargets(ctx, f, all)
	if err != nil {
		return err
	}
	thaw := func() error { return nil }
	if o.quiesce {
		if thaw, err = d.quiet(ctx, id, f, all); err != nil {
			return err
		}
	}
	err = errors.Join(d.atMoment(ctx, id, f, o.moment, func() error { return d.beginBackup(ctx, f.dom, text, flags) }), thaw())
	if err == nil {
		err = d.awaitBackup(ctx, f.dom, all, o.progress)
	}
	if err != nil {
		late, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTimeout)
		defer cancel()
		err = errors.Join(err, d.endBackup(late, f.dom))
	}
	return err
}

// beginBackup has libvirt begin to copy. It waits for the answer for a while after ctx has ended, too: only a copy that has begun can be broken off, and one that begins
// later would go on with nobody to wait for it.
func (d *Driver) beginBackup(ctx context.Context, dom rpc.Domain, text string, flags rpc.DomainBackupBeginFlags) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	longer, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(abortTimeout, cancel) })()
	return tell(longer, d.rpc, "begin backup", func(l *rpc.Libvirt) error { return l.DomainBackupBegin(dom, text, nil, flags) })
}

// makeTargets makes the files that an encrypted disk, and those beside it, are copied to. libvirt would have the guest's own QEMU do it, and the guest would stand
// still for seconds while that derives the keys.
func (d *Driver) makeTargets(ctx context.Context, f deviceChange, all []copying) (rpc.DomainBackupBeginFlags, error) {
	if !slices.ContainsFunc(all, func(c copying) bool { return c.Secret != nil }) {
		return 0, nil
	}
	for _, c := range all {
		size, err := d.capacity(ctx, f.dom, c.disk.Target.Dev)
		if err == nil && c.Secret != nil {
			err = disk.CreateLUKS(ctx, c.temp, int64(size), c.Secret)
		} else if err == nil {
			err = disk.CreateEmpty(ctx, c.temp, int64(size))
		}
		if err != nil {
			return 0, err
		}
	}
	return rpc.DomainBackupBeginReuseExternal, nil
}

// backupXML orders full copies of disks (the element domainbackup of libvirt's "Backup XML format"). They are one job, which begins for all of
// them at once.
func backupXML(v domainView, all []copying) (string, error) {
	b := libvirtxml.DomainBackup{Push: &libvirtxml.DomainBackupPush{Disks: &libvirtxml.DomainBackupPushDisks{}}}
	for _, other := range v.Disks {
		one := libvirtxml.DomainBackupPushDisk{Name: other.Target.Dev, Backup: "no"}
		for _, c := range all {
			if c.disk.Target.Dev == other.Target.Dev {
				one = c.order()
			}
		}
		b.Push.Disks.Disks = append(b.Push.Disks.Disks, one)
	}
	text, err := xml.Marshal(&b)
	return string(text), err
}

// order says how libvirt is to copy the disk.
func (c *copying) order() libvirtxml.DomainBackupPushDisk {
	one := libvirtxml.DomainBackupPushDisk{Name: c.disk.Target.Dev, Backup: "yes",
		Driver: &libvirtxml.DomainBackupDiskDriver{Type: string(disk.QCOW2)},
		Target: &libvirtxml.DomainDiskSource{File: &libvirtxml.DomainDiskSourceFile{File: c.temp}}}
	if c.Secret != nil {
		one.Driver.Type = string(disk.Raw)
		// Without its engine libvirt 11.3 takes the target for a plain file, and would have QEMU write what is readable into it.
		one.Target.Encryption = &libvirtxml.DomainDiskEncryption{Format: string(disk.LUKS), Engine: "qemu",
			Secrets: []libvirtxml.DomainDiskSecret{{Type: "passphrase", UUID: secretID(c.Disk)}}}
	}
	return one
}

// job is the work that libvirt does on a domain.
type job struct {
	kind    rpc.DomainJobType
	op      rpc.DomainJobOperation
	numbers map[string]uint64
	errmsg  string
	lost    bool // see errLostBackup
}

// errLostBackup says that libvirt was killed while it began to copy a guest's disks. It holds on to that work, of which it knows nothing, as long as the guest
// is defined, and neither copies nor moves nor suspends it, and once it is off does not start it (libvirt 9.0, qemuProcessRecoverJob). Start does something about that.
var errLostBackup = errors.New("libvirtd was stopped while it was starting to copy this guest's disks, and cannot copy or migrate the guest until it has been powered off: hard reboot the server")

// lostBackup is how libvirt answers when it is asked for such work.
const lostBackup = "backup job data missing"

// jobOf asks for the work under way, or, with completed, for the last that ended.
func (d *Driver) jobOf(ctx context.Context, dom rpc.Domain, completed bool) (job, error) {
	flags := rpc.DomainGetJobStatsFlags(0)
	if completed {
		flags = rpc.DomainJobStatsCompleted | rpc.DomainJobStatsKeepCompleted
	}
	return ask(ctx, d.rpc, "get domain job status", func(l *rpc.Libvirt) (job, error) {
		kind, params, err := l.DomainGetJobStats(dom, flags)
		if fromLibvirt(err) && strings.Contains(err.Error(), lostBackup) {
			return job{kind: rpc.DomainJobUnbounded, op: rpc.DomainJobOperationStrBackup, lost: true}, nil
		}
		j := job{kind: rpc.DomainJobType(kind), numbers: map[string]uint64{}}
		for _, p := range params {
			switch v := p.Value.I.(type) {
			case uint64:
				j.numbers[p.Field] = v
			case int32:
				if p.Field == rpc.DomainJobOperationStr {
					j.op = rpc.DomainJobOperation(v)
				}
			case string:
				if p.Field == rpc.DomainJobErrmsg {
					j.errmsg = v
				}
			}
		}
		return j, err
	})
}

// awaitBackup follows copies until they have ended, at a pace that leaves the disk to others, too.
func (d *Driver) awaitBackup(ctx context.Context, dom rpc.Domain, all []copying, progress func(int)) error {
	p, err := newPacer(dom, all)
	if err != nil {
		return err
	}
	defer p.close()
	tick := time.NewTicker(paceStep)
	defer tick.Stop()
	for gone := int64(0); ; {
		if err := p.step(ctx, d, gone); err != nil {
			return err
		}
		j, err := d.jobOf(ctx, dom, false)
		if j.lost {
			err = errLostBackup
		}
		if err != nil {
			return err
		}
		if j.kind == rpc.DomainJobNone || j.op != rpc.DomainJobOperationStrBackup {
			return d.judgeBackup(ctx, dom)
		}
		gone = int64(j.numbers[rpc.DomainJobDiskProcessed])
		if total := j.numbers[rpc.DomainJobDiskTotal]; total > 0 {
			progress(int(min(99, 100*j.numbers[rpc.DomainJobDiskProcessed]/total)))
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// judgeBackup says how the last backup ended.
func (d *Driver) judgeBackup(ctx context.Context, dom rpc.Domain) error {
	j, err := d.jobOf(ctx, dom, true)
	switch {
	case err != nil:
		return err
	case j.op != rpc.DomainJobOperationStrBackup:
		return errors.New("the disk copy ended with an unknown result")
	case j.kind != rpc.DomainJobCompleted:
		return fmt.Errorf("the disk copy failed: %s", j.errmsg)
	}
	return nil
}

// endBackup breaks off a copy that is under way, and waits until it is gone.
func (d *Driver) endBackup(ctx context.Context, dom rpc.Domain) error {
	for asked := false; ; {
		on, err := d.active(ctx, dom)
		if err != nil || !on {
			return err
		}
		j, err := d.jobOf(ctx, dom, false)
		if err != nil || j.kind == rpc.DomainJobNone || j.op != rpc.DomainJobOperationStrBackup {
			return err
		}
		if j.lost {
			return errLostBackup
		}
		if !asked {
			err := tell(ctx, d.rpc, "abort backup", func(l *rpc.Libvirt) error { return l.DomainAbortJob(dom) })
			if err != nil && !hasCode(err, rpc.ErrOperationInvalid) { // it may have ended by itself
				return err
			}
			asked = true
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(jobPoll):
		}
	}
}

// agent tells whether a guest agent listens.
func (v domainView) agent() bool {
	for _, c := range v.Channels {
		if c.Target.Name == agentChannel && c.Target.State == "connected" {
			return true
		}
	}
	return false
}
