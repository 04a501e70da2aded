package cephfence

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
)

// sourceAddress returns the address from which this host would connect to another, or the zero
// address if it has no route. It sends nothing.
func sourceAddress(to netip.Addr) netip.Addr {
	const anyPort = 3300
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, anyPort)))
	if err != nil {
		return netip.Addr{}
	}
	defer conn.Close()
	return conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr().Unmap().WithZone("")
}

// findQEMU returns the ID of a process of QEMU whose command line names one of the volumes, or "".
func findQEMU(proc string, volumes []cluster.VolumeID) (pid string, err error) {
	entries, err := os.ReadDir(proc)
	if err != nil {
		return "", fmt.Errorf("list processes: %w", err)
	}
	for _, e := range entries {
		if _, err := strconv.Atoi(e.Name()); err != nil {
			continue
		}
		line, err := os.ReadFile(filepath.Join(proc, e.Name(), "cmdline"))
		if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ESRCH) {
			continue // It has ended.
		} else if err != nil {
			return "", fmt.Errorf("read the command line of process %s: %w", e.Name(), err)
		}
		program, args, _ := bytes.Cut(line, []byte{0})
		if name := filepath.Base(string(program)); name != "kvm" && name != "qemu-kvm" && !strings.HasPrefix(name, "qemu-system-") {
			continue
		}
		for _, id := range volumes {
			if bytes.Contains(args, []byte(id)) {
				return e.Name(), nil
			}
		}
	}
	return "", nil
}

// orphanedSenders returns the peers of TCP connections that no process has any more, and that still
// have data to send.
func orphanedSenders(proc string) ([]netip.Addr, error) {
	var peers []netip.Addr
	for _, name := range []string{"tcp", "tcp6"} {
		table, err := os.ReadFile(filepath.Join(proc, "net", name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("list TCP connections: %w", err)
		}
		peers = append(peers, parseOrphanedSenders(string(table))...)
	}
	return peers, nil
}

// parseOrphanedSenders reads a table in the format of Linux's networking/proc_net_tcp.rst.
func parseOrphanedSenders(table string) []netip.Addr {
	const remote, queues, inode = 2, 4, 9
	var peers []netip.Addr
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) <= inode || fields[inode] != "0" {
			continue
		}
		queue, _, _ := strings.Cut(fields[queues], ":")
		host, _, _ := strings.Cut(fields[remote], ":")
		unsent, _ := strconv.ParseUint(queue, 16, 64)
		b, _ := hex.DecodeString(host)
		for i := 0; i+4 <= len(b); i += 4 { // The kernel prints words in its own byte order.
			binary.NativeEndian.PutUint32(b[i:], binary.BigEndian.Uint32(b[i:]))
		}
		if a, ok := netip.AddrFromSlice(b); ok && unsent > 1 { // A FIN counts as one byte.
			peers = append(peers, a.Unmap())
		}
	}
	return peers
}
