package volumes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"syscall"

	"github.com/kilonova/kilonova/internal/rbd"
	"github.com/kilonova/kilonova/node/cephpools"
	"github.com/kilonova/kilonova/virt/nbd"
)

// pools provides a Backend for each Ceph pool in the state.
type pools struct {
	monitor *cephpools.Monitor
	log     *slog.Logger

	// active holds the paths of this process's temporary files and snapshot markers that are in use.
	// Any others were left by a crash.
	active sync.Map

	imports sync.Map // from the name of a base to a channel that holds a token while it is imported
}

// WithPools returns the backends with the monitor's Ceph pools added.
func (all Backends) WithPools(monitor *cephpools.Monitor, log *slog.Logger) Backends {
	all.pools = &pools{monitor: monitor, log: log}
	return all
}

// backend returns the backend for a pool that is usable.
func (ps *pools) backend(name string) (*rbdBackend, error) {
	p, err := ps.monitor.Pool(name)
	if err == nil {
		err = p.Usable()
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrBackendUnavailable, err)
	}
	needed := func(image string) bool { return holdsData(ps.monitor.View(), name, image) }
	return &rbdBackend{pools: ps, pool: p, client: p.Client.Keeping(needed)}, nil
}

// explain names the pool in an error, and marks the error as temporary if Ceph did not answer.
func (b *rbdBackend) explain(err error) error {
	if err == nil || errors.Is(err, context.Canceled) || errors.Is(err, errSuperseded) || errors.Is(err, ErrBackendUnavailable) {
		return err
	}
	b.pool.Recheck()
	text := strings.ToLower(err.Error()) // qemu-img has no exit status for these.
	if errors.Is(err, rbd.ErrUnavailable) || errors.Is(err, rbd.ErrBlocklisted) || errors.Is(err, rbd.ErrBusy) ||
		errors.Is(err, nbd.ErrServer) && errors.Is(err, syscall.EINVAL) || // NBD has no code for a timeout.
		strings.Contains(text, "connection timed out") || strings.Contains(text, "transport endpoint shutdown") {
		return fmt.Errorf("%w: Ceph pool %s: %w", ErrBackendUnavailable, b.pool.Record.Name, err)
	}
	return fmt.Errorf("use Ceph pool %s: %w", b.pool.Record.Name, err)
}
