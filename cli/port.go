package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/ports"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/usertext"
)

// cloudPort is a port with the attributes that ports.Port lacks.
type cloudPort struct {
	ports.Port
	more struct {
		PortSecurity bool     `json:"port_security_enabled"`
		Observed     []string `json:"kilonova:observed_addresses"`
		Model        string   `json:"kilonova:nic_model"`
		ReachHosts   bool     `json:"kilonova:reach_hosts"`
		OpenIngress  bool     `json:"kilonova:open_ingress"`
	}
}

// UnmarshalJSON decodes each part, because ports.Port has a decoder of its own.
func (p *cloudPort) UnmarshalJSON(b []byte) error {
	return errors.Join(json.Unmarshal(b, &p.Port), json.Unmarshal(b, &p.more))
}

var portResource = resource[cloudPort]{
	kind: "port", service: (*cloud).Network, key: "port", columns: portColumns,
	named:      func(p cloudPort) named { return named{p.ID, p.Name} },
	project:    func(p cloudPort) string { return p.ProjectID },
	nameFilter: exactName,
	details: []column[cloudPort]{
		{"Enabled", "enabled", func(p cloudPort) any { return p.AdminStateUp }},
		{"Port security", "port_security", func(p cloudPort) any { return p.more.PortSecurity }},
		{"Security groups", "security_groups", func(p cloudPort) any { return p.SecurityGroups }},
		{"Allowed addresses", "allowed_addresses", func(p cloudPort) any {
			return namesOf(p.AllowedAddressPairs, func(a ports.AddressPair) string { return a.IPAddress })
		}},
		{"Project", "project", func(p cloudPort) any { return p.ProjectID }},
		{"Description", "description", func(p cloudPort) any { return p.Description }},
	},
}

var portColumns = []column[cloudPort]{
	{"ID", "id", func(p cloudPort) any { return p.ID }},
	{"Name", "name", func(p cloudPort) any { return p.Name }},
	{"Status", "status", func(p cloudPort) any { return p.Status }},
	{"Addresses", "addresses", func(p cloudPort) any {
		return append(namesOf(p.FixedIPs, func(ip ports.IP) string { return ip.IPAddress }), p.more.Observed...)
	}},
	{"MAC", "mac", func(p cloudPort) any { return p.MACAddress }},
	{"Network", "network", func(p cloudPort) any { return p.NetworkID }},
	{"Owner", "device_owner", func(p cloudPort) any { return p.DeviceOwner }},
	{"Device", "device", func(p cloudPort) any { return p.DeviceID }},
	{"Grants", "grants", func(p cloudPort) any { return p.grants() }},
}

func (p cloudPort) grants() []string {
	grants := []string{}
	if p.more.OpenIngress {
		grants = append(grants, string(cluster.GrantOpenIngress))
	}
	if p.more.ReachHosts {
		grants = append(grants, string(cluster.GrantReachHosts))
	}
	return grants
}

func newPortCommand() *cobra.Command {
	f := &cloudFlags{}
	cmd := &cobra.Command{Use: "port", Short: "Manage ports (network interfaces)"}
	f.add(cmd)
	r := portResource
	cmd.AddCommand(newPortCreateCommand(f), newPortSetCommand(f), newPortListCommand(f), r.showCommand(f), r.deleteCommand(f),
		r.command(f, "attach PORT SERVER", "Attach a port to a server", attachPort),
		newPortDetachCommand(f))
	return cmd
}

func newPortListCommand(f *cloudFlags) *cobra.Command {
	var server, network string
	var p projectFlags
	cmd := f.command("list", "List ports", cobra.NoArgs, func(cmd *cobra.Command, c *cloud, _ []string) error {
		query := url.Values{}
		if server != "" {
			found, err := serverResource.find(cmd.Context(), c, server)
			if err != nil {
				return err
			}
			query.Set("device_id", found.ID)
		}
		if network != "" {
			found, err := networkResource.find(cmd.Context(), c, network)
			if err != nil {
				return err
			}
			query.Set("network_id", found.ID)
		}
		all, err := portResource.listOf(cmd.Context(), c, p, query)
		if err != nil {
			return err
		}
		return portResource.printList(c, all)
	})
	p.add(f, cmd, "ports", false)
	cmd.Flags().StringVar(&server, "server", "", "list only the ports of this server")
	cmd.Flags().StringVar(&network, "network", "", "list only the ports on this network")
	f.completeFlags(cmd, map[string]string{"server": "SERVER", "network": "NETWORK"})
	return cmd
}

