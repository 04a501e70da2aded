package fence

import (
	"encoding/binary"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// A claim is a broadcast from the port's MAC. Its payload is the epoch in 8 bytes, big-endian, and
// one address in 16 bytes. An IPv4 address is mapped to IPv6.
const (
	claimEtherType = 0x88b5 // IEEE 802's first local experimental type
	epochOffset    = 14
	addressOffset  = epochOffset + 8

	minFrameSize = 60
)

var (
	broadcast   = spec.MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}
	allNodesMAC = spec.MAC{0x33, 0x33, 0, 0, 0, 1}
)

func frame(to, from spec.MAC, etherType uint16, payload ...[]byte) []byte {
	f := binary.BigEndian.AppendUint16(slices.Concat(to[:], from[:]), etherType)
	f = append(f, slices.Concat(payload...)...)
	return append(f, make([]byte, max(0, minFrameSize-len(f)))...)
}

// claimFrames returns a claim for each address. A port without one still claims its MAC.
func (h *holding) claimFrames() [][]byte {
	addresses := h.addresses
	if len(addresses) == 0 {
		addresses = []netip.Addr{netip.IPv6Unspecified()}
	}
	var frames [][]byte
	for _, a := range addresses {
		address := a.As16()
		frames = append(frames, frame(broadcast, h.mac, claimEtherType, binary.BigEndian.AppendUint64(nil, h.epoch), address[:]))
	}
	return frames
}

// announcements returns the frames that correct the neighbours' entries for the port's addresses.
func (h *holding) announcements() [][]byte {
	var frames [][]byte
	for _, a := range h.addresses {
		if a.Is4() {
			frames = append(frames, gratuitousARP(h.mac, a))
		} else {
			frames = append(frames, neighborAdvertisement(h.mac, a, h.router))
		}
	}
	return frames
}

// gratuitousARP returns an ARP announcement (RFC 5227, section 2.3).
func gratuitousARP(mac spec.MAC, a netip.Addr) []byte {
	request := []byte{0, 1, 8, 0, 6, 4, 0, 1} // Ethernet, IPv4, their lengths, and the operation
	return frame(broadcast, mac, unix.ETH_P_ARP, request, mac[:], a.AsSlice(), make([]byte, len(mac)), a.AsSlice())
}

// neighborAdvertisement returns an unsolicited advertisement (RFC 4861, section 7.2.6).
func neighborAdvertisement(mac spec.MAC, a netip.Addr, router bool) []byte {
	const (
		typeAdvertisement        = 136
		flagRouter, flagOverride = 0x80, 0x20
		optionTargetMAC          = 2
		hopLimit                 = 255
	)
	flags := byte(flagOverride)
	if router {
		flags |= flagRouter
	}
	message := slices.Concat([]byte{typeAdvertisement, 0, 0, 0, flags, 0, 0, 0}, a.AsSlice(), []byte{optionTargetMAC, 1}, mac[:])
	addresses := slices.Concat(a.AsSlice(), netip.IPv6LinkLocalAllNodes().AsSlice())
	size := byte(len(message))
	pseudoHeader := slices.Concat(addresses, []byte{0, 0, 0, size, 0, 0, 0, unix.IPPROTO_ICMPV6})
	binary.BigEndian.PutUint16(message[2:], checksum(slices.Concat(pseudoHeader, message)))
	header := []byte{6 << 4, 0, 0, 0, 0, size, unix.IPPROTO_ICMPV6, hopLimit}
	return frame(allNodesMAC, mac, unix.ETH_P_IPV6, header, addresses, message)
}

// checksum returns the Internet checksum (RFC 1071) of an even number of bytes.
func checksum(data []byte) uint16 {
	var sum uint32
	for word := range slices.Chunk(data, 2) {
		sum += uint32(binary.BigEndian.Uint16(word))
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
