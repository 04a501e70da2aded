package libvirt

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt/libvirt/kvmprobe"
)

// longModeTimeout bounds the proof. A sound host needs some 20 ms for it, even a busy one far less than this.
const longModeTimeout = 2 * time.Second

// probeBackoff spaces the probes after a failure. Each may keep a CPU busy for longModeTimeout.
var probeBackoff = backoff.Policy{Min: 5 * time.Second, Max: 5 * time.Minute}

// Prober checks whether KVM can run guests on this host, by running a test guest with a short
// timeout. It is not enough that /dev/kvm exists: under nested virtualization it can fail, hang, or
// be so slow that a guest never boots.
//
// A success is cached permanently. A failure is cached only for a while, because the host may have
// been overloaded or the module not yet loaded. A Prober is safe for concurrent use, and the first
// caller runs the test.
type Prober struct {
	test func(context.Context) error

	mu       sync.Mutex
	works    bool
	err      error
	failures int
	retryAt  time.Time
}

// NewProber returns a Prober that has not run its test yet.
func NewProber() *Prober { return &Prober{test: kvmprobe.Run} }

// Usable returns nil if KVM ran the test guest, and otherwise the reason. It takes at most two
// seconds. If ctx is done first, the error wraps that of ctx and the next call tries again.
func (p *Prober) Usable(ctx context.Context) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.works || time.Now().Before(p.retryAt) {
		return p.err
	}
	limited, cancel := context.WithTimeout(ctx, longModeTimeout)
	defer cancel()
	err := p.test(limited)
	switch {
	case err == nil:
		p.works, p.err = true, nil
	case ctx.Err() != nil:
		return fmt.Errorf("probe KVM: %w", ctx.Err())
	default:
		p.failures++
		p.err, p.retryAt = fmt.Errorf("KVM is not usable: %w", err), time.Now().Add(probeBackoff.After(p.failures))
	}
	return p.err
}
