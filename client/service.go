package client

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
)

// computeVersion is the default microversion of Nova's API: the first one that takes a host in a
// create, and late enough for a server to say what its flavor was.
const computeVersion = "2.74"

// Service is one of a cloud's OpenStack services. Its address is looked up when it is used.
type Service struct {
	name         string
	provider     *gophercloud.ProviderClient
	open         func(*gophercloud.ProviderClient, gophercloud.EndpointOpts) (*gophercloud.ServiceClient, error)
	microversion string
}

// Compute returns Nova's API.
func (c *Cloud) Compute() Service {
	return Service{"compute", c.Provider, openstack.NewComputeV2, computeVersion}
}

// Image returns Glance's API.
func (c *Cloud) Image() Service { return Service{"image", c.Provider, openstack.NewImageV2, ""} }

// Network returns Neutron's API.
func (c *Cloud) Network() Service { return Service{"network", c.Provider, openstack.NewNetworkV2, ""} }

// Volume returns Cinder's API.
func (c *Cloud) Volume() Service {
	return Service{"volume", c.Provider, openstack.NewBlockStorageV3, ""}
}

// Identity returns Keystone's API.
func (c *Cloud) Identity() Service {
	return Service{"identity", c.Provider, openstack.NewIdentityV3, ""}
}

// LoadBalancing returns Octavia's API.
func (c *Cloud) LoadBalancing() Service {
	return Service{"load balancer", c.Provider, openstack.NewLoadBalancerV2, ""}
}

// KeyManager returns Barbican's API.
func (c *Cloud) KeyManager() Service {
	return Service{"key manager", c.Provider, openstack.NewKeyManagerV1, ""}
}

// At returns the service with another microversion.
func (s Service) At(microversion string) Service {
	s.microversion = microversion
	return s
}

// Client returns the service for gophercloud's functions.
func (s Service) Client() (*gophercloud.ServiceClient, error) {
	found, err := s.open(s.provider, gophercloud.EndpointOpts{})
	if err != nil {
		return nil, Doing("find the "+s.name+" service in the cloud's catalog", err)
	}
	found.Microversion = s.microversion
	return found, nil
}

// Call sends a request, and decodes the member key of the answer into result unless that is nil.
// An empty key stands for the whole answer.
func (s Service) Call(ctx context.Context, method, path string, body any, key string, result any) error {
	api, err := s.Client()
	if err != nil {
		return err
	}
	var answer map[string]json.RawMessage
	opts := &gophercloud.RequestOpts{
		JSONBody: body, JSONResponse: result,
		OkCodes: []int{http.StatusOK, http.StatusCreated, http.StatusAccepted, http.StatusNoContent},
	}
	if key != "" {
		opts.JSONResponse = &answer
	}
	if _, err := api.Request(ctx, method, api.ServiceURL(path), opts); err != nil || key == "" {
		return Explain(err)
	}
	return json.Unmarshal(answer[key], result)
}

// Get reads the member key of what is at a path.
func (s Service) Get(ctx context.Context, path, key string, result any) error {
	return s.Call(ctx, http.MethodGet, path, nil, key, result)
}

// Delete deletes the object with an ID from a collection.
func (s Service) Delete(ctx context.Context, collection, id string) error {
	return s.Call(ctx, http.MethodDelete, collection+"/"+url.PathEscape(id), nil, "", nil)
}
