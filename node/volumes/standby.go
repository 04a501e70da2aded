package volumes

import (
	"context"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt/nbd"
)

// InPlace returns where a volume that no guest has can be read and written.
func (l *Loop) InPlace(vol *cluster.Volume) (nbd.Source, error) {
	path, err := l.Location(vol)
	return nbd.Source{Path: path, Format: "raw", Secret: vol.Secret}, err
}

// GrowInPlace extends the data of a volume that no guest has to the volume's size. owner is as in Restore.
func (l *Loop) GrowInPlace(ctx context.Context, vol *cluster.Volume, owner Ownership) error {
	b, err := l.cfg.Backends.of(vol)
	if err != nil {
		return err
	}
	ref := refOf(vol)
	if vol.Backend().NeedsOwner() {
		ref.Owner = owner
	}
	return b.Grow(ctx, ref, vol.SizeGiB*bytesPerGiB)
}
