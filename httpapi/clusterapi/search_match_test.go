package clusterapi

import (
	"strings"
	"testing"
)

// A search asks this for every object, so a long text must be ruled out by its length.
func TestMayBeAddress_TakesTheLongestAddressAndNoLongText(t *testing.T) {
	if !newSearchText("2001:0DB8:0000:0000:0000:ffff:192.168.100.200/128").mayBeAddress() {
		t.Error("a whole IPv6 address is not taken for one")
	}
	if newSearchText(strings.Repeat("1.", 1000)).mayBeAddress() {
		t.Error("2,000 characters are taken for an address")
	}
}
