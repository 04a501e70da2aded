package verify

import (
	"context"
	"fmt"
	"slices"
)

// listenSeconds is for how many of its own seconds each guest sends before a frame counts as lost. It
// outlasts the forwarding delay of a bridge with spanning tree.
const listenSeconds = 35

// cures says what to do about a link that passes no frames, and one that passes only small ones.
type cures struct{ dead, narrow string }

var tunnelCures = cures{
	dead:   "Open the VXLAN port (UDP 4789) between the hosts' tunnel addresses, and check the route between them.",
	narrow: "Give the interfaces and switch ports between the tunnel addresses the same MTU, or set --tunnel-mtu to the smallest.",
}

// providerNetwork is a network of the site.
type providerNetwork struct {
	ID, Name string
	Type     string `json:"provider:network_type"`
	Physical string `json:"provider:physical_network"`
	VLAN     int    `json:"provider:segmentation_id"`
}

func (r *Run) findNetworks(ctx context.Context) error {
	var got struct{ Networks []providerNetwork }
	if err := r.admin.get(ctx, network+"/networks", &got); err != nil {
		return fmt.Errorf("list the networks: %w", err)
	}
	all := slices.DeleteFunc(got.Networks, func(n providerNetwork) bool { return n.Type != "flat" && n.Type != "vlan" })
	if len(r.Networks) == 0 {
		r.networks = all
	}
	for _, ref := range r.Networks {
		named := slices.DeleteFunc(slices.Clone(all), func(n providerNetwork) bool { return n.ID != ref && n.Name != ref })
		if len(named) == 0 {
			return fmt.Errorf("there is no provider network %q", ref)
		}
		r.networks = append(r.networks, named...)
	}
	return nil
}

func (r *Run) createPrivateNetwork(ctx context.Context) (string, error) {
	return r.scratch.create(ctx, network+"/networks", "network", object{"name": scratchName, "provider:network_type": "vxlan"})
}

// checkTunnelMTUs compares what the hosts report. No frame shows such a difference, because the network
// that was just created has the smallest MTU.
func (r *Run) checkTunnelMTUs(ctx context.Context) error {
	var got struct{ Nodes []host }
	if err := r.admin.get(ctx, own+"/nodes", &got); err != nil {
		return fmt.Errorf("list the nodes: %w", err)
	}
	r.add(judgeTunnelMTUs(got.Nodes)...)
	return nil
}

// judgeTunnelMTUs blames each host whose MTU is smaller than that of the median host.
func judgeTunnelMTUs(all []host) (findings []Finding) {
	all = slices.DeleteFunc(all, func(h host) bool { return h.TunnelMTU == 0 })
	slices.SortStableFunc(all, func(a, b host) int { return a.TunnelMTU - b.TunnelMTU })
	for _, h := range all {
		if usual := all[len(all)/2]; h.TunnelMTU < usual.TunnelMTU {
			findings = append(findings, Finding{"link", "private networks on " + h.Name, failed,
				fmt.Sprintf("Its tunnel interface has the MTU %d, and that of %s has %d. Older networks lose large frames there.",
					h.TunnelMTU, usual.Name, usual.TunnelMTU), tunnelCures.narrow})
		}
	}
	return findings
}

func (r *Run) checkProviderNetwork(ctx context.Context, n providerNetwork) {
	subject, carried := "network "+n.Name, "untagged frames"
	if n.Type == "vlan" {
		carried = fmt.Sprint("VLAN ", n.VLAN)
	}
	r.step("Starting guests on the %s", subject)
	b := batch{check: "link", subject: subject, network: n.ID}
	for _, h := range r.hosts {
		if h.Bridges[n.Physical] != "" {
			b.hosts = append(b.hosts, h)
		} else {
			r.add(Finding{"link", subject + " on " + h.Name, warning, "The host has no bridge for it.", "Give that node --bridge " + n.Physical + "=BRIDGE."})
		}
	}
	r.checkLinks(ctx, subject, r.boot(ctx, b), cures{
		dead: fmt.Sprintf("Check the cable of the bridge for %s, and that its switch port carries %s and accepts further MAC addresses.",
			n.Physical, carried),
		narrow: fmt.Sprintf("Raise the MTU of the bridge for %s, its ports and the switch, or lower that of the network.", n.Physical),
	})
}

// checkLinks waits until each guest has received both sizes of frame from each other one.
func (r *Run) checkLinks(ctx context.Context, subject string, guests []*guest, cure cures) {
	if len(guests) < 2 {
		r.add(Finding{"link", subject, skipped, "That needs guests on two hosts.", ""})
		return
	}
	r.step("Exchanging frames on %s", subject)
	var findings []Finding
	until := map[*guest]uint64{}
	err := await(ctx, bootLimit, func() error {
		errs := make([]error, len(guests))
		each(len(guests), func(i int) { errs[i] = r.read(ctx, guests[i]) })
		sent := true
		for i, g := range guests {
			if errs[i] != nil {
				return fmt.Errorf("read the guest on %s: %w", g.host, errs[i])
			}
			if until[g] == 0 {
				until[g] = g.count + listenSeconds
			}
			sent = sent && g.count >= until[g]
		}
		if findings = judgeLinks(subject, guests, cure); sent || findings[0].Result == OK {
			return nil
		}
		return pending("the guests are still sending")
	})
	if err != nil {
		findings = []Finding{{"link", subject, failed, err.Error(), "Read the host's log with journalctl -u kilonova."}}
	}
	r.add(findings...)
}

// judgeLinks returns one finding that is OK, or the failures.
func judgeLinks(subject string, guests []*guest, cure cures) (all []Finding) {
	dead := func(a, b *guest) bool { return !a.small[b.number] || !b.small[a.number] }
	narrow := func(a, b *guest) bool { return !dead(a, b) && (!a.large[b.number] || !b.large[a.number]) }
	for _, c := range culprits(guests, dead) {
		all = append(all, Finding{"link", subject + " on " + c.host, failed,
			fmt.Sprintf("Its guests cannot exchange frames with those on %s.", c.peers), cure.dead})
	}
	for _, c := range culprits(guests, narrow) {
		all = append(all, Finding{"link", subject + " on " + c.host, failed,
			fmt.Sprintf("Small frames pass between it and %s, but not those of the MTU %d.", c.peers, guests[0].mtu), cure.narrow})
	}
	if len(all) == 0 {
		return []Finding{{"link", subject, OK, fmt.Sprintf("Frames of the MTU %d pass between all %d hosts.", guests[0].mtu, len(guests)), ""}}
	}
	return all
}

type culprit struct{ host, peers string }

// culprits names few hosts that together account for all broken pairs, that with the most first.
func culprits(guests []*guest, broken func(a, b *guest) bool) (all []culprit) {
	for left := slices.Clone(guests); ; {
		worst, peers := 0, []string(nil)
		for i, a := range left {
			var own []string
			for _, b := range left {
				if a != b && broken(a, b) {
					own = append(own, b.host)
				}
			}
			if len(own) > len(peers) {
				worst, peers = i, own
			}
		}
		if len(peers) == 0 {
			return all
		}
		all = append(all, culprit{left[worst].host, someOf(peers)})
		left = slices.Delete(left, worst, worst+1)
	}
}
