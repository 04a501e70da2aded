package libvirt

import (
	"slices"
	"strings"

	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/virt"
)

// deviceList gives the guest's devices.
func deviceList(g virt.Guest, h hardware, p platform, at place) (*libvirtxml.DomainDeviceList, error) {
	l := &libvirtxml.DomainDeviceList{Disks: disks(g, h, p, at)}
	for _, n := range g.NICs {
		i, err := card(n, h)
		if err != nil {
			return nil, err
		}
		l.Interfaces = append(l.Interfaces, i)
	}
	if p.domainType == mockDomain {
		return l, nil
	}
	l.Controllers = controllers(g, h, p)
	placeDisks(l, g, express(machine(h, p)), at)
	l.Serials = []libvirtxml.DomainSerial{serialPort(at)}
	l.RNGs = random(g.Tuning.Random)
	l.MemBalloon = &libvirtxml.DomainMemBalloon{
		Model: "virtio", AutoDeflate: "on", FreePageReporting: "on",
		Stats: &libvirtxml.DomainMemBalloonStats{Period: 10},
	}
	if h.video != "none" {
		l.Videos = []libvirtxml.DomainVideo{{Model: libvirtxml.DomainVideoModel{Type: h.video}}}
		// A socket that libvirt puts beside the guest's monitor: nothing listens on any network.
		l.Graphics = []libvirtxml.DomainGraphic{{VNC: &libvirtxml.DomainGraphicVNC{
			Listeners: []libvirtxml.DomainGraphicListener{{Socket: &libvirtxml.DomainGraphicListenerSocket{}}},
		}}}
	}
	l.Inputs = inputs(g, h)
	// Every guest gets the agent's channel: whether an agent listens there is seen when it is needed.
	l.Channels = []libvirtxml.DomainChannel{{
		Source: &libvirtxml.DomainChardevSource{UNIX: &libvirtxml.DomainChardevSourceUNIX{Mode: "bind"}},
		Target: &libvirtxml.DomainChannelTarget{VirtIO: &libvirtxml.DomainChannelTargetVirtIO{Name: agentChannel}},
	}}
	if h.watchdog != "" {
		l.Watchdogs = []libvirtxml.DomainWatchdog{{Model: "i6300esb", Action: h.watchdog}}
	}
	return l, nil
}

// sparePorts is how many disks and cards a guest can be given while it runs. On machines with PCI Express each needs
// a port of its own that was there when the guest was started. Sixteen of them take a start under emulation (QEMU 7.2,
// SeaBIOS) from 0.55 s to 0.7 s, and 3 MiB of the host's memory.
const sparePorts = 16

// controllers gives those that libvirt must be told about: no USB where nothing needs it, since an idle USB
// controller wakes its guest; a SCSI controller that knows discard; and ports for devices yet to come.
func controllers(g virt.Guest, h hardware, p platform) []libvirtxml.DomainController {
	zero := uint(0)
	var l []libvirtxml.DomainController
	uses := func(bus string) bool {
		return h.diskBus == bus || g.RescueAs.Bus == bus || h.cdromBus == bus || slices.ContainsFunc(g.Disks, func(d virt.Disk) bool { return d.Bus == bus })
	}
	if h.tablet != "usb" && !uses("usb") {
		l = append(l, libvirtxml.DomainController{Type: "usb", Index: &zero, Model: "none"})
	} else if p.arch == cluster.ArchArm64 { // libvirt adds a controller by itself only to a PC.
		l = append(l, libvirtxml.DomainController{Type: "usb", Index: &zero, Model: "qemu-xhci"})
	}
	if uses("scsi") {
		l = append(l, libvirtxml.DomainController{Type: "scsi", Index: &zero, Model: "virtio-scsi"})
	}
	if express(machine(h, p)) {
		l = append(l, libvirtxml.DomainController{Type: "pci", Index: &zero, Model: "pcie-root"})
		const others = 6 // video, balloon, random numbers, serial channel, SCSI, watchdog
		disks := len(g.Disks)
		if g.Layout != nil { // placeDisks adds the ports and bridges that its disks need.
			disks = 0
		}
		for range disks + len(g.NICs) + others + inputPorts(g.Hardware) + hostDevicePorts(g.Claim) + sparePorts {
			l = append(l, libvirtxml.DomainController{Type: "pci", Model: "pcie-root-port"})
		}
	}
	return l
}

// express tells whether a machine has PCI Express.
func express(machine string) bool {
	return machine == "q35" || strings.HasPrefix(machine, "pc-q35") || machine == "virt" || strings.HasPrefix(machine, "virt-")
}

// serialPort gives the guest's first serial port: what it writes goes to the console log, and to whoever is connected
// to a socket beside it. Where the socket's path would be too long for one, there is only the log.
func serialPort(at place) libvirtxml.DomainSerial {
	s := libvirtxml.DomainSerial{
		Source: &libvirtxml.DomainChardevSource{UNIX: &libvirtxml.DomainChardevSourceUNIX{Mode: "bind", Path: at.serial()}},
		Target: &libvirtxml.DomainSerialTarget{Port: new(uint)},
		Log:    &libvirtxml.DomainChardevLog{File: at.console(), Append: "on"},
	}
	if len(at.serial()) > virt.MaxSocketPath {
		s.Source = &libvirtxml.DomainChardevSource{Pty: &libvirtxml.DomainChardevSourcePty{}}
	}
	return s
}

// card gives a network card.
func card(n virt.NIC, h hardware) (libvirtxml.DomainInterface, error) {
	if n.Function != "" {
		return virtualFunction(n)
	}
	i := libvirtxml.DomainInterface{
		MAC:    &libvirtxml.DomainInterfaceMAC{Address: n.MAC},
		Source: &libvirtxml.DomainInterfaceSource{Ethernet: &libvirtxml.DomainInterfaceSourceEthernet{}},
		Target: &libvirtxml.DomainInterfaceTarget{Dev: n.Tap, Managed: "no"}, // libvirt only opens it.
		Model:  &libvirtxml.DomainInterfaceModel{Type: h.vifModel},
		Alias:  &libvirtxml.DomainAlias{Name: nicPrefix + string(n.Port)},
	}
	tuneNIC(&i, n)
	if n.Down {
		i.Link = &libvirtxml.DomainInterfaceLink{State: linkDown}
	}
	if n.MTU > 0 {
		i.MTU = &libvirtxml.DomainInterfaceMTU{Size: uint(n.MTU)}
	}
	return i, nil
}

// agentChannel is the name of the channel on which QEMU's guest agent listens.
const agentChannel = "org.qemu.guest_agent.0"
