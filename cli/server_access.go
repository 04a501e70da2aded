package cli

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/internal/catalog"
	"github.com/kilonova/kilonova/internal/lazyregexp"
)

// sayHowToLogIn says how to reach a new server through its floating IP.
func (c *cloud) sayHowToLogIn(ctx context.Context, s servers.Server, user string) error {
	ports, err := c.portsOfDevice(ctx, s.ID)
	for _, p := range ports {
		ips, err := floatingIPResource.list(ctx, c, url.Values{"port_id": {p.ID}})
		if err != nil {
			return err
		} else if len(ips) == 0 {
			continue
		}
		c.out.say("Log in to %s once it has booted: ssh %s@%s", s.Name, user, ips[0].FloatingIP)
		if s.KeyName == "" {
			c.out.say("It has no key pair (--key-name), so that needs a password or a key from its image or its user data.")
		}
		if p.more.PortSecurity && !c.mayAdmitSSH(ctx, p.SecurityGroups) {
			c.out.say("Its security groups do not admit SSH yet: kilonova security-group rule add %s --port 22 --remote YOUR_ADDRESS",
				append(p.SecurityGroups, "GROUP")[0])
		}
	}
	return err
}

// plainUser matches a name that a shell and ssh take as it is.
var plainUser = lazyregexp.New(`^\w[\w.-]*$`)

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
		return err != nil || slices.ContainsFunc(all, func(r securityRule) bool {
			return r.RemoteGroupID == "" && strings.EqualFold(r.EtherType, "IPv4") && slices.Contains([]string{"", "0", "tcp", "6"}, r.Protocol) &&
				(r.PortRangeMin == nil || r.PortRangeMax == nil || *r.PortRangeMin <= 22 && *r.PortRangeMax >= 22)
		})
	})
}
