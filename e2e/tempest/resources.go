package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/flavors"
	"github.com/gophercloud/gophercloud/v2/openstack/config"
	"github.com/gophercloud/gophercloud/v2/openstack/config/clouds"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/imagedata"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
)

const (
	cloudName   = "kilonova"
	imageBytes  = 64 << 10
	networkName = "shared"
)

// resources describes the cloud for tempest.conf.
type resources struct {
	AuthURLs                 []string // one for each node
	Region, CACert, Password string
	Images, Flavors          [2]string
	Network                  string // a name
	PublicNetwork            string // an ID
	Nodes                    int
	Web                      string   // address of a file that can be an image
	Extensions               []string // of the network service
	served                   []string // features
}

// createResources creates what Tempest expects of a cloud: two images, two flavors, a network
// that every project may use and an external network. It gives the cluster Neutron's defaults.
func createResources(ctx context.Context, t *testCluster) (*resources, error) {
	caCert := filepath.Join(t.first().Dir, "ca.pem")
	auth, endpoint, tls, err := clouds.Parse(clouds.WithLocations(t.CloudsFile()), clouds.WithCloudName(cloudName))
	if err != nil {
		return nil, err
	}
	provider, err := config.NewProviderClient(ctx, auth, config.WithTLSConfig(tls))
	if err != nil {
		return nil, fmt.Errorf("log in: %w", err)
	}
	var authURLs []string
	for _, p := range t.Nodes {
		authURLs = append(authURLs, strings.Replace(auth.IdentityEndpoint, t.first().Addr, p.Addr, 1))
	}
	s := &resources{AuthURLs: authURLs, Region: endpoint.Region, CACert: caCert, Password: auth.Password, Network: networkName, Nodes: localcluster.Size}
	for _, part := range []func(context.Context, *gophercloud.ProviderClient, gophercloud.EndpointOpts) error{s.makeImages, s.makeFlavors, s.makeNetworks, s.findFeatures} {
		if err := part(ctx, provider, endpoint); err != nil {
			return nil, err
		}
	}
	return s, useNeutronDefaults(ctx, provider, t.first().URL())
}

func (s *resources) makeImages(ctx context.Context, p *gophercloud.ProviderClient, e gophercloud.EndpointOpts) error {
	c, err := openstack.NewImageV2(p, e)
	if err != nil {
		return err
	}
	public := images.ImageVisibilityPublic
	for i := range s.Images {
		im, err := images.Create(ctx, c, images.CreateOpts{
			Name: fmt.Sprintf("tempest-%d", i+1), DiskFormat: "raw", ContainerFormat: "bare", Visibility: &public,
			Properties: map[string]string{"hw_qemu_guest_agent": "yes"}, // it sets passwords
		}).Extract()
		if err != nil {
			return fmt.Errorf("make an image: %w", err)
		}
		content := make([]byte, imageBytes)
		_, _ = rand.Read(content) // never fails
		if err := imagedata.Upload(ctx, c, im.ID, bytes.NewReader(content)).ExtractErr(); err != nil {
			return fmt.Errorf("upload an image: %w", err)
		}
		s.Images[i] = im.ID
	}
	return nil
}

// serveImage has a file of random bytes on this machine that images can be imported from, until the listener is closed.
func serveImage() (net.Listener, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("serve an image: %w", err)
	}
	content := make([]byte, imageBytes)
	_, _ = rand.Read(content) // never fails
	go func() {
		_ = http.Serve(l, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) })) // ends with the listener
	}()
	return l, nil
}

func (s *resources) makeFlavors(ctx context.Context, p *gophercloud.ProviderClient, e gophercloud.EndpointOpts) error {
	c, err := openstack.NewComputeV2(p, e)
	if err != nil {
		return err
	}
	disk := 1
	for i := range s.Flavors {
		f, err := flavors.Create(ctx, c, flavors.CreateOpts{Name: fmt.Sprintf("tempest-%d", i+1), RAM: 64 * (i + 2), VCPUs: 1, Disk: &disk}).Extract()
		if err != nil {
			return fmt.Errorf("make a flavor: %w", err)
		}
		s.Flavors[i] = f.ID
	}
	return nil
}
