// Package dhcpoption encodes the extra DHCP options of a Neutron port.
//
// Names and values have the syntax of dnsmasq's --dhcp-option, to which Neutron passes them. The API
// uses Encode to refuse an option that cannot be served, and the DHCP server uses it to serve one.
package dhcpoption

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// NextServer is the code that Encode returns for server-ip-address. It stands for the siaddr field
// of a DHCPv4 reply, and is not an option on the wire. Its data is one address. Neutron's clients
// also send an IPv6 address here, which is valid input but does not fit the field.
const NextServer = 255

// maxLength is the limit on the encoded value of one option, in bytes.
const maxLength = 255

// Encode returns the code and the data of a DHCPv4 or DHCPv6 option. The name is one of dnsmasq's
// names or a number. A blank value gives no data, which means that the option is not sent even if
// the server would otherwise send it. The error's text is meant for the user.
func Encode(name, value string, ipv6 bool) (code uint16, data []byte, err error) {
	o, err := find(name, ipv6)
	if err != nil {
		return 0, nil, fmt.Errorf("DHCP option %.64q %w", name, err)
	}
	if value = strings.TrimSpace(value); value == "" {
		return o.code, nil, nil
	}
	if strings.ContainsFunc(value, func(r rune) bool { return r < ' ' || r == 0x7f }) {
		err = errors.New("it contains a control character")
	} else if data, err = o.encode(value); err == nil && len(data) > maxLength {
		err = fmt.Errorf("it is longer than %d bytes", maxLength)
	}
	if err != nil {
		return 0, nil, fmt.Errorf("the value of DHCP option %.64q is not valid: %w", name, err)
	}
	return o.code, data, nil
}

// ErrUnknown is in the error of Encode for a name that stands for no option of the IP version.
var ErrUnknown = errors.New("is not a known name or number")

func find(name string, ipv6 bool) (option, error) {
	table, prefix, bits, version := options4, "option:", 8, "DHCPv4"
	if ipv6 {
		table, prefix, bits, version = options6, "option6:", 16, "DHCPv6"
	}
	name = strings.TrimPrefix(strings.ToLower(strings.TrimSpace(name)), prefix)
	number, err := strconv.ParseUint(name, 10, bits)
	numbered := err == nil && number != 0
	for _, o := range table {
		if numbered && o.code == uint16(number) || o.name == name {
			if o.encode == nil {
				return o, errors.New("belongs to the protocol and cannot be set")
			}
			return o, nil
		}
	}
	if !numbered {
		return option{}, fmt.Errorf("%w for %s", ErrUnknown, version)
	}
	if ipv6 {
		return option{code: uint16(number), encode: guess(addresses6)}, nil
	}
	return option{code: uint16(number), encode: guess(addresses4)}, nil
}
