package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/internal/usertext"
)

const memberListenerUsage = "only for the listener on this port (default: all listeners)"

// resumeTag begins the tag in which the web UI finds the weight of a member that it resumes.
const resumeTag = "resume-weight="

// memberAddress reads ADDRESS or ADDRESS:PORT. Without a port, that of the result is 0.
func memberAddress(text string) (netip.AddrPort, error) { return usertext.AddrPort(text, 0) }

// memberFor returns the name and the address of a member that is given as an address or a server. A
// server's address on the load balancer's subnet is preferred, and then one on its network.
func (c *cloud) memberFor(ctx context.Context, b loadBalancer, arg string) (balancerMember, error) {
	if at, err := memberAddress(arg); err == nil {
		return balancerMember{Address: at.Addr().String(), Port: int(at.Port())}, nil
	}
	server, err := serverResource.find(ctx, c, arg)
	if err != nil {
		return balancerMember{}, err
	}
	ports, err := c.portsOfDevice(ctx, server.ID)
	if err != nil {
		return balancerMember{}, err
	}
	var onSubnet, onNetwork, elsewhere []string
	for _, p := range ports {
		for _, ip := range p.FixedIPs {
			switch {
			case strings.Contains(ip.IPAddress, ":") != strings.Contains(b.Address, ":"):
			case ip.SubnetID == b.Subnet:
				onSubnet = append(onSubnet, ip.IPAddress)
			case p.NetworkID == b.Network:
				onNetwork = append(onNetwork, ip.IPAddress)
			default:
				elsewhere = append(elsewhere, ip.IPAddress)
			}
		}
	}
	for _, addresses := range [][]string{onSubnet, onNetwork, elsewhere} {
		if len(addresses) == 1 {
			return balancerMember{Name: server.Name, Address: addresses[0], Server: server.ID}, nil
		} else if len(addresses) > 1 {
			return balancerMember{}, fmt.Errorf("server %s has the addresses %s: give one of them instead", server.Name, strings.Join(addresses, ", "))
		}
	}
	return balancerMember{}, fmt.Errorf("server %s has no address of the load balancer's IP version", server.Name)
}

// request returns the attributes that create the member.
func (m balancerMember) request(port int) attributes {
	a := attributes{"name": m.Name, "address": m.Address, "protocol_port": port}
	if m.Server != "" {
		a["kilonova:server_id"] = m.Server
	}
	return a
}

// eachPool makes a command that acts on members in the pools of the chosen listeners. A pool that
// several listeners share is visited once. do reports whether it found the member there.
func eachPool(f *cloudFlags, use, short string, do func(context.Context, *cloud, loadBalancer, balancerListener, string) (bool, error)) *cobra.Command {
	var q listenerChoice
	cmd := f.command(use+" BALANCER MEMBER...", short, cobra.MinimumNArgs(2), func(cmd *cobra.Command, c *cloud, args []string) error {
		b, err := balancerResource.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		listeners, err := c.listenersOf(cmd.Context(), b)
		if err == nil {
			listeners, err = q.of(b, listeners)
		}
		if err != nil {
			return err
		}
		return c.each(cmd.Context(), splitLists(args[1:], memberAddress), func(ctx context.Context, arg string) error {
			visited, found := map[string]bool{}, false
			for _, l := range listeners {
				if len(l.Pools) == 0 || visited[l.Pools[0].ID] {
					continue
				}
				visited[l.Pools[0].ID] = true
				there, err := do(ctx, c, b, l, arg)
				if found = found || there; err != nil {
					return doing(fmt.Sprintf("member %s of listener %s", arg, l), err)
				}
			}
			if len(visited) == 0 {
				return fmt.Errorf("the listeners of load balancer %s have no pool", b.Name)
			} else if !found {
				return fmt.Errorf("%s is not a member of load balancer %s: see `kilonova load-balancer show %s`", arg, b.Name, b.Name)
			}
			return nil
		})
	})
	cmd.Long = short + ". A member is a server, ADDRESS or ADDRESS:PORT."
	q.add(cmd, memberListenerUsage)
	return cmd
}

