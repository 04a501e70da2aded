package dhcpoption

import (
	"iter"
	"maps"
	"slices"
	"strings"
)

// The tags that Neutron has dnsmasq give to clients. They tell iPXE from the firmware that loads it.
const (
	TagIPXE      = "ipxe"  // a DHCPv4 request has option 175
	TagUserClass = "ipxe6" // a request's user class contains "iPXE"
)

// CutTag splits a name such as "tag:!ipxe,67" into "!ipxe" and "67". The tag of a plain name is "".
func CutTag(name string) (tag, rest string) {
	first, rest, _ := strings.Cut(name, ",")
	if tag, ok := strings.CutPrefix(strings.TrimSpace(first), "tag:"); ok && strings.Trim(tag, "!") != "" {
		return tag, rest
	}
	return "", name
}

// For returns the data that a client with the given tags gets, by code. options yields names and
// values. An option with a tag replaces one without. Those that Encode refuses are left out.
func For(options iter.Seq2[string, string], ipv6 bool, tags ...string) map[uint16][]byte {
	plain, tagged := map[uint16][]byte{}, map[uint16][]byte{}
	for name, value := range options {
		code, data, err := Encode(name, value, ipv6)
		tag, _ := CutTag(name)
		switch tag, negated := strings.CutPrefix(tag, "!"); {
		case err != nil:
		case tag == "":
			plain[code] = data
		case slices.Contains(tags, tag) != negated:
			tagged[code] = data
		}
	}
	maps.Copy(plain, tagged)
	return plain
}
