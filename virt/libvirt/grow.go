package libvirt

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"math"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// How long a guest may make no progress while it takes new memory, or returns a part that it took.
const (
	takeMemoryWithin   = 30 * time.Second
	returnMemoryWithin = 10 * time.Second
	memoryPollInterval = 200 * time.Millisecond
)

var _ virt.Grower = (*Driver)(nil)

// Grow implements virt.Grower.
func (d *Driver) Grow(ctx context.Context, id cluster.InstanceID, from, to cluster.GuestSize) (cluster.GuestSize, error) {
	f, err := d.fitForGood(ctx, id)
	if err != nil {
		return from, err
	}
	if !f.on {
		return from, virt.ErrNotRunning
	}
	defer d.views.forget(id)
	failure := d.growGuest(ctx, f, from, to)
	if errors.Is(failure, virt.ErrUnavailable) {
		return from, failure
	}
	live, err := d.runningSize(ctx, f.dom)
	if err != nil {
		return from, err
	}
	has := cluster.GuestSize{VCPUs: int64(live.vcpus()), MemoryMiB: live.memoryMiB()}
	d.applyCPUWeight(ctx, f.dom)
	if err := d.defineSize(ctx, f.dom, has); err != nil { // The guest would lose what it got at its next start.
		return has, fmt.Errorf("%w: store the new size of %s: %w", virt.ErrUnavailable, id, err)
	}
	return has, failure
}

// growGuest adds the memory first, because only that can be refused by the guest.
func (d *Driver) growGuest(ctx context.Context, f deviceChange, from, to cluster.GuestSize) error {
	live := f.live.sizeView
	if to.VCPUs > int64(live.VCPU.Max) || to.MemoryMiB<<10 > live.TotalKiB {
		return fmt.Errorf("the guest was started with a maximum of %d vCPUs and %d MiB", live.VCPU.Max, live.TotalKiB>>10)
	}
	if to.MemoryMiB > max(from.MemoryMiB, live.bootMiB()) {
		if err := d.addMemory(ctx, f.dom, max(from.MemoryMiB-live.bootMiB(), 0)<<10, (to.MemoryMiB-live.bootMiB())<<10); err != nil {
			return err
		}
	}
	if to.VCPUs <= int64(live.vcpus()) {
		return nil
	}
	return tell(ctx, d.rpc, "add vCPUs", func(l *rpc.Libvirt) error {
		return l.DomainSetVcpusFlags(f.dom, uint32(to.VCPUs), uint32(rpc.DomainVCPULive))
	})
}

// addMemory has the guest grow its share of the virtio-mem device. If it does not take all, it is
// asked to return the rest, and the device is then limited to what the guest still holds.
func (d *Driver) addMemory(ctx context.Context, dom rpc.Domain, fromKiB, toKiB int64) error {
	taken, err := d.offerMemory(ctx, dom, toKiB, takeMemoryWithin)
	if err != nil || taken == toKiB {
		return err
	}
	kept, err := d.offerMemory(ctx, dom, fromKiB, returnMemoryWithin)
	if err == nil && kept > fromKiB {
		_, err = d.offerMemory(ctx, dom, kept, returnMemoryWithin)
	}
	if err != nil {
		return err
	}
	return fmt.Errorf("the guest took %d of %d MiB of new memory, and no more for %s: it needs a virtio-mem driver, and must bring new memory online",
		max(taken-fromKiB, 0)>>10, (toKiB-fromKiB)>>10, takeMemoryWithin)
}

// offerMemory sets the requested size of the virtio-mem device, and waits until the guest uses that
// much or has made no progress for a time. It returns what the guest uses.
func (d *Driver) offerMemory(ctx context.Context, dom rpc.Domain, sizeKiB int64, within time.Duration) (int64, error) {
	live, err := d.readDomain(ctx, dom, 0)
	if err != nil {
		return 0, err
	}
	device := memoryDevice(live)
	if device == nil {
		return 0, errors.New("the guest has no virtio-mem device")
	}
	device.Target.Requested = &libvirtxml.DomainMemorydevTargetRequested{Value: uint(sizeKiB), Unit: "KiB"}
	text, err := xml.Marshal(device)
	if err != nil {
		return 0, err
	}
	err = tell(ctx, d.rpc, "change memory size", func(l *rpc.Libvirt) error {
		return l.DomainUpdateDeviceFlags(dom, string(text), rpc.DomainDeviceModifyLive)
	})
	if err != nil {
		return 0, err
	}
	var onlined time.Time
	for deadline, nearest := time.Now(), int64(math.MaxInt64); ; {
		used, err := d.pluggedKiB(ctx, dom)
		if left := max(sizeKiB-used, used-sizeKiB); left < nearest {
			deadline, nearest = time.Now().Add(within), left
		} else if used < sizeKiB && time.Since(onlined) > onlineEvery { // Linux takes no more while about 1 GiB is offline.
			_, _ = d.agentOf(dom, agentQuerySeconds).onlineMemory(ctx) // without an agent, the guest has to do it
			onlined = time.Now()
		}
		if err != nil || used == sizeKiB || time.Now().After(deadline) {
			return used, err
		}
		if !backoff.Sleep(ctx, memoryPollInterval) {
			return 0, fmt.Errorf("%w: wait for the guest to change its memory: %w", virt.ErrUnavailable, ctx.Err())
		}
	}
}

// pluggedKiB returns how much of the virtio-mem device the guest uses.
func (d *Driver) pluggedKiB(ctx context.Context, dom rpc.Domain) (int64, error) {
	live, err := d.runningSize(ctx, dom)
	return live.Spare.CurrentKiB, err
}

func (d *Driver) runningSize(ctx context.Context, dom rpc.Domain) (sizeView, error) {
	live, err := d.look(ctx, dom, 0)
	if err == nil && live.Number == "" {
		err = virt.ErrNotRunning
	}
	return live.sizeView, err
}

// defineSize changes the size with which a running domain boots the next time. libvirt has no call
// that sets the memory of a domain with a NUMA cell, so the whole definition is replaced.
func (d *Driver) defineSize(ctx context.Context, dom rpc.Domain, size cluster.GuestSize) error {
	done, err := d.nicLocks.take(ctx, instanceID(dom.UUID))
	if err != nil {
		return err
	}
	defer done()
	defined, err := d.readDomain(ctx, dom, rpc.DomainXMLInactive|rpc.DomainXMLSecure)
	if err != nil {
		return err
	}
	defined.VCPU.Current, defined.VCPUs = uint(size.VCPUs), nil
	if memoryDevice(defined) != nil {
		setBootMemory(defined, size.MemoryMiB)
	}
	text, err := defined.Marshal()
	if err != nil {
		return err
	}
	return d.define(ctx, text)
}
