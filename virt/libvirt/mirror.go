package libvirt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/resync"
)

// The names of a mirror's parts within QEMU, for the root disk; those for another disk go on with a dash and its ID (partOf). libvirt leaves
// alone what it has not made.
const (
	mirrorJob    = "kilonova-mirror"
	mirrorTarget = "kilonova-mirror-target"
	mirrorCipher = "kilonova-mirror-cipher" // above the target of an encrypted disk
	mirrorFilter = "kilonova-mirror-filter"
	mirrorExport = resync.Export
)

// forEver is how long QEMU lets requests wait for a mirror that it has lost, in seconds. With any less the guest would be told in the end that
// something is written which the mirror does not have, and if this node's daemon is dead nobody would have said so before. (libvirt
// 9.0 drops the option from the definition of a block copy, so QEMU is told by its monitor.)
const forEver = math.MaxUint32

var _ virt.Mirrors = (*Driver)(nil)

// jobOfDisk names the job that mirrors a disk.
func jobOfDisk(disk virt.DiskID) string {
	if disk == virt.DiskRoot {
		return mirrorJob
	}
	return mirrorJob + "-" + string(disk)
}

// diskOfJob tells which disk a job mirrors, if it is one of ours.
func diskOfJob(job string) (disk virt.DiskID, ours bool) {
	if job == mirrorJob {
		return virt.DiskRoot, true
	}
	name, ours := strings.CutPrefix(job, mirrorJob+"-")
	return virt.DiskID(name), ours
}

// maxNode is how long the name of a block node may be (QEMU, block/block_int-common.h: node_name has 32 bytes).
const maxNode = 31

// nodeOf names a block node of a disk's mirror. What is too long for a name is cut where volumes' IDs still differ.
func nodeOf(part string, disk virt.DiskID) string {
	if disk == virt.DiskRoot {
		return part
	}
	short := map[string]string{mirrorTarget: "kn-target-", mirrorCipher: "kn-cipher-", mirrorFilter: "kn-filter-"}[part] + strings.ReplaceAll(string(disk), "-", "")
	return short[:min(len(short), maxNode)]
}

// Mirror begins to copy disks of a running domain.
func (d *Driver) Mirror(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string) error {
	dom, err := d.needRunning(ctx, id)
	if err == nil {
		err = d.beginMirrors(ctx, dom, sockets, syncAll)
	}
	if err != nil {
		return fmt.Errorf("mirror the disks of %s: %w", id, err)
	}
	return nil
}

// What a mirror copies at first. The copy of the root disk lies on the same image there, so that only what differs from it is sent; the others lie on none.
const (
	syncAll     = "top"
	syncNothing = "none"
)

func (d *Driver) beginMirrors(ctx context.Context, dom rpc.Domain, sockets map[virt.DiskID]string, sync string) error {
	pause, err := d.mirrorNeedsPause(ctx, dom)
	if err != nil {
		return err
	}
	have, err := d.mirrorStates(ctx, dom)
	if err != nil {
		return err
	}
	missing := slices.DeleteFunc(slices.Sorted(maps.Keys(sockets)), func(disk virt.DiskID) bool {
		_, under := have[disk]
		return under
	})
	if len(missing) == 0 {
		return nil
	}
	// With a backup's filter in place, blockDevices would name the filter instead of the disk.
	if !d.resumesMirrors(dom, sync) { // A move keeps backups away by itself.
		allow, err := d.excludeBackups(ctx, instanceID(dom.UUID), "a new replica of the server's disks was started")
		if err != nil {
			return err
		}
		defer allow()
	}
	if err := errors.Join(d.activateDisks(ctx, dom), d.removeFilters(ctx, dom, func(one virt.DiskID) bool { return slices.Contains(missing, one) })); err != nil {
		return err
	}
	devices, err := d.blockDevices(ctx, dom)
	if err != nil {
		return err
	}
	for _, disk := range missing {
		if devices[disk].node == "" {
			return fmt.Errorf("%w: QEMU has no disk %s", virt.ErrUnsupported, disk)
		}
		if err := d.beginMirror(ctx, dom, mirroring{disk, devices[disk], sockets[disk], sync, pause}); err != nil {
			return fmt.Errorf("disk %s: %w", disk, err)
		}
	}
	return nil
}

