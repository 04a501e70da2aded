package libvirt

import (
	"context"
	"time"

	rpc "github.com/digitalocean/go-libvirt"
)

// qemuProbeTimeout limits the wait for a libvirt that has just been installed. It probes each QEMU
// binary before its first answer, which takes minutes on a slow host.
const qemuProbeTimeout = 10 * time.Minute

// Readiness says what a host's hypervisor lacks. Each field is empty if nothing is wrong.
type Readiness struct {
	KVM     error  // why guests would be emulated
	Mirrors error  // why a live migration cannot copy disks
	Revives string // the settings file with which libvirt-guests starts guests at boot
}

// CheckReadiness examines a host without changing it. It fails if libvirt cannot run QEMU guests.
// It waits up to ten minutes for a libvirt that accepts the connection but does not answer yet.
func CheckReadiness(ctx context.Context, cfg Config) (Readiness, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return Readiness{}, err
	}
	k := newLink(cfg.Socket, cfg.URI, max(cfg.CallTimeout, qemuProbeTimeout), cfg.Log)
	defer k.close()
	n, err := ask(ctx, k, "get QEMU's version", func(l *rpc.Libvirt) (uint64, error) { return l.ConnectGetVersion() })
	if err != nil {
		return Readiness{}, err
	}
	version := qemuVersion{int(n / 1_000_000), int(n / 1_000 % 1_000), int(n % 1_000)}
	return Readiness{KVM: NewProber().Usable(ctx), Mirrors: version.checkCopy(cfg.AssumeMirrorFix), Revives: revivingSettings("/")}, nil
}
