package images

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/image"
	virtimage "github.com/kilonova/kilonova/virt/image"
)

// Publisher turns files on this node into image data. It implements operate.ImageStore.
type Publisher struct {
	store      *Store
	replicator *Replicator
}

// NewPublisher returns a Publisher that imports into store and replicates with replicator.
func NewPublisher(store *Store, replicator *Replicator) *Publisher {
	return &Publisher{store: store, replicator: replicator}
}

// Import stores a qcow2 file that holds a guest's disk. The guest controls those bytes, so the file
// is inspected like an upload. The result has no Nodes yet.
func (p *Publisher) Import(ctx context.Context, path string) (*cluster.ImageData, error) {
	var virtual int64
	data, err := importFile(ctx, p.store, path, func(r io.ReaderAt, blob image.Blob) error {
		found, err := virtimage.Inspect(r, blob.Size)
		if err == nil {
			virtual, err = found.VirtualSize, virtimage.Check(virtimage.QCOW2, found)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("import %s: %w", path, err)
	}
	data.VirtualSize = virtual
	return data, nil
}

// Replicate copies imported data to other nodes. See Replicator.Replicate.
func (p *Publisher) Replicate(ctx context.Context, root cluster.Hash) ([]cluster.NodeID, error) {
	return p.replicator.Replicate(ctx, root)
}

// Publish stores and replicates a file that this node has converted itself. It does not inspect it.
func (p *Publisher) Publish(ctx context.Context, path string) (*cluster.ImageData, error) {
	data, err := importFile(ctx, p.store, path, func(io.ReaderAt, image.Blob) error { return nil })
	if err != nil {
		return nil, err
	}
	data.Nodes, err = p.Replicate(ctx, data.Root)
	return data, err
}

// importFile stores a file as a blob on this node, once check has passed it. Nodes is left open.
func importFile(ctx context.Context, s image.Store, path string, check image.Check) (*cluster.ImageData, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	blob, err := s.Import(ctx, f, info.Size(), image.MaxBytes, check)
	if err != nil {
		return nil, err
	}
	return &cluster.ImageData{Root: blob.Root, Size: blob.Size, MD5: blob.MD5, SHA512: blob.SHA512}, nil
}
