package volumes

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// member is a volume and the snapshot that is to be taken of it.
type member struct {
	b Backend
	v Ref
	n SnapshotRef
}

// hypervisor has one guest, whose disks all begin with text. around, if set, wraps the moment.
type hypervisor struct {
	text   string
	around func(take func() error) error
}

func (h hypervisor) OpenBackup(ctx context.Context, _ cluster.InstanceID, r virt.BackupRequest) (*virt.Backup, error) {
	content := virt.DiskReader{ReaderAt: bytes.NewReader(append([]byte(h.text), make([]byte, mib)...)), Size: mib, Data: []virt.Extent{{Length: mib}}}
	b := &virt.Backup{Disks: slices.Repeat([]virt.DiskReader{content}, len(r.Disks)), Close: func() error { return nil }}
	switch {
	case r.AtMoment == nil:
		return b, nil
	case h.around == nil:
		return b, r.AtMoment(ctx)
	}
	return b, h.around(func() error { return r.AtMoment(ctx) })
}

// momentOf takes a moment of volumes, which are idle if guest is nil.
func momentOf(ctx context.Context, guest virt.Backups, all ...member) (*Moment, error) {
	m := &Moment{Driver: guest}
	if guest != nil {
		m.Server = "server"
	}
	for _, one := range all {
		c, err := one.b.InstantCopy(ctx, one.v, guest != nil, false)
		if err != nil {
			return nil, err
		}
		m.Add(virt.BackupDisk{}, c)
	}
	return m, m.Take(ctx)
}

// snapshotAll returns the format of the first snapshot.
func snapshotAll(ctx context.Context, guest virt.Backups, all ...member) (string, error) {
	var group []newSnapshot
	for _, one := range all {
		group = append(group, newSnapshot{one.n, one.b, one.v.Secret})
	}
	err := keepTogether(ctx, group, func() (*Moment, error) { return momentOf(ctx, guest, all...) })
	return group[0].Format, err
}

func snapshotIdle(ctx context.Context, b Backend, v Ref, n SnapshotRef) (string, error) {
	return snapshotAll(ctx, nil, member{b, v, n})
}

// Idle volumes are copied one after the other. QEMU can open none of them until all are copied.
func TestMoment_LocksIdleFiles(t *testing.T) {
	s := subject{t, directories(t, "").builtIn[cluster.BackendLocal]}
	m, err := momentOf(t.Context(), nil, member{b: s.b, v: s.create("a", "a")}, member{b: s.b, v: s.create("b", "b")})
	s.must(err)
	last, err := m.Source(1)
	s.must(err)
	write := func() ([]byte, error) {
		return exec.Command("qemu-io", "-f", "raw", "-c", "write 0 512", last.Location).CombinedOutput()
	}
	if out, err := write(); err == nil || !strings.Contains(string(out), "lock") {
		t.Errorf("a write during the moment: %v: %s", err, out)
	}
	m.Close()
	_, err = write()
	s.must(err)
}

// Release 0.3.0 took a snapshot in qcow2, and was upgraded before it reported that. The snapshot is
// kept, and a volume can be created from it.
func TestSnapshot_OfAnOlderReleaseIsKept(t *testing.T) {
	s := subject{t, directories(t, "").builtIn[cluster.BackendLocal]}
	old, err := s.b.ReadSnapshot(SnapshotRef{Name: "n", Format: "qcow2"})
	s.must(err)
	s.must(os.Mkdir(filepath.Dir(old.Location), 0o700))
	s.must(disk.Convert(t.Context(), s.image("then").Location, disk.Raw, old.Location, disk.QCOW2))
	format, err := snapshotIdle(t.Context(), s.b, s.create("v", "now"), SnapshotRef{Name: "n"})
	s.must(err)
	s.wantSnapshot("n", format, "then")
	s.must(Copy(t.Context(), s.b, Ref{Name: "new"}, old, mib))
	s.want(Ref{Name: "new"}, "then", mib)
}
