package vswitch_test

import (
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	ht "github.com/kilonova/kilonova/hostnet/hostnettest"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// A guest that allows no ingress has an idle connection, and moves to another host. The third host
// still sends to the source, and its server speaks first.
func TestMigration_AnIdleConnectionSurvives(t *testing.T) {
	lab, source, destination := twoHosts(t)
	third := lab.AddHost()
	n := newTenant(t, 1, source, destination, third)
	server, moving := n.guest(third, 13, spec.Guest{}), n.place(source, 11)
	moving.Guest = new(secured(allOut))
	n.apply()

	// The guest's NIC is a bridge, so that its link can be exchanged under its sockets.
	guest := lab.Namespace()
	nic := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "eth0", HardwareAddr: moving.MAC[:], MTU: n.mtu}}
	ht.Must(t, guest.LinkAdd(nic))
	plug := func(host *ht.Host, name string) {
		link := ht.Link(t, host.Dir.Host(), vswitch.GuestVethName(moving.ID))
		ht.Must(t, host.Dir.Host().LinkSetName(link, name))
		ht.Must(t, host.Dir.Host().LinkSetNsFd(link, int(guest.Fd())))
		ht.Must(t, guest.LinkSetUp(ht.Link(t, guest, name)))
		ht.Must(t, guest.LinkSetMaster(ht.Link(t, guest, name), nic))
		ht.Link(t, host.Dir.Host(), spec.TapName(moving.ID)) // the tap sees the carrier at once
	}
	plug(source, "old")
	ht.Configure(t, guest, "eth0", prefixes(11)...)
	listener := ht.Listen(t, server.ns, 22)
	var near, far []net.Conn
	for _, address := range []netip.Addr{ip4(13), ip6(13)} {
		dialed, err := ht.Dial(guest, netip.AddrPortFrom(address, 22), ht.Timeout)
		ht.Must(t, err)
		defer dialed.Close()
		accepted, err := listener.Accept()
		ht.Must(t, err)
		defer accepted.Close()
		near, far = append(near, dialed), append(far, accepted)
	}

	standby := moving.Port
	standby.Standby = true
	waiting := n.spec(destination)
	waiting.Ports = []spec.Port{standby}
	destination.Apply(waiting)
	ht.MustPing(t, guest, ip4(13))
	data, err := source.Switches.Connections(n.id, moving.Addresses)
	ht.Must(t, err)
	for range 2 {
		ht.Must(t, destination.Switches.AddConnections(n.id, data))
	}
	moving.host = destination
	left := n.spec(source)
	left.Ports = []spec.Port{standby}
	left.Remote[slices.IndexFunc(left.Remote, func(r spec.RemotePort) bool { return r.MAC == moving.MAC })].Relay = true
	destination.Apply(n.spec(destination))
	source.Apply(left)
	ht.Must(t, guest.LinkSetNoMaster(ht.Link(t, guest, "old")))
	plug(destination, "new")

	push := func() {
		for i := range near {
			_, err := far[i].Write([]byte{1})
			ht.Must(t, err)
			near[i].SetDeadline(time.Now().Add(ht.Timeout))
			_, err = io.ReadFull(near[i], make([]byte, 1))
			ht.Must(t, err)
		}
	}
	push()
	// The source passes on that MAC alone, and so duplicates no broadcast.
	sender, receiver := openWire(t, server.ns, "eth0"), openWire(t, guest, "new")
	question := arp(1, mac(13), ip4(13), ip4(99))
	check(t, sender, receiver, probe{"a broadcast", mac(13), broadcast, question, true})
	if _, twice := receiver.await(question, ht.Silence); twice {
		t.Error("a broadcast arrived twice")
	}
	n.apply()
	push()
}
