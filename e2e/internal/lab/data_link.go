package lab

import (
	"context"
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Link is one of the links between hosts, named by its interface.
type Link string

// The links. Only hosts with HostOptions.DataLink have the second.
const (
	ManagementLink Link = "eth0"
	DataLink       Link = "eth2"
)

// dataNetwork joins only hosts. The machine has no cable to it.
var dataNetwork = network{bridge: "data", port: "d", second: 79}

func (k Link) network() network {
	if k == DataLink {
		return dataNetwork
	}
	return management
}

// connectData lays a host's cable to the data network.
func (f *fabric) connectData(host int, ns *namespace) error {
	err := f.ns.do(func() error {
		if err := addBridge(dataNetwork.bridge); err != nil && !errors.Is(err, unix.EEXIST) {
			return err
		}
		veth := &netlink.Veth{
			LinkAttrs:     netlink.LinkAttrs{Name: dataNetwork.cable(host)},
			PeerName:      string(DataLink),
			PeerNamespace: netlink.NsFd(ns.file("net").Fd()),
		}
		if err := netlink.LinkAdd(veth); err != nil {
			return fmt.Errorf("add %s: %w", veth.Name, err)
		}
		return attach(veth.Name, dataNetwork.bridge)
	})
	if err != nil {
		return err
	}
	return ns.do(func() error { return raise(string(DataLink), dataNetwork.address(f.index, hostByte(host))) })
}

// DataAddress is the host's address on the data link.
func (h *Host) DataAddress() string {
	return dataNetwork.address(h.lab.Index(), hostByte(h.number)).IP.String()
}

// SetCarrier pulls the cable of one of the host's links, or puts it back.
func (h *Host) SetCarrier(k Link, on bool) error { return h.lab.fabric.plug(k.network(), h.number, on) }

// CutLink silently drops all that these hosts exchange with other hosts on a link, until Heal. The
// link keeps its carrier, and the machine still reaches the hosts.
func (l *Lab) CutLink(ctx context.Context, k Link, hosts ...*Host) error {
	all := l.Hosts()
	return l.fabric.setCuts(ctx, func(cuts map[cut]bool) {
		for _, h := range hosts {
			for _, other := range all {
				a, b := k.network().cable(h.number), k.network().cable(other.number)
				cuts[cut{a, b}], cuts[cut{b, a}] = true, true
			}
		}
	})
}
