package libvirt

import (
	"cmp"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
)

// cpuTune shares processors out as the flavor says; nil: it says nothing.
func cpuTune(t cluster.CPUTuning) *libvirtxml.DomainCPUTune {
	if t == (cluster.CPUTuning{}) {
		return nil
	}
	c := &libvirtxml.DomainCPUTune{}
	if t.Shares > 0 {
		c.Shares = &libvirtxml.DomainCPUTuneShares{Value: uint(t.Shares)}
	}
	if t.Period > 0 {
		c.Period = &libvirtxml.DomainCPUTunePeriod{Value: uint64(t.Period)}
	}
	if t.Quota > 0 {
		c.Quota = &libvirtxml.DomainCPUTuneQuota{Value: t.Quota}
	}
	return c
}

// ioTune bounds a disk: as the flavor says one that comes with it, and a volume as its type does.
func ioTune(t cluster.DiskTuning) *libvirtxml.DomainDiskIOTune {
	if t == (cluster.DiskTuning{}) {
		return nil
	}
	return &libvirtxml.DomainDiskIOTune{
		TotalBytesSec: uint64(t.TotalBytes), ReadBytesSec: uint64(t.ReadBytes), WriteBytesSec: uint64(t.WriteBytes),
		TotalIopsSec: uint64(t.TotalOps), ReadIopsSec: uint64(t.ReadOps), WriteIopsSec: uint64(t.WriteOps),
	}
}

// random is the guest's source of random numbers, which every guest has whose flavor does not forbid it.
func random(t cluster.RandomTuning) []libvirtxml.DomainRNG {
	if t.Off {
		return nil
	}
	r := libvirtxml.DomainRNG{
		Model:   "virtio",
		Backend: &libvirtxml.DomainRNGBackend{Random: &libvirtxml.DomainRNGBackendRandom{Device: "/dev/urandom"}},
	}
	if t.Bytes > 0 {
		r.Rate = &libvirtxml.DomainRNGRate{Bytes: uint(t.Bytes), Period: uint(t.Period)}
	}
	return []libvirtxml.DomainRNG{r}
}

// preferTopology lays out the processors as t prefers it, within the limits. As in Nova, a preference that does not go with their number is met
// as far as possible: of all layouts that have as many, the one that agrees in most; then the one with few threads and many sockets,
// or few with OneSocket.
func (h *hardware) preferTopology(vcpus int, t cluster.Tuning, limits cluster.Hardware) {
	byDefault, moreSockets := limits.AllowsTopology(int64(vcpus), 1, 1), 1
	if limits.Defaults.OneSocket {
		byDefault, moreSockets = limits.AllowsTopology(1, int64(vcpus), 1), -1
	}
	if t.Sockets == 0 && t.Cores == 0 && t.Threads == 0 && byDefault {
		return
	}
	type layout struct{ sockets, cores, threads int }
	rank := func(l layout) (agrees int) {
		for _, pair := range [][2]int64{{int64(l.sockets), t.Sockets}, {int64(l.cores), t.Cores}, {int64(l.threads), t.Threads}} {
			if pair[0] == pair[1] {
				agrees++
			}
		}
		return agrees
	}
	var best layout
	for sockets := 1; sockets <= vcpus; sockets++ {
		for cores := 1; vcpus%sockets == 0 && cores <= vcpus/sockets; cores++ {
			if vcpus%(sockets*cores) != 0 {
				continue
			}
			l := layout{sockets, cores, vcpus / (sockets * cores)}
			if !limits.AllowsTopology(int64(l.sockets), int64(l.cores), int64(l.threads)) {
				continue
			}
			if best.sockets == 0 || cmp.Or(cmp.Compare(rank(l), rank(best)), cmp.Compare(best.threads, l.threads), moreSockets*cmp.Compare(l.sockets, best.sockets)) > 0 {
				best = l
			}
		}
	}
	h.sockets, h.cores, h.threads = best.sockets, best.cores, best.threads
}
