package libvirt

import (
	"encoding/xml"
	"strings"
	"testing"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// flatNICs returns one NIC as a host without a switch has it, and as a host with a switch has it.
func flatNICs() (onBridge, onTap virt.NIC) {
	onBridge = virt.NIC{Port: "0a1b2c3d-0000-4000-8000-000000000001", MAC: "fa:16:3e:00:00:01", Bridge: "br0", MTU: 1450,
		Addresses: []string{"192.0.2.7"}, Down: true, In: cluster.Rate{Average: 100}}
	onTap = onBridge
	onTap.Tap = "knt0a1b2c3d0000"
	return onBridge, onTap
}

func interfaceXML(t *testing.T, n virt.NIC) string {
	t.Helper()
	all, err := interfaceDefinitions([]virt.NIC{n}, hardware{vifModel: "virtio"}, platform{filtered: true})
	if err != nil {
		t.Fatal(err)
	}
	return all[n.MAC]
}

// libvirt only opens a tap device. It neither filters nor limits it.
func TestTap_IsNotManagedByLibvirt(t *testing.T) {
	_, n := flatNICs()
	n.Bridge = ""
	if err := checkNIC(n); err != nil {
		t.Error(err)
	}
	text := interfaceXML(t, n)
	for part, want := range map[string]bool{
		`type="ethernet"`: true, `dev="knt0a1b2c3d0000" managed="no"`: true, `<mtu size="1450"`: true, `<link state="down"`: true,
		"filterref": false, "bandwidth": false, "bridge": false,
	} {
		if strings.Contains(text, part) != want {
			t.Errorf("has %s is %t, want %t: %s", part, !want, want, text)
		}
	}
	if n.Tap = "../x"; checkNIC(n) == nil {
		t.Error("a path was accepted as the name of a tap device")
	}
}

// A guest on a flat network migrates between hosts with and without a switch, in every combination.
func TestTap_AMigratedNICIsAttachedAsItsDestinationSays(t *testing.T) {
	onBridge, onTap := flatNICs()
	for _, from := range []virt.NIC{onBridge, onTap} {
		for _, to := range []virt.NIC{onBridge, onTap} {
			var c libvirtxml.DomainInterface
			if err := xml.Unmarshal([]byte(interfaceXML(t, from)), &c); err != nil {
				t.Fatal(err)
			}
			want := interfaceXML(t, to)
			if err := landCard(&c, virt.Landing{Bridges: map[string]string{to.MAC: to.Bridge}, Interfaces: map[string]string{to.MAC: want}}); err != nil {
				t.Fatal(err)
			}
			if got, _ := xml.Marshal(&c); string(got) != want {
				t.Errorf("from tap %q to tap %q:\n got %s\nwant %s", from.Tap, to.Tap, got, want)
			}
		}
	}
}

// A running guest keeps the attachment that it started with, and a NIC of another port is replaced.
func TestTap_ARunningGuestKeepsItsAttachment(t *testing.T) {
	onBridge, onTap := flatNICs()
	for _, c := range [][2]virt.NIC{{onBridge, onTap}, {onTap, onBridge}} {
		has, wanted := c[0], c[1]
		v, err := parseView("<domain><devices>" + interfaceXML(t, has) + "</devices></domain>")
		if err != nil {
			t.Fatal(err)
		}
		f := deviceChange{on: true, live: v}
		if got := v.asAttached(wanted); got.Tap != has.Tap || f.disconnected(wanted) {
			t.Errorf("a NIC on tap %q is taken to be on tap %q, disconnected: %t", has.Tap, got.Tap, f.disconnected(wanted))
		}
		if wanted.Port = "0a1b2c3d-0000-4000-8000-000000000002"; !f.disconnected(wanted) {
			t.Errorf("a NIC on tap %q is kept for another port", has.Tap)
		}
	}
}
