package libvirt

import (
	"context"
	"net"
	"path/filepath"
)

// dialLibvirt connects to libvirtd's socket. A host with libvirt's modular daemons has none, and
// gets that of virtqemud beside it, which passes calls on to the other daemons.
func dialLibvirt(ctx context.Context, socket string) (net.Conn, error) {
	var dialer net.Dialer
	conn, err := dialer.DialContext(ctx, "unix", socket)
	if dir, name := filepath.Split(socket); err != nil && name == "libvirt-sock" {
		if modular, modularErr := dialer.DialContext(ctx, "unix", filepath.Join(dir, "virtqemud-sock")); modularErr == nil {
			return modular, nil
		}
	}
	return conn, err
}
