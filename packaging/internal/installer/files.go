package main

import (
	"cmp"
	"fmt"
	"io/fs"
	"strings"
)

type file struct {
	text string
	mode fs.FileMode
}

// files returns the host's configuration files, by their paths below its root.
func (p *plan) files() map[string]file {
	names := p.hostname
	if short, _, qualified := strings.Cut(p.hostname, "."); qualified {
		names += " " + short
	}
	texts := p.networkFiles()
	texts["etc/hostname"] = p.hostname + "\n"
	texts["etc/hosts"] = fmt.Sprintf("127.0.0.1 localhost\n::1 localhost ip6-localhost\n%s %s\n", p.address.Addr(), names)
	texts["etc/resolv.conf"] = lines("nameserver %s", p.dns)
	texts["etc/chrony/sources.d/installer.sources"] = cmp.Or(lines("server %s iburst", p.ntp), "pool 2.debian.pool.ntp.org iburst\n")
	if len(p.sshKeys) == 0 {
		texts["etc/ssh/sshd_config.d/root-password.conf"] = "# Remove this file once root has an SSH key.\nPermitRootLogin yes\n"
	}
	files := map[string]file{
		"root/.ssh/authorized_keys": {lines("%s", p.sshKeys), 0o600},
		"etc/kilonova/enrol":        {fmt.Sprintf("address=%s\nnode=%s\ntoken=%s\n", p.address.Addr(), p.join, p.token), 0o600},
	}
	for name, text := range texts {
		files[name] = file{text, 0o644}
	}
	return files
}

// networkFiles configures systemd-networkd. The bridge keeps the MAC address of its NIC.
func (p *plan) networkFiles() map[string]string {
	const dir = "etc/systemd/network/"
	match := func(n nic) string { return "[Match]\nPermanentMACAddress=" + n.mac + "\n" }
	// The daemon listens on the address, so that must exist without a link, too.
	host := "[Network]\nConfigureWithoutCarrier=yes\nIPv6AcceptRA=no\nAddress=" + p.address.String() + "\n"
	if p.gateway.IsValid() {
		host += "Gateway=" + p.gateway.String() + "\n"
	}
	uplink := cmp.Or(p.guestNIC, p.nic)
	files := map[string]string{
		dir + "20-br0.netdev":     "[NetDev]\nName=br0\nKind=bridge\nMACAddress=" + uplink.mac + "\n[Bridge]\nSTP=no\n",
		dir + "20-br0.network":    "[Match]\nName=br0\n" + host,
		dir + "20-uplink.network": match(uplink) + "[Network]\nBridge=br0\n",
	}
	if uplink != p.nic {
		files[dir+"20-host.network"] = match(p.nic) + host
		files[dir+"20-br0.network"] = "[Match]\nName=br0\n[Link]\nRequiredForOnline=carrier\n[Network]\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n"
		files["etc/sysctl.d/90-br0.conf"] = "# Guests must not reach the host through their bridge.\n" +
			"-net.ipv6.conf.br0.disable_ipv6 = 1\n-net.ipv4.conf.br0.rp_filter = 1\n-net.ipv4.conf.br0.arp_ignore = 8\n"
	}
	return files
}

func lines(format string, values []string) string {
	var b strings.Builder
	for _, v := range values {
		fmt.Fprintf(&b, format+"\n", v)
	}
	return b.String()
}
