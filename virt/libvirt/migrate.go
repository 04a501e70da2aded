package libvirt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/changes"
)

// migrationFlags: the libvirt here speaks with the libvirt there (over the socket that the node proxies) and needs us
// no more once it has begun; the guest is defined there when it runs there, and no longer here.
const migrationFlags = rpc.MigratePeer2peer | rpc.MigratePersistDest | rpc.MigrateUndefineSource |
	rpc.MigrateChangeProtection | rpc.MigrateAbortOnError

// unboundedMiBPerSecond is the largest bandwidth that libvirt takes, which QEMU counts in bytes.
const unboundedMiBPerSecond = math.MaxInt64 >> 20

// Migrate live-migrates a running domain to the host on which Receive was called. If an earlier
// daemon process began the migration, Migrate waits for that one.
func (d *Driver) Migrate(ctx context.Context, id cluster.InstanceID, l virt.Landing, o virt.MigrateOptions, progress func(cluster.MoveProgress)) error {
	if progress == nil {
		progress = func(cluster.MoveProgress) {}
	}
	if err := d.migrate(ctx, id, l, o, progress); err != nil {
		return fmt.Errorf("migrate %s: %w", id, err)
	}
	return nil
}

func (d *Driver) migrate(ctx context.Context, id cluster.InstanceID, l virt.Landing, o virt.MigrateOptions, progress func(cluster.MoveProgress)) error {
	dom, err := d.needRunning(ctx, id)
	if err != nil {
		return err
	}
	defer d.views.forget(id)
	w := migrationWatch{d: d, dom: dom, maxDowntime: o.MaxDowntime, progress: progress, forceRequest: &forceRequest{}}
	if under, err := d.migrating(ctx, dom); err != nil {
		return err
	} else if under {
		return w.adopted(ctx)
	}
	allow, err := d.excludeBackups(ctx, id, serverMigrated)
	if err != nil {
		return err
	}
	defer allow()
	if err := d.endBackup(ctx, dom); err != nil {
		return err
	}
	release, err := d.mirrorsForMigration(ctx, dom, o)
	if err != nil {
		return err
	}
	defer release()
	changed, err := d.takeChanges(ctx, dom)
	if err != nil {
		return err
	}
	params, flags, err := d.migrationOrder(ctx, dom, l, o)
	if err != nil {
		return err
	}
	w.forceRequest.postCopy.Store(flags&rpc.MigratePostcopy != 0)
	d.forceRequests.Store(id, w.forceRequest)
	defer d.forceRequests.Delete(id)
	done := make(chan error, 1)
	watching, stop := context.WithCancel(ctx)
	defer stop()
	go func() {
		done <- d.send(ctx, migrationRequest{dom, id, l, params, flags, o, changed}, w.forceRequest)
		stop()
	}()
	w.follow(watching)
	err = <-done // it ends with ctx at the latest
	undo, cancel := context.WithTimeout(ctx, abortTimeout)
	defer cancel()
	if undoErr := d.unthrottle(undo, dom); err != nil { // AbortMigrate tries that again.
		return errors.Join(err, undoErr)
	}
	return d.left(ctx, dom)
}

// migrationRequest holds the arguments with which libvirt is asked to migrate a domain.
type migrationRequest struct {
	dom    rpc.Domain
	id     cluster.InstanceID
	to     virt.Landing
	params []rpc.TypedParam
	flags  rpc.DomainMigrateFlags

	options virt.MigrateOptions
	changes changes.Set
}

// send sends the guest: step by step if it may resume there before its QEMU has exited here, and else by libvirt alone.
func (d *Driver) send(ctx context.Context, f migrationRequest, p *forceRequest) error {
	if f.flags&rpc.MigratePostcopy != 0 {
		err := d.migrateStepwise(ctx, f)
		var u unprepared
		if !errors.As(err, &u) || errors.Is(err, virt.ErrUnavailable) {
			return err
		}
		d.log.Warn("one of the hosts does not support post-copy, migrating without it", "instance", f.id, "err", err)
		p.postCopy.Store(false)
		f.flags = f.flags&^rpc.MigratePostcopy | rpc.MigratePaused
	}
	if err := d.addStreams(ctx, &f); err != nil {
		return err
	}
	if f.handsOver() {
		return d.migrateStepwise(ctx, f)
	}
	to := url.URL{Scheme: "qemu+unix", Path: "/system", RawQuery: url.Values{"socket": {f.to.Libvirt}}.Encode()}
	return d.slowly(ctx, "migrate domain", func(k *rpc.Libvirt) error {
		_, err := k.DomainMigratePerform3Params(f.dom, rpc.OptString{"qemu+unix://" + to.Path + "?" + to.RawQuery}, f.params, nil, f.flags)
		return err
	})
}

