package sanpools_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
	"github.com/kilonova/kilonova/node/loop"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/disk"
)

// A daemon has died with a map. The next one removes it, and nothing that writes to a volume makes a file
// in its place.
func TestSweep_RemovesAStaleMap(t *testing.T) {
	s := newArray(t)
	p, stop := s.startWith(s.Node.ID, s.Backend)
	s.must(s.produce(p, "v", nil, mib))
	layers, _, err := p.Open(t.Context(), "v", virt.BlockUse{Write: true})
	s.must(err)
	stop()
	s.start(s.Node.ID)
	s.eventually("the map and the hold are gone", func() error {
		_, held := s.Local().SANHold("array", "v", s.Node.ID)
		if _, err := os.Lstat(layers[0]); held || err == nil {
			return errors.New("one of them is left")
		}
		return nil
	})
	_, writeErr := disk.OpenWriter(t.Context(), layers[0], nil)
	formatErr := disk.FormatLayer(layers[0], layers, mib)
	if _, err := os.Lstat(layers[0]); writeErr == nil || formatErr == nil || !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("writing to a volume without a map: %v, %v; its path: %v", writeErr, formatErr, err)
	}
}

// The LUN is larger than the storage behind it. The refusal says so, and other volumes keep their data.
func TestProduce_NamesAFullArray(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedRoot(t)
	thin, err := os.MkdirTemp("", "thin-")
	if err = errors.Join(err, unix.Mount("tmpfs", thin, "tmpfs", 0, "size=16m")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = errors.Join(unix.Unmount(thin, unix.MNT_DETACH), os.Remove(thin)) })
	t.Setenv("TMPDIR", thin)
	t.Run("thin", func(t *testing.T) {
		s := newArray(t)
		p := s.start(s.Node.ID)
		s.must(s.produce(p, "kept", []byte("data"), mib))
		err := p.Produce(t.Context(), "large", allowed, func(path string, create func(int64) error) error {
			return disk.Copy(t.Context(), disk.Source{Reader: virt.ExportedDisk{
				File: strings.NewReader(strings.Repeat("x", 32*mib)), Bytes: 32 * mib, Extents: []virt.Extent{{Length: 32 * mib}},
			}}, disk.Target{Location: path, Create: create})
		})
		if !strings.Contains(fmt.Sprint(err), "array is full") { // A loop device reports only an I/O error, as some arrays do.
			t.Errorf("a volume that the array has no space for: %v", err)
		}
		err = p.Produce(t.Context(), "large", allowed, func(string, func(int64) error) error { return unix.ENOSPC })
		if cluster.CodeOf(err) != cluster.NoRoom {
			t.Errorf("a volume that the array says it has no space for: %v", err)
		}
		s.must(unix.Mount("tmpfs", thin, "tmpfs", unix.MS_REMOUNT, "size=64m"))
		if got := s.read(p, "kept"); string(got[:4]) != "data" {
			t.Errorf("the other volume begins with %q", got[:4])
		}
	})
}

func TestBlockFailed_BecomesAnAlertUntilGuestsRunAgain(t *testing.T) {
	s := newArray(t)
	pools, _ := s.Start(s.Node.ID, s.Backend)
	p, _ := pools.Pool("array")
	pools.BlockFailed(p.Path("volume"))
	for _, want := range []bool{true, false} {
		for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
			_, raised := s.Local().StorageAlert(s.Node.ID, cluster.AlertUnavailable, "array")
			if _, troubles := pools.Facts(s.Local(), &s.Node); raised == want && strings.Contains(fmt.Sprint(troubles), "paused") == want {
				break
			} else if time.Now().After(deadline) {
				t.Fatalf("the alert is raised: %t, want %t; troubles: %q", raised, want, troubles)
			}
		}
	}
}

// briefOutage fails the first reads of the cluster's state.
type briefOutage struct {
	loop.Cluster
	reads atomic.Int32
}

func (c *briefOutage) Read(ctx context.Context) (*cluster.View, error) {
	if c.reads.Add(1) <= 2 {
		return nil, errors.New("no quorum is reachable")
	}
	return c.Cluster.Read(ctx)
}

func TestList_OutlastsAFailedRegistration(t *testing.T) {
	s := newArray(t)
	outage := &briefOutage{Cluster: s.Backend}
	pools, _ := s.Start(s.Node.ID, outage)
	p, _ := pools.Pool("array")
	if _, err := p.List(t.Context()); err != nil || outage.reads.Load() <= 2 {
		t.Errorf("after %d reads: %v", outage.reads.Load(), err)
	}
}
