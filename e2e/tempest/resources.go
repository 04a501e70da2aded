package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/flavors"
	"github.com/gophercloud/gophercloud/v2/openstack/config"
	"github.com/gophercloud/gophercloud/v2/openstack/config/clouds"
	"github.com/gophercloud/gophercloud/v2/openstack/identity/v3/roles"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/imagedata"
	"github.com/gophercloud/gophercloud/v2/openstack/image/v2/images"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/virt/disk"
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
	Version                  int      // Tempest's major version
	Web                      string   // URL of the server that serveImages starts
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
	// The tests of encrypted volumes run on hosts that are not encrypted.
	if _, err := provider.Request(ctx, http.MethodPut, t.first().URL()+"/cluster/v1/settings", &gophercloud.RequestOpts{
		JSONBody: map[string]any{"settings": map[string]any{"plain_volume_keys": "allow"}}, OkCodes: []int{http.StatusOK},
	}); err != nil {
		return nil, fmt.Errorf("allow encrypted volumes: %w", err)
	}
	var authURLs []string
	for _, p := range t.Nodes {
		authURLs = append(authURLs, strings.Replace(auth.IdentityEndpoint, t.first().Addr, p.Addr, 1))
	}
	s := &resources{AuthURLs: authURLs, Region: endpoint.Region, CACert: caCert, Password: auth.Password, Network: networkName, Nodes: localcluster.Size}
	for _, part := range []func(context.Context, *gophercloud.ProviderClient, gophercloud.EndpointOpts) error{s.makeImages, s.makeFlavors, s.makeNetworks, s.findFeatures, makeServiceRole} {
		if err := part(ctx, provider, endpoint); err != nil {
			return nil, err
		}
	}
	return s, nil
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

// makeServiceRole creates the role that Tempest gives to a user who stands in for Neutron or Cinder.
func makeServiceRole(ctx context.Context, p *gophercloud.ProviderClient, e gophercloud.EndpointOpts) error {
	c, err := openstack.NewIdentityV3(p, e)
	if err != nil {
		return err
	}
	if err := roles.Create(ctx, c, roles.CreateOpts{Name: "service"}).Err; err != nil {
		return fmt.Errorf("create the role service: %w", err)
	}
	return nil
}

// serveImages serves a disk of random bytes on the loopback address, as /raw and as /qcow2.
func serveImages() (*httptest.Server, error) {
	content := make([]byte, imageBytes)
	_, _ = rand.Read(content) // never fails
	qcow2, err := disk.NewQCOW2View(bytes.NewReader(content), imageBytes, []disk.Extent{{Length: imageBytes}})
	if err != nil {
		return nil, fmt.Errorf("make a qcow2 image: %w", err)
	}
	mux := http.NewServeMux()
	mux.HandleFunc("/raw", func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(content) })
	mux.HandleFunc("/qcow2", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.Copy(w, io.NewSectionReader(qcow2, 0, qcow2.Size()))
	})
	return httptest.NewServer(mux), nil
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
