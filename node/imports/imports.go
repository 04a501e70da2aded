// Package imports writes the disk data that clients send into volumes.
//
// Any node accepts the data, and forwards it to the node that has the volume. That node writes only
// while the state says that the volume is being imported, and syncs the data before it answers. Seal
// waits for the writes in progress and refuses later ones, so a delayed request cannot overwrite
// what a guest has written since. In the same way, a new pass over the disk ends the writes of
// earlier ones. All methods may be called concurrently.
package imports

import (
	"context"
	"errors"
	"io"
	"sync"
	"syscall"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/sparse"
	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/loop"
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
	Path    func(*cluster.Volume) (string, error) // of a volume's file, or the URI of its image

	targets sync.Map // from a volume's ID to its *target
}

// WriteVolume stores a stream of package sparse in a volume on any node.
func (w *Writer) WriteVolume(ctx context.Context, v *cluster.Volume, stream io.Reader) error {
	if v.File.Node == w.Node {
		return w.WritePass(ctx, v.ID, v.Import.Pass, stream)
	}
	return w.Peers.WriteImportPass(ctx, v.File.Node, v.ID, v.Import.Pass, stream)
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
	return w.WritePass(ctx, id, "", stream)
}

// WritePass implements peer.ImportPasses.
func (w *Writer) WritePass(ctx context.Context, id cluster.VolumeID, pass string, stream io.Reader) error {
	v, path, err := w.enter(ctx, id, pass)
	if err != nil {
		return err
	}
	to, ctx := w.target(id), failpoint.Within(ctx, string(id))
	err = to.fill(ctx, path, !v.Backend().Files(), frames{push: func(out io.WriterAt) error {
		return sparse.Read(stream, v.SizeGiB<<30, func(data []byte, offset int64) error {
			if err := w.writeFrame(id, pass, out, data, offset); err != nil {
				return err
			}
			return failpoint.Hit(ctx, pointWritten)
		})
	}})
	if err == nil {
		err = failpoint.Hit(ctx, pointSynced)
	}
	switch {
	case errors.Is(err, sparse.ErrInvalid):
		return cluster.Errorf(cluster.Invalid, "%v", err)
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, disk.ErrFull):
		return cluster.Errorf(cluster.Conflict, "The pool of volume %s does not have enough free space.", id)
	}
	return err
}

func (w *Writer) target(id cluster.VolumeID) *target {
	t, _ := w.targets.LoadOrStore(id, &target{})
	return t.(*target)
}

func (w *Writer) writeFrame(id cluster.VolumeID, pass string, out io.WriterAt, data []byte, offset int64) error {
	t := w.target(id)
	t.writing.RLock()
	defer t.writing.RUnlock()
	view, _ := w.Cluster.Latest()
	if _, err := w.writable(view, id, pass); err != nil {
		return err
	}
	if t.sealed {
		return cluster.Errorf(cluster.Conflict, "The import into volume %s has ended.", id)
	}
	_, err := out.WriteAt(data, offset)
	return err
}

func (w *Writer) writable(view *cluster.View, id cluster.VolumeID, pass string) (*cluster.Volume, error) {
	v, ok := view.Volume(id)
	if !ok || v.Status != cluster.VolumeImporting || !v.Importing() || v.File.Node != w.Node {
		return nil, cluster.Errorf(cluster.Conflict, "Volume %s is not being imported.", id)
	}
	if v.Import.Pass != pass {
		return nil, cluster.Errorf(cluster.Conflict, "Another run has taken over the import into volume %s.", id)
	}
	return v, nil
}

// Seal implements peer.Imports.
func (w *Writer) Seal(ctx context.Context, id cluster.VolumeID) error {
	for other := range w.targets.Range {
		view, _ := w.Cluster.Latest()
		if v, ok := view.Volume(other.(cluster.VolumeID)); !ok || !v.Importing() {
			w.targets.Delete(other) // The state refuses its writes by now.
		}
	}
	t := w.target(id)
	t.writing.Lock()
	t.sealed = true
	t.writing.Unlock()
	t.closeIdle()
	return failpoint.Hit(failpoint.Within(ctx, string(id)), pointSealed)
}
