package node

import (
	"fmt"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/peernet"
)

// transport is the peer port and the clients that use it.
type transport struct {
	port      *peernet.Port
	directory *peerDirectory
	client    *peer.Client
	bulk      *peer.Client // prefers the data link
}

func (n *node) openTransport() error {
	trusted, err := n.dir.authorities()
	if err != nil {
		return err
	}
	leaf, err := n.dir.leaf(peerPEM)
	if err != nil {
		return err
	}
	d := &peerDirectory{
		creds: peernet.NewCredentials(leaf, trusted...),
		known: map[cluster.NodeID]string{n.id.Node: n.cfg.Bind},
	}
	for _, p := range n.id.Peers {
		d.known[p.Node] = p.Address
	}
	d.dialer = newPeerDialer(n.dir, n.cfg.DataAddress, d.creds, d.trusts, n.cfg.Log)
	d.dialer.machine = n.cfg.machine
	port, err := n.cfg.listenForPeers(d.dialer)
	if err != nil {
		return fmt.Errorf("open the peer port: %w", err)
	}
	n.transport = &transport{port: port, directory: d, client: peer.NewClient(d.dialPeer), bulk: peer.NewClient(d.dialBulk)}
	return nil
}