// activateDisks prepares a guest's disks for mirrors. After a restore, or a migration onto the replica,
// they are inactive until the guest runs, and from 10.0 on QEMU refuses to mirror such disks. Active
// disks stay as they are.
func (d *Driver) activateDisks(ctx context.Context, dom rpc.Domain) error {
	v, err := d.versionOf(ctx, dom)
	if err != nil || v[0] < 10 {
		return err
	}
	return d.qmp(ctx, dom, "blockdev-set-active", map[string]any{"active": true}, nil)
}

// mirroring is how a disk is to be mirrored.
type mirroring struct {
	disk   virt.DiskID
	device blockDevice
	socket string
	sync   string // what is copied at first
	pause  bool   // see mirrorNeedsPause
}

func (d *Driver) beginMirror(ctx context.Context, dom rpc.Domain, m mirroring) error {
	if err := d.store.checkNotMoving(instanceID(dom.UUID), m.disk); err != nil && !d.resumesMirrors(dom, m.sync) {
		return err
	}
	d.profiles.Delete(mirroredDisk{instanceID(dom.UUID), m.disk})
	target := nodeOf(mirrorTarget, m.disk)
	if err := errors.Join(d.dropTarget(ctx, dom, m.disk), d.records.Restart(instanceID(dom.UUID), m.disk)); err != nil { // an earlier mirror may have left them
		return err
	}
	type object = map[string]any
	node := object{
		"driver": "nbd", "node-name": target, "export": mirrorExport, "discard": "unmap", "reconnect-delay": uint32(forEver),
		"server": object{"type": "unix", "path": m.socket},
	}
	// The replica of an encrypted disk is a LUKS container with the same passphrase. It is larger than
	// the disk by its header, so QEMU would refuse it as the target of plaintext.
	if m.device.keySecret != "" {
		target = nodeOf(mirrorCipher, m.disk)
		node = object{"driver": "luks", "node-name": target, "key-secret": m.device.keySecret, "file": node}
	}
	source, err := d.addSwitch(ctx, dom, m.disk, m.device)
	if err == nil {
		err = d.qmp(ctx, dom, "blockdev-add", node, nil)
	}
	if err != nil {
		return err
	}
	err = d.startMirrorJob(ctx, dom, m.pause, object{
		"job-id": jobOfDisk(m.disk), "device": source, "target": target, "filter-node-name": nodeOf(mirrorFilter, m.disk),
		"buf-size": mirrorBuffer,
		"sync":     m.sync, "copy-mode": "write-blocking", "on-source-error": "report", "on-target-error": "stop", // which is for Refuse
	})
	if err != nil {
		return errors.Join(err, d.dropTarget(ctx, dom, m.disk))
	}
	return nil
}

// blockNodes names the block nodes that the guest's disks have in QEMU now.
func (d *Driver) blockNodes(ctx context.Context, dom rpc.Domain) (map[virt.DiskID]string, error) {
	devices, err := d.blockDevices(ctx, dom)
	nodes := map[virt.DiskID]string{}
	for id, device := range devices {
		nodes[id] = device.node
	}
	return nodes, err
}

// Mirrored returns the state of each mirrored disk.
func (d *Driver) Mirrored(ctx context.Context, id cluster.InstanceID) (map[virt.DiskID]virt.MirrorState, error) {
	dom, err := d.needRunning(ctx, id)
	if errors.Is(err, virt.ErrNotFound) {
		err = virt.ErrNotRunning
	}
	var states map[virt.DiskID]virt.MirrorState
	if err == nil && d.touched(ctx, dom) {
		states, err = d.mirrorStates(ctx, dom)
	}
	if err != nil {
		return nil, fmt.Errorf("get mirror status of %s: %w", id, err)
	}
	return states, nil
}

