package libvirt

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/abandon"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/changes"
)

// loadChanges returns an instance's records of changed blocks. The caller checks each before it
// trusts it. A file that cannot be read has none.
func (d *Driver) loadChanges(id cluster.InstanceID) changes.Set {
	set := changes.Set{}
	at, err := d.store.at(id)
	if err != nil {
		return set
	}
	data, err := os.ReadFile(at.changes())
	if err == nil {
		var stored changes.Set
		stored, err = changes.Decode(data)
		maps.Copy(set, stored)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		d.warnOfLostChanges(id, err)
	}
	return set
}

// storeChanges replaces an instance's records. A sealed one and a removal are durable. Any other
// record is void once its QEMU has ended, so it need not outlive the host.
func (d *Driver) storeChanges(id cluster.InstanceID, set changes.Set) error {
	at, err := d.store.at(id)
	if err != nil {
		return err
	}
	if len(set) == 0 {
		if there, err := exists(at.changes()); err != nil || !there {
			return err
		}
		return errors.Join(removeFile(at.changes()), durable.SyncDir(at.dir))
	}
	for _, r := range set {
		if r.Seal != nil {
			return durable.Replace(at.changes(), set.Encode())
		}
	}
	return os.WriteFile(at.changes(), set.Encode(), 0o600)
}

func (d *Driver) warnOfLostChanges(id cluster.InstanceID, err error) {
	if err != nil {
		d.log.Warn("failed to keep track of changed blocks, the next backup may read whole disks", "instance", id, "err", err)
	}
}

// syncedMark returns the mark of a file once it is durable. The open also makes an NFS client ask
// its server for the timestamps.
func syncedMark(ctx context.Context, path string) (virt.DiskMark, error) {
	var mark virt.DiskMark
	err := abandon.On(ctx, func() (err error) {
		if err = syncMarked(path); err == nil {
			mark, err = markOf(path)
		}
		return err
	})
	if err != nil {
		return virt.DiskMark{}, err
	}
	return mark, nil
}

// sealedChanges returns the sealed records whose files have not changed.
func (d *Driver) sealedChanges(ctx context.Context, id cluster.InstanceID) changes.Set {
	set := d.loadChanges(id)
	maps.DeleteFunc(set, func(_ virt.DiskID, r changes.Record) bool {
		if r.Seal == nil {
			return true
		}
		mark, err := syncedMark(ctx, r.Seal.Path)
		return err != nil || !r.Seal.Holds(mark)
	})
	return set
}

// trackIdleChanges sets the changed ranges of the disks of a domain that is off, and records this
// backup. It is called before anything is read, so that a later write breaks the seal.
func (s *backupSession) trackIdleChanges(ctx context.Context) {
	request := s.request
	if request.Name == "" || s.domain.on {
		return
	}
	set, name := s.driver.loadChanges(s.id), bitmapName(request.Series, request.Name)
	for i, want := range request.Disks {
		view, _ := s.domain.live.disk(want.ID)
		out, r := &s.result.Disks[i], set[want.ID]
		delete(set, want.ID)
		mark, err := syncedMark(ctx, view.Source.File)
		if err != nil || view.Shareable != nil {
			continue
		}
		if !r.Seal.Holds(mark) || r.Size != out.Size {
			r = changes.Record{Size: out.Size, Seal: &changes.Seal{Path: view.Source.File, Mark: mark}}
		}
		if written, known := r.Since(bitmapName(request.Series, want.Since)); known && want.Since != "" {
			out.Changed, out.ChangesKnown = written.Extents(out.Size), true
		}
		if _, known := r.Since(name); !known {
			r.Backups = slices.Insert(r.Backups, 0, changes.Backup{Name: name})
		}
		set[want.ID] = withoutStale(r, request, want.Since)
	}
	s.driver.warnOfLostChanges(s.id, s.driver.storeChanges(s.id, set))
}

// withoutStale returns a record without the backups that a request makes obsolete.
func withoutStale(r changes.Record, request virt.BackupRequest, since string) changes.Record {
	var all []dirtyBitmap
	for _, b := range r.Backups {
		all = append(all, dirtyBitmap{Name: b.Name})
	}
	stale := staleBitmaps(all, request.Series, request.Name, since)
	r.Backups = slices.DeleteFunc(slices.Clone(r.Backups), func(b changes.Backup) bool { return slices.Contains(stale, b.Name) })
	return r
}
