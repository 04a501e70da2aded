package libvirt

import (
	"context"
	"crypto/rand"
	"errors"
	"slices"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/nbd"
	"github.com/kilonova/kilonova/virt/writerecord"
)

// A mirror's filter drops discards, and no node can turn them into writes or show them to this daemon. But a dirty
// bitmap on the record's head marks both writes and discards, and the record's filter below it announces only writes.
// The difference is what the guest has discarded. Each checkpoint replaces that bitmap. See ReclaimSpace for the rest.
const (
	watchPrefix = "kn-discards-"

	// watchBytes is the granularity. With a larger one, the bitmap would also mark data beside a discard.
	watchBytes = 512

	// maxWatchedBytes is the size of the largest disk that is watched. Its bitmap takes up to 256 MiB.
	maxWatchedBytes = 1 << 40

	// leastDiscarded is how many discarded bytes are worth reading the bitmap, and a checkpoint.
	leastDiscarded = 4 << 20
)

// watch returns the bitmap that a record knows of, if the head has it, and whether that shows enough discards.
func (g *recordGraph) watch(r *writerecord.Record) (name string, discards bool) {
	name, written := r.Watched()
	for _, b := range g.headBitmaps() {
		if b.Name == name && b.Recording {
			return name, b.Count-written >= leastDiscarded
		}
	}
	return "", false
}

func (g *recordGraph) headBitmaps() []dirtyBitmap {
	if i := slices.IndexFunc(g.nodes, func(n blockNode) bool { return n.Name == g.node(recordHead) }); i >= 0 {
		return g.nodes[i].Bitmaps
	}
	return nil
}

// renewWatch replaces the head's bitmap right after renew, and gives the record its discards. While a backup has
// QEMU's only NBD server, the bitmap stays.
func (g *recordGraph) renewWatch(ctx context.Context, r *writerecord.Record) error {
	d, id := g.driver, instanceID(g.dom.UUID)
	if r.Size() > maxWatchedBytes {
		return nil
	}
	unlock, err := d.backups.cleanups.take(ctx, id)
	if err != nil {
		return err
	}
	defer unlock()
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if last, _ := g.watch(r); last != "" && (d.backups.mayServe(id) || at.hasBackupMarker()) {
		return nil
	}
	head, next := g.node(recordHead), watchPrefix+rand.Text()
	if err := d.qmp(ctx, g.dom, "block-dirty-bitmap-add", qmpObject{"node": head, "name": next, "granularity": watchBytes}, nil); err != nil {
		return err
	}
	var changes writerecord.Changes
	if g.nodes, err = d.namedNodes(ctx, g.dom); err == nil {
		if last, discards := g.watch(r); discards {
			changes, err = g.readWatch(ctx, at, last)
		}
	}
	r.Watch(next, changes)
	for _, b := range g.headBitmaps() {
		if b.Name != next && strings.HasPrefix(b.Name, watchPrefix) {
			err = errors.Join(err, d.qmp(ctx, g.dom, "block-dirty-bitmap-remove", qmpObject{"node": head, "name": b.Name}, nil))
		}
	}
	return err
}

// readWatch stops a bitmap and reads it. The caller holds the lock of backups' cleanups. After a crash, such a
// cleanup stops the server.
func (g *recordGraph) readWatch(ctx context.Context, at place, bitmap string) (changes writerecord.Changes, err error) {
	d, id, head := g.driver, instanceID(g.dom.UUID), g.node(recordHead)
	socket := backupSocket(id, exportSocket)
	send := func(command string, arguments qmpObject) { // See backupSession.change.
		if err = errors.Join(err, ctx.Err()); err == nil {
			err = d.qmp(context.WithoutCancel(ctx), g.dom, command, arguments, nil)
		}
	}
	err = d.markBackupNodes(id)
	send("block-dirty-bitmap-disable", qmpObject{"node": head, "name": bitmap})
	send("nbd-server-start", qmpObject{"addr": qmpObject{"type": "unix", "data": qmpObject{"path": socket}}})
	send("block-export-add", qmpObject{"type": "nbd", "id": head, "name": head, "node-name": head, "bitmaps": []string{bitmap}})
	if err == nil {
		err = d.withShortPath(socket, func(path string) error {
			client, err := nbd.Dial(ctx, path, head, bitmap)
			if err != nil {
				return err
			}
			defer client.Close()
			return client.EachChanged(ctx, bitmap, changes.Add)
		})
	}
	send("nbd-server-stop", nil)
	if err != nil {
		d.wg.Go(func() { d.retryBackupCleanup(id) })
		return writerecord.Changes{}, err
	}
	return changes, errors.Join(removeFile(d.seen(socket)), removeFile(at.backup()))
}

// withDiscards returns the disks that need a checkpoint because the guest has discarded much.
func (d *Driver) withDiscards(ctx context.Context, dom rpc.Domain, disks []virt.DiskID) (due []virt.DiskID, err error) {
	id := instanceID(dom.UUID)
	if d.backups.mayServe(id) {
		return nil, nil
	}
	nodes, err := d.namedNodes(ctx, dom)
	for _, disk := range disks {
		g := recordGraph{d, dom, disk, nodes}
		if r, err := d.records.Get(g.name()); err == nil {
			if _, discards := g.watch(r); discards {
				due = append(due, disk)
			}
		}
	}
	return due, err
}

// mayServe reports whether a backup, or an operation that has excluded backups, may use the instance's NBD server.
// One that begins later waits for the lock of the cleanups.
func (b *backupState) mayServe(id cluster.InstanceID) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.open[id] != nil || b.excluded[id] > 0
}
