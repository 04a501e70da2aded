package libvirt

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/virt"
)

// kvmState is what the driver has concluded from KVM probes.
type kvmState struct {
	emulated atomic.Pointer[bool] // the result of hasOnlyEmulatedDomains
	warned   sync.Once
	failed   atomic.Bool // the latest probe failed
}

// accelerator resolves Auto, which never begins to emulate, because QEMU does not treat emulation as
// a security boundary. Guests that are emulated already can still be restarted and moved away, and
// checkKVM keeps new ones from joining them.
func (d *Driver) accelerator(ctx context.Context) (VirtType, error) {
	if d.cfg.VirtType != Auto {
		return d.cfg.VirtType, nil
	}
	switch err := d.prober.Usable(ctx); {
	case err == nil:
		return KVM, nil
	case ctx.Err() != nil: // it was cut short, and says nothing about KVM
		return "", fmt.Errorf("probe KVM: %w", err)
	}
	if emulated, err := d.hasOnlyEmulatedDomains(ctx); err != nil || !emulated {
		return KVM, err
	}
	return QEMU, nil
}

// hasOnlyEmulatedDomains reports whether this cluster has domains here, and none uses KVM. It
// remembers its first answer, because a rebuild leaves a guest without a domain for a moment.
func (d *Driver) hasOnlyEmulatedDomains(ctx context.Context) (bool, error) {
	if known := d.caps.kvm.emulated.Load(); known != nil {
		return *known, nil
	}
	domains, err := ask(ctx, d.rpc, "list domains", func(l *rpc.Libvirt) ([]rpc.Domain, error) {
		domains, _, err := l.ConnectListAllDomains(1, 0)
		return domains, err
	})
	if err != nil {
		return false, err
	}
	types := map[VirtType]bool{}
	for _, dom := range domains {
		v, err := d.look(ctx, dom, 0)
		if err != nil && !errors.Is(err, virt.ErrNotFound) {
			return false, err
		}
		if id := instanceID(dom.UUID); err == nil && d.ours(dom, v.stamp(id), id) == nil {
			types[VirtType(v.Type)] = true
		}
	}
	emulated := types[QEMU] && !types[KVM]
	d.caps.kvm.emulated.Store(&emulated)
	return emulated, nil
}

// checkKVM fails while the probe of Auto does. The node then takes no new instances and shows the reason.
func (d *Driver) checkKVM(ctx context.Context, p platform) error {
	if d.cfg.VirtType != Auto || p.domainType == mockDomain || d.kvmProved(ctx, p) {
		return nil
	}
	if err := d.prober.Usable(ctx); err != nil {
		return fmt.Errorf("KVM does not work on this host, and guests are emulated only with --virt-type qemu; the probe is repeated: %w", err)
	}
	return nil
}

// kvmProved tells whether guests run with KVM and KVM was seen to run one. An operator may ask for KVM unproved;
// then it is used, but not reported. Where an operator wants emulation, nobody is kept waiting for a proof.
func (d *Driver) kvmProved(ctx context.Context, p platform) bool {
	if p.domainType == mockDomain || d.cfg.VirtType == QEMU {
		return false
	}
	state, err := &d.caps.kvm, d.prober.Usable(ctx)
	if err != nil {
		state.warned.Do(func() { d.log.Warn(probeFailure(d.cfg.VirtType), "err", err) })
	}
	if failedBefore := state.failed.Swap(err != nil); failedBefore && err == nil {
		d.log.Info("KVM probe succeeded, guests that start from now on use KVM")
	}
	return err == nil && p.domainType == string(KVM)
}

func probeFailure(configured VirtType) string {
	if configured == KVM {
		return "KVM probe failed, using KVM as configured and will probe again"
	}
	return "KVM probe failed, accepting no new instances until a later probe succeeds"
}
