package services

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// The limits of the packet socket's queues, which use memory only while they hold frames. They are
// large enough that the bursts of a few ports, or replies that wait for one port's bandwidth limit,
// leave space for the other ports.
const (
	receiveQueueBytes = 4 << 20
	sendQueueBytes    = 16 << 20
)

// packetSocket reads the requests that the rules redirect to the bridge, and writes frames to ports.
type packetSocket struct {
	*os.File
	raw syscall.RawConn
}

// openPacketSocket opens the socket in the calling thread's namespace.
func openPacketSocket(bridge int) (*packetSocket, error) {
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open a packet socket: %w", err)
	}
	const packetType = 0xfffff000 + 4 // SKF_AD_OFF + SKF_AD_PKTTYPE in linux/filter.h
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: packetType},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.PACKET_OTHERHOST, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: maxFrameBytes},
		{Code: unix.BPF_RET | unix.BPF_K, K: 0},
	}
	if err := unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVMARK, 1); err != nil {
		unix.Close(fd)
		return nil, fmt.Errorf("set SO_RCVMARK, which needs Linux 5.19: %w", err)
	}
	// These fail in a user namespace, where the default sizes have to do.
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, receiveQueueBytes)
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_SNDBUFFORCE, sendQueueBytes)
	err = errors.Join(
		unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}),
		unix.Bind(fd, &unix.SockaddrLinklayer{Ifindex: bridge, Protocol: binary.NativeEndian.Uint16([]byte{0, unix.ETH_P_ALL})}),
	)
	s := &packetSocket{File: os.NewFile(uintptr(fd), "packet socket")}
	if err == nil {
		s.raw, err = s.SyscallConn()
	}
	if err != nil {
		s.Close()
		return nil, fmt.Errorf("bind a packet socket to the bridge: %w", err)
	}
	return s, nil
}

// receive reads one frame and its mark.
func (s *packetSocket) receive(frame []byte) (n int, mark uint32, err error) {
	var control [32]byte
	var controlLen int
	waitErr := s.raw.Read(func(fd uintptr) bool {
		n, controlLen, _, _, err = unix.Recvmsg(int(fd), frame, control[:], 0)
		return err != unix.EAGAIN
	})
	if waitErr != nil {
		return 0, 0, waitErr
	} else if err != nil {
		return 0, 0, err
	}
	messages, err := unix.ParseSocketControlMessage(control[:controlLen])
	for _, m := range messages {
		if m.Header.Level == unix.SOL_SOCKET && m.Header.Type == unix.SO_MARK && len(m.Data) == 4 {
			mark = binary.NativeEndian.Uint32(m.Data)
		}
	}
	return n, mark, err
}

// send writes a frame to a link. It never waits: a frame that does not fit the queue is lost.
func (s *packetSocket) send(link int, frame []byte) error {
	to := &unix.SockaddrLinklayer{Ifindex: link, Protocol: binary.NativeEndian.Uint16(frame[12:])}
	var sendErr error
	err := s.raw.Control(func(fd uintptr) { sendErr = unix.Sendto(int(fd), frame, 0, to) })
	return errors.Join(err, sendErr)
}

// markOf returns the mark of the packet that opened a connection, or 0 if it cannot be read.
func markOf(c *net.TCPConn) (mark uint32) {
	if raw, err := c.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if value, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_MARK); err == nil {
				mark = uint32(value)
			}
		})
	}
	return mark
}
