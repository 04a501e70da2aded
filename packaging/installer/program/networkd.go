package main

import (
	"fmt"
	"net/netip"
)

const (
	networkDir = "etc/systemd/network/20-"
	noAddress  = "LinkLocalAddressing=no\nIPv6AcceptRA=no\n"
)

// networkFiles are the files of systemd-networkd, by their paths below the host's root.
type networkFiles map[string]string

// files configures systemd-networkd. A bridge or a bond has the MAC address of its first NIC.
func (n *networkPlan) files() networkFiles {
	f := networkFiles{}
	uplink, shared := n.guests, len(n.guests.nics) == 0
	if uplink.mtu = n.host.mtu; shared {
		uplink = n.host
	}
	f.addPort("uplink", "bond0", uplink, n.bondMode, "[Network]\nBridge=br0\n")
	f[networkDir+"br0.netdev"] = "[NetDev]\nName=br0\nKind=bridge\nMACAddress=" + uplink.nics[0].mac + "\n[Bridge]\nSTP=no\n"
	bridge := "[Match]\nName=br0\n" + uplink.mtuSection()
	if shared {
		f[networkDir+"br0.network"] = bridge + f.addAddress("br0", n.host, n.gateway)
	} else {
		f[networkDir+"br0.network"] = bridge + "[Link]\nRequiredForOnline=carrier\n[Network]\n" + noAddress
		f.addPort("host", "bond1", n.host, n.bondMode, f.addAddress("host", n.host, n.gateway))
	}
	if len(n.data.nics) > 0 {
		f.addPort("data", "bond2", n.data, n.bondMode, f.addAddress("data", n.data, netip.Addr{}))
	}
	return f
}

func (l link) mtuSection() string {
	if l.mtu == 0 {
		return ""
	}
	return fmt.Sprintf("[Link]\nMTUBytes=%d\n", l.mtu)
}

// addPort gives the settings to a link's only NIC, or else to a bond of its NICs.
func (f networkFiles) addPort(name, bond string, l link, bondMode, settings string) {
	match := "[Match]\n"
	for _, n := range l.nics { // The script follow-nics reads these comments.
		match += fmt.Sprintf("# NIC %s %s\nPermanentMACAddress=%[2]s\n", n.name, n.mac)
	}
	if len(l.nics) > 1 {
		f[networkDir+bond+".netdev"] = fmt.Sprintf("[NetDev]\nName=%s\nKind=bond\nMACAddress=%s\n[Bond]\nMode=%s\nMIIMonitorSec=100ms\n",
			bond, l.nics[0].mac, bondMode)
		if bondMode == "802.3ad" {
			f[networkDir+bond+".netdev"] += "TransmitHashPolicy=layer3+4\nLACPTransmitRate=fast\n"
		}
		f[networkDir+bond+".network"] = "[Match]\nName=" + bond + "\n" + l.mtuSection() + settings
		settings = "[Link]\nRequiredForOnline=no\n[Network]\nBond=" + bond + "\n"
	}
	f[networkDir+name+".network"] = match + l.mtuSection() + settings
}

// addAddress returns the settings that put a link's address on a device, or on a VLAN device above it.
// The daemon listens on the address, so that must exist without a carrier, too.
func (f networkFiles) addAddress(parent string, l link, gateway netip.Addr) string {
	const section = "[Network]\nConfigureWithoutCarrier=yes\n"
	settings := section + "IPv6AcceptRA=no\nAddress=" + l.address.String() + "\n"
	if gateway.IsValid() {
		settings += "Gateway=" + gateway.String() + "\n"
	}
	if l.vlan == 0 {
		return settings
	}
	name := fmt.Sprint(parent, ".", l.vlan)
	f[networkDir+name+".netdev"] = fmt.Sprintf("[NetDev]\nName=%s\nKind=vlan\n[VLAN]\nId=%d\n", name, l.vlan)
	f[networkDir+name+".network"] = "[Match]\nName=" + name + "\n" + l.mtuSection() + settings
	return section + noAddress + "VLAN=" + name + "\n"
}
