package volumes

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
)

// slowNode has the files of volumes, and sends nothing of them.
type slowNode struct {
	mu    sync.Mutex
	asked map[cluster.VolumePlace]bool // a volume's name in place of the node's
}

// Disks implements operate.DiskSources.
func (s *slowNode) Disks(_ context.Context, _ cluster.NodeID, m peer.Move) ([]peer.Disk, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked[cluster.VolumePlace{Node: cluster.NodeID(m.Volume), Place: m.Place}] = true
	return []peer.Disk{{ID: string(m.Volume), Format: "raw", Bytes: bytesPerGiB, Extents: []peer.Extent{{Length: 4096}}}}, nil
}

// Block implements operate.DiskSources.
func (s *slowNode) Block(ctx context.Context, _ cluster.NodeID, _ peer.Move, _ string, _ []peer.Extent, _ []byte) error {
	<-ctx.Done()
	return ctx.Err()
}

func (s *slowNode) wasAsked(v cluster.VolumeID, place uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked[cluster.VolumePlace{Node: cluster.NodeID(v), Place: place}]
}

// Many volumes get their second copies here, from a node that is slow. A user's volume is made meanwhile; and volumes that a server here is to have come at once, whether their copy was being made or waited for
// its turn.
func TestVolumes_SecondCopiesHoldUpNobody(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	source := &slowNode{asked: map[cluster.VolumePlace]bool{}}
	h.sources = source
	home := h.enrol("home", "127.0.0.2")
	writer, reader := h.asked(home), h.asked(h.Node.ID)
	var all []cluster.VolumeID
	for range maxTasks + 1 {
		v := h.alone(home, writer)
		h.Must(&cluster.CopyVolume{ID: v, Node: h.Node.ID})
		all = append(all, v)
	}
	h.run()
	begun := func() (n int) {
		for _, v := range all {
			if source.wasAsked(v, 1) {
				n++
			}
		}
		return n
	}
	h.until("a copy is being made", func(*cluster.View) bool { return begun() > 0 })
	mine := h.volume(nil)
	h.give(mine, reader)
	h.until("a new volume is there", func(*cluster.View) bool { return h.place(mine).SizeGiB > 0 })
	if n := begun(); n != maxReplicaTasks {
		t.Errorf("%d copies are made at the same time", n)
	}
	slices.SortFunc(all, func(a, b cluster.VolumeID) int { // the one that is being made comes first
		if source.wasAsked(a, 1) {
			return -1
		}
		return 1
	})
	for _, v := range all[:2] {
		h.give(v, reader)
		h.until("a volume comes to its server", func(*cluster.View) bool { return source.wasAsked(v, h.place(v).Next.Place) })
	}
}

// deadNode answers nothing.
type deadNode struct{ slowNode }

// Disks implements operate.DiskSources.
func (*deadNode) Disks(context.Context, cluster.NodeID, peer.Move) ([]peer.Disk, error) {
	return nil, cluster.Errorf(cluster.Unavailable, "connection refused")
}

// A volume is attached to a server here, and the node that has its file dies. Once that is taken for dead the attachment has failed, and says why.
func TestVolumes_OfADeadNodeAreNotWaitedFor(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	h.sources = &deadNode{}
	home := h.enrol("home", "127.0.0.2")
	v, server := h.alone(home, h.asked(home)), h.asked(h.Node.ID)
	h.run()
	h.until("the server runs", func(view *cluster.View) bool { in, _ := view.Instance(server); return in.Status.VM == cluster.VMActive })
	h.give(v, server)
	h.Must(&cluster.LoseNode{Node: home, By: cluster.By{User: "u"}})
	h.until("the volume is free again", func(view *cluster.View) bool {
		vol, _ := view.Volume(v)
		return vol.Status == cluster.VolumeAvailable && vol.File.Next.Node == "" && strings.Contains(vol.Fault, "is not responding")
	})
}

