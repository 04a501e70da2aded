package cli

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/gophercloud/gophercloud/v2/openstack/networking/v2/ports"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

type serverNIC struct {
	number int
	port   cloudPort
}

var nicColumns = []column[serverNIC]{
	{"NIC", "nic", func(n serverNIC) any { return n.number }},
	{"MAC", "mac", func(n serverNIC) any { return n.port.MACAddress }},
	{"Model", "model", func(n serverNIC) any { return n.port.more.Model }},
	{"Link", "link", func(n serverNIC) any { return map[bool]string{true: "up", false: "down"}[n.port.AdminStateUp] }},
	{"Addresses", "addresses", func(n serverNIC) any {
		return append(namesOf(n.port.FixedIPs, func(ip ports.IP) string { return ip.IPAddress }), n.port.more.Observed...)
	}},
	{"Network", "network", func(n serverNIC) any { return n.port.NetworkID }},
	{"Port", "port", func(n serverNIC) any { return n.port.ID }},
}

func newServerNICCommand(f *cloudFlags) *cobra.Command {
	cmd := &cobra.Command{Use: "nic", Short: "Show and change a server's NICs"}
	cmd.AddCommand(newNICSetCommand(f), serverResource.command(f, "show SERVER", "Show a server's NICs by number",
		func(ctx context.Context, c *cloud, s servers.Server, _ []string) error {
			nics, err := c.nicsOf(ctx, s.ID)
			if err != nil {
				return doing("list the NICs of server "+s.Name, err)
			}
			return printList(c.out, nicColumns, nics)
		}))
	return cmd
}

func (c *cloud) nicsOf(ctx context.Context, server string) ([]serverNIC, error) {
	l, err := c.cluster()
	if err != nil {
		return nil, err
	}
	devices, err := call(ctx, l, clusterapi.ShowDevices.At(server))
	if err != nil {
		return nil, err
	}
	var attached []struct {
		Port string `json:"port_id"`
	}
	if err := c.Compute().Call(ctx, http.MethodGet, "servers/"+server+"/os-interface", nil, "interfaceAttachments", &attached); err != nil {
		return nil, err
	}
	var nics []serverNIC
	for i, a := range attached {
		p, err := portResource.find(ctx, c, a.Port)
		if err != nil {
			return nil, err
		}
		p.more.Model = cmp.Or(p.more.Model, devices.NICModel)
		nics = append(nics, serverNIC{i + 1, p})
	}
	return nics, nil
}

// nicChange is the body of the server action changeInterface.
type nicChange struct {
	Port    string `json:"port_id"`
	Network string `json:"net_id,omitempty"`
	Address string `json:"ip_address,omitempty"`
	Model   string `json:"model,omitempty"`
	Link    string `json:"link,omitempty"`
}

func newNICSetCommand(f *cloudFlags) *cobra.Command {
	var change nicChange
	cmd := serverResource.command(f, "set SERVER NIC", "Change a NIC's network, model or link",
		func(ctx context.Context, c *cloud, s servers.Server, args []string) error {
			return doing("change NIC "+args[0]+" of server "+s.Name, c.changeNIC(ctx, s.ID, args[0], change))
		})
	cmd.Long = `Changes the NIC with a number or a MAC address. It keeps its MAC address and its PCI slot.
The model can change only while the server is stopped.

Another network replaces the NIC's port, and a running guest sees the NIC unplugged and plugged in.
The old addresses are released. The new port keeps the security groups and the QoS policy, and has
the network's default port security.`
	cmd.Example = `  kilonova server nic set fw 2 --network office
  kilonova server nic set fw 1 --link down`
	cmd.Flags().StringVar(&change.Network, "network", "", "network to connect it to")
	cmd.Flags().StringVar(&change.Address, "ip", "", "its address on the new network (default: a free one)")
	cmd.Flags().StringVar(&change.Model, "model", "", "virtio, vmxnet3, e1000, e1000e, rtl8139, pcnet or ne2k_pci")
	cmd.Flags().StringVar(&change.Link, "link", "", "up, or down for no carrier")
	cmd.MarkFlagsOneRequired("network", "model", "link")
	return cmd
}

func (c *cloud) changeNIC(ctx context.Context, server, which string, change nicChange) error {
	nics, err := c.nicsOf(ctx, server)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(nics, func(n serverNIC) bool {
		return which == strconv.Itoa(n.number) || strings.EqualFold(which, n.port.MACAddress)
	})
	if at < 0 {
		return fmt.Errorf("none of its %d NICs has that number or MAC address", len(nics))
	}
	if change.Port = nics[at].port.ID; change.Network != "" {
		network, err := networkResource.find(ctx, c, change.Network)
		if err != nil {
			return err
		}
		change.Network = network.ID
	}
	if err := c.Compute().Call(ctx, http.MethodPost, "servers/"+server+"/action", attributes{"changeInterface": change}, "", nil); err != nil {
		return err
	}
	if nics, err = c.nicsOf(ctx, server); err != nil {
		return err
	}
	return printList(c.out, nicColumns, nics)
}
