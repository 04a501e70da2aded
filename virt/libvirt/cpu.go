package libvirt

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// Errors about Config.CPUMode and Config.CPUModel.
var (
	// ErrUnknownCPUModel says that the hypervisor has no CPU model of that name.
	ErrUnknownCPUModel = errors.New("unknown CPU model")

	// ErrUnusableCPU says that this host cannot provide the CPU mode or model.
	ErrUnusableCPU = errors.New("unusable CPU setting")
)

// CheckCPU asks libvirt whether the host can give guests the configured CPU. It writes no files.
// Errors other than ErrUnknownCPUModel and ErrUnusableCPU say that it could not find out.
func CheckCPU(ctx context.Context, cfg Config) error {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return err
	}
	d := &Driver{cfg: cfg, log: cfg.Log, rpc: newLink(cfg.Socket, cfg.URI, cfg.CallTimeout, cfg.Log), prober: NewProber()}
	defer d.rpc.close()
	p, err := d.platform(ctx)
	if err == nil {
		_, _, err = d.describePlatform(ctx, p)
	}
	return err
}

// chooseCPU returns the CPU mode that guests get with these settings, and libvirt's spelling of the
// model. libvirt itself would start a guest without the features that the host lacks.
func (o *offers) chooseCPU(mode, model string) (string, string, error) {
	switch {
	case mode == "" && o.caps.Arch == cluster.ArchArm64: // KVM has no named models there.
		return wholeHostCPU(o.accelerator), "", nil
	case mode == "" && o.accelerator == string(KVM) && cpuMode(&o.caps, cluster.CPUHostModel) != nil:
		return cluster.CPUHostModel, "", nil
	case mode == "":
		return wholeHostCPU(o.accelerator), "", nil
	}
	supported := cpuMode(&o.caps, mode)
	if supported == nil {
		return "", "", fmt.Errorf("%w: the hypervisor has no CPU mode %s with virt type %s", ErrUnusableCPU, mode, o.accelerator)
	}
	if mode != cluster.CPUCustom {
		return mode, "", nil
	}
	usable := "it has no usable named model"
	if o.host.Models != "" {
		usable = "usable models are " + strings.Join(o.host.Models.Names(), ", ")
	}
	for _, m := range supported.Models {
		switch {
		case !strings.EqualFold(m.Name, model):
		case m.Usable == "no":
			return "", "", fmt.Errorf("%w: this host lacks features of CPU model %s with virt type %s; %s", ErrUnusableCPU, m.Name, o.accelerator, usable)
		default:
			return mode, m.Name, nil
		}
	}
	return "", "", fmt.Errorf("%w %q on this host; %s", ErrUnknownCPUModel, model, usable)
}

// wholeHostCPU is the CPU mode that gives a guest everything that an accelerator offers.
func wholeHostCPU(accelerator string) string {
	if accelerator == string(KVM) {
		return cluster.CPUHostPassthrough
	}
	return cluster.CPUMaximum
}

// platformFor is platform with the CPU of one guest. It also gives the guest its pinned machine type.
func (d *Driver) platformFor(ctx context.Context, g *virt.Guest) (platform, error) {
	p, err := d.platform(ctx)
	if err != nil || d.cfg.mock() {
		return p, err
	}
	o, err := d.offered(ctx, p)
	if err != nil {
		return p, err
	}
	p.ioThread, p.libvirt = o.ioThreads, o.libvirt
	if g.Platform.WholeHostCPU {
		p.cpuMode, p.cpuModel = wholeHostCPU(p.domainType), ""
	} else if p.cpuMode, p.cpuModel, err = o.chooseCPU(d.cfg.CPUMode, d.cfg.CPUModel); err != nil {
		return p, err
	}
	if p.settings, err = o.cpuSettings(g.Hardware.CPU, p.cpuModel); err != nil {
		return p, err
	}
	if p.settings.timeZone, err = timeZoneFor(g.Properties[cluster.KeyTimeZone], zoneDir, time.Now()); err != nil {
		return p, err
	}
	switch pinned := g.Platform.Machine; {
	case pinned == "":
	case !o.host.Machines.Has(pinned):
		d.log.Warn("this host lacks the instance's machine type, using the host's own type instead", "instance", g.Stamp.Instance, "machine", pinned)
	default:
		properties := map[string]string{}
		maps.Copy(properties, g.Properties)
		properties[propMachineType] = pinned
		g.Properties = properties
	}
	return p, nil
}
