package disk

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/kilonova/kilonova/virt"
)

// This file handles qcow2 layers on block devices. A layer names its parent relative to its own directory.

// LayerBytes returns the size of a device on which a layer never runs out of space, if nothing discards its
// clusters. The tables take 1/6500 of the size. The rest is for the clusters that crashes leak.
func LayerBytes(virtualBytes int64) int64 { return virtualBytes + virtualBytes/128 + 2<<20 }

// FormatLayer durably writes an empty layer to the start of a device. QEMU never reads the rest of it
// before it has written there.
func FormatLayer(path string, under virt.BlockLayers, virtualBytes int64) error {
	image, err := plainClusters.image(virtualBytes, filepath.Base(under[0]), Format(under.Format(0)))
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.Write(image)
	return errors.Join(err, f.Sync(), f.Close())
}

// IsEmptyLayer reports whether nothing was ever written to a layer that is not in use.
func IsEmptyLayer(path string) (bool, error) {
	f, err := os.Open(path)
	if err != nil {
		return false, err
	}
	defer f.Close()
	head := make([]byte, qcow2HeadV2)
	if _, err = soundQCOW2(f); err == nil {
		_, err = f.ReadAt(head, 0)
	}
	if err != nil {
		return false, fmt.Errorf("read layer %s: %w", path, err)
	}
	table := make([]byte, 8*min(int64(binary.BigEndian.Uint32(head[36:])), MaxSize/qcow2PerL1))
	_, err = f.ReadAt(table, int64(binary.BigEndian.Uint64(head[40:])))
	return err == nil && !slices.ContainsFunc(table, func(b byte) bool { return b != 0 }), err
}

// GrowLayer raises the virtual size of a layer that is not in use.
func GrowLayer(ctx context.Context, path string, virtualBytes int64) error {
	_, err := run(ctx, quick, "resize", "-q", "-f", string(QCOW2), "--", path, strconv.FormatInt(virtualBytes, 10))
	return err
}

// SetLayerParent rewrites only the header of a layer that is not in use.
func SetLayerParent(ctx context.Context, path string, under virt.BlockLayers) error {
	_, err := run(ctx, quick, "rebase", "-q", "-u", "-f", string(QCOW2), "-F", under.Format(0), "-b", filepath.Base(under[0]), "--", path)
	return err
}

// MergeLayer writes the data of the top one of some layers into the next, and leaves it as it is.
func MergeLayer(ctx context.Context, layers virt.BlockLayers, virtualBytes int64) error {
	if err := SetLayerParent(ctx, layers[0], layers[1:]); err != nil { // After a crash, the header may skip the parent.
		return err
	}
	_, err := run(ctx, copyLimits(virtualBytes), "commit", "-q", "-d", "-f", string(QCOW2), "-t", "none", "--", layers[0])
	return err
}
