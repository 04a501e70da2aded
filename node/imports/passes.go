package imports

import (
	"context"
	"errors"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/sparse"
	"github.com/kilonova/kilonova/virt/disk"
)

// SummarizeVolume is Summarize for the current pass of a volume on any node.
func (w *Writer) SummarizeVolume(ctx context.Context, v *cluster.Volume, ranges []sparse.ByteRange) (sparse.DiskSummary, error) {
	if v.File.Node == w.Node {
		return w.Summarize(ctx, v.ID, v.Import.Pass, ranges)
	}
	return w.Peers.SummarizeImport(ctx, v.File.Node, v.ID, v.Import.Pass, ranges)
}

// Summarize implements peer.ImportPasses.
func (w *Writer) Summarize(ctx context.Context, id cluster.VolumeID, pass string, ranges []sparse.ByteRange) (s sparse.DiskSummary, err error) {
	v, path, err := w.enter(ctx, id, pass)
	if err != nil {
		return s, err
	}
	err = w.target(id).use(ctx, path, !v.Backend().Files(), func(d *disk.Writer) (err error) {
		if len(ranges) > 0 {
			s.Hashes, err = sparse.Hash(d, v.SizeGiB<<30, ranges)
			return err
		}
		data, err := d.Data(ctx)
		for _, e := range data {
			s.Data = append(s.Data, sparse.ByteRange(e))
		}
		return err
	})
	if errors.Is(err, sparse.ErrInvalid) {
		err = cluster.Errorf(cluster.Invalid, "%v", err)
	}
	return s, err
}

// enter returns a volume and its path, once no write of an earlier pass is in progress.
func (w *Writer) enter(ctx context.Context, id cluster.VolumeID, pass string) (*cluster.Volume, string, error) {
	view, err := w.Cluster.Read(ctx)
	if err != nil {
		return nil, "", err
	}
	v, err := w.writable(view, id, pass)
	if err != nil {
		return nil, "", err
	}
	t := w.target(id)
	t.writing.RLock()
	entered := t.pass == pass
	t.writing.RUnlock()
	if !entered {
		t.writing.Lock()
		t.pass = pass
		t.writing.Unlock()
	}
	path, err := w.Path(v)
	return v, path, err
}
