package repository

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/backup/store"
)

// A writer holds a lease, leases/ID.ATTEMPT.PROJECT, from before it looks at any chunk until after
// its manifest is stored. The lease is written once, so one that was revoked never comes back. A
// second object with heartbeatSuffix is rewritten to show that the writer is alive.
const (
	leasePrefix       = "leases/"
	heartbeatSuffix   = ".alive"
	heartbeatInterval = 5 * time.Minute
	// leaseTimeout is how long a backup that shows no sign of life delays garbage collection.
	leaseTimeout = time.Hour
)

var leaseContent = []byte("A backup is being written.\n")

type lease struct{ backup, attempt, dir string }

func (l lease) name() string { return leasePrefix + l.backup + "." + l.attempt + "." + l.dir }

// leaseOf returns the lease that an object is, or is the heartbeat of.
func leaseOf(name string) (lease, bool) {
	parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(name, leasePrefix), heartbeatSuffix), ".")
	if len(parts) != 3 || len(parts[1]) != 32 {
		return lease{}, false
	}
	return lease{parts[0], parts[1], parts[2]}, true
}

// revokeLeases removes the leases of a backup, and returns the start time of the last attempt.
func (r *Repository) revokeLeases(ctx context.Context, id string) (last int64, err error) {
	objects, err := r.list(ctx, leasePrefix+id+".")
	for i := 0; err == nil && i < len(objects); i++ {
		if l, ok := leaseOf(objects[i].Name); ok {
			started, _ := strconv.ParseInt(l.attempt[:16], 16, 64)
			last = max(last, started)
		}
		err = r.store.Delete(ctx, objects[i].Name)
	}
	return last, err
}

// acquireLease replaces the leases of earlier attempts to write a backup with a new one.
func (r *Repository) acquireLease(ctx context.Context, id, dir string) (l lease, err error) {
	for range 3 {
		var last int64
		if last, err = r.revokeLeases(ctx, id); err != nil {
			break
		}
		// A retry gets a new name, because a delayed first request could bring a revoked lease back.
		l = lease{id, fmt.Sprintf("%016x", max(time.Now().UnixNano(), last+1)) + randomHex(8), dir}
		if err = r.store.Put(store.WithoutRetry(ctx), l.name(), leaseContent); !errors.Is(err, store.ErrUnavailable) {
			break
		}
	}
	return l, err
}

func (r *Repository) checkLease(ctx context.Context, l lease) error {
	_, err := r.store.Get(ctx, l.name(), nil, maxRecordBytes)
	if errors.Is(err, store.ErrNotFound) {
		return errLeaseLost
	}
	return err
}

// keepAlive writes heartbeats until ctx ends. One that fails is made up for by the next.
func (r *Repository) keepAlive(ctx context.Context, l lease) {
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			_ = r.store.Put(ctx, l.name()+heartbeatSuffix, leaseContent)
		}
	}
}

// releaseLease removes a lease. If that fails, the lease times out.
func (r *Repository) releaseLease(ctx context.Context, l lease) {
	if r.store.Delete(ctx, l.name()) == nil {
		_ = r.store.Delete(ctx, l.name()+heartbeatSuffix)
	}
}
