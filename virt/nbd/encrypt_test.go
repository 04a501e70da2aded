package nbd_test

import (
	"context"

	"github.com/kilonova/kilonova/virt/disk"
	"github.com/kilonova/kilonova/virt/nbd"
)

func init() {
	nbd.Encrypt = func(ctx context.Context, from, to string, bytes int64, secret []byte) error {
		return disk.ConvertToLUKS(ctx, from, disk.Raw, to, bytes, secret)
	}
}
