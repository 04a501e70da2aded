package scrub

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"slices"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

const (
	blockBytes = 256 << 10 // the unit of reading and comparing
	mapBytes   = 1 << 30   // of a disk that are searched for data at once

	// One request reads as much as the speed limit allows in stepTime, and ends early after maxStepTime.
	stepTime      = 2 * time.Second
	maxStepTime   = 10 * time.Second
	maxStepBlocks = 4096

	// maxBurst is how much lost time the reads may make up for.
	maxBurst = 10 * time.Millisecond
)

var zeros [blockBytes]byte

// HashCopy implements peer.Scrubs.
func (s *Scrubber) HashCopy(ctx context.Context, r peer.HashRequest) (peer.Hashes, error) {
	misplaced := func(offset int64) bool { return offset < 0 || offset%blockBytes != 0 }
	if misplaced(r.Offset) || slices.ContainsFunc(r.Blocks, misplaced) || len(r.Blocks) > maxStepBlocks {
		return peer.Hashes{}, cluster.Errorf(cluster.Invalid, "the blocks to hash are out of range")
	}
	view, _ := s.Cluster.Latest()
	h, err := s.open(ctx, view, r)
	if err == nil {
		defer h.disk.Close()
		if in, _ := view.Instance(r.Instance); len(r.Blocks) == 0 {
			err = h.hashFrom(ctx, r.Offset, view.ScrubSpeed(in), s.pace)
		}
	}
	for i := 0; i < len(r.Blocks) && err == nil; i++ {
		err = h.hashBlock(r.Blocks[i])
	}
	if err != nil && cluster.CodeOf(err) == cluster.Internal {
		err = cluster.Errorf(cluster.Unavailable, "%v", err) // The asker reports it.
	}
	if err != nil {
		return peer.Hashes{}, err
	}
	return h.Hashes, nil
}

// open opens this node's copy of a disk.
func (s *Scrubber) open(ctx context.Context, view *cluster.View, r peer.HashRequest) (*hasher, error) {
	in, ok := view.Instance(r.Instance)
	if !ok || in.Node != r.Asker || r.Copy.Node != s.Node || !slices.Contains(view.ScrubCopies(in), r.Copy) {
		return nil, cluster.Errorf(cluster.Stale, "this node has no such current copy of instance %s", r.Instance)
	}
	if !slices.ContainsFunc(disksOf(in), func(d disk) bool { return d.id == r.Disk }) {
		return nil, cluster.Errorf(cluster.Stale, "the copy has no disk %.40q", r.Disk)
	}
	which := virt.ReplicaDisk{ID: virt.DiskID(r.Disk), Epoch: r.Copy.Epoch}
	volume, isVolume := view.Volume(cluster.VolumeID(r.Disk))
	var err error
	for _, replica := range in.ScrubbedReplicas() {
		if at, ok := replica.Copy(cluster.VolumeID(r.Disk)); ok && isVolume && replica.Node == s.Node {
			if which.Path, err = s.Volumes.CopyPath(volume, at); err != nil {
				return nil, err
			}
		}
	}
	open, err := s.Driver.OpenCopy(ctx, in.ID, which, in.Node != s.Node)
	if err != nil {
		return nil, err
	}
	return &hasher{
		Hashes: peer.Hashes{Size: open.Size(), Blocks: map[int64]string{}},
		disk:   open, buffer: make([]byte, blockBytes), encrypted: isVolume && volume.Traits.Encrypted,
	}, nil
}

// pace waits until this node may read another block, which is to take the given time.
func (s *Scrubber) pace(ctx context.Context, each time.Duration) bool {
	s.mu.Lock()
	if earliest := time.Now().Add(-maxBurst); s.nextRead.Before(earliest) {
		s.nextRead = earliest
	}
	wait := time.Until(s.nextRead)
	s.nextRead = s.nextRead.Add(each)
	s.mu.Unlock()
	return backoff.Sleep(ctx, wait)
}

// hasher answers one request.
type hasher struct {
	peer.Hashes
	disk      virt.DiskCopy
	buffer    []byte
	encrypted bool
}

// hashFrom hashes the blocks that have data, until the disk or the step ends.
func (h *hasher) hashFrom(ctx context.Context, offset, bytesPerSecond int64, pace func(context.Context, time.Duration) bool) error {
	each := time.Second * blockBytes / time.Duration(bytesPerSecond)
	left, deadline := min(int(stepTime/each), maxStepBlocks), time.Now().Add(maxStepTime)
	more := func() bool { return h.End == offset || left > 0 && time.Now().Before(deadline) }
	for h.End = offset; h.End < h.Size && more(); {
		span := virt.Extent{Offset: h.End, Length: min(mapBytes, h.Size-h.End)}
		data, err := h.disk.Data(ctx, span)
		if errors.Is(err, virt.ErrDamaged) { // The reads show which blocks are affected.
			data = []virt.Extent{span}
		} else if err != nil {
			return err
		}
		for _, e := range data {
			for at := max(h.End, e.Offset-e.Offset%blockBytes); at < e.Offset+e.Length; at += blockBytes {
				if !more() {
					return nil
				}
				if !pace(ctx, each) {
					return ctx.Err()
				}
				if err := h.hashBlock(at); err != nil {
					return err
				}
				h.End, left = at+blockBytes, left-1
			}
		}
		h.End = (span.Offset + span.Length + blockBytes - 1) / blockBytes * blockBytes
	}
	return nil
}

func (h *hasher) hashBlock(offset int64) error {
	if offset >= h.Size {
		return nil
	}
	block := h.buffer[:min(blockBytes, h.Size-offset)]
	switch _, err := h.disk.ReadAt(block, offset); {
	case errors.Is(err, virt.ErrDamaged):
		h.Blocks[offset] = peer.Unreadable
	case err != nil:
		return err
	case !h.encrypted && !bytes.Equal(block, zeros[:len(block)]):
		sum := sha256.Sum256(block)
		h.Blocks[offset] = base64.RawStdEncoding.EncodeToString(sum[:])
	}
	return nil
}
