package dhcpoption

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// encoder turns a value that is not blank into an option's data.
type encoder func(value string) ([]byte, error)

// list encodes each item of a list with commas, and joins the results.
func list(item encoder) encoder {
	return func(value string) (data []byte, err error) {
		for _, s := range listItem.FindAllString(value+",", -1) {
			b, err := item(strings.TrimSpace(strings.TrimSuffix(s, ",")))
			if err != nil {
				return nil, err
			}
			data = append(data, b...)
		}
		return data, nil
	}
}

var (
	addresses4 = list(address(4))
	addresses6 = list(address(6))
	domains    = list(domain)
	guess4     = guess(list(addressOrPrefix4))
)

var (
	quoted   = lazyregexp.New(`"(\\.|[^"\\])*"`)
	listItem = lazyregexp.New(`(` + quoted.String() + `|[^,])*,`)
	escapes  = strings.NewReplacer(`\\`, `\`, `\"`, `"`, `\t`, "\t", `\n`, "\n", `\r`, "\r", `\b`, "\b", `\e`, "\x1b")
)

// text removes quotation marks. Between them, a backslash begins an escape.
func text(value string) ([]byte, error) {
	return []byte(quoted.ReplaceAllStringFunc(value, func(s string) string { return escapes.Replace(s[1 : len(s)-1]) })), nil
}

func anyAddress(value string) ([]byte, error) {
	a, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(value, "["), "]"))
	if err != nil || a.Zone() != "" {
		return nil, fmt.Errorf("%.64q is not an IP address", value)
	}
	return a.AsSlice(), nil
}

func address(version int) encoder {
	return func(value string) ([]byte, error) {
		b, err := anyAddress(value)
		if err != nil || (len(b) == 4) != (version == 4) {
			return nil, fmt.Errorf("%.64q is not an IPv%d address", value, version)
		}
		return b, nil
	}
}

// integer encodes a number of size bytes. Only those of four bytes may be negative.
func integer(size int) encoder {
	return func(value string) ([]byte, error) {
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil || n >= 1<<(8*size) || n < 0 && size < 4 || n < -1<<31 {
			return nil, fmt.Errorf("%.64q is not a number of %d bits", value, 8*size)
		}
		return binary.BigEndian.AppendUint32(nil, uint32(n))[4-size:], nil
	}
}

var domainLabel = lazyregexp.New(`^[A-Za-z0-9_-]{1,63}$`)

// domain encodes a name as RFC 1035 does, without compression.
func domain(value string) (data []byte, err error) {
	for label := range strings.SplitSeq(strings.TrimSuffix(value, "."), ".") {
		if !domainLabel.MatchString(label) {
			return nil, fmt.Errorf("%.64q is not a domain name", value)
		}
		data = append(append(data, byte(len(label))), label...)
	}
	return append(data, 0), nil
}

// routes encodes "destination,router,destination,router" as RFC 3442 does.
func routes(value string) (data []byte, err error) {
	items := strings.Split(value, ",")
	if len(items)%2 != 0 {
		return nil, errors.New("it must be pairs of a destination and a router, such as 10.0.0.0/8,192.0.2.1")
	}
	for ; len(items) > 0; items = items[2:] {
		to, err := prefix4(strings.TrimSpace(items[0]))
		if err != nil {
			return nil, err
		}
		router, err := addresses4(items[1])
		if err != nil {
			return nil, err
		}
		data = append(append(data, to...), router...)
	}
	return data, nil
}

// prefix4 encodes the destination of a route.
func prefix4(value string) ([]byte, error) {
	to, err := netip.ParsePrefix(value)
	if err != nil || !to.Addr().Is4() {
		return nil, fmt.Errorf("%.64q is not an IPv4 prefix", value)
	}
	return append([]byte{byte(to.Bits())}, to.Masked().Addr().AsSlice()[:(to.Bits()+7)/8]...), nil
}

func addressOrPrefix4(value string) ([]byte, error) {
	if strings.Contains(value, "/") {
		return prefix4(value)
	}
	return address(4)(value)
}

// sipServers encodes addresses or names, after a byte that says which (RFC 3361).
func sipServers(value string) ([]byte, error) {
	if data, err := addresses4(value); err == nil {
		return append([]byte{1}, data...), nil
	}
	data, err := domains(value)
	return append([]byte{0}, data...), err
}

// ntpServers6 encodes each server as a suboption of RFC 5908.
var ntpServers6 = list(func(value string) ([]byte, error) {
	const unicast, multicast, named = 1, 2, 3
	kind := byte(unicast)
	data, err := addresses6(value)
	if err != nil {
		kind = named
		data, err = domain(value)
	} else if data[0] == 0xff {
		kind = multicast
	}
	return append([]byte{0, kind}, withLength(data)...), err
})

// parameters6 encodes the parameters of a boot file (RFC 5970).
var parameters6 = list(func(value string) ([]byte, error) {
	data, err := text(value)
	return withLength(data), err
})

func withLength(data []byte) []byte {
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(data))), data...)
}

var (
	hexBytes = lazyregexp.New(`^[0-9A-Fa-f]{1,2}(:[0-9A-Fa-f]{1,2})+$`)
	number   = lazyregexp.New(`^(-?[0-9]+)([bsi]?)$`)
)

func hexByte(digits string) ([]byte, error) {
	n, err := strconv.ParseUint(digits, 16, 8)
	return []byte{byte(n)}, err
}

// guess encodes the value of an option whose format is unknown, by what it looks like: bytes in
// hexadecimal with colons, addresses, a number, or else text. A number takes as few bytes as it can,
// unless the suffix b, s or i asks for one, two or four. Quotation marks force text.
func guess(addresses encoder) encoder {
	return func(value string) ([]byte, error) {
		if hexBytes.MatchString(value) {
			return list(hexByte)(strings.ReplaceAll(value, ":", ","))
		}
		if data, err := addresses(value); err == nil {
			return data, nil
		}
		m := number.FindStringSubmatch(value)
		if m == nil {
			return text(value)
		}
		if m[2] != "" {
			return integer(1 << strings.Index("bsi", m[2]))(m[1])
		}
		for size := 1; ; size *= 2 {
			if data, err := integer(size)(m[1]); err == nil || size == 4 {
				return data, err
			}
		}
	}
}
