package fence

import (
	"encoding/binary"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// wire sends frames in a network's namespace. It receives none. The zero value is closed.
type wire struct {
	socket int
	isOpen bool
}

// open opens the socket if necessary.
func (w *wire) open(ns *netns.Namespace) error {
	if w.isOpen {
		return nil
	}
	err := ns.Do(func() (err error) {
		w.socket, err = unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, 0)
		return err
	})
	if err != nil {
		return fmt.Errorf("open packet socket: %w", err)
	}
	w.isOpen = true
	// The claims of all ports may wait in the queue of a NIC at once. The default holds some 200.
	_ = unix.SetsockoptInt(w.socket, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, 4<<20)
	return nil
}

// send sends frames on a link. A link that is down or drops a frame is no error, because claims are
// repeated.
func (w *wire) send(link int, frames [][]byte) error {
	for _, f := range frames {
		to := &unix.SockaddrLinklayer{Ifindex: link, Protocol: binary.NativeEndian.Uint16(f[12:])}
		switch err := unix.Sendto(w.socket, f, 0, to); err {
		case nil, unix.ENETDOWN, unix.ENOBUFS, unix.EAGAIN:
		default:
			return fmt.Errorf("send claim or announcement: %w", err)
		}
	}
	return nil
}

// sendLocally sends frames to this host's own ports. Their mark lets them out of the bridge.
func (w *wire) sendLocally(bridge int, frames [][]byte) error {
	mark := func(value int) error { return unix.SetsockoptInt(w.socket, unix.SOL_SOCKET, unix.SO_MARK, value) }
	return errors.Join(mark(spec.MarkAnnounce), w.send(bridge, frames), mark(0))
}

func (w *wire) close() {
	if w.isOpen {
		unix.Close(w.socket)
		w.isOpen = false
	}
}
