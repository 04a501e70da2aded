package harness

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// BuildSmall returns the small test guest, which it builds on first use.
func BuildSmall(t *testing.T) guest.Small {
	t.Helper()
	NeedHosts(t) // what makes guests is root's, too
	small, err := guest.BuildSmall(t.Context(), lab.CacheDir(), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	return small
}

// Flavor finds a flavor's ID.
func (s *Cluster) Flavor(name string) string {
	s.T.Helper()
	var list struct{ Flavors []struct{ ID, Name string } }
	s.Must(s.Get(s.Ctx, s.Nodes[0], "/compute/v2.1/flavors", &list))
	for _, f := range list.Flavors {
		if f.Name == name {
			return f.ID
		}
	}
	s.T.Fatalf("there is no flavor %q", name)
	return ""
}

// newNetwork makes the flat network "lan" with a subnet, and returns its ID.
func (s *Cluster) newNetwork(via *cloud.Node, subnet Object) string {
	s.T.Helper()
	var made struct{ Network struct{ ID string } }
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/network/v2.0/networks", Body: Object{
		"network": Object{"name": "lan", "shared": true, "provider:network_type": "flat", "provider:physical_network": cloud.ProviderNetwork},
	}}, &made, http.StatusCreated))
	subnet["network_id"], subnet["ip_version"], subnet["enable_dhcp"] = made.Network.ID, 4, false
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/network/v2.0/subnets", Body: Object{"subnet": subnet}}, nil, http.StatusCreated))
	return made.Network.ID
}

// uploadFile makes an image of a file.
func (s *Cluster) uploadFile(via *cloud.Node, name, format, path string) {
	s.T.Helper()
	content, err := os.ReadFile(path)
	s.Must(err)
	s.Must(s.Upload(via, s.NewImage(via, name, format), content))
}

// AwaitImage waits until an image has the given status.
func (l *Guest) AwaitImage(id, want string) {
	l.T.Helper()
	l.Eventually("image "+id+" becomes "+want, ActLimit, func() error {
		var image struct{ Status string }
		if err := l.Get(l.Ctx, l.Via, "/image/v2/images/"+id, &image); err != nil || image.Status != want {
			return errors.Join(err, fmt.Errorf("it is %q", image.Status))
		}
		return nil
	})
}

// The names of the image and the flavors that CreateGuestResources makes.
const (
	GuestImage  = "counting"
	SmallFlavor = "tiny"  // 1 GiB of disk
	LargeFlavor = "roomy" // 2 GiB
)

// CreateGuestResources makes an image of the small guest, two flavors and a network. It lifts the
// administrator's quota, and opens the default security group.
func (s *Cluster) CreateGuestResources(small guest.Small) {
	s.T.Helper()
	s.createImageAndFlavors(small)
	cidr, machine := s.Lab.GuestNetwork()
	subnet := strings.TrimSuffix(cidr, "0/24")
	s.newNetwork(s.Nodes[0], Object{"cidr": cidr, "gateway_ip": machine, "allocation_pools": []Object{{"start": subnet + "10", "end": subnet + "250"}}})
	s.OpenDefaultGroup()
}

func (s *Cluster) createImageAndFlavors(small guest.Small) {
	s.T.Helper()
	via := s.Nodes[0]
	s.uploadFile(via, GuestImage, "qcow2", small.DiskQcow2)
	for name, size := range map[string][2]int{SmallFlavor: {128, 1}, LargeFlavor: {160, 2}} {
		s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: map[string]any{
			"flavor": map[string]any{"name": name, "ram": size[0], "vcpus": 1, "disk": size[1]},
		}}, nil, http.StatusOK))
	}
	s.liftQuota(via)
	s.AwaitFaultTolerance()
}

// ImageID returns the ID of the only image with the given name.
func (s *Cluster) ImageID(name string) string {
	s.T.Helper()
	var found struct{ Images []struct{ ID string } }
	s.Must(s.Get(s.Ctx, s.Nodes[0], "/image/v2/images?name="+name, &found))
	if len(found.Images) != 1 {
		s.T.Fatalf("the images %q are %+v", name, found.Images)
	}
	return found.Images[0].ID
}

// ImageOf returns the image ID in the answer to a createImage action.
func (s *Cluster) ImageOf(a cloud.Answer) string {
	s.T.Helper()
	var made struct {
		ID string `json:"image_id"`
	}
	s.Must(json.Unmarshal(a.Body, &made))
	return made.ID
}

// Object is a JSON object.
type Object = map[string]any

// Resources are the IDs of what a server is made from.
type Resources struct{ Image, Flavor, Network string } // IDs

// CreateSimResources makes a flavor, a network, and a tiny image that only the simulated driver can
// boot.
func (s *Cluster) CreateSimResources(via *cloud.Node) Resources {
	s.T.Helper()
	image := s.NewImage(via, "tiny", "raw")
	s.Must(s.Upload(via, image, bytes.Repeat([]byte("kilonova"), 64<<10)))
	var made struct{ Flavor struct{ ID string } }
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors", Body: map[string]any{
		"flavor": map[string]any{"name": "tiny", "ram": 64, "vcpus": 1, "disk": 1},
	}}, &made, http.StatusOK))
	network := s.newNetwork(via, Object{"cidr": "10.200.0.0/16"})
	s.liftQuota(via)
	s.AwaitFaultTolerance()
	return Resources{image, made.Flavor.ID, network}
}

// liftQuota lets the administrator's project have as much as fits.
func (s *Cluster) liftQuota(via *cloud.Node) {
	s.T.Helper()
	var found struct{ Projects []struct{ ID string } }
	s.Must(s.Get(s.Ctx, via, "/identity/v3/projects?name=admin", &found))
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPut, Path: "/compute/v2.1/os-quota-sets/" + found.Projects[0].ID, Body: map[string]any{
		"quota_set": map[string]int{"instances": -1, "cores": -1, "ram": -1},
	}}, nil, http.StatusOK))
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPut, Path: "/network/v2.0/quotas/" + found.Projects[0].ID, Body: map[string]any{
		"quota": map[string]int{"port": -1},
	}}, nil, http.StatusOK))
}

// NewImage makes the record of an image and returns its ID.
func (s *Cluster) NewImage(via *cloud.Node, name, format string) string {
	s.T.Helper()
	var image struct{ ID string }
	s.Must(s.Do(s.Ctx, via, cloud.Request{Method: http.MethodPost, Path: "/image/v2/images", Body: map[string]any{
		"name": name, "disk_format": format, "container_format": "bare", "visibility": "public",
	}}, &image, http.StatusCreated))
	return image.ID
}

// UploadOf returns the request that uploads an image's data.
func UploadOf(image string, content []byte) cloud.Request {
	return cloud.Request{
		Method: http.MethodPut, Path: "/image/v2/images/" + image + "/file", Body: content,
		Header:  map[string]string{"Content-Type": "application/octet-stream", "Accept": "application/json"},
		Timeout: uploadLimit,
	}
}

// Upload uploads an image's data.
func (s *Cluster) Upload(via *cloud.Node, image string, content []byte) error {
	return s.Do(s.Ctx, via, UploadOf(image, content), nil, http.StatusNoContent)
}

// PublicKey is an SSH public key whose private key does not exist.
const PublicKey = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJXi7qo8cAbPvJ3wQ0aRzQvVqYxG0L6V0F9w0b1rZ8mN story@example.org\n"