// left makes sure that a guest is not here any more. libvirt says that it has migrated, and lets it go on here, when it cannot read what the
// destination has to say at the very end.
func (d *Driver) left(ctx context.Context, dom rpc.Domain) error {
	on, err := d.active(ctx, dom)
	if errors.Is(err, virt.ErrNotFound) || err == nil && !on {
		return nil
	}
	return errors.Join(err, errors.New("libvirt reported a successful migration, but the guest is still on the source host"))
}

// migrationOrder gives the parameters and flags of a migration.
func (d *Driver) migrationOrder(ctx context.Context, dom rpc.Domain, l virt.Landing, o virt.MigrateOptions) ([]rpc.TypedParam, rpc.DomainMigrateFlags, error) {
	for what, path := range map[string]string{"libvirt": l.Libvirt, "memory": l.Memory, "disks": l.NBD} {
		if !filepath.IsAbs(path) && (what != "disks" || len(o.CopyDisks) > 0) {
			return nil, 0, fmt.Errorf("the socket for %s is %q: want an absolute path", what, path)
		}
	}
	running, stored, err := d.landingXMLs(ctx, dom, l)
	if err != nil {
		return nil, 0, err
	}
	if running, err = d.withBootRecord(ctx, dom, running); err != nil {
		return nil, 0, err
	}
	text := func(name, value string) rpc.TypedParam {
		return rpc.TypedParam{Field: name, Value: *rpc.NewTypedParamValueString(value)}
	}
	v, err := d.look(ctx, dom, 0)
	if err != nil {
		return nil, 0, err
	}
	accelerator := VirtType(v.Type)
	if d.followsAll {
		accelerator = KVM
	}
	followed, err := d.followed(ctx, dom, accelerator)
	if err != nil {
		return nil, 0, err
	}
	if o.PostCopy = o.PostCopy && l.Holds; o.PostCopy {
		now, err := d.power(ctx, dom)
		if err != nil {
			return nil, 0, err
		}
		o.PostCopy = now == virt.PowerRunning
	}
	flags := migrationFlags | wishes(accelerator, followed, o)
	if l.Holds && flags&rpc.MigratePostcopy == 0 {
		flags |= rpc.MigratePaused // or libvirt would let it go on there before it knows here that it may not any more
	}
	params := []rpc.TypedParam{
		text(rpc.MigrateParamDestXML, running), text(rpc.MigrateParamPersistXML, stored),
		text(rpc.MigrateParamURI, (&url.URL{Scheme: "unix", Path: l.Memory}).String()),
	}
	if o.MiBPerSecond > 0 {
		params = append(params, rpc.TypedParam{Field: rpc.MigrateParamBandwidth, Value: *rpc.NewTypedParamValueUllong(uint64(o.MiBPerSecond))})
	}
	left := volumesOf(o.CopyDisks)
	for _, disk := range v.Disks {
		delete(left, disk.id())
		switch {
		case slices.Contains(o.CopyDisks, disk.id()):
			params = append(params, text(rpc.MigrateParamMigrateDisks, disk.Target.Dev))
		case disk.Alias.Name != configAlias:
			// libvirt cannot tell that both hosts have this file in common; the caller says so.
			flags |= rpc.MigrateUnsafe
		}
	}
	if len(left) > 0 { // what is not copied would be lost
		return nil, 0, fmt.Errorf("the domain does not have the volumes %v", slices.Collect(maps.Keys(left)))
	}
	if len(o.CopyDisks) > 0 {
		if err := d.mayCopy(ctx, dom); err != nil {
			return nil, 0, err
		}
		flags |= rpc.MigrateNonSharedInc // what differs from the base image, which is there already
		params = append(params, text(rpc.MigrateParamDisksURI, (&url.URL{Scheme: "unix", Path: l.NBD}).String()))
	}
	return params, flags, nil
}