// touched tells whether anything but libvirt may ever have talked to a guest's QEMU. libvirt keeps a note of that (it calls the domain tainted), so guests
// that never had a mirror are not asked for theirs, and stay without the note.
func (d *Driver) touched(ctx context.Context, dom rpc.Domain) bool {
	notes, err := ask(ctx, d.rpc, "get domain messages", func(l *rpc.Libvirt) ([]string, error) { return l.DomainGetMessages(dom, 0) })
	return err != nil || len(notes) > 0
}

func (d *Driver) mirrorStates(ctx context.Context, dom rpc.Domain) (map[virt.DiskID]virt.MirrorState, error) {
	jobs, err := d.mirrorJobs(ctx, dom)
	states := map[virt.DiskID]virt.MirrorState{}
	for disk, j := range jobs {
		states[disk] = virt.MirrorCopying
		if j.Status == jobReady {
			states[disk] = virt.MirrorReady
		}
	}
	return states, err
}

// blockJob is what QEMU says of one of its jobs.
type blockJob struct {
	ID     string `json:"id"`
	Status string `json:"status"`
	Done   int64  `json:"current-progress"` // in bytes
	Total  int64  `json:"total-progress"`   // of it the guest's writes that wait are not done yet
}

// The states of a job that are told apart. One whose writes are refused stands still until it is told to go on.
const (
	jobReady   = "ready"   // it has copied all
	jobStandby = "standby" // it had, and stands still
	jobPaused  = "paused"  // it stands still before
)

func (j blockJob) stands() bool { return j.Status == jobStandby || j.Status == jobPaused }

// mirrorJobs looks at the jobs that mirror disks.
func (d *Driver) mirrorJobs(ctx context.Context, dom rpc.Domain) (map[virt.DiskID]blockJob, error) {
	var all []blockJob
	if err := d.qmp(ctx, dom, "query-jobs", nil, &all); err != nil {
		return nil, err
	}
	mirrors := map[virt.DiskID]blockJob{}
	for _, j := range all {
		if disk, ours := diskOfJob(j.ID); ours {
			mirrors[disk] = j
		}
	}
	return mirrors, nil
}

// EndMirror stops mirroring. The guest keeps running on this host.
func (d *Driver) EndMirror(ctx context.Context, id cluster.InstanceID) error {
	dom, err := d.needRunning(ctx, id)
	if errors.Is(err, virt.ErrNotRunning) || errors.Is(err, virt.ErrNotFound) {
		return nil
	}
	if err == nil {
		err = d.endMirror(ctx, dom, everyDisk)
	}
	if err != nil {
		return fmt.Errorf("stop the mirror of %s: %w", id, err)
	}
	return nil
}

// EndDiskMirror implements virt.MirrorEnder.
func (d *Driver) EndDiskMirror(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	return d.unmirror(ctx, id, disk)
}

func everyDisk(virt.DiskID) bool { return true }

// unmirrorWithin is how long anybody waits for the end of one disk's mirror at a time. Who waits may hold up the start of other guests.
const unmirrorWithin = 3 * time.Second

// unmirror ends the mirror of one disk, before something is done to that which QEMU refuses as long as it is copied. See endMirror. One that is still being
// filled does not end yet: nobody has refused anything then, and it is to be tried again.
func (d *Driver) unmirror(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	dom, err := d.find(ctx, id)
	if err != nil || !d.touched(ctx, dom) {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, unmirrorWithin)
	defer cancel()
	may, err := d.active(ctx, dom)
	if err == nil && may && !d.cfg.mock() { // a mirror has its target for as long as it lasts, and most disks have neither
		may, err = d.hasNode(ctx, dom, nodeOf(mirrorTarget, disk), recordNode(recordPad, disk), aheadNode(aheadSwitch, disk))
	}
	if err == nil && may {
		err = d.endMirror(ctx, dom, func(one virt.DiskID) bool { return one == disk })
	}
	if err != nil && ctx.Err() != nil && !errors.Is(err, virt.ErrUnavailable) {
		err = fmt.Errorf("%w: its disk mirror has not stopped yet: %w", virt.ErrUnavailable, err)
	}
	return err
}

