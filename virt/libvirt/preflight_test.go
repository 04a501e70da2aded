package libvirt

import (
	"context"
	"errors"
	"testing"
	"time"
)

// libvirt probes QEMU for longer than an ordinary call may take, either before it opens the
// connection or before it gives QEMU's version. The check waits for it.
func TestCheckReadiness_WaitsWhileLibvirtProbesQEMU(t *testing.T) {
	for _, procedure := range []uint32{procAuthList, procGetVersion} {
		f := newFake(t, map[uint32]time.Duration{procedure: 100 * time.Millisecond})
		cfg := Config{Socket: f.socket, DataDir: t.TempDir(), ClusterID: testCluster, CallTimeout: time.Millisecond}
		if _, err := checkReadiness(t.Context(), cfg); err != nil {
			t.Errorf("with a slow procedure %d: %v", procedure, err)
		}
	}
}

// libvirt never answers, and the user interrupts the check.
func TestCheckReadiness_CanBeInterrupted(t *testing.T) {
	f := newFake(t, map[uint32]time.Duration{procGetVersion: -1})
	ctx, cancel := context.WithCancel(t.Context())
	defer time.AfterFunc(50*time.Millisecond, cancel).Stop()
	_, err := checkReadiness(ctx, Config{Socket: f.socket, DataDir: t.TempDir(), ClusterID: testCluster})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the check ended with %v", err)
	}
}
