package simnet

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// Footprint is what a daemon has built in a host's kernel.
type Footprint struct {
	Namespaces []string
	Links      []string // in the host's own namespace, such as taps
	GuestPorts []string // the spec.Token of each guest port on a switch
}

// IsEmpty reports whether nothing is built.
func (f Footprint) IsEmpty() bool { return len(f.Namespaces)+len(f.Links) == 0 }

// FootprintOf reads a host's footprint. It may fail while the daemon removes a namespace.
func FootprintOf(host *lab.Host) (f Footprint, err error) {
	if f.Links, err = HostLinks(host); err != nil {
		return f, err
	}
	dir, err := host.Path(netns.DefaultDir)
	if err != nil {
		return f, err
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return f, err
	}
	for _, e := range entries {
		f.Namespaces = append(f.Namespaces, e.Name())
		if !strings.HasPrefix(e.Name(), spec.NetworkPrefix) {
			continue
		}
		err := inNamespace(host, path.Join(netns.DefaultDir, e.Name()), func() error {
			names, err := linkNames()
			for _, name := range names {
				if token, ok := strings.CutPrefix(name, spec.GuestLinkPrefix); ok {
					f.GuestPorts = append(f.GuestPorts, token)
				}
			}
			return err
		})
		if err != nil {
			return f, fmt.Errorf("list the links of %s on %s: %w", e.Name(), host.Name, err)
		}
	}
	return f, nil
}

// HostLinks lists the links in a host's own namespace that the lab did not make. That leaves out the
// fallback devices that some kernels give every namespace.
func HostLinks(host *lab.Host) (names []string, err error) {
	err = onHost(host, func() (err error) {
		names, err = linkNames()
		return err
	})
	given := []string{"lo", "eth0", hostUplink, host.Bridge(), "sit0", "tunl0", "ip6tnl0", "gre0", "gretap0", "erspan0"}
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(given, name) }), err
}

// CheckRouter fails unless a host has a router with an IPv4 route to one of its links.
func CheckRouter(host *lab.Host, id string) error {
	return inNamespace(host, path.Join(netns.DefaultDir, spec.RouterPrefix+id), func() error {
		routes, err := netlink.RouteList(nil, netlink.FAMILY_V4)
		if err == nil && !slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.LinkIndex > 0 }) {
			return fmt.Errorf("router %s on %s has no route to a subnet", id, host.Name)
		}
		return err
	})
}