// endMirror is also what every other copy of a disk begins with: QEMU makes one at a time. Whoever asks for that has had the state say that the
// replica is stale, and somebody answers in its place.
//
// Under a running guest, a mirror is ended as one that is done; one that is far from that goes to abortMirrors. By force, or because of an error, QEMU 7.2 frees
// what the guest's writes under way still use, and its memory is damaged. Nor is it told to before its writes are answered again: it would hold up everything
// else until they are.
func (d *Driver) endMirror(ctx context.Context, dom rpc.Domain, which func(virt.DiskID) bool) error {
	if d.cfg.mock() {
		return nil
	}
	done, err := d.mirrorEnds.take(ctx, instanceID(dom.UUID))
	if err != nil {
		return err
	}
	defer done()
	for before := map[virt.DiskID]blockJob{}; ; {
		on, err := d.active(ctx, dom)
		if err != nil || !on {
			return err
		}
		jobs, err := d.mirrorJobs(ctx, dom)
		if err != nil {
			return err
		}
		maps.DeleteFunc(jobs, func(disk virt.DiskID, _ blockJob) bool { return !which(disk) })
		if len(jobs) == 0 {
			return errors.Join(d.dropTargets(ctx, dom, which), d.removeFilters(ctx, dom, which))
		}
		_, refusal := d.paceMirrors(ctx, dom, 0, which) // also of a job that ends just now
		for disk, j := range jobs {
			if j.stands() {
				refusal = errors.Join(refusal, d.qmp(ctx, dom, "block-job-resume", map[string]any{"device": j.ID}, nil))
			}
			if was, seen := before[disk]; j.Status == jobReady && (j.Done == j.Total || seen && j.Done != was.Done) {
				refusal = errors.Join(refusal, d.qmp(ctx, dom, "block-job-cancel", map[string]any{"device": j.ID}, nil))
			}
		}
		if isLongCopy(before, jobs) {
			refusal = errors.Join(refusal, d.abortMirrors(ctx, dom, which))
		}
		before = jobs
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), refusal)
		case <-time.After(jobPoll):
		}
	}
}

// dropTargets closes the connections to the other side that are left.
func (d *Driver) dropTargets(ctx context.Context, dom rpc.Domain, which func(virt.DiskID) bool) error {
	nodes, err := d.blockNodes(ctx, dom)
	if err != nil {
		return err
	}
	for disk := range nodes {
		if which(disk) {
			err = errors.Join(err, d.dropTarget(ctx, dom, disk))
		}
	}
	return err
}

// dropTarget closes the connection to the other side, if there is one.
func (d *Driver) dropTarget(ctx context.Context, dom rpc.Domain, disk virt.DiskID) error {
	name := nodeOf(mirrorTarget, disk)
	there, err := d.hasNode(ctx, dom, name)
	if err != nil || !there {
		return err
	}
	// Its connection may be lost without QEMU having seen that. To close it QEMU flushes it first, and would wait for an answer, with all that it does.
	err = d.qmp(ctx, dom, "yank", map[string]any{"instances": []any{map[string]any{"type": "block-node", "node-name": name}}}, nil)
	top, encrypted := name, false
	if err == nil {
		encrypted, err = d.hasNode(ctx, dom, nodeOf(mirrorCipher, disk))
	}
	if encrypted { // It takes its child with it.
		top = nodeOf(mirrorCipher, disk)
	}
	if err == nil {
		err = d.qmp(ctx, dom, "blockdev-del", map[string]any{"node-name": top}, nil)
	}
	if err != nil { // or somebody else did
		if there, lookErr := d.hasNode(ctx, dom, name); lookErr != nil || there {
			return err
		}
	}
	return nil
}

func (d *Driver) hasNode(ctx context.Context, dom rpc.Domain, anyOf ...string) (bool, error) {
	nodes, err := d.namedNodes(ctx, dom)
	return slices.ContainsFunc(nodes, func(n blockNode) bool { return slices.Contains(anyOf, n.Name) }), err
}
