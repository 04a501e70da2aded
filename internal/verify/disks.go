package verify

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// A rotating disk without a cache takes about 10 ms for a synced write. Raft and leases need many a second.
const (
	slowWrite    = 25 * time.Millisecond
	tooSlowWrite = 100 * time.Millisecond
)

// costlyFlush is the least time of a flush for which a replica gains from waiting for the guest's flushes.
const costlyFlush = time.Millisecond

// pool is a pool as the cluster describes it.
type pool struct {
	Name, Kind, Status string
	ReplicaSync        string `json:"replica_sync"`
	Nodes              []poolNode
}

func diskFinding(g *guest, p pool) Finding {
	took := writesSpan / time.Duration(max(1, g.writes))
	f := Finding{Check: "disk", Subject: p.Name + " on " + g.host, Result: OK,
		Detail: fmt.Sprintf("A guest's synced write takes %.1f ms.", took.Seconds()*1000)}
	if g.cached > 0 {
		write := cachedSpan / time.Duration(g.cached)
		flush := max(0, took-write)
		f.Detail += fmt.Sprintf(" Its flush takes %.1f ms of that.", flush.Seconds()*1000)
		if p.ReplicaSync == "write" && flush >= max(costlyFlush, write) {
			f.Detail += fmt.Sprintf(` "kilonova pool set %s --replica-sync flush" would make unsynced writes to replicated disks up to %.0f times as fast.`,
				p.Name, took.Seconds()/write.Seconds())
		}
	}
	if took >= slowWrite {
		f.Cure = "Look at kilonova node disks " + g.host + ", and at the controller's write cache. Use SSDs with power-loss protection."
		if f.Result = warning; took >= tooSlowWrite {
			f.Result = failed
		}
	}
	return f
}

// poolNode is a pool's state on one node.
type poolNode struct {
	Name, Problem string
	Usable        bool
}

func (r *Run) listPools(ctx context.Context) ([]pool, error) {
	var got struct {
		Pools []pool `json:"storage_pools"`
	}
	if err := r.scratch.get(ctx, own+"/storage-pools", &got); err != nil {
		return nil, fmt.Errorf("list the pools: %w", err)
	}
	return got.Pools, nil
}

// localPool describes the pool of the servers' own disks. If the pools cannot be listed, checkPools says so.
func (r *Run) localPool(ctx context.Context) pool {
	pools, _ := r.listPools(ctx)
	if i := slices.IndexFunc(pools, func(p pool) bool { return p.Name == "local" }); i >= 0 {
		return pools[i]
	}
	return pool{Name: "local"}
}

// checkPools starts a guest in each further pool on each host that has it.
func (r *Run) checkPools(ctx context.Context) error {
	pools, err := r.listPools(ctx)
	if err != nil {
		return err
	}
	for _, p := range pools {
		if p.Name == "local" || p.Status == "draining" {
			continue
		}
		if err := r.deleteGuests(ctx); err != nil {
			return err
		}
		r.step("Writing to the pool %s", p.Name)
		b := batch{check: "disk", subject: p.Name, pool: p.Name}
		for _, n := range p.Nodes {
			i := slices.IndexFunc(r.hosts, func(h host) bool { return h.Name == n.Name })
			if i >= 0 && n.Usable {
				b.hosts = append(b.hosts, r.hosts[i])
			} else if i >= 0 {
				r.add(Finding{"disk", p.Name + " on " + n.Name, failed, "The host cannot use the pool: " + n.Problem, "See kilonova pool show " + p.Name + "."})
			}
		}
		for _, g := range r.boot(ctx, b) {
			r.add(diskFinding(g, p))
		}
	}
	return nil
}
