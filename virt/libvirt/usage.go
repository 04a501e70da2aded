package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
	"github.com/prometheus/procfs"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// usageStats are the statistics that only QEMU has. In libvirt 9.0 they cost five QMP commands for
// each guest: query-balloon and qom-get for the memory, and query-blockstats (twice) and
// query-named-block-nodes for the disks. That is most of the cost of a sample, so GuestUsage asks
// for them only if their last reading is older than monitorRest.
//
// CPU times and NIC counters come from /proc. For those, libvirt would send another QMP command to
// each guest, and read /proc/net/dev once for each NIC.
const (
	usageStats  = rpc.DomainStatsBalloon | rpc.DomainStatsBlock
	monitorRest = 45 * time.Second
)

// maxUsageCalls limits the calls for statistics that libvirtd has not answered. Each QEMU that
// hangs, for example on its storage, keeps one call and one of libvirtd's 20 workers waiting. Later
// calls skip that guest, but without a limit many such guests would take all the workers.
const maxUsageCalls = 3

var _ virt.UsageReporter = (*Driver)(nil)

// GuestUsage implements virt.UsageReporter. It includes foreign domains.
func (d *Driver) GuestUsage(ctx context.Context) (map[cluster.InstanceID]virt.Usage, error) {
	partial := d.usageCalls.Load() >= maxUsageCalls
	if last := d.usageRead.Load(); last != nil && time.Since(*last) < monitorRest {
		partial = true
	}
	var records []rpc.DomainStatsRecord
	var err error
	if partial {
		records, err = d.activeRecords(ctx)
	} else if records, err = d.monitorRecords(ctx, usageStats); err == nil {
		d.usageRead.Store(new(time.Now()))
	}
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
		u := usageOf(r, v, taps)
		if u.Partial = partial; partial {
			u.DisksUnknown = true
		}
		if pid, t, err := d.cpuTime(r.Dom); err == nil { // otherwise QEMU has just exited
			u.CPUs, u.CPUTime, u.Uptime, u.VCPUs = v.vcpus(), t, d.uptime(r.Dom), vcpuUsage(pid)
		}
		all[instanceID(r.Dom.UUID)] = u
	}
	return all, nil
}

// cpuTime returns the ID and the CPU time of a domain's whole QEMU process.
func (d *Driver) cpuTime(dom rpc.Domain) (pid int, _ time.Duration, _ error) {
	text, err := os.ReadFile(d.seen(filepath.Join(qemuRunDir, dom.Name+".pid")))
	if err != nil {
		return 0, 0, err
	}
	pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return 0, 0, err
	}
	process, err := procfs.NewProc(pid)
	if err != nil {
		return 0, 0, err
	}
	stat, err := process.Stat()
	return pid, time.Duration(stat.CPUTime()*1e3+0.5) * time.Millisecond, err
}

// vcpuUsage reads the scheduler's statistics of QEMU's threads "CPU 0/KVM", "CPU 0/TCG" and so on.
// libvirt's own figure would cost a QMP command, and 9.0 has none for emulated guests.
func vcpuUsage(pid int) (all []virt.VCPUUsage) {
	threads, _ := procfs.AllThreads(pid) // without them, the figures are unknown
	for _, thread := range threads {
		if name, _ := thread.Comm(); !strings.HasPrefix(name, "CPU ") && !strings.HasPrefix(name, "ALL CPUs") {
			continue
		}
		if s, err := thread.Schedstat(); err == nil {
			all = append(all, virt.VCPUUsage{Thread: thread.PID, Ran: time.Duration(s.RunningNanoseconds), Waited: time.Duration(s.WaitingNanoseconds)})
		}
	}
	return all
}

// defaultCPUPeriod is the kernel's period of a CPU quota, in microseconds.
const defaultCPUPeriod = 100_000

// activeRecords lists the active domains without a QMP command.
func (d *Driver) activeRecords(ctx context.Context) ([]rpc.DomainStatsRecord, error) {
	return ask(ctx, d.rpc, "list active domains", func(l *rpc.Libvirt) ([]rpc.DomainStatsRecord, error) {
		return l.ConnectGetAllDomainStats(nil, uint32(rpc.DomainStatsState), uint32(rpc.ConnectGetAllDomainsStatsActive))
	})
}

// monitorRecords gets statistics of all active domains. With NOWAIT, libvirt sends no QMP command
// to a domain that is locked by another job. The call outlives ctx, so that it counts towards
// maxUsageCalls for as long as it occupies libvirtd.
func (d *Driver) monitorRecords(ctx context.Context, stats rpc.DomainStatsTypes) ([]rpc.DomainStatsRecord, error) {
	d.usageCalls.Add(1)
	var records []rpc.DomainStatsRecord
	done := make(chan error, 1)
	d.wg.Go(func() {
		err := d.slowly(d.lifetime, "get statistics of all domains", func(l *rpc.Libvirt) (err error) {
			records, err = l.ConnectGetAllDomainStats(nil, uint32(stats), uint32(rpc.ConnectGetAllDomainsStatsActive|rpc.ConnectGetAllDomainsStatsNowait))
			return err
		})
		d.usageCalls.Add(-1)
		done <- err
	})
	select {
	case err := <-done:
		return records, err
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
	u := virt.Usage{Run: int64(r.Dom.ID), MemoryBytes: int64(usedKiB(numbers)) << 10, Agent: v.agent()}
	if period := cmp.Or(v.CPUTune.Period, defaultCPUPeriod); v.CPUTune.Quota > 0 && v.CPUTune.Quota < period {
		u.CPULimit = float64(v.CPUTune.Quota) / float64(period)
	}
	limits := map[string]cluster.DiskTuning{}
	for _, disk := range v.Disks {
		limits[disk.Target.Dev] = cluster.DiskTuning(disk.IOTune)
	}
	requests := func(count, nanoseconds string) virt.Requests {
		return virt.Requests{Count: numbers[count], Time: time.Duration(numbers[nanoseconds])}
	}
	disks := int(numbers[rpc.DomainStatsBlockCount])
	for i := range disks {
		prefix := rpc.DomainStatsBlockPrefix + strconv.Itoa(i)
		if read, ok := numbers[prefix+rpc.DomainStatsBlockSuffixRdBytes]; ok {
			u.Disks = append(u.Disks, virt.DeviceUsage{
				Name: names[prefix+rpc.DomainStatsBlockSuffixName], In: read, Out: numbers[prefix+rpc.DomainStatsBlockSuffixWrBytes],
				Reads:   requests(prefix+rpc.DomainStatsBlockSuffixRdReqs, prefix+rpc.DomainStatsBlockSuffixRdTimes),
				Writes:  requests(prefix+rpc.DomainStatsBlockSuffixWrReqs, prefix+rpc.DomainStatsBlockSuffixWrTimes),
				Flushes: requests(prefix+rpc.DomainStatsBlockSuffixFlReqs, prefix+rpc.DomainStatsBlockSuffixFlTimes),
				Limit:   limits[names[prefix+rpc.DomainStatsBlockSuffixName]],
			})
		}
	}
	for _, n := range v.NICs {
		if tap, ok := taps[n.Target.Dev]; ok { // the guest receives what the host sends into its tap
			u.NICs = append(u.NICs, virt.DeviceUsage{Name: n.MAC.Address, In: tap.TxBytes, Out: tap.RxBytes})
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