// The same while the server is being built, which cannot do without the volume. It waits, and nothing is said again and again.
func TestVolumes_ThatAreNeededAreWaitedForQuietly(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	h.sources = &deadNode{}
	home := h.enrol("home", "127.0.0.2")
	v := h.alone(home, h.asked(home))
	h.give(v, h.asked(h.Node.ID))
	h.Must(&cluster.LoseNode{Node: home, By: cluster.By{User: "u"}})
	before := h.Local().Index()
	h.run()
	time.Sleep(time.Second)
	if entries := h.Local().Index() - before; entries > 5 || h.place(v).Next.Node == "" {
		t.Errorf("%d entries in a second, and the file is %+v", entries, h.place(v))
	}
}

// The copy of a volume came, and its node died before it said so. The volume is larger by now. The copy is made as large before it is called whole.
func TestVolumes_ACopyIsAsLargeAsItIsSaidToBe(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	home := h.enrol("home", "127.0.0.2")
	v := h.alone(home, h.asked(home))
	h.Must(&cluster.CopyVolume{ID: v, Node: h.Node.ID})
	vol, _ := h.Local().Volume(v)
	file := filepath.Join(h.dir, "volumes", vol.FolderAt(vol.File.Copy.Next.Place), "disk")
	h.lays(file)
	h.Must(&cluster.ExtendVolume{ID: v, SizeGiB: 2})
	h.Must(&cluster.ReportVolumes{Node: home, Volumes: []cluster.VolumeReport{{ID: v, SizeGiB: 2}}})
	h.run()
	h.until("the copy is whole", func(*cluster.View) bool { return h.place(v).Copy.SizeGiB == 2 })
	if info, err := os.Stat(file); err != nil || info.Size() != 2*bytesPerGiB {
		t.Errorf("it is %+v, %v", info, err)
	}
}

// A node could not make the copy of a volume larger. It leaves that alone for a while.
func TestErrands_ACopyThatFailedRests(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	home := h.enrol("home", "127.0.0.2")
	v, _ := h.vault(home, h.Node.ID)
	h.Must(&cluster.ExtendVolume{ID: v, SizeGiB: 2})
	h.Must(&cluster.ReportVolumes{Node: home, Volumes: []cluster.VolumeReport{{ID: v, SizeGiB: 2}}})
	due := func(after time.Duration) bool {
		for _, e := range dueTasks(h.Local(), h.Node.ID, cluster.At(time.Now().Add(after))) {
			if e.kind == replicateVolume {
				return true
			}
		}
		return false
	}
	if !due(0) {
		t.Fatal("the copy is not to grow")
	}
	vol, _ := h.Local().Volume(v)
	h.Must(&cluster.ReportVolumes{Node: h.Node.ID, Volumes: []cluster.VolumeReport{{ID: v, Generation: vol.Generation, Error: "the disk is broken"}}})
	if due(time.Second) || !due(time.Hour) {
		t.Errorf("it is tried again at once: %t, and later: %t", due(time.Second), due(time.Hour))
	}
}

// lays puts an empty file of 1 GiB where a volume's is.
func (h *volumeHost) lays(path string) {
	h.t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600), os.Truncate(path, bytesPerGiB)); err != nil {
		h.t.Fatal(err)
	}
}

// A snapshot and a copy of a volume are being made here when this node is taken for dead. The volume is on another node when it comes back, and what it has is the volume's copy: both are made of that.
func TestVolumes_GoOnFromTheCopyWhenTheirNodeIsBack(t *testing.T) {
	h := newVolumeHost(t)
	h.stop()
	second := h.enrol("second", "127.0.0.3")
	v, _ := h.vault(h.Node.ID, second)
	h.lays(filepath.Join(h.dir, "volumes", string(v), "disk"))
	snapshot, clone := h.snapshot(v), h.volume(&cluster.VolumeSource{Volume: v})
	h.Must(&cluster.LoseNode{Node: h.Node.ID, By: cluster.By{User: "u"}})
	if f := h.place(v); f.Node != second {
		t.Fatalf("its file is %+v", f)
	}
	n, _ := h.Local().Node(h.Node.ID)
	h.Must(&cluster.ReturnNode{Node: n.ID, Lost: n.Lost.At})
	h.run()
	h.until("both are made", func(view *cluster.View) bool {
		n, _ := view.Snapshot(snapshot)
		return n.Status == cluster.SnapshotAvailable && h.place(clone).SizeGiB > 0
	})
}
