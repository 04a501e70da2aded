package vswitch

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/spec"
)

// maxLearnedMACs limits what guests without port security can add to a bridge's table. Linux
// enforces it since 6.7. Frames for further addresses are flooded.
const maxLearnedMACs = 16384

func (n *network) applyBridge(want *spec.Network) error {
	if n.bridge == nil {
		bridge := &netlink.Bridge{LinkAttrs: linkAttrs(spec.BridgeLink, want.MTU), MulticastSnooping: new(false)}
		bridge.HardwareAddr = spec.ServiceMAC[:]
		if err := n.ns.LinkAdd(bridge); err != nil {
			return err
		}
		n.bridge = bridge
	}
	if !bytes.Equal(n.bridge.Attrs().HardwareAddr, spec.ServiceMAC[:]) {
		if err := n.ns.LinkSetHardwareAddr(n.bridge, spec.ServiceMAC[:]); err != nil {
			return err
		}
		n.bridge.Attrs().HardwareAddr = spec.ServiceMAC[:]
	}
	if err := setMTU(n.ns, n.bridge, want.MTU); err != nil {
		return err
	}
	return setUp(n.ns, n.bridge, true)
}

func isStateful(p spec.Port) bool { return isSecured(&p) && !p.Guest.Stateless }

func isSecured(p *spec.Port) bool { return p.Guest != nil && p.Guest.PortSecurity }

func needsTracking(n *spec.Network) bool { return slices.ContainsFunc(n.Ports, isStateful) }

// applyTracking switches br_netfilter on or off for the bridge, and sets its other options.
func (n *network) applyTracking(ctx context.Context, on bool) error {
	if n.applied != nil && n.tracking == on {
		return nil
	}
	if on {
		if err := n.prepareTracking(ctx); err != nil {
			return err
		}
	}
	req := nl.NewNetlinkRequest(unix.RTM_NEWLINK, unix.NLM_F_ACK)
	msg := nl.NewIfInfomsg(unix.AF_UNSPEC)
	msg.Index = int32(n.bridge.Attrs().Index)
	req.AddData(msg)
	info := nl.NewRtAttr(unix.IFLA_LINKINFO, nil)
	info.AddRtAttr(unix.IFLA_INFO_KIND, nl.NonZeroTerminated("bridge"))
	data := info.AddRtAttr(unix.IFLA_INFO_DATA, nil)
	data.AddRtAttr(unix.IFLA_BR_NF_CALL_IPTABLES, boolAttr(on))
	data.AddRtAttr(unix.IFLA_BR_NF_CALL_IP6TABLES, boolAttr(on))
	data.AddRtAttr(unix.IFLA_BR_FDB_MAX_LEARNED, nl.Uint32Attr(maxLearnedMACs))
	// Frames for link-local groups skip the prerouting hook, so the bridge must not learn from them.
	// The attribute is a value and a mask, in which BR_BOOLOPT_NO_LL_LEARN is bit 0.
	data.AddRtAttr(unix.IFLA_BR_MULTI_BOOLOPT, append(nl.Uint32Attr(1), nl.Uint32Attr(1)...))
	req.AddData(info)
	if _, err := n.ns.Execute(unix.NETLINK_ROUTE, req); err != nil {
		return fmt.Errorf("set the options of the bridge: %w", err)
	}
	n.tracking = on
	return nil
}

func (n *network) prepareTracking(ctx context.Context) error {
	if _, err := os.Stat("/proc/sys/net/bridge"); errors.Is(err, fs.ErrNotExist) {
		if out, err := exec.CommandContext(ctx, "modprobe", "br_netfilter").CombinedOutput(); err != nil {
			return fmt.Errorf("load the kernel module br_netfilter, which security groups need: %w: %s", err, bytes.TrimSpace(out))
		}
		// The module starts switched on in every namespace that exists. In the host's, that would
		// subject all bridged traffic to the host's firewall.
		if err := n.host.Sysctl("bridge/bridge-nf-call-iptables=0", "bridge/bridge-nf-call-ip6tables=0", "bridge/bridge-nf-call-arptables=0"); err != nil {
			return fmt.Errorf("switch br_netfilter off for the host's bridges: %w", err)
		}
		ids, _ := n.config.Dir.List(spec.NetworkPrefix)
		for _, id := range ids {
			if ns, err := n.config.Dir.Get(spec.NetworkPrefix + id); err == nil {
				_ = ns.Sysctl("bridge/bridge-nf-call-iptables=0", "bridge/bridge-nf-call-ip6tables=0") // only speed depends on it
			}
		}
	}
	// A host misses packets of a connection whose guest migrates, so it cannot check TCP windows.
	// Checksums are left to the guests.
	return n.ns.Sysctl("netfilter/nf_conntrack_tcp_be_liberal=1", "netfilter/nf_conntrack_checksum=0")
}

// portMode is how the bridge treats one of its links.
type portMode struct {
	learning bool // it learns source addresses there, and floods unknown destinations there
	hairpin  bool // frames may leave by the link on which they arrived
	flush    bool // it forgets what it has learned there
}

// attach makes a link a port of the bridge.
func (n *network) attach(link netlink.Link, mode portMode) error {
	attrs := link.Attrs()
	if master := n.bridge.Attrs().Index; attrs.MasterIndex != master {
		if err := n.ns.LinkSetMasterByIndex(link, master); err != nil {
			return fmt.Errorf("add %s to the bridge: %w", attrs.Name, err)
		}
		attrs.MasterIndex = master
	}
	req := nl.NewNetlinkRequest(unix.RTM_SETLINK, unix.NLM_F_ACK)
	msg := nl.NewIfInfomsg(unix.AF_BRIDGE)
	msg.Index = int32(attrs.Index)
	req.AddData(msg)
	info := nl.NewRtAttr(unix.IFLA_PROTINFO|unix.NLA_F_NESTED, nil)
	info.AddRtAttr(unix.IFLA_BRPORT_LEARNING, boolAttr(mode.learning))
	info.AddRtAttr(unix.IFLA_BRPORT_UNICAST_FLOOD, boolAttr(mode.learning))
	info.AddRtAttr(unix.IFLA_BRPORT_MODE, boolAttr(mode.hairpin))
	if mode.flush {
		info.AddRtAttr(unix.IFLA_BRPORT_FLUSH, nil)
	}
	req.AddData(info)
	if _, err := n.ns.Execute(unix.NETLINK_ROUTE, req); err != nil {
		return fmt.Errorf("set the bridge options of %s: %w", attrs.Name, err)
	}
	return nil
}
