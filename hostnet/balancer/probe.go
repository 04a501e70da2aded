package balancer

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// maxResponseBytes limits the status line and headers of a response. Its body is never read.
const maxResponseBytes = 32 << 10

// errNoSocket is a failure of this host, which says nothing about the member.
var errNoSocket = errors.New("cannot open a socket")

// probe checks a member once, and returns nil if it is healthy. header is the version of the PROXY
// protocol that the member expects, or 0.
func probe(ctx context.Context, ns *netns.Namespace, m *spec.Monitor, to netip.AddrPort, header int) error {
	conn, err := connect(ns, m.Type, to)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if err := conn.SetDeadline(time.Now().Add(m.Timeout)); err != nil {
		return err
	}
	switch m.Type {
	case spec.ProbeUDP:
		return probeUDP(conn)
	case spec.ProbePing:
		return probePing(conn, to.Addr())
	}
	if err := awaitConnection(conn); err != nil {
		return err
	}
	if err := sendProxyHeader(conn, to, header); err != nil {
		return err
	}
	// As in Octavia, certificates are not verified: the check is of liveness, and sends no secret.
	config := &tls.Config{ServerName: m.Domain, InsecureSkipVerify: true}
	switch m.Type {
	case spec.ProbeHTTP:
		return probeHTTP(conn, m, to)
	case spec.ProbeHTTPS:
		return probeHTTP(tls.Client(conn, config), m, to)
	case spec.ProbeTLS:
		greeted := false // a server that then demands a client certificate is healthy too
		config.VerifyConnection = func(tls.ConnectionState) error { greeted = true; return nil }
		if err := tls.Client(conn, config).Handshake(); !greeted {
			return err
		}
	}
	return nil
}

// sendProxyHeader announces a connection that has no client, as HAProxy's own checks do.
func sendProxyHeader(conn net.Conn, to netip.AddrPort, version int) (err error) {
	switch version {
	case 1:
		from, family := conn.LocalAddr().(*net.TCPAddr), "TCP4"
		if to.Addr().Is6() {
			family = "TCP6"
		}
		_, err = fmt.Fprintf(conn, "PROXY %s %s %s %d %d\r\n", family, from.IP, to.Addr(), from.Port, to.Port())
	case 2:
		const signature, local = "\r\n\r\n\x00\r\nQUIT\n", "\x20\x00\x00\x00"
		_, err = io.WriteString(conn, signature+local)
	}
	return err
}

// socket is a connection whose descriptor is accessible.
type socket interface {
	net.Conn
	syscall.Conn
}

// connect opens a socket in the namespace and begins to connect it. It does not wait, so a member
// that does not answer occupies no thread.
func connect(ns *netns.Namespace, kind spec.ProbeType, to netip.AddrPort) (socket, error) {
	family, icmp, level, reportErrors := unix.AF_INET6, unix.IPPROTO_ICMPV6, unix.IPPROTO_IPV6, unix.IPV6_RECVERR
	var address unix.Sockaddr = &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())}
	if to.Addr().Is4() {
		family, icmp, level, reportErrors = unix.AF_INET, unix.IPPROTO_ICMP, unix.IPPROTO_IP, unix.IP_RECVERR
		address = &unix.SockaddrInet4{Addr: to.Addr().As4(), Port: int(to.Port())}
	}
	style, protocol := unix.SOCK_STREAM, 0
	switch kind {
	case spec.ProbeUDP:
		style = unix.SOCK_DGRAM
	case spec.ProbePing:
		style, protocol = unix.SOCK_DGRAM, icmp
	}
	var fd int
	if err := ns.Do(func() (err error) {
		fd, err = unix.Socket(family, style|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, protocol)
		return err
	}); err != nil {
		return nil, fmt.Errorf("%w: %w", errNoSocket, err)
	}
	file := os.NewFile(uintptr(fd), "probe")
	defer file.Close()
	if style == unix.SOCK_DGRAM { // otherwise the socket ignores "host unreachable"
		if err := unix.SetsockoptInt(fd, level, reportErrors, 1); err != nil {
			return nil, fmt.Errorf("%w: %w", errNoSocket, err)
		}
	}
	if err := unix.Connect(fd, address); err != nil && err != unix.EINPROGRESS {
		return nil, err
	}
	conn, err := net.FileConn(file)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoSocket, err)
	}
	return conn.(socket), nil
}

// awaitConnection waits for the end of the TCP handshake.
func awaitConnection(conn socket) error {
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var result error
	err = raw.Write(func(fd uintptr) (done bool) {
		code, err := unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_ERROR)
		if result = err; code != 0 {
			result = unix.Errno(code)
		}
		_, err = unix.Getpeername(int(fd))
		return result != nil || err == nil
	})
	return cmp.Or(err, result)
}

// probeUDP sends a datagram. A member need not answer, so it fails only if an ICMP error comes
// back, or if the datagram still waits for ARP or neighbour discovery at the timeout.
func probeUDP(conn socket) error {
	if _, err := conn.Write([]byte{'\n'}); err != nil {
		return err
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return err
	}
	var result error
	err = raw.Control(func(fd uintptr) {
		if unsent, err := unix.IoctlGetInt(int(fd), unix.SIOCOUTQ); err == nil && unsent > 0 {
			result = unix.EHOSTUNREACH
		}
	})
	return cmp.Or(err, result)
}

// probePing sends an echo request. The kernel sets its identifier and checksum, and delivers only
// the matching reply.
func probePing(conn net.Conn, to netip.Addr) error {
	request := [8]byte{0: 8}
	if to.Is6() {
		request[0] = 128
	}
	if _, err := conn.Write(request[:]); err != nil {
		return err
	}
	_, err := conn.Read(request[:])
	return err
}

// probeHTTP sends one request and judges the status of the response. It follows no redirect.
func probeHTTP(conn io.ReadWriter, m *spec.Monitor, to netip.AddrPort) error {
	if strings.ContainsFunc(m.Method+m.Path+m.Domain, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return errors.New("the request has a space or a control character")
	}
	version := "1.0"
	if m.HTTP11 {
		version = "1.1"
	}
	if _, err := fmt.Fprintf(conn, "%s %s HTTP/%s\r\nHost: %s\r\nUser-Agent: kilonova-health-check\r\nConnection: close\r\n\r\n",
		m.Method, m.Path, version, cmp.Or(m.Domain, to.String())); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxResponseBytes)), nil)
	if err != nil {
		return fmt.Errorf("read the response: %.100s", err.Error()) // it quotes what the member sent
	}
	if !slices.Contains(m.Codes, response.StatusCode) {
		return fmt.Errorf("the status is %d", response.StatusCode)
	}
	return nil
}
