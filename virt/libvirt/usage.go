package libvirt

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"github.com/prometheus/procfs"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// usageStats are the groups of statistics that GuestUsage asks for. In libvirt 9.0 they cost six
// QMP commands for each guest: query-stats for the CPU, query-balloon and qom-get for the memory,
// and query-blockstats (twice) and query-named-block-nodes for the disks.
//
// The group of interfaces is left out, because libvirt reads /proc/net/dev once for each NIC.
const usageStats = rpc.DomainStatsCPUTotal | rpc.DomainStatsBalloon | rpc.DomainStatsBlock

// maxUsageCalls limits the calls for statistics that libvirtd has not answered. Each QEMU that
// hangs, for example on its storage, keeps one call and one of libvirtd's 20 workers waiting. Later
// calls skip that guest, but without a limit many such guests would take all the workers.
const maxUsageCalls = 3

var _ virt.UsageReporter = (*Driver)(nil)

// GuestUsage implements virt.UsageReporter. It includes foreign domains.
func (d *Driver) GuestUsage(ctx context.Context) (map[cluster.InstanceID]virt.Usage, error) {
	records, err := d.usageRecords(ctx)
	if err != nil {
		return nil, fmt.Errorf("read guest statistics: %w", err)
	}
	// A tap is in the host's network namespace, also if its switch is not. Another thread of this
	// process, even the main one, may be in a switch's namespace at the moment.
	var taps procfs.NetDev
	if proc, err := procfs.NewFS("/proc/thread-self"); err == nil {
		taps, _ = proc.NetDev() // without it, the NICs' figures are unknown
	}
	all := make(map[cluster.InstanceID]virt.Usage, len(records))
	for _, r := range records {
		v, err := d.viewOf(ctx, r.Dom, true)
		if errors.Is(err, virt.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read guest statistics: %w", err)
		}
		all[instanceID(r.Dom.UUID)] = usageOf(r, v, taps)
	}
	return all, nil
}

// usageRecords gets the statistics of all active domains. With NOWAIT, libvirt sends no QMP command
// to a domain that is locked by another job. The call outlives ctx, so that it counts towards
// maxUsageCalls for as long as it occupies libvirtd.
func (d *Driver) usageRecords(ctx context.Context) ([]rpc.DomainStatsRecord, error) {
	if d.usageCalls.Add(1) > maxUsageCalls {
		d.usageCalls.Add(-1)
		return nil, fmt.Errorf("%w: %d earlier calls have not returned", virt.ErrUnavailable, maxUsageCalls)
	}
	var records []rpc.DomainStatsRecord
	done := make(chan error, 1)
	d.wg.Go(func() {
		err := d.slowly(d.lifetime, "get statistics of all domains", func(l *rpc.Libvirt) (err error) {
			records, err = l.ConnectGetAllDomainStats(nil, uint32(usageStats), uint32(rpc.ConnectGetAllDomainsStatsActive|rpc.ConnectGetAllDomainsStatsNowait))
			return err
		})
		d.usageCalls.Add(-1)
		done <- err
	})
	select {
	case err := <-done:
		if err != nil {
			return nil, err
		}
		return records, nil
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: no response: %w", virt.ErrUnavailable, ctx.Err())
	}
}

func usageOf(r rpc.DomainStatsRecord, v domainView, taps procfs.NetDev) virt.Usage {
	numbers, names := map[string]uint64{}, map[string]string{}
	for _, p := range r.Params {
		switch x := p.Value.I.(type) {
		case uint64:
			numbers[p.Field] = x
		case uint32:
			numbers[p.Field] = uint64(x)
		case string:
			names[p.Field] = x
		}
	}
	u := virt.Usage{Run: int64(r.Dom.ID), MemoryBytes: int64(usedKiB(numbers)) << 10}
	if t, ok := numbers[rpc.DomainStatsCPUTime]; ok { // of the whole QEMU process
		u.CPUs, u.CPUTime = v.VCPUs, time.Duration(t)
	}
	disks := int(numbers[rpc.DomainStatsBlockCount])
	for i := range disks {
		prefix := rpc.DomainStatsBlockPrefix + strconv.Itoa(i)
		if read, ok := numbers[prefix+rpc.DomainStatsBlockSuffixRdBytes]; ok {
			u.Disks = append(u.Disks, virt.DeviceUsage{
				Name: names[prefix+rpc.DomainStatsBlockSuffixName], In: read, Out: numbers[prefix+rpc.DomainStatsBlockSuffixWrBytes],
			})
		}
	}
	for _, n := range v.NICs {
		if tap, ok := taps[n.Target.Dev]; ok { // the guest receives what the host sends into its tap
			u.NICs = append(u.NICs, virt.DeviceUsage{Name: tap.Name, In: tap.TxBytes, Out: tap.RxBytes})
		}
	}
	u.DisksUnknown, u.NICsUnknown = disks > 0 && len(u.Disks) == 0, len(v.NICs) > 0 && len(u.NICs) == 0
	return u
}

// usedKiB returns the memory that a guest uses, or 0. Its balloon driver reports its total memory
// as "available", and what it could free as "usable" or, without its caches, as "unused". For a
// guest without the driver, the result is the resident memory of QEMU.
func usedKiB(s map[string]uint64) uint64 {
	used := s[rpc.DomainStatsBalloonRss]
	for _, field := range []string{rpc.DomainStatsBalloonUsable, rpc.DomainStatsBalloonUnused} {
		if free, ok := s[field]; ok && free < s[rpc.DomainStatsBalloonAvailable] {
			used = s[rpc.DomainStatsBalloonAvailable] - free
			break
		}
	}
	return min(used, s[rpc.DomainStatsBalloonMaximum]) // the guest's own figures may be anything
}
