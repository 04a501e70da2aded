package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
)

// feature is something that a cloud may have or not, and a request that only one which has it takes, or finds wrong. Tempest is told in tempest.conf whether it is there, and
// skips its tests otherwise.
type feature struct {
	service, method, path string
	body                  any
}

// features are those that are found out by a request. Any other name in expected.txt is the alias of an extension of the network service, which lists its own.
var features = map[string]feature{
	"manageable_volumes":   {"volume", http.MethodGet, "manageable_volumes", nil},
	"manageable_snapshots": {"volume", http.MethodGet, "manageable_snapshots", nil},
}

// absent are the answers of a service that has no such thing.
var absent = []int{http.StatusNotFound, http.StatusMethodNotAllowed, http.StatusNotImplemented}

// findFeatures asks the cloud what it has.
func (s *resources) findFeatures(ctx context.Context, p *gophercloud.ProviderClient, e gophercloud.EndpointOpts) error {
	var err error
	services := map[string]*gophercloud.ServiceClient{}
	for name, open := range map[string]func(*gophercloud.ProviderClient, gophercloud.EndpointOpts) (*gophercloud.ServiceClient, error){
		"volume": openstack.NewBlockStorageV3, "network": openstack.NewNetworkV2,
	} {
		if services[name], err = open(p, e); err != nil {
			return err
		}
	}
	var list struct{ Extensions []struct{ Alias string } }
	if _, err := services["network"].Get(ctx, services["network"].ServiceURL("extensions"), &list, nil); err != nil {
		return fmt.Errorf("list the extensions of the network service: %w", err)
	}
	for _, x := range list.Extensions {
		s.Extensions = append(s.Extensions, x.Alias)
	}
	s.served = slices.Clone(s.Extensions)
	for name, f := range features {
		c := services[f.service]
		url := c.ServiceURL(strings.Split(f.path, "/")...)
		opts := gophercloud.RequestOpts{JSONBody: f.body, OkCodes: []int{http.StatusOK, http.StatusCreated, http.StatusAccepted}}
		_, err := c.Request(ctx, f.method, url, &opts)
		var other gophercloud.ErrUnexpectedResponseCode
		if err != nil && !errors.As(err, &other) {
			return fmt.Errorf("find out about %s: %w", name, err)
		}
		if err == nil || !slices.Contains(absent, other.Actual) {
			s.served = append(s.served, name)
		}
	}
	return nil
}

// Serves tells whether the cloud has a feature.
func (s *resources) Serves(name string) bool { return slices.Contains(s.served, name) }
