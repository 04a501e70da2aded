package libvirt

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/virt"
)

const (
	ownMAC   = "fa:16:3e:00:00:01"
	otherMAC = "fa:16:3e:00:00:02"
)

var tapsTaken atomic.Int64

// freeTap returns the one of each test daemon's tap devices that has been unused for longest.
func freeTap() string { return fmt.Sprint("kntest", tapsTaken.Add(1)%64) }

func tapXML(name string) string {
	return `<interface type="ethernet"><target dev="` + name + `" managed="no"/></interface>`
}

// libvirt only opens a tap device. A running guest's NIC of another port must be replaced.
func TestTap_IsNotManagedByLibvirt(t *testing.T) {
	n := virt.NIC{Port: "0a1b2c3d-0000-4000-8000-000000000001", MAC: ownMAC, Tap: "knt0a1b2c3d0000", MTU: 1450, Down: true}
	all, err := interfaceDefinitions([]virt.NIC{n}, hardware{vifModel: "virtio"})
	if err = errors.Join(err, checkNIC(n)); err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{`type="ethernet"`, `dev="knt0a1b2c3d0000" managed="no"`, `<mtu size="1450"`, `<link state="down"`} {
		if !strings.Contains(all[ownMAC], part) {
			t.Errorf("%s is not in %s", part, all[ownMAC])
		}
	}
	v, err := parseView("<domain><devices>" + all[ownMAC] + "</devices></domain>")
	f, other := deviceChange{on: true, live: v}, n
	if other.Port = "0a1b2c3d-0000-4000-8000-000000000002"; err != nil || f.disconnected(n) || !f.disconnected(other) {
		t.Errorf("disconnected from its own port: %t, from another: %t (%v)", f.disconnected(n), f.disconnected(other), err)
	}
	if n.Tap = "../x"; checkNIC(n) == nil {
		t.Error("a path was accepted as the name of a tap device")
	}
}

// A node of 0.6.0 may want a NIC directly in its bridge. The guest would arrive there without a filter.
func TestLandCard_RefusesADestinationWithoutATap(t *testing.T) {
	var c libvirtxml.DomainInterface
	if err := c.Unmarshal(`<interface type="ethernet"><mac address="` + ownMAC + `"/></interface>`); err != nil {
		t.Fatal(err)
	}
	bridged := `<interface type="bridge"><source bridge="br0"/></interface>`
	if landCard(&c, virt.Landing{Interfaces: map[string]string{ownMAC: bridged}}) == nil {
		t.Error("the NIC would be put into a bridge")
	}
	if err := landCard(&c, virt.Landing{Interfaces: map[string]string{ownMAC: tapXML("knt7")}}); err != nil || c.Target.Dev != "knt7" {
		t.Errorf("the NIC is on %+v (%v)", c.Target, err)
	}
}

// A guest is started while its NIC changes. The change would find it off, and the start would use the old NIC.
func TestStart_WaitsForChangesOfCards(t *testing.T) {
	d := &Driver{}
	done, err := d.nicLocks.take(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	defer done()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := d.Start(ctx, "a"); !errors.Is(err, context.Canceled) {
		t.Errorf("it does not wait: %v", err)
	}
}
