package v2v

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
)

// StaticAddress is an address that Windows gives its new adapter at its first boot.
type StaticAddress struct {
	MAC    string
	option string // as virt-v2v takes it
}

// ParseStaticAddress reads "MAC=ADDRESS/LENGTH,GATEWAY[,DNS...]". virt-v2v 2.2 takes no length
// without a gateway.
func ParseStaticAddress(text string) (StaticAddress, error) {
	invalid := errors.New("it must be MAC=ADDRESS/LENGTH,GATEWAY, and may continue with DNS servers")
	key, value, _ := strings.Cut(strings.ReplaceAll(text, " ", ""), "=")
	parts := strings.Split(value, ",")
	mac, macErr := net.ParseMAC(key)
	prefix, err := netip.ParsePrefix(parts[0])
	if macErr != nil || err != nil || len(parts) < 2 {
		return StaticAddress{}, invalid
	}
	for _, part := range parts[1:] {
		if a, err := netip.ParseAddr(part); err != nil || a.Zone() != "" {
			return StaticAddress{}, invalid
		}
	}
	fields := append([]string{prefix.Addr().String(), parts[1], fmt.Sprint(prefix.Bits())}, parts[2:]...)
	return StaticAddress{mac.String(), mac.String() + ":ip:" + strings.Join(fields, ",")}, nil
}
