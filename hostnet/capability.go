package hostnet

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// probePrefix and a process ID name the namespace in which a daemon tests the kernel.
const probePrefix = "kn-probe-"

// Open opens a directory of namespaces if this machine can run networks in them. Otherwise the
// error says what it lacks.
func Open(ctx context.Context, path string) (*netns.Dir, error) {
	if os.Geteuid() != 0 {
		return nil, errors.New("the daemon does not run as root")
	}
	dir, err := netns.OpenDir(path)
	if err != nil {
		return nil, err
	}
	lock, err := lockProbes(dir, path)
	if err != nil {
		dir.Close()
		return nil, err
	}
	defer lock.Close()
	// Networks that an earlier daemon built keep forwarding, so somebody must keep their rules current.
	// What the machine lacks then shows as their problems.
	if built, _ := dir.List(spec.NetworkPrefix); len(built) > 0 {
		return dir, nil
	}
	if err := probe(ctx, dir); err != nil {
		dir.Close()
		return nil, err
	}
	return dir, nil
}

// lockProbes removes the namespaces of daemons that were killed in their probe. Several daemons may
// share a machine, so each holds the returned lock while it probes, and nothing is removed meanwhile.
func lockProbes(dir *netns.Dir, path string) (*os.File, error) {
	lock, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if left, _ := dir.List(probePrefix); len(left) > 0 && unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
		for _, pid := range left {
			_ = dir.Remove(probePrefix + pid) // If this fails, the next start tries again.
		}
	}
	if err := unix.Flock(int(lock.Fd()), unix.LOCK_SH); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", path, err), lock.Close())
	}
	return lock, nil
}

// probe builds the kernel objects that every network needs, in a namespace of its own.
func probe(ctx context.Context, dir *netns.Dir) (err error) {
	if _, err := exec.LookPath("nft"); err != nil {
		return errors.New("the program nft is missing: install the package nftables")
	}
	name := fmt.Sprint(probePrefix, os.Getpid())
	if err := dir.Remove(name); err != nil {
		return err
	}
	ns, err := dir.Ensure(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dir.Remove(name)) }()
	links := []netlink.Link{
		&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "bridge"}},
		&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "veth"}, PeerName: "peer"},
		&netlink.Vxlan{LinkAttrs: netlink.LinkAttrs{Name: "vxlan"}, VxlanId: 1, Port: spec.TunnelPort},
	}
	for _, link := range links {
		if err := ns.LinkAdd(link); err != nil {
			return fmt.Errorf("the kernel cannot create a %s device: %w", link.Type(), err)
		}
	}
	return probeFeatures(ctx, ns)
}

// MTUOf returns the MTU of the interface that has an address. It returns 0 if none has it, or only
// the loopback interface, which says nothing about the path to other hosts.
func MTUOf(address netip.Addr) int {
	addresses, _ := netns.Dump(func() ([]netlink.Addr, error) { return netlink.AddrList(nil, netlink.FAMILY_ALL) })
	for _, a := range addresses {
		if !a.IP.Equal(address.AsSlice()) {
			continue
		}
		if link, err := netlink.LinkByIndex(a.LinkIndex); err == nil && link.Attrs().Flags&net.FlagLoopback == 0 {
			return link.Attrs().MTU
		}
	}
	return 0
}
