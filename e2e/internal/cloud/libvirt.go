package cloud

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/internal/backoff"
)

// recoverableWithin bounds the wait for a moment at which libvirtd may be killed.
const recoverableWithin = 2 * time.Minute

// KillLibvirt kills the host's libvirtd. It waits while libvirtd is about to launch QEMU, because
// libvirt does not recover from that without an operator. That known limit has its own test in
// package virt/libvirt.
func (n *Node) KillLibvirt(ctx context.Context) error {
	dir, err := n.Host.Path("/run/libvirt/qemu")
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, recoverableWithin)
	defer cancel()
	for {
		if err := n.Libvirt.Freeze(); err != nil { // Keeps the status files as they are.
			return err
		}
		files, _ := filepath.Glob(filepath.Join(dir, "*.xml"))
		if !slices.ContainsFunc(files, isUnrecoverable) {
			return n.Libvirt.Kill()
		}
		if err := n.Libvirt.Signal(syscall.SIGCONT); err != nil {
			return err
		}
		if !backoff.Sleep(ctx, 20*time.Millisecond) {
			return fmt.Errorf("libvirtd on %s stays in a state from which it would not recover: %w", n.Name(), ctx.Err())
		}
	}
}

func isUnrecoverable(statusFile string) bool {
	status, _ := os.ReadFile(statusFile) // A guest may have ended since the listing.
	return bytes.Contains(status, []byte("reason='starting up' pid='0'"))
}
