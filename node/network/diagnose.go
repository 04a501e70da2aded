package network

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/hostnet/probe"
	"github.com/kilonova/kilonova/hostnet/spec"
	"github.com/kilonova/kilonova/internal/backoff"
)

const (
	probeEvery = 5 * time.Second
	probeWait  = time.Second

	// probeRepeats is how many rounds in a row must have a finding before it is reported. It covers
	// lost packets, and the time that other nodes need to follow a change.
	probeRepeats = 4

	// maxNamed is how many nodes one sentence names.
	maxNamed = 3
)

// diagnose probes the paths that guests' packets take until ctx ends.
func (l *Loop) diagnose(ctx context.Context) {
	prober := &probe.Prober{Dir: l.Dir, Wait: probeWait}
	rounds, doubts := map[probe.Finding]int{}, map[string]int{}
	for {
		plan := l.probePlan()
		l.filterTunnels(ctx, false) // before the probes open the tunnel port
		findings, err := prober.Check(plan)
		if err != nil {
			l.Log.Debug("failed to probe the network, will retry", "err", err)
		}
		l.probeEncryption(prober, plan)
		counted := map[probe.Finding]int{}
		for _, f := range findings {
			counted[f] = rounds[f] + 1
		}
		rounds = counted
		findings = slices.DeleteFunc(findings, func(f probe.Finding) bool { return rounds[f] < probeRepeats })
		view, _ := l.Cluster.Latest()
		tunnel := l.tunnelState(view)
		faults := slices.Concat(tunnel.problems, describeFaults(plan, tunnel.mtu, findings), l.providerFaults(doubts), l.protectHost())
		l.faults.Store(&faults)
		if !backoff.Sleep(ctx, probeEvery) {
			return
		}
	}
}

func (l *Loop) probePlan() probe.Plan {
	l.plan()
	var plan probe.Plan
	view, _ := l.Cluster.Latest()
	for n := range view.Nodes() {
		host := probe.Host{Name: n.Name, Number: n.Number, Tunnel: parseAddress(n.TunnelAddress())}
		if n.ID == l.Node {
			plan.Self = host
		} else if n.Host.Network.Ready && host.Tunnel.Is4() == l.host.Tunnel().Is4() {
			host.Down = !l.Up(n.ID)
			plan.Peers = append(plan.Peers, host)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	plan.Port, plan.Encrypted = l.planner.port, view.TunnelEncryption().Send != 0
	for n := range view.Networks() {
		if n.Type == cluster.NetworkVXLAN && l.planner.tunnels {
			plan.MTU = max(plan.MTU, n.MTU)
		}
	}
	if trial, running := view.EncryptionTrial(); running && plan.MTU == 0 && l.planner.tunnels {
		plan.MTU = trial.MTU
	}
	for _, n := range l.planner.networks {
		if n.Uplink.Bridge != "" && n.Uplink.VLAN == 0 && !slices.Contains(plan.Bridges, n.Uplink.Bridge) {
			plan.Bridges = append(plan.Bridges, n.Uplink.Bridge)
		}
	}
	slices.Sort(plan.Bridges)
	l.planBridgeChecks(&plan)
	return plan
}

// describeFaults turns findings into sentences for operators. hostMTU is that of the tunnels'
// interface, or 0 if it is not known.
func describeFaults(plan probe.Plan, hostMTU int, findings []probe.Finding) []string {
	subjects := map[probe.Fault][]string{}
	for _, f := range findings {
		subjects[f.Fault] = append(subjects[f.Fault], f.Subject)
	}
	needed := plan.MTU + spec.TunnelOverhead
	if plan.Self.Tunnel.Is6() {
		needed += 20 // an IPv6 header is that much longer
	}
	allow := fmt.Sprint("UDP port ", plan.Port.Number())
	if plan.Encrypted {
		needed, allow = needed+spec.ESPOverhead, allow+" and IP protocol 50 (ESP)"
	}
	var faults []string
	if nodes := subjects[probe.TunnelBlocked]; nodes != nil {
		faults = append(faults, fmt.Sprintf("VXLAN packets to %s get no answer: open %s in both directions", nameSome(nodes), allow))
	}
	if plan.MTU > 0 && hostMTU > 0 && hostMTU < needed {
		faults = append(faults, fmt.Sprintf("the interface of %s has the MTU %d, and private networks need %d", plan.Self.Tunnel, hostMTU, needed))
	} else if nodes := subjects[probe.MTUTooSmall]; nodes != nil {
		faults = append(faults, fmt.Sprintf("full-size VXLAN packets to %s are lost: every link between the hosts needs an MTU of %d", nameSome(nodes), needed))
	}
	return append(faults, describeBridgeFaults(subjects)...)
}

func nameSome(names []string) string {
	slices.Sort(names)
	if len(names) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNamed], ", "), len(names)-maxNamed)
	}
	return strings.Join(names, ", ")
}
