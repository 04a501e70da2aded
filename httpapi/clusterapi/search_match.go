package clusterapi

import (
	"cmp"
	"strings"

	"github.com/kilonova/kilonova/cluster"
)

// A rank says how well an object matches a search. Higher is better.
type rank int

const (
	noMatch rank = iota
	matchesInside
	matchesStart
	matchesExactly
)

// shortestID keeps a short word such as "db" from matching the IDs that begin with it.
const shortestID = 4

// longestAddress is more than the length of any IP or MAC address.
const longestAddress = 64

// searchText is what a user looks for, in lower case.
type searchText string

func newSearchText(typed string) searchText {
	return searchText(strings.ToLower(strings.TrimSpace(typed)))
}

// mayBeAddress reports whether the text can be the start of an IP or MAC address.
func (t searchText) mayBeAddress() bool {
	return len(t) <= longestAddress && strings.ContainsAny(string(t), ".:") && strings.Trim(string(t), "0123456789abcdef.:/") == ""
}

func (t searchText) rankStart(s string) rank {
	switch {
	case s == string(t):
		return matchesExactly
	case strings.HasPrefix(s, string(t)):
		return matchesStart
	}
	return noMatch
}

// rank compares the text with an object. It also returns the address that matches best, if any does.
func (t searchText) rank(v *cluster.View, o *searchable) (best rank, address string) {
	name := strings.ToLower(o.name)
	if best = t.rankStart(name); best == noMatch && strings.Contains(name, string(t)) {
		best = matchesInside
	}
	if len(t) >= shortestID {
		best = max(best, t.rankStart(o.id))
	}
	if !t.mayBeAddress() {
		return best, ""
	}
	addresses := addressesOf(v, o.ports, true)
	if o.address != "" {
		addresses = append(addresses, o.address)
	}
	for _, a := range addresses {
		if r := t.rankStart(a); r > best {
			best, address = r, a
		}
	}
	return best, address
}

// addressesOf returns the fixed, observed and floating IP addresses of ports, and optionally their MAC addresses.
func addressesOf(v *cluster.View, ports []cluster.PortID, withMAC bool) []string {
	addresses := []string{}
	for _, id := range ports {
		port, ok := v.Port(id)
		if !ok {
			continue
		}
		for _, ip := range port.FixedIPs {
			addresses = append(addresses, ip.Address)
		}
		addresses = append(addresses, v.ObservedAddresses(id)...)
		for f := range v.FloatingIPsTo(id) {
			if f.Target == id {
				addresses = append(addresses, f.Address)
			}
		}
		if withMAC {
			addresses = append(addresses, port.MAC)
		}
	}
	return addresses
}

// compareNatural compares the numbers within two texts by their value, so that web-2 precedes web-10.
func compareNatural(a, b string) int {
	for a != "" && b != "" {
		i, j := leadingDigits(a), leadingDigits(b)
		if i == 0 || j == 0 {
			if a[0] != b[0] {
				return cmp.Compare(a[0], b[0])
			}
			a, b = a[1:], b[1:]
			continue
		}
		x, y := strings.TrimLeft(a[:i], "0"), strings.TrimLeft(b[:j], "0")
		if x != y {
			return cmp.Or(cmp.Compare(len(x), len(y)), strings.Compare(x, y))
		}
		a, b = a[i:], b[j:]
	}
	return cmp.Compare(len(a), len(b))
}

func leadingDigits(s string) (n int) {
	for n < len(s) && '0' <= s[n] && s[n] <= '9' {
		n++
	}
	return n
}
