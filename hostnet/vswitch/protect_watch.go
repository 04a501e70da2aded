package vswitch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// WatchFilter calls changed whenever somebody may have changed or removed the host's table, until
// ctx ends. Protect's own changes count too. The first call comes as soon as the watch is in place.
func (s *Switches) WatchFilter(ctx context.Context, changed func()) error {
	var socket *os.File
	err := s.config.Dir.Host().Do(func() error {
		fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, unix.NETLINK_NETFILTER)
		if err != nil {
			return err
		}
		if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: 1 << (unix.NFNLGRP_NFTABLES - 1)}); err != nil {
			return errors.Join(err, unix.Close(fd))
		}
		socket = os.NewFile(uintptr(fd), "nftables events")
		return nil
	})
	if err != nil {
		return fmt.Errorf("subscribe to nftables events: %w", err)
	}
	defer socket.Close()
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	changed()
	for events := make([]byte, 64<<10); ; {
		n, err := socket.Read(events)
		switch {
		case ctx.Err() != nil:
			return nil
		case errors.Is(err, unix.ENOBUFS): // events were lost, as when a large rule set is flushed
			changed()
		case err != nil:
			return fmt.Errorf("read nftables events: %w", err)
		case bytes.Contains(events[:n], []byte(tunnelTableName)): // every event names its table
			changed()
		}
	}
}
