// Package freebind listens on addresses that the host may not have yet. Network managers assign an
// address only when its link has a carrier, and a node with two links must start with one of them.
package freebind

import (
	"context"
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// IP_FREEBIND needs no privilege, and also applies to IPv6 sockets. See ip(7).
var config = net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
	var setErr error
	err := c.Control(func(fd uintptr) { setErr = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_FREEBIND, 1) })
	return errors.Join(err, setErr)
}}

// TCP listens on a host and port.
func TCP(address string) (net.Listener, error) {
	return config.Listen(context.Background(), "tcp", address)
}

// UDP listens on a host and port.
func UDP(address string) (*net.UDPConn, error) {
	conn, err := config.ListenPacket(context.Background(), "udp", address)
	if err != nil {
		return nil, err
	}
	return conn.(*net.UDPConn), nil
}
