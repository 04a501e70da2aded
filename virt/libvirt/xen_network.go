package libvirt

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	rpc "github.com/digitalocean/go-libvirt"
	"libvirt.org/go/libvirtxml"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/durable"
	"github.com/kilonova/kilonova/virt"
)

const vifScriptFile = "xen-vif"

// vifScript joins a guest's interface to its port. libxl runs it before the guest's first
// instruction, also when the guest reboots while no daemon is running, and destroys the domain if it
// fails. The "bridge" is the guest's end of the port's veth, behind which the switch filters. Neither
// link comes up before its frames are redirected, so none reaches the host's stack.
const vifScript = `#!/bin/sh
# Written by Kilonova at each start.
set -eu
[ "$1" = online ] || exit 0
PATH=$PATH:/usr/sbin:/usr/bin
port=$(xenstore-read "$XENBUS_PATH/bridge")
read -r mtu <"/sys/class/net/$port/mtu"
for link in "$vif" "$port"; do
	[ ! -d /proc/sys/net/ipv6 ] || echo 1 >"/proc/sys/net/ipv6/conf/$link/disable_ipv6"
done
tc -batch - <<END
qdisc replace dev $vif ingress
qdisc replace dev $port ingress
filter replace dev $vif parent ffff: prio 1 handle 800::800 protocol all u32 match u32 0 0 action mirred egress redirect dev $port
filter replace dev $port parent ffff: prio 1 handle 800::800 protocol all u32 match u32 0 0 action mirred egress redirect dev $vif
END
ip -batch - <<END
link set $port arp off up
link set $vif arp off mtu $mtu up
END
xenstore-write "$XENBUS_PATH/hotplug-status" connected
`

func (x *xenDriver) writeVifScript() error {
	next := x.script + ".next" // libxl may run the script at any time, so it must never lack its mode.
	if err := errors.Join(durable.Replace(next, []byte(vifScript)), os.Chmod(next, 0o700), durable.Rename(next, x.script)); err != nil {
		return fmt.Errorf("write Xen's network script: %w", err)
	}
	return nil
}

// UsesVeths implements virt.VethUser.
func (*xenDriver) UsesVeths() {}

// guestVeth names the far end of the veth that stands for a tap, as vswitch.GuestVethName does.
func guestVeth(tap string) string { return "kng" + strings.TrimPrefix(tap, "knt") }

func xenNIC(n virt.NIC, script string) (none libvirtxml.DomainInterface, err error) {
	if n.Function != "" || n.Model != "" && n.Model != cluster.BusVirtio {
		return none, xenLacks(cluster.FeatureHardwareOptions)
	}
	return libvirtxml.DomainInterface{
		MAC:    &libvirtxml.DomainInterfaceMAC{Address: n.MAC},
		Source: &libvirtxml.DomainInterfaceSource{Bridge: &libvirtxml.DomainInterfaceSourceBridge{Bridge: guestVeth(n.Tap)}},
		Script: &libvirtxml.DomainInterfaceScript{Path: script},
		Model:  &libvirtxml.DomainInterfaceModel{Type: "netfront"},
	}, nil
}

// AttachNIC implements virt.Devices. It replaces a NIC that has the MAC and another port.
func (x *xenDriver) AttachNIC(ctx context.Context, id cluster.InstanceID, n virt.NIC) error {
	if err := x.attachNIC(ctx, id, n); err != nil {
		return fmt.Errorf("attach NIC %s to %s: %w", n.MAC, id, err)
	}
	return nil
}

func (x *xenDriver) attachNIC(ctx context.Context, id cluster.InstanceID, n virt.NIC) error {
	nic, err := xenNIC(n, x.script)
	if err = errors.Join(checkNIC(n), err); err != nil {
		return err
	}
	same := func(v domainView) bool {
		have, ok := v.nic(n.MAC)
		return ok && have.Source.Bridge == nic.Source.Bridge.Bridge
	}
	f, err := x.fitSettled(ctx, id)
	if err != nil || same(f.live) && same(f.defined) {
		return err
	}
	if err := x.DetachNIC(ctx, id, n.MAC); err != nil {
		return err
	}
	return x.changeDevice(ctx, f.dom, &nic, f.flags(false, false), (*rpc.Libvirt).DomainAttachDeviceFlags)
}

// DetachNIC implements virt.Devices.
func (x *xenDriver) DetachNIC(ctx context.Context, id cluster.InstanceID, mac string) error {
	f, err := x.fitSettled(ctx, id)
	if err == nil {
		_, live := f.live.nic(mac)
		_, defined := f.defined.nic(mac)
		nic := libvirtxml.DomainInterface{
			MAC:    &libvirtxml.DomainInterfaceMAC{Address: mac},
			Source: &libvirtxml.DomainInterfaceSource{Ethernet: &libvirtxml.DomainInterfaceSourceEthernet{}},
		}
		err = x.changeDevice(ctx, f.dom, &nic, f.flags(!live, !defined), (*rpc.Libvirt).DomainDetachDeviceFlags)
	}
	if err != nil {
		return fmt.Errorf("detach NIC %s from %s: %w", mac, id, err)
	}
	return nil
}

// checkNICNumbers refuses to save or migrate a running domain whose NICs are not numbered from 0 on.
// libvirt restores them with such numbers, and the guest would take a renumbered NIC for a new one.
func checkNICNumbers(ctx context.Context, domain string) error {
	devices := "/libxl/" + domain + "/device"
	listing, err := xenTool(ctx, "xenstore-ls", "-f", devices)
	var numbers []int
	for line := range strings.Lines(listing) {
		var n int
		if _, err := fmt.Sscanf(line, devices+"/vif/%d =", &n); err == nil {
			numbers = append(numbers, n)
		}
	}
	if len(numbers) > 0 && slices.Max(numbers) >= len(numbers) {
		return fmt.Errorf("%w: Xen would renumber the guest's NICs, because one was detached: reboot the server first", virt.ErrUnsupported)
	}
	return err
}
