package usertext

import (
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
)

// Addr reads an IP address without a zone. Spaces around it, and brackets around an IPv6 address,
// are ignored. An IPv4 address with leading zeros is refused, because some programs read it as octal.
func Addr(text string) (netip.Addr, error) {
	a, ok := zonedAddr(text)
	if !ok || a.Zone() != "" {
		return netip.Addr{}, fmt.Errorf("%.80q is not an IP address", text)
	}
	return a, nil
}

func zonedAddr(text string) (netip.Addr, bool) {
	text = strings.TrimSpace(text)
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") && strings.Contains(text, ":") {
		text = text[1 : len(text)-1]
	}
	a, err := netip.ParseAddr(text)
	return a, err == nil
}

// CIDR reads an address with a prefix length (192.0.2.0/24), a netmask (/255.255.255.0) or a host
// mask (/0.0.0.255). A mask that could be either is a netmask. Host bits are kept.
func CIDR(text string) (netip.Prefix, error) {
	address, length, _ := strings.Cut(text, "/")
	if a, err := Addr(address); err == nil {
		if p := netip.PrefixFrom(a, prefixLength(length, a)); p.IsValid() {
			return p, nil
		}
	}
	return netip.Prefix{}, fmt.Errorf("%.80q is not a CIDR range", text)
}

// prefixLength reads what follows the slash after a. It returns -1 if that is not valid.
func prefixLength(text string, a netip.Addr) int {
	if n, err := strconv.ParseUint(strings.TrimSpace(text), 10, 8); err == nil {
		return int(n)
	}
	mask, err := Addr(text)
	if err != nil || mask.BitLen() != a.BitLen() {
		return -1
	}
	raw := net.IPMask(mask.AsSlice())
	for range 2 { // as a netmask, and then inverted
		if ones, size := raw.Size(); size != 0 {
			return ones
		}
		for i := range raw {
			raw[i] ^= 0xff
		}
	}
	return -1
}

// Prefix reads what CIDR reads, or one address, which stands for a prefix of full length.
func Prefix(text string) (netip.Prefix, error) {
	if a, ok := zonedAddr(text); ok && !strings.Contains(text, "/") {
		return netip.PrefixFrom(a, a.BitLen()), nil // This drops the zone.
	}
	p, err := CIDR(text)
	if err != nil {
		return p, fmt.Errorf("%.80q is not an IP address or CIDR range", text)
	}
	return p, nil
}

// AddrRange reads two addresses of one IP version as FIRST-LAST, FIRST,LAST or start=FIRST,end=LAST.
func AddrRange(text string) (first, last netip.Addr, err error) {
	from, to, _ := cutAny(text, "-–,")
	first, badFirst := Addr(strings.TrimPrefix(strings.TrimSpace(from), "start="))
	last, badLast := Addr(strings.TrimPrefix(strings.TrimSpace(to), "end="))
	if badFirst != nil || badLast != nil || first.BitLen() != last.BitLen() || last.Less(first) {
		return netip.Addr{}, netip.Addr{}, fmt.Errorf("%.100q is not FIRST-LAST, two IP addresses in ascending order", text)
	}
	return first, last, nil
}

// AddrPort reads an address, which may have a zone, with an optional port that is not 0.
func AddrPort(text string, defaultPort uint16) (netip.AddrPort, error) {
	if at, err := netip.ParseAddrPort(strings.TrimSpace(text)); err == nil && at.Port() != 0 {
		return at, nil
	}
	if a, ok := zonedAddr(text); ok {
		return netip.AddrPortFrom(a, defaultPort), nil
	}
	return netip.AddrPort{}, fmt.Errorf("%.80q is not an IP address with an optional port", text)
}

// PortRange reads one port, or an ascending range as FIRST-LAST or FIRST:LAST. It allows the port 0.
func PortRange(text string) (first, last uint16, err error) {
	from, to, isRange := cutAny(text, "-–:")
	if !isRange {
		to = from
	}
	low, badLow := strconv.ParseUint(strings.TrimSpace(from), 10, 16)
	high, badHigh := strconv.ParseUint(strings.TrimSpace(to), 10, 16)
	if badLow != nil || badHigh != nil || high < low {
		return 0, 0, fmt.Errorf("%.80q is neither a port nor FIRST-LAST", text)
	}
	return uint16(low), uint16(high), nil
}

// MAC reads a 48-bit MAC address with colons, hyphens, dots or no separators.
func MAC(text string) (net.HardwareAddr, error) {
	trimmed := strings.TrimSpace(text)
	mac, err := net.ParseMAC(trimmed)
	if err != nil {
		mac, err = hex.DecodeString(trimmed)
	}
	if err != nil || len(mac) != 6 {
		return nil, fmt.Errorf("%.80q is not a MAC address", text)
	}
	return mac, nil
}

// cutAny is strings.Cut at the first character that is one of separators.
func cutAny(text, separators string) (before, after string, found bool) {
	for i, r := range text {
		if strings.ContainsRune(separators, r) {
			return text[:i], text[i+len(string(r)):], true
		}
	}
	return text, "", false
}
