package node

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet"
	"github.com/kilonova/kilonova/hostnet/netns"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/node/metadata"
	"github.com/kilonova/kilonova/node/network"
	"github.com/kilonova/kilonova/node/operate"
	"github.com/kilonova/kilonova/node/printable"
	"github.com/kilonova/kilonova/virt"
)

// DefaultPortConnections is the default of Networks.PortConnections.
const DefaultPortConnections = hostnet.DefaultPortConnections

// networkProbeTimeout is generous, because the probe loads kernel modules while the host boots, and a
// node whose probe fails has no networks until it restarts. The unit allows 120 s for a start.
const networkProbeTimeout = 90 * time.Second

// What a node's record holds of its networking problems.
const (
	maxNetworkProblems = 10
	maxNetworkProblem  = 250 // bytes
)

// networking is this node's part in private networks, routers and load balancers.
type networking struct {
	loop    *network.Loop       // nil if the node builds no networks in the kernel
	without cluster.HostNetwork // what the node reports if there is no loop
	changed chan struct{}       // holds one; facts may have another answer
	latest  func() (*cluster.View, <-chan struct{})
}

// openNetworking returns a working value on every node. One that cannot build networks says why in
// its record, and takes no guests that have ports.
func (n *node) openNetworking() *networking {
	w := &networking{changed: make(chan struct{}, 1), latest: n.state.Latest}
	simulated := n.cfg.Hypervisor.Simulated()
	if !n.cfg.buildsNetworks() {
		w.without.Ready, w.without.HAProxy = !n.cfg.Witness, !n.cfg.Witness
		return w
	}
	ctx, cancel := context.WithTimeout(context.Background(), networkProbeTimeout)
	defer cancel()
	dir, err := hostnet.Open(ctx, netns.DefaultDir)
	if err != nil {
		n.cfg.Log.Warn("failed to set up networking, this node will take no servers that have ports", "err", err)
		w.without.Problems = []string{"networks are not available: " + err.Error()}
		return w
	}
	_, veths := n.host.driver.(virt.VethUser)
	w.loop = network.New(network.Config{
		Node: n.id.Node, Cluster: n.state, Log: n.cfg.Log, Dir: dir,
		Tunnel:  network.TunnelSettings{Bind: netip.MustParseAddr(n.cfg.Bind), Address: n.cfg.TunnelAddress, MTU: n.cfg.TunnelMTU},
		Bridges: n.cfg.Bridges, GuestVeths: simulated || veths, PortConnections: n.cfg.portConnections(),
		DNS:      network.DNS{Forwarders: n.cfg.DNSForwarders, HostResolver: n.cfg.HostResolver, AskRouter: n.transport.client.AskThroughRouter},
		Metadata: metadata.New(metadata.Config{Node: n.id.Node, Cluster: n.state, Log: n.cfg.Log}).Handler,
		Up: func(id cluster.NodeID) bool {
			up, _ := n.members.Liveness(id)
			return up
		},
		Changed: w.factsChanged,
	})
	return w
}

// portConnections returns the connection limit of a port, or 0 for none.
func (c *Config) portConnections() int {
	return max(cmp.Or(c.PortConnections, DefaultPortConnections), 0)
}

// failed reports whether the node should build networks and cannot.
func (w *networking) failed() bool { return len(w.without.Problems) > 0 }

// facts returns what the node's record should say.
func (w *networking) facts() cluster.HostNetwork {
	facts := w.without
	if w.loop != nil {
		facts = w.loop.Facts()
	} else if facts.Ready { // A simulated node has no kernel to give keys to.
		view, _ := w.latest()
		trial, running := view.EncryptionTrial()
		facts.EncryptionStep, facts.ESPProbePassed, facts.ESPProbeMTU = view.TunnelEncryption().Step, running, trial.MTU
	}
	var problems []string
	for _, problem := range facts.Problems[:min(len(facts.Problems), maxNetworkProblems)] {
		problems = append(problems, printable.Text(problem, maxNetworkProblem))
	}
	facts.Problems = problems
	return facts
}

// Traffic implements peer.TrafficStore. Nothing passes a node that builds no networks.
func (w *networking) Traffic(ctx context.Context, id cluster.LoadBalancerID) (map[string]peer.ListenerTraffic, error) {
	all := map[string]peer.ListenerTraffic{}
	if w.loop == nil {
		return all, nil
	}
	counted, err := w.loop.Traffic(ctx, id)
	for listener, t := range counted {
		all[listener] = peer.ListenerTraffic(t)
	}
	return all, err
}

// resolver returns what sends other nodes' DNS queries out of this node's routers, or nil.
func (w *networking) resolver() peer.RouterResolver {
	if w.loop == nil {
		return nil
	}
	return w.loop
}

// balancerTraffic reads the counters of a load balancer on any node.
func (n *node) balancerTraffic(ctx context.Context, at cluster.NodeID, id cluster.LoadBalancerID) (map[string]peer.ListenerTraffic, error) {
	if at == n.id.Node {
		return n.host.networking.Traffic(ctx, id)
	}
	return n.transport.client.Traffic(ctx, at, id)
}

func (w *networking) run(ctx context.Context) {
	if w.loop != nil {
		w.loop.Run(ctx)
	} else if w.without.Ready {
		w.confirmEncryption(ctx)
	}
}

// confirmEncryption has a simulated node report each step of the tunnels' encryption at once.
func (w *networking) confirmEncryption(ctx context.Context) {
	for step := uint64(0); ; {
		view, changed := w.latest()
		if next := view.TunnelEncryption().Step; next != step {
			step = next
			w.factsChanged()
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (w *networking) factsChanged() {
	select {
	case w.changed <- struct{}{}:
	default:
	}
}

func (w *networking) close() {
	if w != nil && w.loop != nil {
		w.loop.Close()
	}
}

// guests returns what the reconciler and live migrations use, or nil.
func (w *networking) guests() operate.Network {
	if w.loop == nil {
		return nil
	}
	return w.loop
}
