package provider

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

// batchTime is how long events are collected after the first. A network manager changes several
// links in a row, and this also limits the rate of repairs if it keeps undoing them.
const batchTime = 100 * time.Millisecond

// LinkChanges names the links that were added, changed or deleted.
type LinkChanges struct {
	Names map[string]bool
	All   bool // events may have been missed
}

// Has reports whether a link may have changed.
func (c LinkChanges) Has(name string) bool { return c.All || c.Names[name] }

// WatchLinks calls changed for each batch of changes to the host's links, until ctx ends or reading
// fails. The first call has All set.
func WatchLinks(ctx context.Context, host *netns.Namespace, changed func(LinkChanges)) error {
	var fd int
	err := host.Do(func() (err error) {
		fd, err = unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_ROUTE)
		return err
	})
	if err != nil {
		return fmt.Errorf("open netlink socket: %w", err)
	}
	socket := os.NewFile(uintptr(fd), "link events")
	defer socket.Close()
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 4<<20) // an overflow only costs a full check
	if err := unix.Bind(fd, &unix.SockaddrNetlink{Family: unix.AF_NETLINK, Groups: unix.RTMGRP_LINK}); err != nil {
		return fmt.Errorf("subscribe to link events: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = socket.Close() })()
	buffer := make([]byte, 64<<10)
	for batch := (LinkChanges{All: true}); err == nil; batch, err = readBatch(socket, buffer) {
		changed(batch)
	}
	if ctx.Err() != nil {
		return nil
	}
	return fmt.Errorf("read link events: %w", err)
}

// readBatch waits for an event, and returns it with those that follow within batchTime.
func readBatch(socket *os.File, buffer []byte) (LinkChanges, error) {
	batch := LinkChanges{Names: map[string]bool{}}
	_ = socket.SetReadDeadline(time.Time{}) // Read reports a closed socket
	for first := true; ; first = false {
		n, err := socket.Read(buffer)
		switch {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return batch, nil
		case errors.Is(err, unix.ENOBUFS):
			batch.All = true
		case err != nil:
			return batch, err
		}
		messages, err := syscall.ParseNetlinkMessage(buffer[:n])
		batch.All = batch.All || err != nil // the message was longer than the buffer
		for _, m := range messages {
			if len(m.Data) >= unix.SizeofIfInfomsg {
				batch.Names[attributesOf(m.Data[unix.SizeofIfInfomsg:]).text(unix.IFLA_IFNAME)] = true
			}
		}
		if first {
			_ = socket.SetReadDeadline(time.Now().Add(batchTime))
		}
	}
}
