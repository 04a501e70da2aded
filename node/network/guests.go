package network

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/spec"
)

// switchedPorts returns the ports of an instance that are attached to switches on this node.
func (l *Loop) switchedPorts(id cluster.InstanceID) []*cluster.Port {
	view, _ := l.Cluster.Latest()
	in, ok := view.Instance(id)
	node, member := view.Node(l.Node)
	if !ok || !member {
		return nil
	}
	var ports []*cluster.Port
	for _, port := range view.PortsWithSubports(in) {
		network, ok := view.Network(port.Network)
		// A subport that this node cannot reach degrades its trunk, and does not keep the guest from starting.
		if ok && !port.Binding.Direct && (port.Device == string(id) || node.Reaches(network)) {
			ports = append(ports, port)
		}
	}
	return ports
}

func (l *Loop) awaitCurrent(ctx context.Context) error {
	select {
	case <-l.current:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for the node's networks: %w", ctx.Err())
	}
}

// Ready returns when the taps, rules and services of an instance's ports exist on this node.
func (l *Loop) Ready(ctx context.Context, id cluster.InstanceID) error {
	if len(l.switchedPorts(id)) == 0 {
		return nil
	}
	if err := l.awaitCurrent(ctx); err != nil {
		return err
	}
	ports := l.switchedPorts(id)
	for _, port := range ports {
		l.host.Schedule(string(port.Network)) // a tap of another kind can be made only once its guest has stopped
	}
	if err := l.sync(ctx); err != nil {
		return err
	}
	for _, port := range ports {
		plan, err := l.host.Network(string(port.Network))
		if err != nil {
			return fmt.Errorf("set up network %s: %w", port.Network, err)
		}
		if plan == nil || !slices.ContainsFunc(plan.Ports, func(p spec.Port) bool { return p.ID == string(port.ID) }) {
			return cluster.Errorf(cluster.Unavailable, "port %s is not on this node, or the node has no bridge for its network", port.ID)
		}
	}
	return l.awaitForwarding(ctx, id)
}

// GuestAt switches the ports of an instance to the end of its live migration at which the guest
// runs. It needs no quorum.
func (l *Loop) GuestAt(ctx context.Context, id cluster.InstanceID, node cluster.NodeID) error {
	if len(l.switchedPorts(id)) == 0 {
		return nil
	}
	l.mu.Lock()
	view, _ := l.Cluster.Latest()
	l.planner.GuestAt(view, id, node)
	l.mu.Unlock()
	if err := l.awaitCurrent(ctx); err != nil {
		return err
	}
	// The guest may be paused until this returns, so it must not wait out a long batch.
	done := make(chan error, 1)
	go func() { done <- l.sync(ctx) }()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Connections exports the connections that the security groups of an instance's ports track.
func (l *Loop) Connections(_ context.Context, id cluster.InstanceID) ([]byte, error) {
	byPort := map[cluster.PortID][]byte{}
	view, _ := l.Cluster.Latest()
	for _, port := range l.switchedPorts(id) {
		addresses := append(addressesOf(port), parseMAC(port.MAC).LinkLocal())
		addresses = append(addresses, undisputedAddresses(view, port)...)
		for _, pair := range planPairs(port) {
			if pair.Prefix.IsSingleIP() {
				addresses = append(addresses, pair.Prefix.Addr())
			}
		}
		data, err := l.host.Connections(string(port.Network), addresses)
		if err != nil {
			return nil, fmt.Errorf("read the connections of port %s: %w", port.ID, err)
		}
		byPort[port.ID] = data
	}
	if len(byPort) == 0 {
		return nil, nil
	}
	return json.Marshal(byPort)
}

// AddConnections imports what Connections returned at the source of a live migration.
func (l *Loop) AddConnections(_ context.Context, id cluster.InstanceID, data []byte) error {
	if len(data) == 0 {
		return nil
	}
	var byPort map[cluster.PortID][]byte
	if err := json.Unmarshal(data, &byPort); err != nil {
		return fmt.Errorf("decode the connections of instance %s: %w", id, err)
	}
	var errs []error
	for _, port := range l.switchedPorts(id) {
		if entries := byPort[port.ID]; len(entries) > 0 {
			errs = append(errs, l.host.AddConnections(string(port.Network), entries))
		}
	}
	return errors.Join(errs...)
}
