package sim

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// toMirror is what there is to send of a disk now: all that is on it.
func (d *Driver) toMirror(m *mirror) (diskWrite, error) { return d.content(m, false) }

// content is all that is on the disk of a mirror, also when that is over, if so wanted.
func (d *Driver) content(m *mirror, over bool) (diskWrite, error) {
	return locked(d, OpMirror, func() (diskWrite, error) {
		r := d.records[m.guest]
		if !over && d.mirrors[m.guest][m.disk] != m {
			return diskWrite{}, errors.New("the mirror has stopped")
		}
		if i := r.Storage.volume(m.disk); i >= 0 {
			pieces, err := d.packVolume(m.guest, r.Storage.Volumes[i])
			return diskWrite{ID: m.disk, Pieces: pieces, writes: m.writes}, err
		}
		f := r.Storage.own(m.disk)
		if f == nil {
			return diskWrite{}, errors.New("the disk is gone")
		}
		return diskWrite{ID: f.ID, Bytes: f.Bytes, Notes: f.Notes}, nil
	})
}

// same tells whether two writes leave the same on a disk.
func (w *diskWrite) same(other *diskWrite) bool {
	return w.writes == other.writes && w.Notes == other.Notes && slices.EqualFunc(w.Pieces, other.Pieces, func(a, b piece) bool { return a.Offset == b.Offset && bytes.Equal(a.Data, b.Data) })
}

// wakeMirrors has the mirrors of a guest look at its disks: one has changed of which its record says nothing.
func (d *Driver) wakeMirrors(id cluster.InstanceID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.records[id]
	d.followMirrors(id, &r)
}

// EndDiskMirror implements virt.MirrorEnder.
func (d *Driver) EndDiskMirror(ctx context.Context, id cluster.InstanceID, disk virt.DiskID) error {
	return d.do(ctx, OpEndMirror, func() error {
		r, ok := d.records[id]
		if !ok {
			return nil
		}
		r.unmirror(disk)
		return d.put(id, r)
	})
}

// unmirror ends the mirror of one disk.
func (r *record) unmirror(disk virt.DiskID) {
	r.Mirrors = slices.DeleteFunc(slices.Clone(r.Mirrors), func(m mirroring) bool { return m.Disk == disk })
}

// volumeThere is replicaThere for the copy of a volume.
func volumeThere(r *record, one virt.ReplicaDisk) error {
	if r.Defined && slices.ContainsFunc(r.Storage.Volumes, func(v volume) bool { return v.Path == one.Path }) {
		return fmt.Errorf("its domain uses %s", one.Path)
	}
	if _, err := os.Stat(one.Path); err != nil {
		return fmt.Errorf("%w: %w", virt.ErrNotFound, err)
	}
	return nil
}