// volumesOf are those of some disks that Build did not make.
func volumesOf(disks []virt.DiskID) map[virt.DiskID]bool {
	all := map[virt.DiskID]bool{}
	for _, id := range disks {
		if !madePattern.MatchString(string(id)) {
			all[id] = true
		}
	}
	return all
}

// wishes are the flags of how the guest fares meanwhile. One that QEMU cannot be trusted to follow runs on while its disks are copied, and
// stands still while its memory is: libvirt halts it in between, and lets it go on there, or here when it does not arrive. Only KVM's
// guests are slowed down when they cannot be followed, since others are looked at more often then, and only they go on in post-copy.
func wishes(accelerator VirtType, followed bool, o virt.MigrateOptions) (flags rpc.DomainMigrateFlags) {
	if !followed {
		return 0
	}
	flags = rpc.MigrateLive
	if o.AutoConverge && accelerator == KVM {
		flags |= rpc.MigrateAutoConverge
	}
	if o.PostCopy && accelerator == KVM {
		flags |= rpc.MigratePostcopy
	}
	return flags
}

// followed tells whether the domain's QEMU sees all that the guest writes to its memory while it is sent.
func (d *Driver) followed(ctx context.Context, dom rpc.Domain, accelerator VirtType) (bool, error) {
	if accelerator == KVM {
		return true, nil
	}
	v, err := d.versionOf(ctx, dom)
	if err != nil || v[0] < tracksEmulated {
		return false, err
	}
	// Later versions reset the emulator's TLB only for the first block of memory. They miss writes to
	// the other blocks, or abort in tlb_reset_dirty_range_all.
	view, err := d.look(ctx, dom, 0)
	return err == nil && view.memoryMiB() == view.bootMiB() && len(view.Cells) <= 1, err
}

// migrating tells whether the domain is on its way to another host.
func (d *Driver) migrating(ctx context.Context, dom rpc.Domain) (bool, error) {
	j, err := d.jobOf(ctx, dom, false)
	return err == nil && j.kind != rpc.DomainJobNone && j.op == rpc.DomainJobOperationStrMigrationOut, err
}

// migrationWatch looks at a migration from time to time.
type migrationWatch struct {
	d            *Driver
	dom          rpc.Domain
	maxDowntime  time.Duration // 0, or still to be set
	progress     func(cluster.MoveProgress)
	forceRequest *forceRequest // nil: somebody else began it
}

// follow tells of progress until ctx ends.
func (w migrationWatch) follow(ctx context.Context) {
	tick := time.NewTicker(jobPoll)
	defer tick.Stop()
	paces, paced := map[string]*copyPace{}, time.Now()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		j, err := w.d.jobOf(ctx, w.dom, false)
		if err != nil || j.op != rpc.DomainJobOperationStrMigrationOut {
			continue
		}
		w.tell(j)
		if w.maxDowntime > 0 { // QEMU takes it only while it migrates
			err := tell(ctx, w.d.rpc, "set maximum migration downtime", func(l *rpc.Libvirt) error {
				return l.DomainMigrateSetMaxDowntime(w.dom, uint64(max(1, w.maxDowntime.Milliseconds())), 0)
			})
			if err == nil {
				w.maxDowntime = 0
			}
		}
		if w.forceRequest.asked.Load() && j.numbers[rpc.DomainJobMemoryProcessed] > 0 { // QEMU forgets what it is told before
			w.hurry(ctx)
		}
		if j.numbers[rpc.DomainJobDiskTotal] > 0 && time.Since(paced) >= copyPoll {
			paced = time.Now()
			if err := w.paceCopies(ctx, paces); err != nil && ctx.Err() == nil {
				w.d.log.Info("failed to pace the copies of a migrating guest's disks, will retry", "domain", w.dom.Name, "err", err)
			}
		}
	}
}

