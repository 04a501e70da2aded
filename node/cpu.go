package node

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
	"github.com/kilonova/kilonova/virt/libvirt"
	"github.com/kilonova/kilonova/virt/sim"
)

const (
	// autoCPUMode leaves the choice of the CPU mode to the driver.
	autoCPUMode = "auto"

	// cpuCheckTimeout bounds the check of the CPU settings. A new libvirtd probes QEMU first.
	cpuCheckTimeout = 20 * time.Second
)

func (h *Hypervisor) validateCPU() error {
	switch mode := h.cpuMode(); mode {
	case cluster.CPUCustom:
		if h.CPUModel == "" {
			return errors.New("--cpu-mode custom requires --cpu-model")
		}
	case "", cluster.CPUHostModel, cluster.CPUHostPassthrough, cluster.CPUMaximum:
		if h.CPUModel != "" {
			return fmt.Errorf("--cpu-model requires --cpu-mode custom, not %s", mode)
		}
	default:
		return fmt.Errorf("--cpu-mode %q is not auto, host-model, host-passthrough, custom or maximum", mode)
	}
	if h.Simulated() {
		return h.simPlatform().Describe(&virt.Host{})
	}
	return nil
}

// cpuMode is the CPU mode as drivers take it.
func (h *Hypervisor) cpuMode() string {
	switch {
	case h.CPUMode != "" && h.CPUMode != autoCPUMode:
		return h.CPUMode
	case h.CPUModel != "":
		return cluster.CPUCustom
	}
	return ""
}

func (h *Hypervisor) simPlatform() sim.Platform {
	return sim.Platform{CPU: h.Sim.CPU, QEMUVersion: h.Sim.QEMUVersion, KVM: h.VirtType == "kvm", CPUMode: h.cpuMode(), CPUModel: h.CPUModel}
}

func (c *Config) libvirtConfig(dataDir, clusterID string) libvirt.Config {
	h := &c.Hypervisor
	return libvirt.Config{
		Socket: h.LibvirtSocket, DataDir: dataDir, ClusterID: clusterID, VirtType: libvirt.VirtType(h.VirtType), Log: c.Log,
		CPUMode: h.cpuMode(), CPUModel: h.CPUModel, AssumeMirrorFix: h.AssumeMirrorFix,
	}
}

// CheckCPU refuses CPU settings that libvirt says this host cannot provide. If libvirt does not
// answer, the node starts, and its inventory reports a bad setting later.
//
// An enrolled node is refused only a model that does not exist. A host can lose a model through a
// microcode update, and its daemon must still vote and manage its guests.
func CheckCPU(ctx context.Context, c Config) error {
	if c.Witness || c.Hypervisor.Driver != "libvirt" {
		return nil
	}
	if err := checkBoot(&c); err != nil || c.Hypervisor.cpuMode() == "" {
		return err
	}
	dataDir, err := filepath.Abs(c.DataDir)
	if err = errors.Join(err, c.Hypervisor.validateCPU()); err != nil {
		return err
	}
	_, err = os.Stat(filepath.Join(dataDir, identityFile))
	enrolled := err == nil
	ctx, cancel := context.WithTimeout(ctx, cpuCheckTimeout)
	defer cancel()
	switch err := libvirt.CheckCPU(ctx, c.libvirtConfig(dataDir, "")); {
	case errors.Is(err, libvirt.ErrUnknownCPUModel), errors.Is(err, libvirt.ErrUnusableCPU) && !enrolled:
		return fmt.Errorf("--cpu-mode and --cpu-model: %w", err)
	case errors.Is(err, libvirt.ErrUnusableCPU):
		c.Log.Error("this host cannot provide the configured CPU, the node will accept no new instances", "err", err)
	}
	return nil
}

// checkBoot keeps a host that was not booted into its hypervisor from enrolling. An enrolled node must
// still vote, and its inventory reports the problem.
func checkBoot(c *Config) error {
	if _, err := os.Stat(filepath.Join(c.DataDir, identityFile)); err == nil {
		return nil
	}
	if err := libvirt.VirtType(c.Hypervisor.VirtType).CheckBoot(); err != nil {
		return fmt.Errorf("--virt-type %s: %w", c.Hypervisor.VirtType, err)
	}
	return nil
}
