package libvirt

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
)

// qemuProbeTimeout limits the wait for a libvirt that has just been installed. It probes each QEMU
// binary before its first answer, which takes minutes on a slow host.
const qemuProbeTimeout = 10 * time.Minute

// CheckBoot returns an error if the host must be booted differently to run guests of this type.
func (t VirtType) CheckBoot() error {
	if t == Xen {
		return checkXenBoot()
	}
	return nil
}

// CheckHost examines the hypervisor of cfg.VirtType without changing it, and reports each check. The
// problem is nil if the check has passed. The driver cannot work with the problem of a required one.
func CheckHost(ctx context.Context, cfg Config, report func(check string, required bool, problem error)) {
	if cfg.VirtType == Xen {
		report("Xen", true, checkXen(ctx, cfg))
		return
	}
	ready, err := checkReadiness(ctx, cfg)
	if report("libvirt", true, err); err == nil {
		report("KVM", cfg.VirtType != QEMU, ready.KVM)
		report("live migration", false, ready.Mirrors)
		report("libvirt-guests", true, CheckGuestsAtBoot())
	}
	report("number of guests", false, checkAIOLimit(aioLimitFile))
	var noFirmware error
	if found, _ := filepath.Glob("/usr/share/qemu/firmware/*.json"); len(found) == 0 { // The pattern is valid.
		noFirmware = errors.New("servers cannot boot with UEFI: install the package ovmf, or qemu-efi-aarch64 on arm64")
	}
	report("UEFI", false, noFirmware)
}

// readiness says what a host's hypervisor lacks. Each field is empty if nothing is wrong.
type readiness struct {
	KVM     error // why guests cannot use KVM
	Mirrors error // why a live migration cannot copy disks
}

// checkReadiness examines a host without changing it. It fails if libvirt cannot run QEMU guests.
// It waits up to ten minutes for a libvirt that accepts the connection but does not answer yet.
func checkReadiness(ctx context.Context, cfg Config) (readiness, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return readiness{}, err
	}
	k := newLink(cfg.Socket, cfg.URI, max(cfg.CallTimeout, qemuProbeTimeout), cfg.Log)
	defer k.close()
	n, err := ask(ctx, k, "get QEMU's version", func(l *rpc.Libvirt) (uint64, error) { return l.ConnectGetVersion() })
	if err != nil {
		return readiness{}, err
	}
	version := qemuVersion{int(n / 1_000_000), int(n / 1_000 % 1_000), int(n % 1_000)}
	return readiness{KVM: NewProber().Usable(ctx), Mirrors: version.checkCopy(cfg.AssumeMirrorFix)}, nil
}
