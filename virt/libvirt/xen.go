package libvirt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Xen is the VirtType of a host that was booted into Xen. Open creates its driver.
const Xen VirtType = "xen"

const (
	xenURI  = "xen:///system"
	xenType = "xen" // of domains
	xenGRUB = "/usr/lib/grub-xen/grub-i386-xen_pvh.bin"
)

// xenDriver runs guests through libvirt's libxl driver. It shares a Driver's connection, files and
// metadata, and offers only those of its methods that need no QEMU monitor.
//
// It relies on this behavior of libvirt 11.3 and Xen 4.20:
//
//   - A guest's reboot replaces its Xen domain. libvirt shows it as shut off meanwhile, with a job.
//   - Device aliases are dropped, so a disk's serial number holds its alias. The guest sees neither.
//   - Disks are not locked, and a pause does not wait for writes in flight.
//   - A guest that was suspended for a save or a migration that then failed is never resumed, and
//     libvirt still shows it as running.
type xenDriver struct {
	base     *Driver
	script   string // see vifScript
	consoles pvConsoles
}

var (
	_ virt.Driver         = (*xenDriver)(nil)
	_ virt.VethUser       = (*xenDriver)(nil)
	_ virt.Backups        = (*xenDriver)(nil)
	_ virt.MomentCapturer = (*xenDriver)(nil)
	_ virt.DiskFiles      = (*xenDriver)(nil)
	_ virt.DiskDiscarder  = (*xenDriver)(nil)
	_ virt.DiskMover      = (*xenDriver)(nil)
)

// Open returns the driver of cfg.VirtType.
func Open(cfg Config) (driver virt.Driver, err error) {
	if cfg.VirtType == Xen {
		driver, err = newXen(cfg)
	} else {
		driver, err = New(cfg)
	}
	if err != nil {
		return nil, err
	}
	return driver, nil
}

// newXen is New for Xen. It ignores the URI, the VirtType, the CPU settings and Blocks.
func newXen(cfg Config) (*xenDriver, error) {
	if strings.Contains(cfg.DataDir, ",") {
		return nil, fmt.Errorf("data directory %q: Xen cannot use a path with a comma", cfg.DataDir)
	}
	base, err := New(cfg.forXen())
	if err != nil {
		return nil, err
	}
	x := &xenDriver{base: base, script: filepath.Join(cfg.DataDir, vifScriptFile)}
	if err := x.writeVifScript(); err != nil {
		return nil, errors.Join(err, base.Close())
	}
	return x, nil
}

func (c Config) forXen() Config {
	c.URI, c.VirtType, c.CPUMode, c.CPUModel, c.Blocks = xenURI, QEMU, "", "", nil
	return c
}

func (c Config) xen() bool { return c.URI == xenURI }

// checkXenBoot returns an error unless this system is the control domain of Xen.
func checkXenBoot() error {
	if text, _ := os.ReadFile("/proc/xen/capabilities"); !strings.Contains(string(text), "control_d") {
		return errors.New("this host was not booted into Xen: install the package xen-system-amd64, and reboot into its entry in the boot menu")
	}
	return nil
}

// checkXen examines a host without changing it. It fails if libvirt cannot run Xen guests.
func checkXen(ctx context.Context, cfg Config) error {
	cfg, err := cfg.forXen().withDefaults()
	if err = cmp.Or(err, checkXenBoot()); err != nil {
		return err
	}
	k := newLink(cfg.Socket, cfg.URI, cfg.CallTimeout, cfg.Log)
	defer k.close()
	if err := ping(ctx, k); err != nil {
		return fmt.Errorf("libvirtd needs the package libvirt-daemon-driver-xen: %w", err)
	}
	return nil
}

// Host returns this host's resources and capabilities.
func (x *xenDriver) Host(ctx context.Context) (virt.Host, error) {
	if err := checkXenBoot(); err != nil {
		return virt.Host{}, err
	}
	h, err := x.host(ctx)
	if err != nil {
		return virt.Host{}, fmt.Errorf("describe host: %w", err)
	}
	return h, nil
}

