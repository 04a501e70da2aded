package sim

import (
	"slices"

	"github.com/kilonova/kilonova/cluster"
)

// sharedPool is a named pool that all machines mount. It holds one of the spare volumes.
var sharedPool = cluster.StoragePool{Name: "nas", Kind: cluster.PoolSharedDir}

func (w *World) volumeTraits() []string {
	return []string{cluster.TraitSharedVolumes, sharedPool.Backend().Trait()}
}

// createVolumes returns the commands that create the pool and the spare volumes.
func (w *World) createVolumes() []cluster.Op {
	ops := createSpares()
	ops[0].(*cluster.CreateVolume).Volume.Type = sharedPool.Name
	return slices.Insert(ops, 0, cluster.Op(&cluster.AddStoragePool{
		Name: sharedPool.Name, PoolKind: sharedPool.Kind, TypeID: uuid(9, 1),
		Directories: []cluster.PoolDirectory{{Path: "/srv/nas", ID: uuid(9, 2)}},
	}))
}
