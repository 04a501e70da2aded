// Package imports writes the disk data that clients send into volumes.
//
// Any node accepts the data, and forwards it to the node that has the volume. That node writes only
// while the state says that the volume is being imported, and syncs the data before it answers. Seal
// waits for the writes in progress and refuses later ones, so a delayed request cannot overwrite
// what a guest has written since. All methods may be called concurrently.
package imports

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/sparse"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/internal/loop"
	"github.com/kilonova/kilonova/virt/disk"
)

// The failpoints of this package. Their scope is the volume's ID.
const (
	pointWritten = "imports/written" // one frame of a request is in the file
	pointSynced  = "imports/synced"  // all of them are durable, and the client has no answer yet
	pointSealed  = "imports/sealed"  // the node refuses writes, and the state does not say so yet
)

// Points lists the failpoints of this package.
func Points() []string { return []string{pointWritten, pointSynced, pointSealed} }

// Writer writes to this node's volumes. It implements peer.Imports.
type Writer struct {
	Node    cluster.NodeID
	Cluster loop.Cluster
	Peers   *peer.Client
	Path    func(*cluster.Volume) (string, error) // of a volume's file on this node

	mu     sync.RWMutex // held for reading during each write to a file
	sealed map[cluster.VolumeID]bool
}

// WriteVolume stores a stream of package sparse in a volume on any node.
func (w *Writer) WriteVolume(ctx context.Context, v *cluster.Volume, stream io.Reader) error {
	if v.File.Node == w.Node {
		return w.Write(ctx, v.ID, stream)
	}
	return w.Peers.WriteImport(ctx, v.File.Node, v.ID, stream)
}

// SealVolume is Seal for a volume on any node.
func (w *Writer) SealVolume(ctx context.Context, v *cluster.Volume) error {
	if v.File.Node == w.Node {
		return w.Seal(ctx, v.ID)
	}
	return w.Peers.SealImport(ctx, v.File.Node, v.ID)
}

// Write implements peer.Imports.
func (w *Writer) Write(ctx context.Context, id cluster.VolumeID, stream io.Reader) error {
	view, err := w.Cluster.Read(ctx)
	if err != nil {
		return err
	}
	v, err := w.writable(view, id)
	if err != nil {
		return err
	}
	path, err := w.Path(v)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	ctx = failpoint.Within(ctx, string(id))
	err = sparse.Read(stream, v.SizeGiB<<30, func(data []byte, offset int64) error {
		if err := w.writeFrame(f, id, data, offset); err != nil {
			return err
		}
		return failpoint.Hit(ctx, pointWritten)
	})
	if err == nil {
		err = unix.Fdatasync(int(f.Fd()))
	}
	if err == nil {
		err = failpoint.Hit(ctx, pointSynced)
	}
	switch {
	case errors.Is(err, sparse.ErrInvalid):
		return cluster.Errorf(cluster.Invalid, "%v", err)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, disk.ErrFull):
		return cluster.Errorf(cluster.Conflict, "The host of volume %s does not have enough free space.", id)
	}
	return err
}

func (w *Writer) writeFrame(f *os.File, id cluster.VolumeID, data []byte, offset int64) error {
	w.mu.RLock()
	defer w.mu.RUnlock()
	view, _ := w.Cluster.Latest()
	if _, err := w.writable(view, id); err != nil {
		return err
	}
	if w.sealed[id] {
		return cluster.Errorf(cluster.Conflict, "The import into volume %s has ended.", id)
	}
	if err := disk.CheckFreeSpace(f.Name(), int64(len(data))); err != nil {
		return err
	}
	_, err := f.WriteAt(data, offset)
	_ = unix.SyncFileRange(int(f.Fd()), offset, int64(len(data)), unix.SYNC_FILE_RANGE_WRITE) // It only shortens the sync.
	return err
}

func (w *Writer) writable(view *cluster.View, id cluster.VolumeID) (*cluster.Volume, error) {
	v, ok := view.Volume(id)
	if !ok || v.Status != cluster.VolumeImporting || !v.Importing() || v.File.Node != w.Node {
		return nil, cluster.Errorf(cluster.Conflict, "Volume %s is not being imported.", id)
	}
	return v, nil
}

// Seal implements peer.Imports.
func (w *Writer) Seal(ctx context.Context, id cluster.VolumeID) error {
	w.seal(id)
	return failpoint.Hit(failpoint.Within(ctx, string(id)), pointSealed)
}

func (w *Writer) seal(id cluster.VolumeID) {
	w.mu.Lock()
	defer w.mu.Unlock()
	view, _ := w.Cluster.Latest()
	sealed := map[cluster.VolumeID]bool{id: true}
	for other := range w.sealed {
		if v, ok := view.Volume(other); !ok || !v.Importing() {
			continue // The state refuses its writes by now.
		}
		sealed[other] = true
	}
	w.sealed = sealed
}
