package cluster

import (
	"math/big"
	"net/netip"
	"slices"
)

// checkPrefixes accepts prefixes in canonical form, without host bits.
func checkPrefixes(texts []string) *Error {
	for _, text := range texts {
		if p, err := netip.ParsePrefix(text); err != nil || p.Masked().String() != text || p.Addr().Is4In6() {
			return InvalidOperation("'%.80s' is not a valid IP subnet in canonical form.", text).
				WithReason("InvalidInput")
		}
	}
	return nil
}

// mustParsePrefixes parses what checkPrefixes has accepted.
func mustParsePrefixes(texts []string) []netip.Prefix {
	var all []netip.Prefix
	for _, text := range texts {
		all = append(all, netip.MustParsePrefix(text))
	}
	return all
}

func prefixTexts(prefixes []netip.Prefix) []string {
	var all []string
	for _, p := range prefixes {
		all = append(all, p.String())
	}
	return all
}

// SubtractPrefixes returns the addresses of from that are in none of taken, as the fewest prefixes,
// sorted. No prefix may have host bits.
func SubtractPrefixes(from, taken []netip.Prefix) []netip.Prefix {
	var rest []netip.Prefix
	for _, p := range merged(slices.Clone(from)) {
		rest = appendRemainder(rest, p, taken)
	}
	return rest
}

// appendRemainder appends the parts of p that are in none of taken. It halves p until each part is
// either free or covered.
func appendRemainder(rest []netip.Prefix, p netip.Prefix, taken []netip.Prefix) []netip.Prefix {
	var inside []netip.Prefix
	for _, other := range taken {
		if !other.Overlaps(p) {
			continue
		}
		if other.Bits() <= p.Bits() {
			return rest
		}
		inside = append(inside, other)
	}
	if inside == nil {
		return append(rest, p)
	}
	low := netip.PrefixFrom(p.Addr(), p.Bits()+1)
	high := netip.PrefixFrom(lastOf(low).Next(), p.Bits()+1)
	return appendRemainder(appendRemainder(rest, low, inside), high, inside)
}

// addressCount returns the number of addresses in disjoint prefixes.
func addressCount(prefixes ...netip.Prefix) *big.Int {
	sum := new(big.Int)
	for _, p := range prefixes {
		sum.Add(sum, new(big.Int).Lsh(big.NewInt(1), uint(p.Addr().BitLen()-p.Bits())))
	}
	return sum
}

// hasRoom reports whether a range has an address for a gateway beside others.
func hasRoom(p netip.Prefix) bool { return p.Addr().BitLen()-p.Bits() >= 2 }

// DefaultGateway returns the gateway of a subnet whose request names none: the first address after
// that of the network. It is empty for a range of one or two addresses.
func DefaultGateway(p netip.Prefix) string {
	if !hasRoom(p) {
		return ""
	}
	return p.Addr().Next().String()
}

// DefaultPools returns the allocation pools of a subnet whose request names none: all addresses
// except the gateway, the network address and, for IPv4, the broadcast address.
func DefaultPools(p netip.Prefix, gateway string) []AddressPool {
	first, last := p.Addr(), lastOf(p)
	if hasRoom(p) {
		first = first.Next()
		if p.Addr().Is4() {
			last = last.Prev()
		}
	}
	gw, err := netip.ParseAddr(gateway)
	if err != nil || gw.Less(first) || last.Less(gw) {
		return appendPool(nil, first, last)
	}
	return appendPool(appendPool(nil, first, gw.Prev()), gw.Next(), last)
}

func appendPool(pools []AddressPool, first, last netip.Addr) []AddressPool {
	if !first.IsValid() || !last.IsValid() || last.Less(first) {
		return pools
	}
	return append(pools, AddressPool{Start: first.String(), End: last.String()})
}