func (w migrationWatch) tell(j job) {
	n := func(field string) int64 { return int64(j.numbers[field]) }
	w.progress(cluster.MoveProgress{
		MemoryTotal: n(rpc.DomainJobMemoryTotal), MemoryProcessed: n(rpc.DomainJobMemoryProcessed), MemoryRemaining: n(rpc.DomainJobMemoryRemaining),
		DiskTotal: n(rpc.DomainJobDiskTotal), DiskProcessed: n(rpc.DomainJobDiskProcessed), DiskRemaining: n(rpc.DomainJobDiskRemaining),
	})
}

// adopted waits for a migration that somebody else began, and says how it ended.
func (w migrationWatch) adopted(ctx context.Context) error {
	tick := time.NewTicker(jobPoll)
	defer tick.Stop()
	for {
		j, jobErr := w.d.jobOf(ctx, w.dom, false)
		on, err := w.d.active(ctx, w.dom)
		switch {
		case errors.Is(err, virt.ErrNotFound), err == nil && !on:
			return nil // it is there now
		case err != nil:
			return err
		case jobErr != nil && !fromLibvirt(jobErr): // libvirt's own say that the domain was going in between
			return jobErr
		case jobErr == nil && j.op == rpc.DomainJobOperationStrMigrationOut && j.kind != rpc.DomainJobNone:
			w.tell(j)
		case jobErr == nil:
			return errors.New("the migration in progress ended, but the guest is still on the source host")
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
	}
}

// AbortMigrate ends a migration that is under way.
func (d *Driver) AbortMigrate(ctx context.Context, id cluster.InstanceID) error {
	dom, err := d.find(ctx, id)
	if errors.Is(err, virt.ErrNotFound) {
		return nil
	}
	if err == nil {
		err = d.abort(ctx, dom)
	}
	if _, followed := d.forceRequests.Load(id); err == nil && !followed { // Otherwise Migrate does it.
		err = d.unthrottle(ctx, dom)
	}
	if err != nil {
		return fmt.Errorf("abort migration of %s: %w", id, err)
	}
	return nil
}

func (d *Driver) abort(ctx context.Context, dom rpc.Domain) error {
	state, reason, err := d.state(ctx, dom)
	switch {
	case err != nil || torn(state, reason):
		return err
	case state == rpc.DomainPaused && rpc.DomainPausedReason(reason) == rpc.DomainPausedPostcopy:
		return virt.ErrSplit
	}
	return d.onMigration(ctx, dom, func(l *rpc.Libvirt) error { return l.DomainAbortJob(dom) })
}

// onMigration does something to a migration that is under way; when there is none, nothing.
func (d *Driver) onMigration(ctx context.Context, dom rpc.Domain, f func(*rpc.Libvirt) error) error {
	on, err := d.active(ctx, dom)
	if err != nil || !on {
		return err
	}
	if under, err := d.migrating(ctx, dom); err != nil || !under {
		return err
	}
	err = tell(ctx, d.rpc, "control migration", f)
	if fromLibvirt(err) { // it may have ended meanwhile
		if under, lookErr := d.migrating(ctx, dom); lookErr == nil && !under {
			return nil
		}
	}
	return err
}

// ForceMigrate forces a migration that does not converge to complete.
func (d *Driver) ForceMigrate(ctx context.Context, id cluster.InstanceID) error {
	if p, ok := d.forceRequests.Load(id); ok {
		request := p.(*forceRequest)
		if request.forced.Store(true); request.postCopy.Load() {
			request.asked.Store(true)
			return nil
		}
	}
	dom, err := d.find(ctx, id)
	if err == nil {
		err = d.onMigration(ctx, dom, func(l *rpc.Libvirt) error { return halt(l, dom) })
	}
	if err != nil {
		return fmt.Errorf("force migration of %s: %w", id, err)
	}
	return nil
}

// halt lets the guest stand still until it has arrived, or here has to go on.
func halt(l *rpc.Libvirt, dom rpc.Domain) error {
	if err := l.DomainSuspend(dom); err != nil {
		return err
	}
	return l.DomainMigrateSetMaxSpeed(dom, unboundedMiBPerSecond, 0) // it stands still: nothing else is as urgent
}
