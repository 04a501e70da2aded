package vswitch_test

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

var broadcast = spec.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

func be16(n int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(n)) }

// A packet is an EtherType and what follows it. It ends with random bytes that identify it.
type packet []byte

const tagLength = 8

func tagged(parts ...[]byte) []byte {
	return append(slices.Concat(parts...), rand.Text()[:tagLength]...)
}

func other(etherType int, body ...byte) packet {
	return tagged(be16(etherType), body, make([]byte, 40))
}

func inVLAN(p packet) packet { return slices.Concat(be16(0x8100), be16(7), p) }

func arp(operation int, sender spec.MAC, from, to netip.Addr) packet {
	return tagged(be16(0x806), []byte{0, 1, 8, 0, 6, 4}, be16(operation), sender[:], from.AsSlice(), make([]byte, 6), to.AsSlice())
}

func ip(from, to netip.Addr, protocol byte, body ...[]byte) packet {
	payload := tagged(body...)
	if from.Is6() {
		return slices.Concat(be16(0x86dd), []byte{0x60, 0, 0, 0}, be16(len(payload)), []byte{protocol, 255}, from.AsSlice(), to.AsSlice(), payload)
	}
	header := slices.Concat([]byte{0x45, 0}, be16(20+len(payload)), []byte{0, 0, 0, 0, 255, protocol, 0, 0}, from.AsSlice(), to.AsSlice())
	binary.BigEndian.PutUint16(header[10:], ht.Checksum(header))
	return slices.Concat(be16(0x800), header, payload)
}

func udp(from, to netip.Addr, fromPort, toPort int, data ...byte) packet {
	return ip(from, to, unix.IPPROTO_UDP, be16(fromPort), be16(toPort), be16(8+len(data)+tagLength), be16(0), data)
}

func icmp(from, to netip.Addr, kind, code byte, body ...byte) packet {
	protocol := byte(unix.IPPROTO_ICMP)
	if from.Is6() {
		protocol = unix.IPPROTO_ICMPV6
	}
	return ip(from, to, protocol, []byte{kind, code, 0, 0, 0, 0, 0, 0}, body)
}

// wire sends and receives whole frames on a link.
type wire struct {
	t    *testing.T
	file *os.File
}

func openWire(t *testing.T, ns *netns.Namespace, link string) wire {
	t.Helper()
	address := &unix.SockaddrLinklayer{Protocol: binary.NativeEndian.Uint16(be16(unix.ETH_P_ALL)), Ifindex: ht.Link(t, ns, link).Attrs().Index}
	w := wire{t: t}
	ht.Must(t, ns.Do(func() error {
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		w.file = os.NewFile(uintptr(fd), link)
		return unix.Bind(fd, address)
	}))
	t.Cleanup(func() { go w.file.Close() }) // closing a packet socket waits for the kernel
	return w
}

func (w wire) send(from, to spec.MAC, p packet) {
	w.t.Helper()
	_, err := w.file.Write(slices.Concat(to[:], from[:], p))
	ht.Must(w.t, err)
}

// await returns the packets that arrive up to the wanted one, and whether that arrived.
func (w wire) await(want packet, timeout time.Duration) (seen []byte, ok bool) {
	w.file.SetReadDeadline(time.Now().Add(timeout))
	for buffer := make([]byte, 2048); !contains(seen, want); {
		n, err := w.file.Read(buffer)
		if err != nil {
			return seen, false
		}
		seen = append(seen, buffer[:n]...)
	}
	return seen, true
}

func contains(seen []byte, p packet) bool { return bytes.Contains(seen, p[len(p)-tagLength:]) }

// probe is a frame that should or should not pass.
type probe struct {
	name     string
	from, to spec.MAC
	packet   packet
	passes   bool
}

// check sends the probes in order, and compares what arrives.
func check(t *testing.T, sender, receiver wire, probes ...probe) {
	t.Helper()
	var seen []byte
	for _, p := range probes {
		sender.send(p.from, p.to, p.packet)
		if p.passes {
			more, ok := receiver.await(p.packet, ht.Timeout/4)
			if seen = append(seen, more...); !ok {
				t.Errorf("%s did not pass", p.name)
			}
		}
	}
	if !probes[len(probes)-1].passes {
		more, _ := receiver.await(other(0), ht.Silence)
		seen = append(seen, more...)
	}
	for _, p := range probes {
		if !p.passes && contains(seen, p.packet) {
			t.Errorf("%s passed", p.name)
		}
	}
}
