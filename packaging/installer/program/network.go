package main

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/kilonova/kilonova/internal/usertext"
)

// networkPlan holds the answers about the host's links.
type networkPlan struct {
	machine  machine
	host     link
	guests   link // Without NICs, the guests' bridge is on the host's link.
	data     link // the optional second link
	bondMode string
	gateway  netip.Addr
}

// link is one NIC or a bond of several, with the host's address on it.
type link struct {
	nics    []nic
	vlan    int // 0: untagged
	mtu     int // 0: the driver's default
	address netip.Prefix
}

func (n *networkPlan) questions() []question {
	noSpareNIC := func() bool { return len(n.machine.nics) <= len(n.host.nics)+len(n.guests.nics) }
	noDataLink := func() bool { return len(n.data.nics) == 0 }
	noBond := func() bool { return max(len(n.host.nics), len(n.guests.nics), len(n.data.nics)) < 2 }
	return []question{
		{key: "interface", prompt: "NIC of the host, or several for a bond", standard: n.machine.defaultNIC(), required: true, set: n.setNICs(&n.host)},
		{key: "vlan", prompt: "VLAN of the host's address (optional)", set: n.host.setVLAN},
		{key: "mtu", prompt: "MTU (optional)", set: n.host.setMTU},
		{key: "address", prompt: "Address with prefix length, such as 192.0.2.11/24", required: true, set: n.host.setAddress},
		{key: "gateway", prompt: "Gateway (optional)", set: n.setGateway},
		{key: "guest-interface", prompt: "Separate NICs for guests (optional)", skip: noSpareNIC, set: n.setNICs(&n.guests)},
		{key: "data-interface", prompt: "NICs of a second link, for replicas and migrations (optional)", skip: noSpareNIC, set: n.setNICs(&n.data)},
		{key: "data-vlan", prompt: "VLAN of the second link (optional)", needs: "data-interface", skip: noDataLink, set: n.data.setVLAN},
		{key: "data-mtu", prompt: "MTU of the second link (optional)", needs: "data-interface", skip: noDataLink, set: n.data.setMTU},
		{key: "data-address", prompt: "Address on the second link, with prefix length", needs: "data-interface", skip: noDataLink, required: true, set: n.setDataAddress},
		{key: "bond-mode", prompt: `Bond mode, "active-backup" or "lacp"`, needs: "a link with several NICs", skip: noBond, standard: "active-backup", set: n.setBondMode},
	}
}

func (n *networkPlan) setNICs(l *link) func(string) error {
	return func(text string) error {
		var nics []nic
		for _, name := range fields(text) {
			found, err := n.machine.findNIC(name)
			if err != nil {
				return err
			}
			nics = append(nics, found)
		}
		if len(nics) == 0 {
			return fmt.Errorf("%q names no NIC", text)
		}
		if l == &n.guests && slices.Equal(nics, n.host.nics) {
			return nil
		}
		for i, one := range nics {
			if slices.Contains(slices.Concat(nics[:i], n.host.nics, n.guests.nics), one) {
				return fmt.Errorf("%s is named twice", one.name)
			}
		}
		l.nics = nics
		return nil
	}
}

func number(text string, least, most int64) (int, error) {
	n, err := usertext.Int(text)
	if err != nil || n < least || n > most {
		return 0, fmt.Errorf("%q is not a number from %d to %d", text, least, most)
	}
	return int(n), nil
}

func (l *link) setVLAN(text string) (err error) {
	l.vlan, err = number(text, 1, 4094)
	return err
}

func (l *link) setMTU(text string) (err error) {
	l.mtu, err = number(text, 1280, 9216)
	return err
}

func (l *link) setAddress(text string) error {
	address, err := usertext.CIDR(text)
	if err != nil {
		return err
	}
	ip := address.Addr()
	reserved := ip.Is4() && address.Bits() < 31 && (address == address.Masked() || !address.Contains(ip.Next()))
	if reserved || !ip.IsGlobalUnicast() {
		return fmt.Errorf("%s cannot be the address of a host", address)
	}
	l.address = address
	return nil
}

func (n *networkPlan) setDataAddress(text string) error {
	if err := n.data.setAddress(text); err != nil {
		return err
	}
	if n.data.address.Overlaps(n.host.address) {
		return fmt.Errorf("the second link needs another subnet than %s", n.host.address.Masked())
	}
	return nil
}

func (n *networkPlan) setGateway(text string) error {
	gateway, err := usertext.Addr(text)
	if err != nil {
		return err
	}
	own := n.host.address
	onLink := own.Contains(gateway) || own.Addr().Is6() && gateway.Is6() && gateway.IsLinkLocalUnicast()
	if !onLink || gateway == own.Addr() {
		return fmt.Errorf("%s is not another address in %s", gateway, own.Masked())
	}
	n.gateway = gateway
	return nil
}

func (n *networkPlan) setBondMode(text string) error {
	switch strings.ToLower(text) {
	case "active-backup":
		n.bondMode = "active-backup"
	case "lacp", "802.3ad":
		n.bondMode = "802.3ad"
	default:
		return errors.New(`the mode is "active-backup" or "lacp"`)
	}
	return nil
}

func (n *networkPlan) summary() (text string) {
	for i, l := range []link{n.host, n.guests, n.data} {
		var names, parts []string
		for _, one := range l.nics {
			names = append(names, one.name)
		}
		if len(names) == 0 {
			continue
		}
		if parts = append(parts, strings.Join(names, " + ")); len(names) > 1 {
			parts = append(parts, n.bondMode+" bond")
		}
		if l.vlan != 0 {
			parts = append(parts, fmt.Sprint("VLAN ", l.vlan))
		}
		if l.address.IsValid() {
			parts = append(parts, fmt.Sprint("MTU ", cmp.Or(l.mtu, 1500)), l.address.String())
		}
		text += fmt.Sprintf("%-10s%s\n", []string{"Network:", "Guests:", "Link 2:"}[i], strings.Join(parts, ", "))
	}
	return text
}
