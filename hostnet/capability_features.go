package hostnet

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/vswitch"
)

// nftFeatures are rules that use each of the nftables modules without which no network can be built.
var nftFeatures = []struct{ name, script string }{
	{"the bridge family", "table bridge probe { chain c { type filter hook forward priority 0; limit rate 1/second; }; }"},
	{"connection tracking", "table inet probe { chain c { ct state new notrack; }; }"},
	{"connection limits", "table inet probe { set s { typeof numgen inc mod 2; size 2; flags dynamic; }; " +
		"chain c { add @s { numgen inc mod 2 ct count over 1 }; }; }"},
	{"route lookups", "table inet probe { chain c { fib saddr . iif oif missing; }; }"},
}

// probeFeatures tests what ports need besides their devices. The namespace has the links of probe.
func probeFeatures(ctx context.Context, ns *netns.Namespace) error {
	if err := ns.Do(probeReceiveMark); err != nil {
		return fmt.Errorf("the kernel lacks the socket option SO_RCVMARK, which needs Linux 5.19: %w", err)
	}
	if err := probeRedirect(ns); err != nil {
		return fmt.Errorf("the kernel cannot redirect frames with tc (modules sch_ingress, cls_u32 and act_mirred): %w", err)
	}
	// Loading the module would affect the host's own bridges, so that waits until a port needs it.
	if _, err := os.Stat("/proc/sys/net/bridge"); err != nil {
		if out, err := exec.CommandContext(ctx, "modprobe", "--dry-run", "br_netfilter").CombinedOutput(); err != nil {
			return fmt.Errorf("the kernel module br_netfilter, which security groups need, cannot be loaded: %w: %s", err, bytes.TrimSpace(out))
		}
	}
	var all string
	for _, f := range nftFeatures {
		all += f.script + "\n"
	}
	_, err := ns.Nft(ctx, all)
	for i := 0; err != nil && i < len(nftFeatures); i++ { // only a failure is worth one run for each
		if _, err := ns.Nft(ctx, nftFeatures[i].script); err != nil {
			return fmt.Errorf("nftables does not support %s: %w", nftFeatures[i].name, err)
		}
	}
	return err
}

func probeReceiveMark() error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVMARK, 1)
}

func probeRedirect(ns *netns.Namespace) error {
	link, err := ns.LinkByName("veth")
	if err != nil {
		return err
	}
	return vswitch.Redirect(ns, link, &netlink.Device{LinkAttrs: netlink.LinkAttrs{Name: "lo", Index: 1}})
}
