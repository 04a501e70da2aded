package libvirt

import (
	"context"
	"encoding/xml"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"
	"golang.org/x/sys/unix"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/reclaim"
	"github.com/kilonova/kilonova/virt"
)

// Host returns this host's resources and capabilities.
func (d *Driver) Host(ctx context.Context) (virt.Host, error) {
	h, err := d.host(ctx)
	if err != nil {
		return virt.Host{}, fmt.Errorf("describe host: %w", err)
	}
	return h, nil
}

func (d *Driver) host(ctx context.Context) (virt.Host, error) {
	kind, err := ask(ctx, d.rpc, "get type", func(l *rpc.Libvirt) (string, error) { return l.ConnectGetType() })
	if err != nil {
		return virt.Host{}, err
	}
	version, err := ask(ctx, d.rpc, "get version", func(l *rpc.Libvirt) (uint64, error) { return l.ConnectGetVersion() })
	if err != nil {
		return virt.Host{}, err
	}
	caps, err := d.capabilities(ctx)
	if err != nil {
		return virt.Host{}, err
	}
	node, err := ask(ctx, d.rpc, "get node info", nodeInfo)
	if err != nil {
		return virt.Host{}, err
	}
	p, err := d.platform(ctx)
	if err != nil {
		return virt.Host{}, err
	}
	if err := d.checkKVM(ctx, p); err != nil {
		return virt.Host{}, err
	}
	h := virt.Host{
		Type: kind, Version: int(version), MemoryMiB: int64(node.memoryKiB / 1024),
		CPU: node.cpu, KVM: d.kvmProved(ctx, p), Confinement: confinement(caps),
		EmulatorNames: emulators(caps), Bridges: bridges("/sys/class/net"),
	}
	h.UUID, h.Capabilities = caps.Host.UUID, cluster.QEMUCapabilities()
	h.CPU.Arch, h.CPU.Model, h.CPU.Vendor = caps.Host.CPU.Arch, caps.Host.CPU.Model, caps.Host.CPU.Vendor
	if h.DiskGiB, h.DiskFreeGiB, err = d.store.room(); err != nil {
		return virt.Host{}, err
	}
	if h.AsRoot, h.Unfiltered, err = d.rights(ctx, caps, p); err != nil {
		return virt.Host{}, err
	}
	if !d.cfg.mock() {
		if h.Platform, h.Traits, err = d.describePlatform(ctx, p); err != nil {
			return virt.Host{}, err
		}
		h.Inventory = d.hardware.Inventory()
		guestsSettings := revivingSettings("/")
		if h.Revives = guestsSettings != ""; h.Revives {
			d.caps.revived.Do(func() {
				d.log.Warn("libvirt-guests restarts guests at boot, even those that failed over to another host: a server may run twice and corrupt its disks",
					"file", guestsSettings, "set", "ON_BOOT=ignore")
			})
		}
		if barred := passable(d.store.root); barred != "" {
			d.log.Warn("QEMU cannot reach guest disks unless it runs as root: make the directory searchable (chmod o+x)",
				"directory", barred)
		}
	}
	return h, nil
}

// node is what virNodeGetInfo says, in sums over the whole host.
type node struct {
	memoryKiB uint64
	cpu       virt.CPU
}

func nodeInfo(l *rpc.Libvirt) (node, error) {
	_, memory, cpus, _, nodes, sockets, cores, threads, err := l.NodeGetInfo()
	n := node{memoryKiB: memory, cpu: virt.CPU{
		Count: int(cpus), Sockets: int(sockets) * max(int(nodes), 1), Cores: int(cores), Threads: int(threads),
	}}
	return n, err
}

// confinement names what keeps a guest's QEMU from the rest of the host.
func confinement(caps *libvirtxml.Caps) string {
	for _, m := range caps.Host.SecModel {
		if m.Name == "apparmor" || m.Name == "selinux" {
			return m.Name
		}
	}
	return unconfined
}

const unconfined = "none"

// emulators lists the architectures that guests can have.
func emulators(caps *libvirtxml.Caps) []string {
	var l []string
	for _, g := range caps.Guests {
		if !slices.Contains(l, g.Arch.Name) {
			l = append(l, g.Arch.Name)
		}
	}
	slices.Sort(l)
	return l
}

// bridges lists the Linux bridges of this network namespace. A host without sysfs has none.
func bridges(sysClassNet string) map[string]bool {
	found := map[string]bool{}
	paths, _ := filepath.Glob(filepath.Join(sysClassNet, "*", "bridge")) // the pattern is well-formed
	for _, p := range paths {
		if info, err := os.Stat(p); err == nil && info.IsDir() {
			found[filepath.Base(filepath.Dir(p))] = true
		}
	}
	return found
}

// room gives the size of the instances' file system and what is free of it, in GiB.
func (s store) room() (total, free int64, err error) {
	var st unix.Statfs_t
	if err := reclaim.Statfs(s.root, &st); err != nil {
		return 0, 0, fmt.Errorf("measure %s: %w", s.root, err)
	}
	block := uint64(st.Bsize)
	return int64(st.Blocks * block / gib), int64(st.Bavail * block / gib), nil
}

// hostModel gives the CPU of mode host-model as a cpu element, or "" where there is none.
func hostModel(caps *libvirtxml.DomainCaps) (string, error) {
	if caps.CPU == nil {
		return "", nil
	}
	for _, m := range caps.CPU.Modes {
		if m.Name != "host-model" || m.Supported != "yes" || len(m.Models) == 0 {
			continue
		}
		cpu := libvirtxml.DomainCPU{Mode: "custom", Match: "exact", Vendor: m.Vendor,
			Model: &libvirtxml.DomainCPUModel{Fallback: "forbid", Value: m.Models[0].Name}}
		for _, f := range m.Features {
			cpu.Features = append(cpu.Features, libvirtxml.DomainCPUFeature(f))
		}
		b, err := xml.Marshal(cpu)
		return string(b), err
	}
	return "", nil
}

// defaultMachine names the default machine of a platform.
func defaultMachine(p platform) string { return machine(hardware{}, p) }

// cpuTraits gives the traits of the CPU features that os-traits knows, by its rule: HW_CPU_X86_ and the name.
func cpuTraits(features []string) []string {
	var l []string
	for _, f := range features {
		if t, ok := x86Traits[f]; ok {
			l = append(l, t)
		}
	}
	return l
}

// deviceTraits gives the traits of the devices that guests can have.
func deviceTraits(caps *libvirtxml.DomainCaps) []string {
	l := []string{"COMPUTE_NODE", "COMPUTE_NET_VIF_MODEL_VIRTIO", "COMPUTE_NET_VIF_MODEL_E1000", "COMPUTE_NET_VIF_MODEL_RTL8139"}
	if caps.Devices == nil {
		return l
	}
	l = append(l, enumTraits("COMPUTE_STORAGE_BUS_", caps.Devices.Disk, "bus", diskBuses)...)
	return append(l, enumTraits("COMPUTE_GRAPHICS_MODEL_", caps.Devices.Video, "modelType", videoModels)...)
}

// enumTraits gives a trait for each value that both libvirt and the image properties know.
func enumTraits(prefix string, device *libvirtxml.DomainCapsDevice, enum string, known []string) []string {
	var l []string
	if device == nil {
		return nil
	}
	for _, e := range device.Enums {
		for _, v := range e.Values {
			if e.Name == enum && slices.Contains(known, v) {
				l = append(l, prefix+strings.ToUpper(v))
			}
		}
	}
	return l
}
