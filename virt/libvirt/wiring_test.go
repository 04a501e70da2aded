package libvirt

import (
	"encoding/xml"
	"testing"
	"time"

	"github.com/kilonova/kilonova/virt"
)

// A guest gets a volume, and its card is looked at, too. libvirt has it as it is wanted, in words of its own, so it is not told again; whatever is wanted
// otherwise is seen.
func TestWiring_AChangeOfACardIsSeen(t *testing.T) {
	n := virt.NIC{Port: "11111111-0000-4000-8000-000000000001", MAC: "fa:16:3e:00:00:01", Tap: "knt0", MTU: 1400}
	var has nicView
	if err := xml.Unmarshal([]byte(`<interface type='ethernet'>
  <mac address='fa:16:3e:00:00:01'/>
  <target dev='knt0' managed='no'/><model type='virtio'/>
  <link state='up'/><mtu size='1400'/><alias name='net0'/>
  <address type='pci' domain='0x0000' bus='0x01' slot='0x00' function='0x0'/>
</interface>`), &has); err != nil {
		t.Fatal(err)
	}
	same := func(change func(*virt.NIC)) bool {
		t.Helper()
		wanted := n
		change(&wanted)
		c, err := card(wanted, hardware{vifModel: "virtio"})
		if err != nil {
			t.Fatal(err)
		}
		text, err := xml.Marshal(&c)
		if err != nil {
			t.Fatal(err)
		}
		var as nicView
		if err := xml.Unmarshal(text, &as); err != nil {
			t.Fatal(err)
		}
		return has.same(as.wiring)
	}
	if !same(func(*virt.NIC) {}) {
		t.Error("a card that is as wanted is to be changed")
	}
	for what, change := range map[string]func(*virt.NIC){
		"MTU":            func(n *virt.NIC) { n.MTU = 1500 },
		"MTU of the tap": func(n *virt.NIC) { n.MTU = 0 },
		"link":           func(n *virt.NIC) { n.Down = true },
	} {
		if same(change) {
			t.Errorf("%s: the change is not seen", what)
		}
	}
}

// Somebody waits until a guest has let go of a device, and hears of it from libvirt rather than by looking again and again. This guest has no operating system,
// so what it loses is a channel, about which no guest is asked.
func TestQEMU_TellsWhenADeviceIsGone(t *testing.T) {
	b := newBench(t, nil)
	b.start()
	gone := b.driver.views.removed.wait()
	run(t, "virsh", "-c", "qemu+unix:///system?socket="+b.config.Socket, "detach-device-alias", "instance-"+string(b.id), "channel0", "--live")
	select {
	case <-gone:
	case <-time.After(30 * time.Second):
		t.Error("nobody was told")
	}
}