func (x *xenDriver) host(ctx context.Context) (virt.Host, error) {
	d := x.base
	caps, err := d.capabilities(ctx)
	if err != nil {
		return virt.Host{}, err
	}
	// libvirt does not confine the QEMU that serves a guest's disks and emulated devices.
	h := virt.Host{Type: "Xen", UUID: caps.Host.UUID, Confinement: unconfined, Bridges: bridges("/sys/class/net"),
		EmulatorNames: emulators(caps), Revives: revivingSettings("/") != ""}
	err = tell(ctx, d.rpc, "get node info", func(l *rpc.Libvirt) error {
		version, err := l.ConnectGetVersion()
		node, nodeErr := nodeInfo(l)
		dom0, lookErr := l.DomainLookupByID(0)
		if err = cmp.Or(err, nodeErr, lookErr); err != nil {
			return err
		}
		_, dom0KiB, _, _, _, err := l.DomainGetInfo(dom0)
		if dom0KiB < node.memoryKiB { // Otherwise dom0 has no limit, and shrinks when a guest starts.
			node.memoryKiB -= dom0KiB
		}
		h.Version, h.CPU, h.MemoryMiB = int(version), node.cpu, int64(node.memoryKiB/1024)
		return err
	})
	if err != nil {
		return virt.Host{}, err
	}
	h.Traits = []string{"COMPUTE_NODE", cluster.TraitNoUEFI}
	if cpu := caps.Host.CPU; cpu != nil {
		h.CPU.Arch, h.CPU.Model, h.CPU.Vendor = cpu.Arch, cpu.Model, cpu.Vendor
		for _, f := range cpu.FeatureFlags {
			h.Traits = append(h.Traits, cpuTraits([]string{f.Name})...)
		}
	}
	if !slices.ContainsFunc(caps.Guests, func(g libvirtxml.CapsGuest) bool { return g.OSType == "hvm" }) {
		return virt.Host{}, errors.New("the processor's virtualization is off or missing, so Xen can run neither HVM nor PVH guests")
	}
	modes := []string{cluster.ModeHVM}
	if there, _ := exists(xenGRUB); there {
		modes = append(modes, cluster.ModeParavirtual)
	}
	h.Capabilities = cluster.NewCapabilities(cluster.BusXen, modes)
	h.DiskGiB, h.DiskFreeGiB, err = d.store.room()
	return h, err
}

// xenTool runs one of Xen's programs, for what libvirt does not offer.
func xenTool(ctx context.Context, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, defaultCallTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%w: run %s: %w: %s", virt.ErrUnavailable, name, err, strings.TrimSpace(string(out)))
	}
	return strings.TrimSpace(string(out)), nil
}

func xenLacks(f cluster.Feature) error {
	return fmt.Errorf("%w: Xen hosts do not support %s", virt.ErrUnsupported, f.Text())
}

// Stamp implements virt.Driver.
func (x *xenDriver) Stamp(ctx context.Context, s virt.Stamp) error { return x.base.Stamp(ctx, s) }

// Console implements virt.Driver.
func (x *xenDriver) Console(ctx context.Context, id cluster.InstanceID) (io.ReadCloser, error) {
	return x.base.Console(ctx, id)
}

// Events implements virt.Driver.
func (x *xenDriver) Events() <-chan virt.Event { return x.base.Events() }

// Close implements virt.Driver.
func (x *xenDriver) Close() error {
	x.consoles.close()
	return x.base.Close()
}

// Diagnostics is not supported.
func (*xenDriver) Diagnostics(context.Context, cluster.InstanceID) (cluster.Diagnostics, error) {
	return cluster.Diagnostics{}, xenLacks(cluster.FeatureDiagnostics)
}

// Crash is not supported.
func (*xenDriver) Crash(context.Context, cluster.InstanceID) error {
	return xenLacks(cluster.FeatureDiagnostics)
}

// SetPassword is not supported.
func (*xenDriver) SetPassword(context.Context, cluster.InstanceID, string, string) error {
	return xenLacks(cluster.FeatureGuestAgent)
}
