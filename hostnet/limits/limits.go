// Package limits raises and reads the limits of the kernel tables that all network namespaces share:
// the neighbour tables, and the hash table of connection tracking.
//
// Only the machine's first namespace can change them. In any other, as in a container, they are left
// as they are. The functions need root.
package limits

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
)

const (
	// neighborEntries is the least size of each neighbour table. The kernel's default is 1,024.
	neighborEntries = 131072

	// maxBuckets is the largest hash table that Raise asks for. It takes 32 MiB.
	maxBuckets = 1 << 22

	conntrackMax     = "netfilter/nf_conntrack_max"
	conntrackBuckets = "netfilter/nf_conntrack_buckets"
)

// Raise enlarges the neighbour tables, and lets each namespace track a number of connections. It
// never lowers a limit, and returns the settings that it has changed.
func Raise(host *netns.Namespace, connections int) (changed []string, err error) {
	least := []struct {
		path  string
		value int
	}{
		{"ipv4/neigh/default/gc_thresh3", neighborEntries}, {"ipv4/neigh/default/gc_thresh2", neighborEntries / 2},
		{"ipv6/neigh/default/gc_thresh3", neighborEntries}, {"ipv6/neigh/default/gc_thresh2", neighborEntries / 2},
		{conntrackBuckets, min(connections, maxBuckets)}, {conntrackMax, connections},
	}
	var errs []error
	for _, each := range least {
		value, err := read(host, each.path)
		if err == nil && value < each.value && value != 0 { // a maximum of 0 is no limit
			setting := fmt.Sprint(each.path, "=", each.value)
			if err = host.Sysctl(setting); err == nil {
				changed = append(changed, "net."+strings.ReplaceAll(setting, "/", "."))
			}
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, unix.EROFS) {
			errs = append(errs, err)
		}
	}
	return changed, errors.Join(errs...)
}

func read(ns *netns.Namespace, path string) (value int, err error) {
	err = ns.Do(func() error {
		text, err := os.ReadFile("/proc/sys/net/" + path)
		if err == nil {
			value, err = strconv.Atoi(strings.TrimSpace(string(text)))
		}
		return err
	})
	return value, err
}

// Conntrack returns how many connections each namespace may track, and the size of the hash table
// that holds those of all. Both are 0 while the kernel's module is not loaded.
func Conntrack(host *netns.Namespace) (limit, buckets int) {
	limit, _ = read(host, conntrackMax)
	buckets, _ = read(host, conntrackBuckets)
	return limit, buckets
}

// Connections returns how many connections a namespace tracks, or 0 if that cannot be read.
func Connections(ns *netns.Namespace) int {
	count, _ := read(ns, "netfilter/nf_conntrack_count")
	return count
}

// NeighborTable is the state of the neighbour table of one IP version, for the whole machine.
type NeighborTable struct {
	Entries   int // including permanent ones, which the limit does not count
	Limit     int
	Overflows uint64 // entries that were refused since the machine started
}

// The attributes of a neighbour table and the offsets of their fields, from linux/neighbour.h.
const (
	attrThresh3, attrConfig, attrStats = 4, 5, 7
	offsetEntries, offsetTableFulls    = 4, 80
	sizeofHeader                       = 4
)

// Neighbors reads the neighbour tables over netlink, which works in every namespace.
func Neighbors(host *netns.Namespace) (ipv4, ipv6 NeighborTable, err error) {
	req := nl.NewNetlinkRequest(unix.RTM_GETNEIGHTBL, unix.NLM_F_DUMP)
	req.AddRawData(make([]byte, sizeofHeader))
	replies, err := host.Execute(unix.NETLINK_ROUTE, req)
	if err != nil {
		return ipv4, ipv6, fmt.Errorf("read the neighbour tables: %w", err)
	}
	tables := map[byte]*NeighborTable{unix.AF_INET: &ipv4, unix.AF_INET6: &ipv6}
	for _, reply := range replies {
		if len(reply) < sizeofHeader || tables[reply[0]] == nil {
			continue
		}
		t := tables[reply[0]]
		attrs, _ := nl.ParseRouteAttr(reply[sizeofHeader:]) // the kernel wrote them
		for _, a := range attrs {
			switch kind := a.Attr.Type; {
			case kind == attrThresh3:
				t.Limit = int(binary.NativeEndian.Uint32(a.Value))
			case kind == attrConfig:
				t.Entries = int(binary.NativeEndian.Uint32(a.Value[offsetEntries:]))
			case kind == attrStats && len(a.Value) >= offsetTableFulls+8:
				t.Overflows = binary.NativeEndian.Uint64(a.Value[offsetTableFulls:])
			}
		}
	}
	return ipv4, ipv6, nil
}
