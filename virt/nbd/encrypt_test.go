package nbd_test

import (
	"context"

	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

func init() {
	nbd.Encrypt = func(ctx context.Context, from, to string, bytes int64, secret []byte) error {
		return disk.Copy(ctx, disk.Source{Location: from, Format: string(disk.Raw)}, disk.Target{Location: to, Bytes: bytes, Secret: secret})
	}
}
