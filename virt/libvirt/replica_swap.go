package libvirt

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

var (
	_ virt.ReplicaLinker = (*Driver)(nil)
	_ virt.WriteTracker  = (*Driver)(nil)
)

// LinkReplica implements virt.ReplicaLinker.
func (d *Driver) LinkReplica(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk, epoch uint64, minBytes int64) error {
	if err := d.linkReplica(ctx, id, r, epoch, minBytes); err != nil {
		return fmt.Errorf("use the replica of disk %s of %s: %w", r.ID, id, err)
	}
	return nil
}

func (d *Driver) linkReplica(ctx context.Context, id cluster.InstanceID, r virt.ReplicaDisk, epoch uint64, minBytes int64) error {
	from, err := d.replicaPath(ctx, id, r)
	if err != nil {
		return err
	}
	to, err := d.replicaPath(ctx, id, virt.ReplicaDisk{ID: r.ID, Epoch: epoch})
	if err != nil {
		return err
	}
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if err := errors.Join(at.make(epoch), durable.SyncDir(at.dir)); err != nil {
		return err
	}
	if err := disk.Link(from, to); err != nil || minBytes == 0 {
		return err
	}
	format := disk.Format(formatOf(r.ID))
	info, err := disk.Stat(ctx, to, format)
	if err != nil || info.VirtualSize >= minBytes {
		return err
	}
	return disk.Resize(ctx, to, format, minBytes)
}

// Refusers implements virt.WriteTracker. A mirror starts only if its target has the size of its disk.
func (d *Driver) Refusers(ctx context.Context, id cluster.InstanceID, disks []virt.DiskID, headers virt.LUKSHeaders) (map[virt.DiskID]func(context.Context) (net.Conn, error), error) {
	f, err := d.fit(ctx, id)
	if err != nil {
		return nil, err
	}
	all := map[virt.DiskID]func(context.Context) (net.Conn, error){}
	for _, which := range disks {
		view, ok := f.live.disk(which)
		if !ok {
			return nil, fmt.Errorf("disk %s of %s: %w", which, id, virt.ErrNotFound)
		}
		if view.Source.Encryption.Secret.UUID != "" && headers[which] == nil {
			return nil, fmt.Errorf("disk %s of %s is encrypted: %w", which, id, virt.ErrUnsupported)
		}
		size, err := d.capacity(ctx, f.dom, view.Target.Dev)
		if err != nil {
			return nil, fmt.Errorf("measure disk %s of %s: %w", which, id, err)
		}
		all[which] = func(ctx context.Context) (net.Conn, error) { return d.refuseBehind(ctx, headers[which], int64(size)) }
	}
	return all, nil
}

// refuseBehind refuses the writes to a disk of a size, and lets a header before it be read.
func (d *Driver) refuseBehind(ctx context.Context, header []byte, size int64) (net.Conn, error) {
	if header == nil {
		return d.refuse(ctx, nothing(size))
	}
	j, err := d.jail(ctx)
	if err != nil {
		return nil, err
	}
	file, err := os.CreateTemp("", "kilonova-header-")
	if err != nil {
		return nil, err
	}
	defer os.Remove(file.Name()) // qemu-nbd has opened it by then.
	_, err = file.Write(header)
	if err := errors.Join(err, file.Truncate(int64(len(header))+size), file.Close(), j.give(file.Name())); err != nil {
		return nil, err
	}
	return d.refuse(ctx, "driver=file,filename="+file.Name())
}

// TrackWrites implements virt.WriteTracker.
func (d *Driver) TrackWrites(ctx context.Context, id cluster.InstanceID, sockets map[virt.DiskID]string) error {
	dom, err := d.needRunning(ctx, id)
	if err == nil {
		err = d.needPaused(ctx, dom)
	}
	if err == nil {
		err = d.beginMirrors(ctx, dom, sockets, syncNothing)
	}
	if err != nil {
		return fmt.Errorf("track the writes of %s: %w", id, err)
	}
	return nil
}

// mirrorsForMigration ends a guest's mirrors before a migration. With MigrateOptions.Mirrored it
// checks that those disks are in sync instead, and keeps any mirror from ending until done is called.
func (d *Driver) mirrorsForMigration(ctx context.Context, dom rpc.Domain, o virt.MigrateOptions) (done func(), err error) {
	if len(o.Mirrored) == 0 {
		return func() {}, d.endMirror(ctx, dom, everyDisk)
	}
	if done, err = d.mirrorEnds.take(ctx, instanceID(dom.UUID)); err != nil {
		return nil, err
	}
	states, err := d.mirrorStates(ctx, dom)
	for _, which := range o.Mirrored {
		if err == nil && states[which] != virt.MirrorReady {
			err = fmt.Errorf("the replica of disk %s is not in sync", which)
		}
	}
	if err == nil {
		err = d.removeFilters(ctx, dom, everyDisk)
	}
	if err != nil {
		done()
		return nil, err
	}
	return done, nil
}

// outdateFirmware is for disks that have become a replica. The UEFI variables and TPM state that the
// guest left with them no longer follow it, so a failover has to start from the committed ones.
func (d *Driver) outdateFirmware(id cluster.InstanceID, epoch uint64) error {
	files, err := d.firmwarePaths(id)
	if err != nil {
		return err
	}
	text, err := os.ReadFile(files.label)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	var label firmwareLabel
	if err != nil || json.Unmarshal(text, &label) == nil && label.Epoch != epoch {
		return err
	}
	label.Epoch = 0
	if text, err = json.Marshal(label); err != nil {
		return err
	}
	return durable.Replace(files.label, text)
}
