package node

import (
	"fmt"
	"time"

	"github.com/kilonova/kilonova/node/failpoint"
	"github.com/kilonova/kilonova/node/lease"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt"
	"github.com/kilonova/kilonova/virt/sim"
)

// What a simulated hypervisor keeps in the data directory.
const (
	simFile    = "sim.json" // its records
	simSockets = "sim"      // its sockets
)

// Simulated reports whether the host is only simulated, so that the node must leave the real one alone.
func (h *Hypervisor) Simulated() bool { return h.Driver == "sim" }

// openDriver makes the hypervisor driver that the configuration names.
func openDriver(cfg *Config, dir *dataDir, clusterID, boot string, blocks virt.BlockDevices) (virt.Driver, error) {
	if cfg.Witness {
		return sim.New(sim.Config{Host: virt.Host{CPU: virt.CPU{Count: 1, Sockets: 1, Cores: 1, Threads: 1}}, File: dir.file(simFile), Sockets: dir.file(simSockets), HostBoot: boot})
	}
	h := cfg.Hypervisor
	if h.Simulated() {
		bridges := map[string]bool{}
		for _, b := range cfg.Bridges {
			bridges[b] = true // a simulated host has every bridge that it is told of
		}
		now, err := dir.simClock(boot, time.Now, lease.BootTime)
		if err != nil {
			return nil, fmt.Errorf("start the simulated host's clock: %w", err)
		}
		host := virt.Host{
			CPU:       virt.CPU{Arch: "x86_64", Count: h.Sim.VCPUs, Sockets: 1, Cores: h.Sim.VCPUs, Threads: 1},
			MemoryMiB: h.Sim.MemoryMiB, DiskGiB: h.Sim.DiskGiB, DiskFreeGiB: h.Sim.DiskGiB, Bridges: bridges,
		}
		host.Inventory = sim.Inventory(&host, max(1, h.Sim.Cells), h.Sim.GPUs, h.Sim.HugePages)
		if err := h.simPlatform().Describe(&host); err != nil {
			return nil, err
		}
		c := sim.Config{
			Now: now, Host: host,
			File: dir.file(simFile), Sockets: dir.file(simSockets), HostBoot: boot, Boot: h.Sim.BootDelay,
		}
		if cfg.machine != nil {
			return cfg.machine.Hypervisor(c)
		}
		d, err := sim.New(c)
		if err != nil {
			return nil, err
		}
		failpoint.OnOutage(outages(d))
		return d, nil
	}
	c := cfg.libvirtConfig(dir.path, clusterID)
	c.Blocks = blocks
	d, err := libvirt.Open(c)
	if err != nil {
		return nil, fmt.Errorf("open the libvirt driver: %w", err)
	}
	return d, nil
}

// outages gives what makes a simulated hypervisor unreachable for a while. One that begins during another lasts as long as it is to.
func outages(d *sim.Driver) func(lasts time.Duration) {
	back := time.AfterFunc(0, func() { d.SetDown(false) })
	return func(lasts time.Duration) {
		back.Reset(lasts)
		d.SetDown(true)
	}
}

// maxStarts limits the guests that are built or started at once, separately for those in Ceph and for
// the others. Together they must leave some of libvirtd's 20 workers (max_workers) for other calls.
const maxStarts = 8
