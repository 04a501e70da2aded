package network

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// applyFixedIPs reads the addresses that a request asks for. An address without a subnet finds its own.
func applyFixedIPs(v *cluster.View, a attributes, p *cluster.Port) error {
	if !a.has("fixed_ips") {
		return nil
	}
	if _, exists := v.Port(p.ID); exists && a.null("fixed_ips") {
		return cluster.InvalidInput("fixed_ips", "null is not a list. An empty list removes all addresses.")
	}
	if err := a.onlyMembers("fixed_ips", "subnet_id", "ip_address"); err != nil {
		return err
	}
	var asked []fixedIPBody
	if err := read(a, "fixed_ips", &asked); err != nil {
		return err
	}
	held := p.FixedIPs
	p.FixedIPs = nil
	for _, ip := range asked {
		f := cluster.FixedIP{Subnet: cluster.SubnetID(ip.Subnet)}
		if ip.Address != "" {
			addr, err := usertext.Addr(ip.Address)
			if err != nil {
				return cluster.InvalidInput("fixed_ips", "'%s' is not a valid IP address.", clip(ip.Address))
			}
			f.Address = addr.String()
			if f.Subnet == "" {
				f.Subnet = subnetWith(v, p.Network, addr)
			}
		}
		sub, ok := v.Subnet(f.Subnet)
		if !ok || sub.Network != p.Network {
			return invalid("Failed to create port on network %s, because fixed_ips included invalid subnet or address %s%s", p.Network, ip.Subnet, ip.Address)
		}
		if !slices.Contains(p.FixedIPs, f) || f.Address == "" {
			p.FixedIPs = append(p.FixedIPs, f)
		}
	}
	keepAddresses(p.FixedIPs, held)
	// DHCP offers the first address, and responses have another order. So held ones keep their place.
	place := func(ip cluster.FixedIP) uint { return uint(slices.Index(held, ip)) } // A new one comes last.
	slices.SortStableFunc(p.FixedIPs, func(a, b cluster.FixedIP) int { return cmp.Compare(place(a), place(b)) })
	return nil
}

// keepAddresses lets a port that asks for any address of a subnet keep one that it has there: its guest has configured it.
func keepAddresses(wanted, held []cluster.FixedIP) {
	for i := range wanted {
		if wanted[i].Address != "" {
			continue
		}
		for _, h := range held {
			if h.Subnet == wanted[i].Subnet && !slices.Contains(wanted, h) {
				wanted[i] = h
				break
			}
		}
	}
}

func subnetWith(v *cluster.View, id cluster.NetworkID, a netip.Addr) cluster.SubnetID {
	for sub := range v.SubnetsOf(id) {
		if p, err := netip.ParsePrefix(sub.CIDR); err == nil && p.Contains(a) {
			return sub.ID
		}
	}
	return ""
}
