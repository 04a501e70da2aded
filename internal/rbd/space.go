package rbd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
)

// Space returns how many bytes the pool that holds the images' data stores, and how many more it can
// take. Neither counts Ceph's replicas. The free space is shared with the other pools on the same
// OSDs, and is limited by the pool's quota.
func (c *Client) Space(ctx context.Context) (used, free int64, err error) {
	out, err := c.Ceph(ctx, "df", "detail", "--format", "json")
	if err != nil {
		return 0, 0, err
	}
	var report struct {
		Pools []struct {
			Name  string `json:"name"`
			Stats struct {
				Stored int64 `json:"stored"`
				Free   int64 `json:"max_avail"`
				Quota  int64 `json:"quota_bytes"` // 0: none
			} `json:"stats"`
		} `json:"pools"`
	}
	if err := json.Unmarshal(out, &report); err != nil {
		return 0, 0, fmt.Errorf("read the output of ceph df: %w", err)
	}
	name := cmp.Or(c.cfg.DataPool, c.cfg.Pool)
	for _, p := range report.Pools {
		if p.Name != name {
			continue
		}
		if p.Stats.Quota > 0 {
			p.Stats.Free = min(p.Stats.Free, max(0, p.Stats.Quota-p.Stats.Stored))
		}
		return p.Stats.Stored, p.Stats.Free, nil
	}
	return 0, 0, fmt.Errorf("ceph df does not list the pool %s; is a Ceph manager running?", name)
}
