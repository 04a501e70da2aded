package vmimport

import (
	"context"
	"errors"
	"runtime"
	"sync/atomic"

	"github.com/kilonova/kilonova/virt/nbd"
)

// readers reads one disk image through several processes in turn. QEMU decompresses a VMDK on a
// single thread, which would otherwise limit the import.
type readers struct {
	disks []*nbd.Disk
	turn  atomic.Uint64
}

func openReaders(ctx context.Context, source nbd.Source) (*readers, error) {
	count := 1
	if source.Format == "vmdk" {
		count = min(partsInFlight, runtime.GOMAXPROCS(0))
	}
	r := &readers{}
	for range count {
		d, err := nbd.Open(ctx, source)
		if err != nil {
			return nil, errors.Join(err, r.Close())
		}
		r.disks = append(r.disks, d)
	}
	return r, nil
}

func (r *readers) ReadAt(p []byte, offset int64) (int, error) {
	return r.disks[r.turn.Add(1)%uint64(len(r.disks))].ReadAt(p, offset)
}

func (r *readers) Close() (err error) {
	for _, d := range r.disks {
		err = errors.Join(err, d.Close())
	}
	return err
}
