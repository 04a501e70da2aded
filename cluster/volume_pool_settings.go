package cluster

import "github.com/tidwall/btree"

// ReplicaSync says when the replicas of a pool's disks are synced.
type ReplicaSync string

// The values of ReplicaSync.
const (
	SyncAtWrite ReplicaSync = "write" // before each write is acknowledged; the default
	SyncAtFlush ReplicaSync = "flush" // before each flush of the guest is
)

// PoolSettings has the settings of a pool of any kind. A pool with the defaults has no such record.
type PoolSettings struct {
	Pool        string      `json:"pool"`
	ReplicaSync ReplicaSync `json:"replica_sync"`
}

// SetPool replaces the settings of a pool.
type SetPool struct {
	Settings PoolSettings `json:"settings"`
}

// Kind implements Op.
func (*SetPool) Kind() Kind { return 683 }

type poolSettingTables struct {
	poolSettings btree.Map[string, *PoolSettings] // by pool
}

func (poolSettingTables) commands() []commandDef {
	return []commandDef{op("SetPool", volumeState.setPool).guards(commandSet17, keepsCopies, noServer)}
}

func (poolSettingTables) tables() []tableDef {
	return []tableDef{
		stored(228, func(t *tables) *btree.Map[string, *PoolSettings] { return &t.poolSettings }, volumeState.putPoolSettings),
	}
}

func (s volumeState) putPoolSettings(p *PoolSettings) { s.t.poolSettings.Set(p.Pool, p) }

func (s volumeState) setPool(o *SetPool) ([]string, *Error) {
	p := o.Settings
	if err := oneOf("The value of replica_sync", p.ReplicaSync, SyncAtWrite, SyncAtFlush); err != nil {
		return nil, err
	}
	switch b, ok := s.t.backend(p.Pool); {
	case !ok:
		return nil, missing("Pool", clip(p.Pool, maxID))
	case b.ClusterWide():
		return nil, Errorf(Invalid, "All nodes share the pool %s, so its disks have no replicas.", p.Pool)
	case p.ReplicaSync == SyncAtWrite:
		s.t.poolSettings.Delete(p.Pool)
	default:
		s.putPoolSettings(&p)
	}
	return []string{p.Pool}, nil
}

// ReplicaSync returns when the replicas of a pool's disks are synced.
func (v *View) ReplicaSync(b VolumeBackend) ReplicaSync {
	if p, ok := tablesOf(v).poolSettings.Get(b.name); ok {
		return p.ReplicaSync
	}
	return SyncAtWrite
}
