package rbd

import (
	"errors"
	"fmt"
	"testing"

	"github.com/kilonova/kilonova/internal/cephtest"
)

// A user with only the documented capabilities can measure the pool, and a quota limits the result.
func TestCeph_SpaceFollowsWritesAndTheQuota(t *testing.T) {
	ceph, ctx := cephtest.Local(t, 1), t.Context()
	if err := errors.Join(ceph.CreateRBDPool(ctx, "vols"), ceph.StartDaemon("mgr", "a")); err != nil {
		t.Fatal(err)
	}
	key, err := ceph.AddRBDUser(ctx, "user", "vols")
	if err != nil {
		t.Fatal(err)
	}
	c, err := Open(t.TempDir(), Config{Monitors: []string{ceph.Monitor()}, Pool: "vols", User: "user", Key: key})
	if err != nil {
		t.Fatal(err)
	}
	await := func(want func(used, free int64) bool) {
		t.Helper()
		if err := cephtest.Await(ctx, func() error {
			used, free, err := c.Space(ctx)
			if err == nil && !want(used>>20, free>>20) {
				err = fmt.Errorf("%d bytes are used and %d free", used, free)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
	}
	await(func(used, free int64) bool { return used == 0 && free > 100 })
	_, wrote := c.RBD(ctx, "create", "--thick-provision", "--size", "16M", "disk")
	_, limited := ceph.Command(ctx, "osd", "pool", "set-quota", "vols", "max_bytes", "64M")
	if err := errors.Join(wrote, limited); err != nil {
		t.Fatal(err)
	}
	await(func(used, free int64) bool { return used == 16 && free >= 47 && free <= 48 })
}
