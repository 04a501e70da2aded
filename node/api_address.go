package node

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/hostaddr"
	"github.com/kilonova/kilonova/node/apiaddr"
	"github.com/kilonova/kilonova/node/lease"
)

// holderPingTimeout is how long the holder of the API address has to answer when gossip says that
// it is silent.
const holderPingTimeout = time.Second

// bindInterface is the interface that has a node's bind address. It implements
// clusterapi.AddressChecker.
type bindInterface struct{ bind netip.Addr }

func (c *Config) bindInterface() bindInterface { return bindInterface{netip.MustParseAddr(c.Bind)} }

// CheckAPIAddress returns why this node could not hold a virtual API address.
func (b bindInterface) CheckAPIAddress(ip netip.Addr) error {
	_, err := hostaddr.Find(b.bind, ip)
	return err
}

func (b bindInterface) find(ip netip.Addr) (apiaddr.Address, error) {
	a, err := hostaddr.Find(b.bind, ip)
	if err != nil {
		return nil, err
	}
	return a, nil
}

// checkFirstAPIAddress refuses a virtual API address that the first node could not hold.
func checkFirstAPIAddress(cfg *Config) error {
	if !cfg.API.Address.IsValid() {
		return nil
	}
	if err := cfg.bindInterface().CheckAPIAddress(cfg.API.Address.Unmap()); err != nil {
		return fmt.Errorf("--api-address: %w", err)
	}
	return nil
}

// clientEndpoint is the API's host and port for the clouds.yaml of a new cluster. It is the virtual
// address if that is served with a certificate from the cluster's CA.
func (c *Config) clientEndpoint() string {
	address := c.API.firstAddress()
	if address == "" {
		return c.at(APIPort)
	}
	if custom, err := c.API.files().Load(); err == nil && custom.Leaf.VerifyHostname(address) == nil {
		return c.at(APIPort)
	}
	return hostPort(address, APIPort)
}

// holdAPIAddress takes this node's part in holding the virtual API address until ctx ends.
func (n *node) holdAPIAddress(ctx context.Context, serve func(net.Listener) error) {
	apiaddr.New(apiaddr.Config{
		Node: n.id.Node, Cluster: n.state, Clock: lease.BootTime, Log: n.cfg.Log, Find: n.cfg.bindInterface().find,
		Listen: func(ip netip.Addr) (net.Listener, error) { return net.Listen("tcp", hostPort(ip.String(), APIPort)) },
		Serve:  func(l net.Listener) { _ = serve(l) }, // it always ends with the error of a closed listener
		Silent: func() map[cluster.NodeID]bool {
			silent := map[cluster.NodeID]bool{}
			for id, hint := range n.members.hints() {
				if hint.Silent {
					silent[id] = true
				}
			}
			return silent
		},
		Answers: func(ctx context.Context, id cluster.NodeID) bool { return n.state.answers(ctx, id, holderPingTimeout) },
	}).Run(ctx)
}
