package sysfs

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// user is a disk or a network interface of the host.
type user struct {
	path  string // in sys/devices, below that of its PCI or USB device
	inUse func() string
}

// nvmePath matches one path to an NVMe namespace with native multipathing. Only the path is below the
// PCI device, and only the namespace can be opened.
var nvmePath = lazyregexp.New(`^(nvme\d+)c\d+(n\d+)$`)

func (h Host) users() (all []user) {
	for _, link := range h.glob("sys/block/*") {
		path, _ := filepath.EvalSymlinks(link)
		all = append(all, user{path, func() string { return h.diskInUse(nvmePath.ReplaceAllString(filepath.Base(link), "$1$2")) }})
	}
	for _, link := range h.glob("sys/class/net/*") {
		if path, _ := filepath.EvalSymlinks(link); !strings.Contains(path, "/devices/virtual/") {
			all = append(all, user{path, func() string { return interfaceInUse(link) }})
		}
	}
	return all
}

// inUse says what the host does with a device, or returns "".
func inUse(device string, users []user) string {
	dir, err := filepath.EvalSymlinks(device)
	if err != nil {
		return ""
	}
	for _, u := range users {
		if !strings.HasPrefix(u.path, dir+"/") {
			continue
		}
		if why := u.inUse(); why != "" {
			return why
		}
	}
	return ""
}

// diskInUse asks the kernel, which refuses an exclusive open while a disk or one of its partitions is
// mounted, is swap space, or belongs to LVM, md or ZFS. See open(2).
func (h Host) diskInUse(name string) string {
	f, err := os.OpenFile(h.path("dev", name), os.O_RDONLY|unix.O_EXCL|unix.O_NONBLOCK, 0)
	switch {
	case err == nil:
		_ = f.Close() // Nothing was written.
		return ""
	case errors.Is(err, unix.EBUSY):
		return "the host uses the disk " + name
	}
	return "the host may use the disk " + name + ", which cannot be examined"
}

// interfaceInUse counts an interface that is part of a bridge or bond, carries a VLAN, or has an address.
// A physical one also counts if it is up, because a routed uplink needs no address of its own.
func interfaceInUse(dir string) string {
	name := filepath.Base(dir)
	uppers, _ := filepath.Glob(filepath.Join(dir, "upper_*"))
	used := len(uppers) > 0 || linked(dir, "master") != ""
	if nic, err := net.InterfaceByName(name); err == nil && !used {
		addresses, _ := nic.Addrs()
		used = slices.ContainsFunc(addresses, func(a net.Addr) bool {
			ip, ok := a.(*net.IPNet)
			return ok && !ip.IP.IsLinkLocalUnicast()
		})
	}
	if used {
		return "the host uses the network interface " + name
	}
	if isUp(dir) && linked(dir, "device/physfn") == "" {
		return "the host may use the network interface " + name + ", which is up"
	}
	return ""
}

func isUp(interfaceDir string) bool {
	flags, _ := strconv.ParseUint(read(interfaceDir, "flags"), 0, 32)
	return flags&unix.IFF_UP != 0
}
