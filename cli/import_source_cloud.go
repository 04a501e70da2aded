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
	"os"
	"slices"
	"sync"
	"time"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/tokens"
	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
)

// This file has what both kinds of import need to read another OpenStack cloud.

// sourceAttempts is how often a request that can be repeated is sent to a source that fails.
const sourceAttempts = 6

// sourcePause is the wait after the first failure. It grows with the square of their number.
var sourcePause = 250 * time.Millisecond

// connectSource logs in to another cloud. timeout limits the wait for each answer, and for each further byte of it.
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
	if client := &source.provider.HTTPClient; timeout > 0 {
		client.Transport = stallTransport{client.Transport, timeout}
	}
	source.provider.RetryFunc = func(ctx context.Context, method, _ string, _ *gophercloud.RequestOpts, err error, failures uint) error {
		if method == http.MethodPost {
			return err
		}
		return source.pauseAfter(ctx, err, failures)
	}
	if login, ok := source.provider.GetAuthResult().(interface {
		ExtractServiceCatalog() (*tokens.ServiceCatalog, error)
	}); ok {
		catalog, err := login.ExtractServiceCatalog()
		source.provider.EndpointLocator = creds.Locator(source.strictLocator(cmd.Context(), catalog))
		return source, err
	}
	return source, nil
}

// pauseAfter waits before a failed request is repeated. It returns the error if that is final.
func (c *cloud) pauseAfter(ctx context.Context, err error, failures uint) error {
	_, silent := errors.AsType[net.Error](err)
	answer, _ := errors.AsType[gophercloud.ErrUnexpectedResponseCode](err)
	passing := silent || errors.Is(err, io.ErrUnexpectedEOF) || answer.Actual == http.StatusTooManyRequests || answer.Actual >= http.StatusInternalServerError
	if !passing || failures >= sourceAttempts || ctx.Err() != nil {
		return err
	}
	c.note("A request to the source failed, and is repeated: %v", explain(err))
	return sleep(ctx, time.Duration(failures*failures)*sourcePause)
}

// strictLocator reports a service as absent only if the region has none, and not if it has another interface or
// version. It asks each service for its versions once.
func (c *cloud) strictLocator(ctx context.Context, catalog *tokens.ServiceCatalog) gophercloud.EndpointLocator {
	var found sync.Map
	return func(o gophercloud.EndpointOpts) (string, error) {
		if address, ok := found.Load(o.Type); ok {
			return address.(string), nil
		}
		address, err := openstack.V3Endpoint(ctx, c.provider, catalog, o)
		if err == nil {
			found.Store(o.Type, address)
		} else if _, absent := errors.AsType[*gophercloud.ErrEndpointNotFound](err); absent {
			inRegion := func(e tokens.Endpoint) bool { return o.Region == "" || e.Region == o.Region || e.RegionID == o.Region }
			for _, entry := range catalog.Entries {
				if slices.Contains(o.Types(), entry.Type) && slices.ContainsFunc(entry.Endpoints, inRegion) {
					return "", fmt.Errorf("it is listed, but has no %s endpoint with version %d of its API", o.Availability, o.Version)
				}
			}
		}
		return address, err
	}
}

// stallTransport fails the read of a response that makes no progress.
type stallTransport struct {
	next  http.RoundTripper
	limit time.Duration
}

// CloseIdleConnections passes the call on, as http.Client does.
func (t stallTransport) CloseIdleConnections() {
	(&http.Client{Transport: t.next}).CloseIdleConnections()
}

// RoundTrip sends a request.
func (t stallTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(req.Context())
	res, err := t.next.RoundTrip(req.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}
	res.Body = stallBody{res.Body, t.limit, cancel}
	return res, nil
}

type stallBody struct {
	body   io.ReadCloser
	limit  time.Duration
	cancel func()
}

func (b stallBody) Read(data []byte) (int, error) {
	timer := time.AfterFunc(b.limit, b.cancel)
	n, err := b.body.Read(data)
	if !timer.Stop() {
		err = fmt.Errorf("the source has sent nothing for %v: %w", b.limit, os.ErrDeadlineExceeded)
	}
	return n, err
}

func (b stallBody) Close() error {
	defer b.cancel()
	return b.body.Close()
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
		if all, next = append(all, items...), nextQuery(page, key); next == "" {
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