// portFlags are the flags that "port create" and "port set" share.
type portFlags struct {
	ips, groups, allowed []string
	secured, unfiltered  bool
}

func (q *portFlags) add(f *cloudFlags, cmd *cobra.Command) {
	fl := cmd.Flags()
	fl.String("description", "", "description of the port")
	fl.StringArrayVar(&q.ips, "ip", nil, "fixed IP address; may be given more than once")
	fl.StringArrayVar(&q.groups, "security-group", nil, "security group, by name or ID, or none; may be given more than once")
	fl.StringArrayVar(&q.allowed, "allowed-address", nil, "further address or prefix that the guest may send from, or none; may be given more than once")
	fl.BoolVar(&q.unfiltered, "no-port-security", false, "filter nothing, as a firewall or DHCP server needs; removes the security groups and allowed addresses")
	fl.BoolVar(&q.secured, "port-security", false, "filter the port; needs --security-group")
	addSwitch(cmd, "reach-hosts", "let the port open connections to the hosts' own addresses (administrators only)",
		"no-reach-hosts", "keep the port from the hosts")
	f.completeFlags(cmd, map[string]string{"security-group": "GROUP"})
}

func (q *portFlags) attributes(cmd *cobra.Command, c *cloud) (attributes, error) {
	a := givenTexts(cmd, "name", "description")
	setSwitch(cmd, a, "kilonova:reach_hosts", "reach-hosts", "no-reach-hosts")
	switch {
	case q.unfiltered && (q.secured || len(unlessNone(q.groups))+len(unlessNone(q.allowed)) > 0):
		return nil, usagef("--no-port-security cannot be used with --port-security, --security-group or --allowed-address")
	case q.secured && q.groups == nil:
		return nil, usagef("--port-security needs --security-group, because a port without a group passes no traffic")
	case q.unfiltered:
		a["port_security_enabled"], a["security_groups"], a["allowed_address_pairs"] = false, []string{}, []attributes{}
	case q.secured:
		a["port_security_enabled"] = true
	}
	for key, given := range map[string][]string{"fixed_ips": q.ips, "allowed_address_pairs": q.allowed} {
		if given == nil {
			continue
		}
		list := []attributes{}
		for _, address := range splitLists(unlessNone(given), usertext.Prefix) {
			list = append(list, attributes{"ip_address": address})
		}
		a[key] = list
	}
	if q.groups != nil {
		ids := []string{}
		for _, name := range unlessNone(q.groups) {
			g, err := securityGroupResource.find(cmd.Context(), c, name)
			if err != nil {
				return nil, err
			}
			ids = append(ids, g.ID)
		}
		a["security_groups"] = ids
	}
	return a, nil
}

// unlessNone returns the values of a flag, where the single value "none" means no values.
func unlessNone(values []string) []string {
	if len(values) == 1 && values[0] == "none" {
		return nil
	}
	return values
}

// splitLists returns the values of a flag. One that is a list with commas, as tables print it, gives
// its items if read accepts each of them.
func splitLists[T any](values []string, read func(string) (T, error)) (all []string) {
	for _, value := range values {
		items := namesOf(strings.Split(value, ","), strings.TrimSpace)
		if slices.ContainsFunc(items, func(item string) bool { _, err := read(item); return err != nil }) {
			items = []string{value}
		}
		all = append(all, items...)
	}
	return all
}

