package cephtest

import (
	"context"
	"fmt"
	"strings"
)

// CreateErasurePool creates an erasure-coded pool of two data chunks and one coding chunk, which
// needs three OSDs. RBD can use it only after allow_ec_overwrites and "rbd pool init".
func (c *Cluster) CreateErasurePool(ctx context.Context, name string) error {
	for _, args := range [][]string{
		{"osd", "erasure-code-profile", "set", "small", "k=2", "m=1", "crush-failure-domain=osd"},
		{"osd", "pool", "create", name, "4", "4", "erasure", "small"},
	} {
		if _, err := c.Command(ctx, args...); err != nil {
			return err
		}
	}
	return nil
}

// SetFull gives a pool a quota of one object or takes it away, and waits until Ceph's map says so.
// It starts a manager, without which the monitors do not know what a pool holds.
func (c *Cluster) SetFull(ctx context.Context, pool string, full bool) error {
	if c.Daemon("mgr.a") == nil {
		if err := c.StartDaemon("mgr", "a"); err != nil {
			return err
		}
	}
	quota := map[bool]string{true: "1", false: "0"}[full]
	if _, err := c.Command(ctx, "osd", "pool", "set-quota", pool, "max_objects", quota); err != nil {
		return err
	}
	return Await(ctx, func() error {
		pools, err := c.Command(ctx, "osd", "pool", "ls", "detail")
		_, rest, _ := strings.Cut(pools, "'"+pool+"'")
		if line, _, _ := strings.Cut(rest, "\n"); err == nil && strings.Contains(line, "full_quota") != full {
			err = fmt.Errorf("the pool is%s", line)
		}
		return err
	})
}
