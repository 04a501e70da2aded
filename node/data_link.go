package node

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/gossip"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/freebind"
	"github.com/kilonova/kilonova/node/links"
	"github.com/kilonova/kilonova/node/peernet"
	"github.com/kilonova/kilonova/node/simhost"
)

const linksFile = "links.json"

func (c *Config) validateDataAddress() error {
	c.DataAddress = c.DataAddress.Unmap()
	switch a := c.DataAddress; {
	case !a.IsValid():
	case checkReachable(a.String()) != nil, a.IsLoopback() != netip.MustParseAddr(c.Bind).IsLoopback():
		return fmt.Errorf("--data-address %s is not an address that other nodes can reach: use an address of this machine", a)
	case a.String() == c.Bind:
		return fmt.Errorf("--data-address %s is the same as --bind: use the address of a second link, or omit it", a)
	}
	return nil
}

// checkDataAddress refuses a mistyped address at enrolment. A running node only reports it.
func (c *Config) checkDataAddress() error {
	if c.DataAddress.IsValid() && !isLocal(c.DataAddress.String()) {
		return fmt.Errorf("--data-address %s is not an address of this machine", c.DataAddress)
	}
	return nil
}

func isLocal(address string) bool {
	c, err := net.ListenPacket("udp", hostPort(address, 0))
	return err == nil && c.Close() == nil
}

// missingAddress says which of a node's two addresses the host lacks, or returns "".
func (c *Config) missingAddress() string {
	if err := c.checkDataAddress(); err != nil {
		return err.Error()
	}
	if !isLocal(c.Bind) {
		return fmt.Sprintf("--bind %s is not an address of this machine", c.Bind)
	}
	return ""
}

// listenAPI needs the bind address to exist only if the node has no other link.
func (c *Config) listenAPI() (net.Listener, error) {
	if c.DataAddress.IsValid() {
		return freebind.TCP(c.at(APIPort))
	}
	return net.Listen("tcp", c.at(APIPort))
}

// peerDialer dials other nodes over the links that this node has.
type peerDialer struct {
	creds *peernet.Credentials
	trust peernet.Trust

	machine simhost.Host // nil: the real one

	// These are nil without a data address.
	network   *links.Network
	directory *links.Directory
}

func newPeerDialer(dir *dataDir, data netip.Addr, creds *peernet.Credentials, trust peernet.Trust, log *slog.Logger) *peerDialer {
	d := &peerDialer{creds: creds, trust: trust}
	if data.IsValid() {
		d.directory = links.OpenDirectory(dir.file(linksFile), log)
		d.network = links.New(creds.LinkDialer(data, trust), func(id cluster.NodeID) (ports [2]string) {
			for link, address := range d.directory.Addresses(id) {
				if address != "" {
					ports[link] = hostPort(address, PeerPort)
				}
			}
			return ports
		})
	}
	return d
}

func (d *peerDialer) dial(ctx context.Context, to links.Target) (net.Conn, error) {
	direct := func() (net.Conn, error) { return d.creds.Dial(ctx, to.Address, to.Proto, to.Node, d.trust) }
	switch {
	case d.machine != nil:
		return d.machine.Dial(ctx, to.Address, direct)
	case d.network == nil:
		return direct()
	}
	if host, _, err := net.SplitHostPort(to.Address); err == nil && to.Node == "" { // Raft dials by address.
		to.Node = d.directory.NodeAt(host)
	}
	return d.network.Dial(ctx, to)
}

func (d *peerDialer) close() {
	if d.network != nil {
		d.network.Close()
	}
}

// listenForPeers opens the peer port on each of the node's links.
func (c *Config) listenForPeers(d *peerDialer) (*peernet.Port, error) {
	if d.network == nil {
		return peernet.Listen(c.at(PeerPort), d.creds, d.trust, c.Log)
	}
	data := c.DataAddress.String()
	if !isLocal(c.Bind) && !isLocal(data) {
		return nil, fmt.Errorf("neither --bind %s nor --data-address %s is an address of this machine", c.Bind, data)
	}
	return peernet.ListenOnLinks([2]string{c.at(PeerPort), hostPort(data, PeerPort)}, d.network, d.creds, d.trust, c.Log)
}

// gossipLink returns nil without a data address.
func (n *node) gossipLink() *gossip.SecondLink {
	directory := n.transport.directory.dialer.directory
	if directory == nil {
		return nil
	}
	return &gossip.SecondLink{Addr: n.cfg.DataAddress, AddrOf: func(first netip.Addr) netip.Addr {
		second, _ := netip.ParseAddr(directory.Addresses(directory.NodeAt(first.String()))[links.Data])
		return second
	}}
}

// otherAddresses lists each other node once for each link to it.
func (n *node) otherAddresses() (all []peer.Address) {
	directory := n.transport.directory.dialer.directory
	if directory == nil {
		return n.otherNodes()
	}
	for _, other := range n.otherNodes() {
		all = append(all, other)
		if other.Address = directory.Addresses(other.Node)[links.Data]; other.Address != "" {
			all = append(all, other)
		}
	}
	return all
}

// runLinks follows the other nodes' data addresses and reports this node's links until ctx ends.
func (n *node) runLinks(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	r := links.Reporter{Node: n.id.Node, Cluster: n.state, Log: n.cfg.Log}
	if d := n.transport.directory.dialer; d.network != nil {
		r.Network, r.DataAddress, r.Problem = d.network, n.cfg.DataAddress.String(), n.cfg.missingAddress
		wg.Go(func() { d.directory.Run(ctx, n.state.Local) })
	}
	r.Run(ctx)
}
