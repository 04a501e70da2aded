package netns

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// Namespace is an open network namespace.
type Namespace struct {
	// Handle sends routing netlink requests to the namespace, from any goroutine.
	*netlink.Handle

	name string
	file *os.File
}

func open(name, path string) (*Namespace, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	var fs unix.Statfs_t
	if err := unix.Fstatfs(int(file.Fd()), &fs); err != nil || fs.Type != unix.NSFS_MAGIC {
		file.Close() // a crash left the mount point without its mount
		return nil, fmt.Errorf("open network namespace %s: %w", name, os.ErrNotExist)
	}
	ns := &Namespace{name: name, file: file}
	err = ns.Do(func() (err error) {
		ns.Handle, err = netlink.NewHandle(unix.NETLINK_ROUTE)
		return err
	})
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("open network namespace %s: %w", name, err)
	}
	return ns, nil
}

func (n *Namespace) close() {
	n.Handle.Close()
	n.file.Close()
}

// Name returns the name of the namespace.
func (n *Namespace) Name() string { return n.name }

// Fd returns the namespace as the target of a new or moved link.
func (n *Namespace) Fd() netlink.NsFd { return netlink.NsFd(n.file.Fd()) }

// Do runs f on a thread that is in the namespace. Sockets that f opens stay in the namespace, and
// processes that it starts run there. Goroutines that it starts do not.
func (n *Namespace) Do(f func() error) error {
	return onOwnThread(func() error {
		if err := unix.Setns(int(n.file.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter network namespace %s: %w", n.name, err)
		}
		return f()
	})
}

// Sysctl writes settings such as "ipv4/ip_forward=1", with paths relative to /proc/sys/net.
func (n *Namespace) Sysctl(settings ...string) error {
	return n.Do(func() error { return sysctl(settings...) })
}

func sysctl(settings ...string) error {
	for _, setting := range settings {
		path, value, _ := strings.Cut(setting, "=")
		if err := os.WriteFile("/proc/sys/net/"+path, []byte(value), 0); err != nil {
			return err
		}
	}
	return nil
}

// initialize overrides what the calling thread's new namespace inherited from the host.
func initialize() error {
	if err := sysctl("ipv4/ip_forward=0", "ipv4/conf/all/rp_filter=0", "ipv4/conf/default/rp_filter=0"); err != nil {
		return err
	}
	optional := []string{ // the kernel may lack IPv6, and br_netfilter may not be loaded
		"ipv6/conf/default/disable_ipv6=1", "ipv6/conf/default/accept_dad=0", "ipv6/conf/all/accept_dad=0",
		"ipv6/conf/default/accept_ra=0", "bridge/bridge-nf-call-iptables=0", "bridge/bridge-nf-call-ip6tables=0",
		"bridge/bridge-nf-call-arptables=0",
	}
	for _, setting := range optional {
		if err := sysctl(setting); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return netlink.LinkSetUp(&netlink.Device{LinkAttrs: netlink.LinkAttrs{Index: 1}})
}

// Nft runs an nftables script in the namespace as one transaction, and returns what it prints.
func (n *Namespace) Nft(ctx context.Context, script string) (string, error) {
	cmd := exec.CommandContext(ctx, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(script)
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err := n.Do(cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return "", fmt.Errorf("run nft in %s: %w: %.500s", n.name, err, strings.TrimSpace(stderr.String()))
	}
	return stdout.String(), nil
}

// Setting returns a value below /proc/sys/net, or "" if there is none.
func (n *Namespace) Setting(path string) string {
	var value []byte
	_ = n.Do(func() (err error) {
		value, err = os.ReadFile("/proc/sys/net/" + path)
		return err
	})
	return strings.TrimSpace(string(value))
}
