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
	texts, address, dataAddress := p.network.files(), p.network.host.address.Addr(), ""
	if a := p.network.data.address; a.IsValid() {
		dataAddress = a.Addr().String()
	}
	texts["etc/kilonova/setup"] = p.setup()
	texts["etc/default/grub.d/serial-console.cfg"] = `GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX console=` + p.console + ",115200 console=tty0\"\n"
	texts["etc/hostname"] = p.hostname + "\n"
	texts["etc/hosts"] = fmt.Sprintf("127.0.0.1 localhost\n::1 localhost ip6-localhost\n%s %s\n", address, names)
	texts["etc/resolv.conf"] = lines("nameserver %s", p.dns)
	texts["etc/chrony/sources.d/installer.sources"] = cmp.Or(lines("server %s iburst", p.ntp), "pool 2.debian.pool.ntp.org iburst\n")
	if len(p.sshKeys) == 0 {
		texts["etc/ssh/sshd_config.d/root-password.conf"] = "# Remove this file once root has an SSH key.\nPermitRootLogin yes\n"
	}
	if p.storage.encrypt {
		for _, unit := range []string{"kilonova", "kilonova-enrol", "kilonova-setup", "libvirtd", "libvirt-guests"} {
			texts["etc/systemd/system/"+unit+".service.d/encrypted.conf"] = "[Unit]\nRequires=kilonova-encrypted.service\nAfter=kilonova-encrypted.service\n"
		}
	}
	files := map[string]file{
		"root/.ssh/authorized_keys": {lines("%s", p.sshKeys), 0o600},
		"etc/kilonova/enrol":        {fmt.Sprintf("address=%s\ndata_address=%s\nnode=%s\ntoken=%s\n", address, dataAddress, p.join, p.token), 0o600},
	}
	for name, text := range texts {
		files[name] = file{text, 0o644}
	}
	return files
}

// setup returns the arguments of the kilonova commands that kilonova-setup.service runs, one a line.
func (p *plan) setup() (text string) {
	for _, pool := range p.storage.pools {
		text += "pool add " + pool.name + " --node " + p.hostname
		for _, d := range pool.disks {
			text += " --device /dev/disk/by-id/" + d.IDLink
		}
		text += "\n"
	}
	if p.join == "" {
		text += "cluster settings --recycle-bin 24h\n"
	}
	return text
}

func lines(format string, values []string) string {
	var b strings.Builder
	for _, v := range values {
		fmt.Fprintf(&b, format+"\n", v)
	}
	return b.String()
}
