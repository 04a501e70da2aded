package node

import (
	"net/netip"
	"strings"
	"testing"
)

func TestValidate_RefusesAnUnusableDataAddress(t *testing.T) {
	for address, want := range map[string]string{
		"198.51.100.1": "", "2001:db8::1": "",
		"192.0.2.1": "same as --bind", "::ffff:192.0.2.1": "same as --bind",
		"0.0.0.0": "can reach", "127.0.0.1": "can reach", "224.0.0.1": "can reach", "fe80::1": "can reach",
	} {
		c := DefaultConfig()
		c.Name, c.Bind, c.DataAddress = "n1", "192.0.2.1", netip.MustParseAddr(address)
		if err := c.Validate(); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", address, err, want)
		}
	}
}
