package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
)

// This file has what both kinds of import need to read another OpenStack cloud.

// sourceReadAttempts is how often a read is sent to a source that is silent or whose proxy fails.
const sourceReadAttempts = 4

// connectSource logs in to another cloud. timeout limits the wait for each answer.
func connectSource(cmd *cobra.Command, name string, timeout time.Duration) (*cloud, error) {
	if name == "" {
		return nil, usagef("give the source as openstack://CLOUD, with the cloud's name in clouds.yaml")
	}
	f := &cloudFlags{cloudName: name}
	creds, err := f.credentials(cmd)
	var source *cloud
	if err == nil {
		creds.Timeout = timeout
		source, err = f.logIn(cmd, creds) // --project names the destination.
	}
	if err != nil {
		return nil, fmt.Errorf("cannot read the source openstack://%s: %w", name, err)
	}
	source.silence = timeout
	source.provider.RetryFunc = func(ctx context.Context, method, _ string, _ *gophercloud.RequestOpts, err error, failures uint) error {
		_, silent := errors.AsType[net.Error](err)
		passing := silent || errors.Is(err, io.ErrUnexpectedEOF) ||
			gophercloud.ResponseCodeIs(err, http.StatusBadGateway) || gophercloud.ResponseCodeIs(err, http.StatusGatewayTimeout)
		if method != http.MethodGet || !passing || failures >= sourceReadAttempts || ctx.Err() != nil {
			return err
		}
		source.note("A request to the source failed, and is repeated: %v", explain(err))
		return sleep(ctx, time.Duration(failures*failures)*250*time.Millisecond)
	}
	return source, nil
}

// readList reads all pages of a list, whose items are below key.
func readList[T any](ctx context.Context, of service, path, key string, query url.Values) (all []T, err error) {
	seen := map[string]bool{}
	for next := query.Encode(); !seen[next]; {
		seen[next] = true
		var page map[string]json.RawMessage
		var items []T
		if err = of.call(ctx, http.MethodGet, path+"?"+next, nil, "", &page); err == nil {
			err = json.Unmarshal(page[key], &items)
		}
		if err != nil && len(all) > 0 { // A 404 for a deleted marker must not pass for a missing extension.
			return nil, fmt.Errorf("list %s after %d items: %v", path, len(all), explain(err))
		} else if err != nil {
			return nil, doing("list "+path, err)
		}
		if all, next = append(all, items...), nextQuery(page, key); next == "" || len(items) == 0 {
			return all, nil
		}
	}
	return nil, fmt.Errorf("list %s: its pages lead in a circle", path)
}

// sourceDetails are the attributes of a server that gophercloud does not decode.
type sourceDetails struct {
	Description string
	Locked      bool
	LockReason  string          `json:"locked_reason"`
	UserData    []byte          `json:"OS-EXT-SRV-ATTR:user_data"`
	Hostname    string          `json:"OS-EXT-SRV-ATTR:hostname"`
	Kernel      string          `json:"OS-EXT-SRV-ATTR:kernel_id"`
	DiskConfig  string          `json:"OS-DCF:diskConfig"`
	Ramdisk     string          `json:"OS-EXT-SRV-ATTR:ramdisk_id"`
	ConfigDrive string          `json:"config_drive"`
	Addresses   json.RawMessage // in the order of its NICs, which a map would lose
}

// neutronRecord has the attributes that all of Neutron's and Octavia's resources share.
type neutronRecord struct {
	ID, Name, Description string
	Tags                  []string
	Project               string `json:"project_id"`
	Enabled               bool   `json:"admin_state_up"`
	QoSPolicy             string `json:"qos_policy_id"`
}

func (r neutronRecord) label() string { return cmp.Or(r.Name, r.ID) }

type neutronAddress struct {
	Subnet  string `json:"subnet_id"`
	Address string `json:"ip_address"`
}

type neutronPort struct {
	neutronRecord
	MAC       string           `json:"mac_address"`
	Network   string           `json:"network_id"`
	Device    string           `json:"device_id"`
	Owner     string           `json:"device_owner"`
	Model     string           `json:"kilonova:nic_model"`
	VNICType  string           `json:"binding:vnic_type"`
	DNSName   string           `json:"dns_name"`
	Created   string           `json:"created_at"`
	Filtered  *bool            `json:"port_security_enabled"` // nil without that extension
	Groups    []string         `json:"security_groups"`
	Addresses []neutronAddress `json:"fixed_ips"`
	Trunk     any              `json:"trunk_details"`
	Pairs     []struct {
		Address string `json:"ip_address"`
		MAC     string `json:"mac_address"`
	} `json:"allowed_address_pairs"`
	Options []struct {
		Name      string `json:"opt_name"`
		Value     string `json:"opt_value"`
		IPVersion int    `json:"ip_version"`
	} `json:"extra_dhcp_opts"`
}

func (p *neutronPort) filtered() bool { return p.Filtered == nil || *p.Filtered }

// sortPorts puts a server's ports in the order of its NICs, which Neutron's lists do not have.
func (d *sourceDetails) sortPorts(ports []neutronPort) {
	place := func(p neutronPort) uint { return uint(bytes.Index(d.Addresses, []byte(p.MAC))) } // An absent one is last.
	slices.SortStableFunc(ports, func(a, b neutronPort) int { return cmp.Compare(place(a), place(b)) })
}

type neutronGroup struct {
	neutronRecord
	Stateful *bool
	Rules    []struct {
		securityRule
		Description string
	} `json:"security_group_rules"`
}

type novaGroup struct {
	ID, Name, Policy string
	Policies         []string // before microversion 2.64
	Members          []string
	Project          string `json:"project_id"`
	User             string `json:"user_id"`
	Rules            struct {
		MaxPerHost json.Number `json:"max_server_per_host"`
	}
}

// serverGroups lists server groups, whose pages have no links.
func serverGroups(ctx context.Context, of service, query string) (all []novaGroup, err error) {
	for {
		var page []novaGroup
		if err := of.call(ctx, http.MethodGet, fmt.Sprintf("os-server-groups?%soffset=%d", query, len(all)), nil, "server_groups", &page); err != nil {
			return nil, doing("list the server groups", err)
		}
		if len(page) == 0 || len(all) > 0 && page[0].ID == all[0].ID {
			return all, nil
		}
		all = append(all, page...)
	}
}

// keyPair reads a key pair of a user, or with "" of the login's. It is nil if there is none.
func (c *cloud) keyPair(ctx context.Context, user, name string) (*cluster.KeyPair, error) {
	path := "os-keypairs/" + url.PathEscape(name)
	if user != "" {
		path += "?user_id=" + url.QueryEscape(user)
	}
	k := &cluster.KeyPair{}
	err := doing("read the key pair "+name, atVersion(c.compute, "2.10").call(ctx, http.MethodGet, path, nil, "keypair", k))
	if isMissing(err) {
		return nil, nil
	}
	return k, err
}
