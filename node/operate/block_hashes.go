package operate

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/blockdiff"
	"github.com/kilonova/kilonova/virt"
)

// describingSources is an optional interface of DiskSources. See peer.BlockDescriber.
type describingSources interface {
	DescribeBlock(ctx context.Context, source cluster.NodeID, m peer.Move, disk string, parts []peer.Extent) ([]byte, error)
}

var (
	_ describingSources   = (*peer.Client)(nil)
	_ peer.BlockDescriber = (*Source)(nil)
	_ blockdiff.Remote    = describedFile{}
)

// DescribeBlock implements peer.BlockDescriber for the disks of server snapshots.
func (s *Source) DescribeBlock(ctx context.Context, m peer.Move, disk string, parts []peer.Extent) ([]byte, error) {
	disks, release, err := s.take(ctx, m)
	if err != nil {
		return nil, err
	}
	defer release()
	for _, d := range disks {
		if sender, ok := d.File.(*blockdiff.Sender); ok && string(d.ID) == disk {
			return sender.Describe(convertExtents[virt.Extent](parts))
		}
	}
	return nil, cluster.Errorf(cluster.NotFound, "disk %.80q cannot be compared here", disk)
}

// describedFile is a remoteFile whose node may also describe its blocks.
type describedFile struct {
	remoteFile
	fetcher *diskFetcher
	sources describingSources
	disk    string
	told    func(ctx context.Context, bytes int64)
}

// Describe implements blockdiff.Remote.
func (f describedFile) Describe(ctx context.Context, extents []virt.Extent) (description []byte, err error) {
	err = f.fetcher.retry(ctx, f.disk, func(ctx context.Context) (err error) {
		description, err = f.sources.DescribeBlock(ctx, f.fetcher.from, f.fetcher.move, f.disk, convertExtents[peer.Extent](extents))
		return err
	})
	if err == nil {
		f.told(ctx, 0)
	}
	return description, err
}

func convertExtents[To, From peer.Extent | virt.Extent](from []From) []To {
	to := make([]To, len(from))
	for i, e := range from {
		to[i] = To(e)
	}
	return to
}
