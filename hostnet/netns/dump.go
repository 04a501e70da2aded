package netns

import (
	"errors"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
)

// dumpAttempts limits how often Dump asks.
const dumpAttempts = 10

// Dump repeats a netlink dump that a concurrent change has interrupted, because its result may lack
// entries. If every attempt is interrupted, it returns the last result with ErrDumpInterrupted.
// The methods of Namespace in this file use it, and hide those of netlink.Handle that do not.
func Dump[T any](dump func() (T, error)) (result T, err error) {
	for range dumpAttempts {
		if result, err = dump(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return result, err
}

// Execute sends a request for which the netlink package has no function, and returns the replies.
func (n *Namespace) Execute(protocol int, req *nl.NetlinkRequest) (replies [][]byte, err error) {
	err = n.Do(func() error {
		replies, err = Dump(func() ([][]byte, error) { return req.Execute(protocol, 0) })
		return err
	})
	return replies, err
}

// LinkList returns the links.
func (n *Namespace) LinkList() ([]netlink.Link, error) { return Dump(n.Handle.LinkList) }

// AddrList returns the addresses of a link, or of all links if it is nil.
func (n *Namespace) AddrList(link netlink.Link, family int) ([]netlink.Addr, error) {
	return Dump(func() ([]netlink.Addr, error) { return n.Handle.AddrList(link, family) })
}

// NeighList returns the neighbours on the link with an index, or on all links if it is 0.
func (n *Namespace) NeighList(link, family int) ([]netlink.Neigh, error) {
	return Dump(func() ([]netlink.Neigh, error) { return n.Handle.NeighList(link, family) })
}

// RouteList returns the main table's routes through a link, or through all links if it is nil.
func (n *Namespace) RouteList(link netlink.Link, family int) ([]netlink.Route, error) {
	return Dump(func() ([]netlink.Route, error) { return n.Handle.RouteList(link, family) })
}

// RouteListFiltered returns the routes that equal filter in the fields that mask selects.
func (n *Namespace) RouteListFiltered(family int, filter *netlink.Route, mask uint64) ([]netlink.Route, error) {
	return Dump(func() ([]netlink.Route, error) { return n.Handle.RouteListFiltered(family, filter, mask) })
}

// RuleList returns the policy routing rules.
func (n *Namespace) RuleList(family int) ([]netlink.Rule, error) {
	return Dump(func() ([]netlink.Rule, error) { return n.Handle.RuleList(family) })
}
