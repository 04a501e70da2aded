package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/kilonova/kilonova/virt/libvirt"
)

// bridgedCheckTimeout limits how long a start waits for libvirt.
const bridgedCheckTimeout = 10 * time.Second

// checkNoBridgedGuests refuses to start under a guest whose security groups libvirt enforces, because
// no change of them would take effect. It runs before the data directory is opened for writing.
func checkNoBridgedGuests(ctx context.Context, cfg *Config, clusterID string) error {
	if cfg.Witness || cfg.Hypervisor.Simulated() || libvirt.VirtType(cfg.Hypervisor.VirtType) == libvirt.Xen {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, bridgedCheckTimeout)
	defer cancel()
	ports, err := libvirt.BridgedPorts(ctx, cfg.libvirtConfig(absolute(cfg.DataDir), clusterID))
	if err != nil {
		cfg.Log.Debug("failed to list the NICs of running guests, starting without that check", "err", err)
	}
	if len(ports) == 0 {
		return nil
	}
	return fmt.Errorf("this release cannot enforce security groups on a NIC that is directly in a provider bridge: %s. "+
		"Run the former release again, and shut each such server down or, under 0.6.0, attach its port again", strings.Join(ports, ", "))
}
