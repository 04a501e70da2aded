package client

import (
	"context"
	"fmt"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// PoolVolumeType returns the name of the volume type that stands for a pool.
func (c *Cloud) PoolVolumeType(ctx context.Context, name string) (string, error) {
	l, err := c.Cluster()
	if err != nil {
		return "", err
	}
	pool, err := Call(ctx, l, clusterapi.ShowStoragePool.At(name))
	if err == nil && pool.VolumeType == "" {
		err = fmt.Errorf("the pool %s has no volume type: create one with the property volume_backend_name=%[1]s", name)
	}
	return pool.VolumeType, err
}