func newAddMemberCommand(f *cloudFlags) *cobra.Command {
	var memberPort, weight int
	cmd := eachPool(f, "add-member", "Send traffic to further members", func(ctx context.Context, c *cloud, b loadBalancer, l balancerListener, arg string) (bool, error) {
		m, err := c.memberFor(ctx, b, arg)
		if err != nil {
			return false, err
		}
		pool, port := l.Pools[0], l.Port
		if len(pool.Members) > 0 {
			port = pool.Members[0].Port
		}
		port = cmp.Or(m.Port, memberPort, port)
		member := m.request(port)
		member["weight"] = weight
		body := attributes{"member": member}
		err = c.lbaas(ctx, http.MethodPost, "pools/"+pool.ID+"/members", body, "", nil)
		return true, c.out.done(err, "Listener %s of load balancer %s now sends traffic to port %d of %s.", l, b.Name, port, arg)
	})
	cmd.Flags().IntVar(&memberPort, "member-port", 0, "port of the member (default: that of the first member, or else the listener's)")
	cmd.Flags().IntVar(&weight, "weight", 1, "the member's share of new connections, from 0 to 256")
	return cmd
}

// changeMembers sends a request to each member of a listener that has a name or an address, or else
// the address of the server that arg names. The name comes first, because the server may be deleted.
func (c *cloud) changeMembers(ctx context.Context, b loadBalancer, l balancerListener, arg string, send func(path string) error) (bool, error) {
	pool, wanted := l.Pools[0], balancerMember{}
	if !slices.ContainsFunc(pool.Members, func(m balancerMember) bool { return m.Name == arg }) {
		if m, err := c.memberFor(ctx, b, arg); err == nil { // An unknown server is no member.
			wanted = m
		}
	}
	found := false
	for _, m := range pool.Members {
		if m.Name == arg || usertext.Canonical(usertext.Addr)(m.Address) == wanted.Address && cmp.Or(wanted.Port, m.Port) == m.Port {
			if err := send("pools/" + pool.ID + "/members/" + m.ID); err != nil {
				return true, err
			}
			found = true
		}
	}
	return found, nil
}

// setWeight changes the weight of the member at path. One that is drained keeps its weight in a tag.
func (c *cloud) setWeight(ctx context.Context, path string, weight int) error {
	var m struct {
		Weight int
		Tags   []string
	}
	if err := c.lbaas(ctx, http.MethodGet, path, nil, "member", &m); err != nil || weight == 0 && m.Weight == 0 {
		return err
	}
	tags := slices.DeleteFunc(m.Tags, func(tag string) bool { return strings.HasPrefix(tag, resumeTag) })
	if weight == 0 {
		tags = append(tags, fmt.Sprint(resumeTag, m.Weight))
	}
	return c.lbaas(ctx, http.MethodPut, path, attributes{"member": attributes{"weight": weight, "tags": tags}}, "", nil)
}

func newSetMemberCommand(f *cloudFlags) *cobra.Command {
	var weight int
	cmd := eachPool(f, "set-member", "Change the weight of members", func(ctx context.Context, c *cloud, b loadBalancer, l balancerListener, arg string) (bool, error) {
		return c.changeMembers(ctx, b, l, arg, func(path string) error {
			return c.out.done(c.setWeight(ctx, path, weight), "Member %s of listener %s now has the weight %d.", arg, l, weight)
		})
	})
	cmd.Flags().IntVar(&weight, "weight", 0, "the member's share of new connections, up to 256; with 0 it keeps only its open ones")
	required(cmd, "weight")
	return cmd
}

func newRemoveMemberCommand(f *cloudFlags) *cobra.Command {
	return eachPool(f, "remove-member", "Remove members, which ends their connections", func(ctx context.Context, c *cloud, b loadBalancer, l balancerListener, arg string) (bool, error) {
		return c.changeMembers(ctx, b, l, arg, func(path string) error {
			return c.out.done(c.lbaas(ctx, http.MethodDelete, path, nil, "", nil), "Removed member %s from listener %s of load balancer %s.", arg, l, b.Name)
		})
	})
}
