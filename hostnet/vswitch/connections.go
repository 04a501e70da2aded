package vswitch

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/ti-mo/conntrack"
	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// maxConnections is how many connections Connections exports. They take less than 1 MiB.
const maxConnections = 16384

// connectionsVersion is the first byte of exported connections. The records follow in big-endian order.
const connectionsVersion = 1

// connection is an exported conntrack entry. A switch translates no addresses, so the original
// direction says everything.
type connection struct {
	Source, Destination         [16]byte // IPv4 addresses are mapped
	SourcePort, DestinationPort uint16
	Protocol                    uint8
	State                       uint8 // of TCP or SCTP
	Status                      uint8 // the bits of keptStatus
	TimeoutSeconds              uint32
	Tags                        [2]uint32 // the verification tags of SCTP
}

const keptStatus = conntrack.StatusSeenReply | conntrack.StatusAssured

// Connections exports the tracked connections of some addresses on a network, for AddConnections on
// the destination of a live migration. Beyond maxConnections it leaves out those that expire first.
// It also leaves out ICMP, whose next request creates the entry again.
func (s *Switches) Connections(network string, addresses []netip.Addr) ([]byte, error) {
	var flows []conntrack.Flow
	err := s.withConntrack(network, func(conn *conntrack.Conn) (err error) {
		flows, err = flowsOf(conn, addresses)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("export connections of network %s: %w", network, err)
	}
	return encodeConnections(flows)
}

// AddConnections imports what Connections exported. Connections that are already tracked stay as
// they are. The guest's port must have been applied, so that the network tracks connections.
func (s *Switches) AddConnections(network string, data []byte) error {
	connections, err := decodeConnections(data)
	if err == nil && len(connections) > 0 {
		err = s.withConntrack(network, func(conn *conntrack.Conn) error {
			var first error
			for _, c := range connections {
				if err := conn.Create(c.flow()); !errors.Is(err, unix.EEXIST) {
					first = cmp.Or(first, err)
				}
			}
			return first
		})
	}
	if err != nil {
		return fmt.Errorf("import connections of network %s: %w", network, err)
	}
	return nil
}

// withConntrack holds the network's lock only while it opens the socket, so that a large table does
// not delay Apply.
func (s *Switches) withConntrack(network string, f func(*conntrack.Conn) error) error {
	var conn *conntrack.Conn
	err := s.withSlot(network, func(*slot) error {
		ns, err := s.config.Dir.Get(spec.NetworkPrefix + network)
		if err == nil {
			conn, err = dialConntrack(ns)
		}
		return err
	})
	if err != nil {
		return err
	}
	defer conn.Close()
	return f(conn)
}

func dialConntrack(ns *netns.Namespace) (conn *conntrack.Conn, err error) {
	err = ns.Do(func() error {
		conn, err = conntrack.Dial(nil)
		return err
	})
	return conn, err
}

// flowsOf returns the entries that have one of the addresses at either end.
func flowsOf(conn *conntrack.Conn, addresses []netip.Addr) ([]conntrack.Flow, error) {
	// A dump walks the hash table of all namespaces, however few entries this one has.
	if stats, err := conn.StatsGlobal(); err != nil || stats.Entries == 0 {
		return nil, err
	}
	flows, err := conn.Dump(nil)
	return slices.DeleteFunc(flows, func(f conntrack.Flow) bool {
		ip := f.TupleOrig.IP
		return !slices.Contains(addresses, ip.SourceAddress) && !slices.Contains(addresses, ip.DestinationAddress)
	}), err
}

// deleteStaleConnections deletes the entries of addresses that are new on this host. They belong to
// an earlier owner, whose peers could otherwise pass the new owner's rules with "replies". A port
// that arrives by live migration starts as a standby, and keeps its entries.
func (n *network) deleteStaleConnections(want *spec.Network) error {
	had := map[string][]netip.Addr{}
	if n.applied != nil {
		for i := range n.applied.Ports {
			had[n.applied.Ports[i].ID] = n.applied.Ports[i].Addresses
		}
	}
	var addresses []netip.Addr
	for _, p := range want.Ports {
		if adopted := n.applied == nil && n.ports[p.LinkName()] != nil; adopted || p.Standby || !isStateful(p) {
			continue
		}
		for _, a := range p.Addresses {
			if !slices.Contains(had[p.ID], a) {
				addresses = append(addresses, a)
			}
		}
	}
	if len(addresses) == 0 {
		return nil
	}
	conn, err := dialConntrack(n.ns)
	if err != nil {
		return fmt.Errorf("delete stale connections: %w", err)
	}
	defer conn.Close()
	flows, err := flowsOf(conn, addresses)
	for _, f := range flows {
		if e := conn.Delete(conntrack.Flow{TupleOrig: f.TupleOrig}); !errors.Is(e, unix.ENOENT) {
			err = cmp.Or(err, e)
		}
	}
	if err != nil {
		return fmt.Errorf("delete stale connections: %w", err)
	}
	return nil
}

func encodeConnections(flows []conntrack.Flow) ([]byte, error) {
	var connections []connection
	for _, f := range flows {
		ip, proto := f.TupleOrig.IP, f.TupleOrig.Proto
		c := connection{
			Source: ip.SourceAddress.As16(), Destination: ip.DestinationAddress.As16(),
			SourcePort: proto.SourcePort, DestinationPort: proto.DestinationPort, Protocol: proto.Protocol,
			Status: uint8(f.Status & keptStatus), TimeoutSeconds: f.Timeout,
		}
		if tcp := f.ProtoInfo.TCP; tcp != nil {
			c.State = tcp.State
		} else if sctp := f.ProtoInfo.SCTP; sctp != nil {
			c.State, c.Tags = sctp.State, [2]uint32{sctp.VTagOriginal, sctp.VTagReply}
		}
		if c.valid() {
			connections = append(connections, c)
		}
	}
	slices.SortFunc(connections, func(a, b connection) int { return cmp.Compare(b.TimeoutSeconds, a.TimeoutSeconds) })
	return binary.Append([]byte{connectionsVersion}, binary.BigEndian, connections[:min(len(connections), maxConnections)])
}

// decodeConnections takes empty data for no connections.
func decodeConnections(data []byte) ([]connection, error) {
	if len(data) == 0 {
		return nil, nil
	}
	size, records := binary.Size(connection{}), data[1:]
	switch {
	case data[0] != connectionsVersion:
		return nil, fmt.Errorf("the data has the unknown version %d", data[0])
	case len(records) > maxConnections*size:
		return nil, fmt.Errorf("the data has more than %d connections", maxConnections)
	case len(records)%size != 0:
		return nil, errors.New("the data is truncated")
	}
	connections := make([]connection, len(records)/size)
	if _, err := binary.Decode(records, binary.BigEndian, connections); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(connections, func(c connection) bool { return !c.valid() }); i >= 0 {
		return nil, fmt.Errorf("connection %d is not valid", i)
	}
	return connections, nil
}

func (c connection) valid() bool {
	sameFamily := netip.AddrFrom16(c.Source).Is4In6() == netip.AddrFrom16(c.Destination).Is4In6()
	return sameFamily && c.TimeoutSeconds > 0 && conntrack.Status(c.Status)&^keptStatus == 0 &&
		c.Protocol != 0 && c.Protocol != unix.IPPROTO_ICMP && c.Protocol != unix.IPPROTO_ICMPV6
}

func (c connection) flow() conntrack.Flow {
	source, destination := netip.AddrFrom16(c.Source).Unmap(), netip.AddrFrom16(c.Destination).Unmap()
	status := conntrack.Status(c.Status) | conntrack.StatusConfirmed
	f := conntrack.NewFlow(c.Protocol, status, source, destination, c.SourcePort, c.DestinationPort, c.TimeoutSeconds, 0)
	switch c.Protocol {
	case unix.IPPROTO_TCP:
		// The kernel exports no sequence numbers, so the entry must accept any. The high byte is the
		// flag IP_CT_TCP_FLAG_BE_LIBERAL, and the low byte its mask.
		const liberal = 0x0808
		f.ProtoInfo.TCP = &conntrack.ProtoInfoTCP{State: c.State, OriginalFlags: liberal, ReplyFlags: liberal}
	case unix.IPPROTO_SCTP:
		f.ProtoInfo.SCTP = &conntrack.ProtoInfoSCTP{State: c.State, VTagOriginal: c.Tags[0], VTagReply: c.Tags[1]}
	}
	return f
}
