package vswitch_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// The receiver accepts only marked packets. Those of a guest and of a device arrive once their
// ports have the mark, with correct checksums.
func TestDSCP_MarksWhatAPortSends(t *testing.T) {
	_, h1, h2 := twoHosts(t)
	n := newTenant(t, 1, h1, h2)
	guest, device, receiver := n.guest(h1, 11, secured(allOut)), n.device(h1, 12, false), n.guest(h2, 13, spec.Guest{})
	ht.Nft(t, receiver.ns, `table inet t { chain c { type filter hook input priority 0;
		icmp type echo-request ip dscp != 26 drop; icmpv6 type echo-request ip6 dscp != 26 drop; }; }`)
	ht.MustNotPing(t, guest.ns, ip4(13))
	guest.DSCP, device.DSCP = new(26), new(26)
	n.apply()
	for _, sender := range []*placedPort{guest, device} {
		ht.MustPing(t, sender.ns, ip4(13))
		ht.MustPing(t, sender.ns, ip6(13))
	}
}

// A floating IP's limits are on the two ends of its link, and are removed with its policy.
func TestRate_LimitsADevice(t *testing.T) {
	_, h1, _ := twoHosts(t)
	n := newTenant(t, 1, h1)
	device := n.device(h1, 12, false)
	rates := func() string { return strings.Join([]string{tbfRate(t, n.namespace(h1)), tbfRate(t, device.ns)}, " ") }
	for want, limits := range map[string][2]uint64{"1000 2000": {1000, 2000}, "none 3000": {0, 3000}, "none none": {}} {
		device.Device = &spec.Device{Namespace: device.Device.Namespace, In: spec.Rate{BytesPerSecond: limits[0]}, Out: spec.Rate{BytesPerSecond: limits[1]}}
		if n.apply(); rates() != want {
			t.Errorf("the rates towards and from the device are %s, want %s", rates(), want)
		}
	}
}

func tbfRate(t *testing.T, ns *netns.Namespace) string {
	all, err := ns.QdiscList(nil)
	ht.Must(t, err)
	for _, q := range all {
		if tbf, ok := q.(*netlink.Tbf); ok {
			return fmt.Sprint(tbf.Rate)
		}
	}
	return "none"
}