func newPortCreateCommand(f *cloudFlags) *cobra.Command {
	var q portFlags
	var network, vnicType string
	cmd := f.command("create NAME --network NETWORK", "Create a port", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		found, err := networkResource.find(cmd.Context(), c, network)
		if err != nil {
			return err
		}
		a, err := q.attributes(cmd, c)
		if err != nil {
			return err
		}
		a["name"], a["network_id"] = args[0], found.ID
		if vnicType != "" {
			a["binding:vnic_type"] = vnicType
		}
		return portResource.create(cmd.Context(), c, a)
	})
	cmd.Example = `  kilonova port create web-lan --network lan --ip 10.0.0.50
  kilonova port attach web-lan web-1`
	cmd.Flags().StringVar(&network, "network", "", "network, by name or ID")
	cmd.Flags().StringVar(&vnicType, "vnic-type", "", "normal, or direct for a virtual function of a NIC (SR-IOV), which no security group filters (default normal)")
	q.add(f, cmd)
	required(cmd, "network")
	f.completeFlags(cmd, map[string]string{"network": "NETWORK"})
	return cmd
}

func newPortSetCommand(f *cloudFlags) *cobra.Command {
	var q portFlags
	cmd := f.command("set PORT", "Change a port", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		a, err := q.attributes(cmd, c)
		if err != nil {
			return err
		}
		for flag, enables := range map[string]bool{"enable": true, "disable": false} {
			if given, _ := cmd.Flags().GetBool(flag); given {
				a["admin_state_up"] = enables
			}
		}
		if given, _ := cmd.Flags().GetBool("no-open-ingress"); given {
			a["kilonova:open_ingress"] = false
		}
		if len(a) == 0 {
			return nothingToChange(cmd)
		}
		p, err := portResource.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		return portResource.update(cmd.Context(), c, http.MethodPut, p, "", a)
	})
	cmd.Long = `Changes a port. Each of --ip, --security-group and --allowed-address replaces the port's whole list.`
	cmd.Flags().String("name", "", "new name")
	cmd.Flags().Bool("enable", false, "connect the port")
	cmd.Flags().Bool("disable", false, "disconnect the port, so that it passes no traffic")
	cmd.Flags().Bool("no-open-ingress", false, "revoke the grant open-ingress, so that only the rules of its security groups admit traffic")
	cmd.MarkFlagsMutuallyExclusive("enable", "disable")
	q.add(f, cmd)
	return cmd
}

func attachPort(ctx context.Context, c *cloud, p cloudPort, args []string) error {
	server, err := serverResource.find(ctx, c, args[0])
	if err != nil {
		return err
	}
	body := attributes{"interfaceAttachment": attributes{"port_id": p.ID}}
	err = c.Compute().Call(ctx, http.MethodPost, "servers/"+server.ID+"/os-interface", body, "", nil)
	return c.out.done(doing("attach port "+p.ID, err), "Attached port %s to server %s.", portResource.label(p), server.Name)
}

func newPortDetachCommand(f *cloudFlags) *cobra.Command {
	var w waitFlags
	const short = "Detach a port from its server; a port that was created with the server is deleted"
	cmd := portResource.command(f, "detach PORT", short, func(ctx context.Context, c *cloud, p cloudPort, _ []string) error {
		if p.DeviceID == "" || !strings.HasPrefix(p.DeviceOwner, "compute:") {
			return fmt.Errorf("port %s is not attached to a server", p.ID)
		}
		path := "servers/" + url.PathEscape(p.DeviceID) + "/os-interface/" + p.ID
		err := doing("detach port "+p.ID, c.Compute().Call(ctx, http.MethodDelete, path, nil, "", nil))
		if c.out.done(err, "Detaching port %s from its server.", portResource.label(p)) != nil || !w.wait {
			return err
		}
		return c.Wait(ctx, "port "+portResource.label(p), w.limit, func(ctx context.Context) (string, bool, error) {
			now, err := portResource.send(ctx, c, http.MethodGet, portResource.pathOf(p.ID), nil)
			if err = doing("watch port "+p.ID, err); client.IsMissing(err) || err == nil && now.DeviceID != p.DeviceID {
				return "detached", true, nil
			}
			return "detaching", false, err
		})
	})
	w.add(cmd)
	return cmd
}
