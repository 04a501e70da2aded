package libvirt

import (
	"context"
	"errors"
	"fmt"
	"time"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// A domain is "in shutdown" between the end of its guest and the end of its QEMU. While libvirt 11.3
// ends a QEMU itself, it also reports that state for a guest that never ran, such as that of an
// interrupted start. The state counts as running, because QEMU may still write to the disks, so the
// driver first waits for it to pass.
const (
	qemuExitWait = 2 * time.Second
	qemuExitPoll = 10 * time.Millisecond
)

// power returns a domain's power state.
func (d *Driver) power(ctx context.Context, dom rpc.Domain) (virt.Power, error) {
	state, reason, err := d.state(ctx, dom)
	p, _ := power(state, reason)
	return p, err
}

// state returns a domain's state and the reason for it, in libvirt's numbers.
func (d *Driver) state(ctx context.Context, dom rpc.Domain) (rpc.DomainState, int32, error) {
	state, reason, err := d.readState(ctx, dom)
	if err != nil || state != rpc.DomainShutdown {
		return state, reason, err
	}
	return d.stateAfterExit(ctx, dom, time.Now().Add(qemuExitWait))
}

// stateAfterExit reads the state of a domain that is "in shutdown" until it changes or the deadline
// has passed. It reads at least once.
func (d *Driver) stateAfterExit(ctx context.Context, dom rpc.Domain, deadline time.Time) (rpc.DomainState, int32, error) {
	for backoff.Sleep(ctx, qemuExitPoll) {
		state, reason, err := d.readState(ctx, dom)
		if err != nil || state != rpc.DomainShutdown || time.Now().After(deadline) {
			return state, reason, err
		}
	}
	return rpc.DomainNostate, 0, fmt.Errorf("wait for QEMU to exit: %w: %w", virt.ErrUnavailable, ctx.Err())
}

func (d *Driver) readState(ctx context.Context, dom rpc.Domain) (state rpc.DomainState, reason int32, err error) {
	err = tell(ctx, d.rpc, "get domain state", func(l *rpc.Libvirt) error {
		n, why, err := l.DomainGetState(dom, 0)
		state, reason = rpc.DomainState(n), why
		return err
	})
	return state, reason, err
}

// domainState is the state of one domain in a listing.
type domainState struct {
	dom    rpc.Domain
	state  rpc.DomainState
	reason int32
}

// states returns the state of every domain. All domains that are "in shutdown" share one wait.
func (d *Driver) states(ctx context.Context) ([]domainState, error) {
	// One call for all states; none of it waits for a guest or its monitor.
	records, err := ask(ctx, d.rpc, "list domains", func(l *rpc.Libvirt) ([]rpc.DomainStatsRecord, error) {
		return l.ConnectGetAllDomainStats(nil, uint32(rpc.DomainStatsState), 0)
	})
	if err != nil {
		return nil, err
	}
	deadline := time.Now().Add(qemuExitWait)
	list := make([]domainState, 0, len(records))
	for _, r := range records {
		state, reason := stateOf(r.Params)
		if state == rpc.DomainShutdown {
			state, reason, err = d.stateAfterExit(ctx, r.Dom, deadline)
			if errors.Is(err, virt.ErrNotFound) {
				continue // A transient domain ends with its QEMU.
			}
			if err != nil {
				return nil, err
			}
		}
		list = append(list, domainState{r.Dom, state, reason})
	}
	return list, nil
}
