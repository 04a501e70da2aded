package importer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
)

// This file reads the servers of an OpenStack cloud. The import of machines and the move of a project
// both derive their plans from what it returns.

// readList reads all pages of a list, whose items are below key.
func readList[T any](ctx context.Context, of client.Service, path, key string, query url.Values) ([]T, error) {
	all, err := client.List[T](ctx, of, path, key, query)
	return all, client.Doing("list "+path, err)
}

// sourceServer is one reading of a server.
type sourceServer struct {
	*sourceCloud
	server  servers.Server
	details sourceDetails
	started string // see lastStart

	attachments  []novaAttachment // in the order of their devices, but with the root first
	rootIsVolume bool             // Only administrators can tell that.
	ports        []neutronPort    // in the order of its NICs
	key          *cluster.KeyPair // nil if it has none, or the source does not give it out
}

type novaAttachment struct {
	Device, VolumeID, Tag string
	Delete                bool `json:"delete_on_termination"`
}

// readServer reads a server with what is attached to it. Later microversions tell more about it.
// After an error, it returns what it has read.
func (c *sourceCloud) readServer(ctx context.Context, id, microversion string) (s *sourceServer, err error) {
	s, compute := &sourceServer{sourceCloud: c}, c.Compute().At(microversion)
	var text json.RawMessage
	if !c.lacksImageProperties {
		err = c.Compute().At("2.98").Get(ctx, "servers/"+id, "server", &text)
		c.lacksImageProperties = client.HasStatus(err, http.StatusNotAcceptable)
	}
	if c.lacksImageProperties {
		err = compute.Get(ctx, "servers/"+id, "server", &text)
	}
	if err != nil {
		return s, err
	}
	if err := errors.Join(json.Unmarshal(text, &s.server), json.Unmarshal(text, &s.details)); err != nil {
		return s, err
	}
	if s.started, err = s.lastStart(ctx); err != nil {
		return s, err
	}
	if err := s.readAttachments(ctx, compute); err != nil {
		return s, err
	}
	if s.ports, err = c.portsOf(ctx, id); err != nil {
		return s, err
	}
	// Neutron's lists do not have the order of the NICs. A port that Nova does not list comes last.
	place := func(p neutronPort) uint { return uint(bytes.Index(s.details.Addresses, []byte(p.MAC))) }
	slices.SortStableFunc(s.ports, func(a, b neutronPort) int { return cmp.Compare(place(a), place(b)) })
	if name := s.server.KeyName; name != "" {
		s.key, err = readKeyPair(ctx, c.Cloud, s.server.UserID, name)
		if client.HasStatus(err, http.StatusForbidden) { // Only administrators may name a user.
			s.key, err = readKeyPair(ctx, c.Cloud, "", name)
		}
	}
	return s, err
}

func (s *sourceServer) readAttachments(ctx context.Context, compute client.Service) error {
	all, err := readList[novaAttachment](ctx, compute, "servers/"+s.server.ID+"/os-volume_attachments", "volumeAttachments", nil)
	slices.SortFunc(all, func(a, b novaAttachment) int {
		return cmp.Or(cmp.Compare(len(a.Device), len(b.Device)), strings.Compare(a.Device, b.Device))
	})
	// With disks on several buses, the first device need not be the root.
	name := s.server.RootDeviceName
	root := slices.IndexFunc(all, func(a novaAttachment) bool { return name != nil && a.Device == *name })
	s.attachments, s.rootIsVolume = moveToFront(all, root), root >= 0
	return err
}

// moveToFront moves the item with an index to the front. A negative index changes nothing.
func moveToFront[T any](all []T, i int) []T {
	if i <= 0 {
		return all
	}
	return slices.Concat(all[i:i+1], all[:i], all[i+1:])
}

// bootProperties returns the image properties that Nova has stored for the server, with the defaults
// that it chose. It returns nil if Nova does not show them.
func (s *sourceServer) bootProperties() (all map[string]string) {
	if shown, ok := s.server.Image["properties"].(map[string]any); ok {
		all = map[string]string{}
		for key, value := range shown {
			all[key] = fmt.Sprint(value)
		}
	}
	return all
}

// imageID is empty for a server that was created from a volume.
func (s *sourceServer) imageID() string {
	id, _ := s.server.Image["id"].(string)
	return id
}

func (s *sourceServer) size(field string) int64 {
	n, _ := s.server.Flavor[field].(float64)
	return int64(n)
}

// lastStart identifies the newest action that may have let the guest write.
func (s *sourceServer) lastStart(ctx context.Context) (string, error) {
	var actions []struct {
		Action  string
		Request string `json:"request_id"`
	}
	err := s.Compute().Get(ctx, "servers/"+s.server.ID+"/os-instance-actions", "instanceActions", &actions)
	for _, a := range actions { // The newest comes first.
		if !slices.Contains([]string{"createImage", "lock", "unlock"}, a.Action) {
			return a.Request, err
		}
	}
	return "", err
}

func (c *sourceCloud) portsOf(ctx context.Context, device string) ([]neutronPort, error) {
	all, err := readList[neutronPort](ctx, c.Network(), "ports", "ports", url.Values{"device_id": {device}})
	slices.SortFunc(all, func(a, b neutronPort) int { return cmp.Compare(a.ID, b.ID) })
	return slices.DeleteFunc(all, func(p neutronPort) bool { return p.Device != device }), err
}

// readImage returns nil for an image that was deleted.
func (c *sourceCloud) readImage(ctx context.Context, id string) (*glanceImage, error) {
	found := &glanceImage{}
	if err := c.Image().Get(ctx, "images/"+id, "", found); err != nil {
		return nil, client.Doing("read image "+id, client.UnlessMissing(err))
	}
	return found, nil
}

func (c *sourceCloud) readGroup(ctx context.Context, id string) (*neutronGroup, error) {
	g := &neutronGroup{}
	return g, client.Doing("read the security group "+id, c.Network().Get(ctx, "security-groups/"+id, "security_group", g))
}

func readNetwork(ctx context.Context, c *client.Cloud, id string) (n neutronNetwork, err error) {
	err = c.Network().Get(ctx, "networks/"+id, "network", &n)
	n.ID = id
	return n, client.Doing("read network "+id, err)
}

// serverGroups lists server groups, whose pages have no links.
func serverGroups(ctx context.Context, of client.Service, query string) ([]novaGroup, error) {
	first, read := "", 0
	all, err := client.Pages(func(string) (page []novaGroup, next string, err error) {
		err = of.Get(ctx, fmt.Sprintf("os-server-groups?%soffset=%d", query, read), "server_groups", &page)
		if len(page) == 0 || read > 0 && page[0].ID == first { // A cloud may ignore the offset.
			return nil, "", err
		}
		first, read = cmp.Or(first, page[0].ID), read+len(page)
		return page, strconv.Itoa(read), err
	})
	return all, client.Doing("list the server groups", err)
}

// readKeyPair reads a key pair of a user, or with "" of the login's. It is nil if there is none.
func readKeyPair(ctx context.Context, c *client.Cloud, user, name string) (*cluster.KeyPair, error) {
	path := "os-keypairs/" + url.PathEscape(name)
	if user != "" {
		path += "?user_id=" + url.QueryEscape(user)
	}
	k := &cluster.KeyPair{}
	err := client.Doing("read the key pair "+name, c.Compute().At("2.10").Get(ctx, path, "keypair", k))
	if client.IsMissing(err) {
		return nil, nil
	}
	return k, err
}
