package libvirt

import (
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt/changes"
)

// A stopped guest's disks are copied. Only the records of files that nothing has touched since the
// guest stopped arrive, and each is sealed with the file that the destination uses.
func TestImportChanges_SealsOnlyCopiesOfUntouchedDisks(t *testing.T) {
	ctx, id, dir := t.Context(), cluster.InstanceID(uuid.NewString()), t.TempDir()
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	host := func() (*Driver, place) {
		d := &Driver{store: store{t.TempDir()}, log: slog.New(slog.DiscardHandler)}
		at, err := d.store.at(id)
		must(err, at.make(7))
		return d, at
	}
	source, _ := host()
	set, complete := changes.Set{}, map[virt.DiskID]changes.Seal{}
	for _, disk := range []virt.DiskID{virt.DiskRoot, virt.DiskSwap, "local", "shared", "written early", "written late"} {
		path := filepath.Join(dir, string(disk))
		must(os.WriteFile(path, nil, 0o600))
		mark, err := syncedMark(ctx, path)
		must(err)
		set[disk], complete[disk] = changes.Record{Backups: []changes.Backup{{Name: "b"}}}, changes.Seal{Path: path, Mark: mark}
	}
	must(os.WriteFile(complete["written early"].Path, []byte("x"), 0o600), source.sealChanges(ctx, id, set, complete))
	must(os.WriteFile(complete["written late"].Path, []byte("x"), 0o600))
	data, err := source.ExportChanges(ctx, id)
	must(err)

	destination, at := host()
	want := map[virt.DiskID]string{virt.DiskRoot: at.disk(7, virt.DiskRoot), "local": filepath.Join(dir, "copy"), "shared": complete["shared"].Path}
	must(os.WriteFile(want[virt.DiskRoot], nil, 0o600), os.WriteFile(want["local"], nil, 0o600))
	replica := filepath.Join(dir, "replica")
	must(os.Link(want["local"], replica), destination.ImportChanges(ctx, id, 7, map[virt.DiskID]string{"local": want["local"]}, data))
	time.Sleep(timestampTick)
	must(os.Remove(replica))
	got := destination.sealedChanges(ctx, id)
	if !maps.EqualFunc(got, want, func(r changes.Record, path string) bool { return r.Seal.Path == path && len(r.Backups) == 1 }) {
		t.Errorf("the destination has records of %v, or with other files than %v", slices.Collect(maps.Keys(got)), want)
	}
}
