package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/extensions/security/rules"

	"github.com/kilonova/kilonova/internal/catalog"
)

// This file has "server create --floating-ip".

// outsideRoute is a network of the project, and the external network to which a router connects it.
type outsideRoute struct{ inside, outside string }

// routedNetworks returns the external network of each network that a router of the project connects to one, by ID.
func (c *cloud) routedNetworks(ctx context.Context) (map[string]string, error) {
	all, err := routerResource.list(ctx, c, url.Values{"project_id": {c.projectID()}})
	routed := map[string]string{}
	for _, router := range all {
		ports, err := c.portsOfDevice(ctx, router.ID)
		if err != nil {
			return nil, err
		}
		for _, p := range ports {
			if outside := router.GatewayInfo.NetworkID; outside != "" && p.DeviceOwner == "network:router_interface" {
				routed[p.NetworkID] = outside
			}
		}
	}
	return routed, err
}

// findOutsideRoute returns the first of a new server's networks that can have a floating IP. If the server names none,
// it gets the project's only such network, which is created if there is none.
func (c *cloud) findOutsideRoute(ctx context.Context, opts *servers.CreateOpts) (outsideRoute, error) {
	routed, err := c.routedNetworks(ctx)
	if err != nil {
		return outsideRoute{}, err
	}
	if opts.Networks == "auto" {
		if len(routed) == 0 {
			if err := service(c.network).call(ctx, http.MethodGet, "auto-allocated-topology/"+c.projectID(), nil, "", nil); err != nil {
				return outsideRoute{}, doing("create a private network with a router to the external network", err)
			}
			if routed, err = c.routedNetworks(ctx); err != nil {
				return outsideRoute{}, err
			} else if len(routed) > 0 {
				c.out.say("Created a private network, with a router to the external network.")
			}
		}
		if len(routed) > 1 {
			return outsideRoute{}, usagef("several networks can have a floating IP: choose one with --network:%s", indented(slices.Sorted(maps.Keys(routed))))
		}
		for id := range routed {
			opts.Networks = []servers.Network{{UUID: id}}
		}
	}
	if opts.Networks == nil {
		return outsideRoute{}, usagef("--floating-ip with --template needs --network or --port")
	}
	nics, _ := opts.Networks.([]servers.Network)
	for _, nic := range nics {
		if nic.Port != "" {
			p, err := portResource.find(ctx, c, nic.Port)
			if nic.UUID = p.NetworkID; err != nil {
				return outsideRoute{}, err
			}
		}
		if outside, ok := routed[nic.UUID]; ok {
			return outsideRoute{nic.UUID, outside}, nil
		}
	}
	return outsideRoute{}, errors.New("--floating-ip needs a network that a router of the project connects to an external one: " +
		"name none or another with --network, or use `kilonova router add-subnet` and `kilonova router set-gateway`")
}

// giveFloatingIP points a new floating IP at a server, reads the server again, and says how to log in there.
func (c *cloud) giveFloatingIP(ctx context.Context, s *servers.Server, route outsideRoute, user string) error {
	ports, err := portResource.list(ctx, c, url.Values{"device_id": {s.ID}, "network_id": {route.inside}})
	if err == nil && len(ports) == 0 {
		err = errors.New("it has no port on that network")
	}
	var ip floatingIP
	if err == nil {
		ip, err = floatingIPResource.send(ctx, c, http.MethodPost, floatingIPResource.collection(), attributes{"floating_network_id": route.outside, "port_id": ports[0].ID})
	}
	if err != nil {
		return fmt.Errorf("server %s was created, but has no floating IP, which `kilonova floating-ip create` adds: %w", s.Name, explain(err))
	}
	c.out.say("Log in to %s once it has booted: ssh %s@%s", s.Name, user, ip.FloatingIP)
	if s.KeyName == "" {
		c.out.say("It has no key pair (--key-name), so that needs a password or a key from its image or its user data.")
	}
	if p := ports[0]; p.more.PortSecurity && !c.mayAdmitSSH(ctx, p.SecurityGroups) {
		c.out.say("Its security groups do not admit SSH yet: kilonova security-group rule add %s --port 22 --remote YOUR_ADDRESS",
			append(p.SecurityGroups, "GROUP")[0])
	}
	now, err := serverResource.find(ctx, c, s.ID)
	if err == nil {
		*s = now
	}
	return err
}

// plainUser matches a name that a shell and ssh take as it is.
var plainUser = regexp.MustCompile(`^\w[\w.-]*$`)

// loginUser returns the account of an image with some properties, or a placeholder.
func loginUser(properties map[string]any) string {
	user, _ := properties["os_admin_user"].(string)
	for _, known := range catalog.Load().Images {
		if known.OSDistro == properties["os_distro"] {
			user = cmp.Or(user, known.LoginUser)
		}
	}
	if !plainUser.MatchString(user) {
		return "USER"
	}
	return user
}

// mayAdmitSSH reports whether a rule of some security groups admits SSH from outside them, or cannot be read.
func (c *cloud) mayAdmitSSH(ctx context.Context, groups []string) bool {
	return slices.ContainsFunc(groups, func(id string) bool {
		all, err := ruleResource.list(ctx, c, url.Values{"security_group_id": {id}, "direction": {"ingress"}})
		return err != nil || slices.ContainsFunc(all, func(r rules.SecGroupRule) bool {
			return r.RemoteGroupID == "" && strings.EqualFold(r.EtherType, "IPv4") && slices.Contains([]string{"", "tcp", "6"}, r.Protocol) &&
				r.PortRangeMin <= 22 && cmp.Or(r.PortRangeMax, 22) >= 22
		})
	})
}
