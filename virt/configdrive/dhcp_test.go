package configdrive

import (
	"reflect"
	"testing"
)

// A guest is told the same about DHCP, whether or not its address is known.
func TestNetworkData_DHCPNeedsNoAddress(t *testing.T) {
	want, _ := networkData([]NIC{{Addresses: []Address{{Method: "dhcp", Prefix: "192.0.2.7/24"}}}})
	got, err := networkData([]NIC{{Addresses: []Address{{Method: "dhcp"}}}})
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v (%v), want %+v", got, err, want)
	}
}
