// Package dhcpoption encodes the extra DHCP options of a Neutron port.
//
// Names and values have the syntax of dnsmasq's --dhcp-option, to which Neutron passes them. The API
// uses Check to refuse an option that cannot be served, and the DHCP server uses For to serve them.
package dhcpoption

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// NextServer is the code that Encode returns for server-ip-address. It stands for the siaddr field
// of a DHCPv4 reply, and is not an option on the wire. Its data is one address. Neutron's clients
// also send an IPv6 address here, which is valid input but does not fit the field.
const NextServer = 255

// MTU is the code of the DHCPv4 option that sets the MTU of an interface.
const MTU = 26

// maxLength is the limit on the encoded value of one option, in bytes.
const maxLength = 255

// Encode returns the code and the data of a DHCPv4 or DHCPv6 option. The name is one of dnsmasq's
// names or a number, with an optional tag before it. A blank value gives no data, which means that the
// option is not sent even if the server would otherwise send it. The error's text is meant for the user.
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

// Check is Encode for a new option. It also refuses a value that dnsmasq would read in another way.
func Check(name, value string, ipv6 bool) (code uint16, data []byte, err error) {
	if code, data, err = Encode(name, value, ipv6); err != nil || len(data) == 0 {
		return code, data, err
	}
	o, _ := find(name, ipv6)
	value = strings.TrimSpace(value)
	asIs, _ := o.encode("1")
	guessed, isText := string(asIs) != "1", string(data) == value // An option that is always text reads no number.
	switch bare := quoted.ReplaceAllString(value, "q"); {
	case strings.Contains(bare, `"`):
		err = errors.New("it has an unmatched quotation mark")
	case strings.Contains(bare, " #"), guessed && isText && almostNumeric.MatchString(value):
		err = errors.New("it is ambiguous: put text in quotation marks, and write bytes as 01:02:ff")
	case !isText && ownAddress.MatchString(bare) && !strings.Contains(bare, "/"):
		err = errors.New("dnsmasq replaces that address with its own, so name the server's address instead")
	}
	if err != nil {
		return 0, nil, fmt.Errorf("the value of DHCP option %.64q is not valid: %w", name, err)
	}
	return code, data, nil
}

var (
	// almostNumeric is text that dnsmasq takes for a number or for bytes, and then garbles.
	almostNumeric = lazyregexp.New(`^([0-9-]*[0-9][0-9-]*[bsi]?|[[:xdigit:]]*(:[[:xdigit:]]*)+)$`)
	ownAddress    = lazyregexp.New(`(?i)(^|,) *(0\.0\.0\.0|\[?(fd00|fe80)?::\]?) *(,|$)`)
)

func find(name string, ipv6 bool) (option, error) {
	table, prefix, bits, version := options4, "option:", 8, "DHCPv4"
	if ipv6 {
		table, prefix, bits, version = options6, "option6:", 16, "DHCPv6"
	}
	tag, name := CutTag(name)
	if tag = strings.TrimPrefix(tag, "!"); tag != "" && tag != TagUserClass && (tag != TagIPXE || ipv6) {
		return option{}, fmt.Errorf("has a tag that no client has: use %s for DHCPv4 or %s for DHCPv6", TagIPXE, TagUserClass)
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
		return option{}, fmt.Errorf("is not a known name or number for %s", version)
	}
	if ipv6 {
		return option{code: uint16(number), encode: guess(addresses6)}, nil
	}
	return option{code: uint16(number), encode: guess4}, nil
}
