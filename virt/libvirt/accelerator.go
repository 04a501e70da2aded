package libvirt

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"sync/atomic"

	rpc "github.com/digitalocean/go-libvirt"

	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

// kvmMarker is a file in the data directory that says that Auto has chosen KVM on this host.
const kvmMarker = "kvm-works"

// kvmState is what the driver has concluded from KVM probes.
type kvmState struct {
	marked   atomic.Bool // kvmMarker exists
	searched atomic.Bool // the domains were searched for one that uses KVM, and none does
	warned   sync.Once
	failed   atomic.Bool // the latest probe failed
}

// accelerator resolves Auto. A host on which KVM has worked never falls back to emulation: its
// guests would become many times slower and less isolated at their next start.
func (d *Driver) accelerator(ctx context.Context) (VirtType, error) {
	if d.cfg.VirtType != Auto {
		return d.cfg.VirtType, nil
	}
	switch err := d.prober.Usable(ctx); {
	case err == nil:
		d.markKVM()
		return KVM, nil
	case ctx.Err() != nil: // it was cut short, and says nothing about KVM
		return "", fmt.Errorf("probe KVM: %w", err)
	}
	if had, err := d.hadKVM(ctx); err != nil || had {
		return KVM, err
	}
	return QEMU, nil
}

func (d *Driver) markKVM() {
	if d.caps.kvm.marked.Swap(true) {
		return
	}
	if err := durable.Replace(filepath.Join(d.cfg.DataDir, kvmMarker), nil); err != nil {
		d.log.Warn("failed to record that KVM works, will try again at the next start", "err", err)
	}
}

// hadKVM reports whether KVM has worked on this host. Earlier releases wrote no marker, so a domain
// that uses KVM counts too.
func (d *Driver) hadKVM(ctx context.Context) (bool, error) {
	state := &d.caps.kvm
	if state.marked.Load() || state.searched.Load() {
		return state.marked.Load(), nil
	}
	if there, err := exists(filepath.Join(d.cfg.DataDir, kvmMarker)); err != nil || there {
		state.marked.Store(there)
		return there, err
	}
	domains, err := ask(ctx, d.rpc, "list domains", func(l *rpc.Libvirt) ([]rpc.Domain, error) {
		domains, _, err := l.ConnectListAllDomains(1, 0)
		return domains, err
	})
	if err != nil {
		return false, err
	}
	for _, dom := range domains {
		v, err := d.look(ctx, dom, 0)
		if err != nil && !errors.Is(err, virt.ErrNotFound) {
			return false, err
		}
		if id := instanceID(dom.UUID); v.Type == string(KVM) && d.ours(dom, v.stamp(id), id) == nil {
			d.markKVM()
			return true, nil
		}
	}
	state.searched.Store(true)
	return false, nil
}

// checkKVM fails while Auto stays with KVM although its probe fails. The node then takes no new
// instances and shows the reason.
func (d *Driver) checkKVM(ctx context.Context, p platform) error {
	if d.cfg.VirtType != Auto || p.domainType != string(KVM) || d.kvmProved(ctx, p) {
		return nil
	}
	return fmt.Errorf("KVM has worked on this host, so guests are not emulated unless --virt-type is qemu; the probe is repeated: %w", d.prober.Usable(ctx))
}

// kvmProved tells whether guests run with KVM and KVM was seen to run one. An operator may ask for KVM unproved;
// then it is used, but not reported. Where an operator wants emulation, nobody is kept waiting for a proof.
func (d *Driver) kvmProved(ctx context.Context, p platform) bool {
	if p.domainType == mockDomain || d.cfg.VirtType == QEMU {
		return false
	}
	state, err := &d.caps.kvm, d.prober.Usable(ctx)
	if err != nil {
		state.warned.Do(func() { d.log.Warn(probeFailure(d.cfg.VirtType, p), "err", err) })
	}
	if failedBefore := state.failed.Swap(err != nil); failedBefore && err == nil {
		d.log.Info("KVM probe succeeded, guests that start from now on use KVM")
	}
	return err == nil && p.domainType == string(KVM)
}

func probeFailure(configured VirtType, p platform) string {
	switch {
	case configured == KVM:
		return "KVM probe failed, using KVM as configured and will probe again"
	case p.domainType == string(KVM):
		return "KVM probe failed on a host where it has worked, accepting no new instances until a later probe succeeds"
	}
	return "KVM probe failed, emulating guests until a later probe succeeds"
}
