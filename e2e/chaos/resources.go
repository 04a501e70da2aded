package chaos

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// The leases of a run. Frozen guests fail over after 5.65 s, before their node is declared dead.
const (
	leaseFreeze = 4 * time.Second
	leaseStop   = 5 * time.Second
	leaseKill   = 2 * time.Second
	leaseDead   = 8 * time.Second
)

// hostMemoryMiB is the memory of a simulated host. A server of the wide flavor has more than half of what is left of it.
const (
	hostMemoryMiB = 8192
	wideMiB       = 5000
	guestMiB      = 128 // what the small guest of e2e/internal/guest needs
)

// system is a disk image.
type system struct {
	format  string
	content []byte
}

// system is what the servers have on their disks: one that counts, where there is a processor for it.
func (t *testCluster) system(ctx context.Context) (system, error) {
	if t.sim {
		return system{"raw", bytes.Repeat([]byte("kilonova"), 8<<10)}, nil
	}
	small, err := guest.BuildSmall(ctx, lab.CacheDir(), nil)
	if err != nil {
		return system{}, err
	}
	content, err := os.ReadFile(small.DiskQcow2)
	return system{"qcow2", content}, err
}

// createResources creates an image, two flavors and a network, lifts the quotas and shortens the
// leases.
func (t *testCluster) createResources(ctx context.Context) error {
	var found struct{ Projects []struct{ ID string } }
	if err := t.get(ctx, "/identity/v3/projects?name=admin", &found); err != nil {
		return err
	}
	t.project = found.Projects[0].ID
	system, err := t.system(ctx)
	if err != nil {
		return err
	}
	var flavor, wide struct{ Flavor struct{ ID string } }
	var network struct{ Network struct{ ID string } }
	var image struct{ ID string }
	post := func(path string, body, into any, status int) error {
		return t.ask(ctx, cloud.Request{Method: http.MethodPost, Path: path, Body: body}, into, status)
	}
	put := func(path string, body any, status int) error {
		return t.ask(ctx, cloud.Request{Method: http.MethodPut, Path: path, Body: body}, nil, status)
	}
	for _, do := range []func() error{
		func() error {
			return post("/compute/v2.1/flavors", map[string]any{"flavor": map[string]any{"name": "small", "ram": guestMiB, "vcpus": 1, "disk": 1}}, &flavor, http.StatusOK)
		},
		func() error {
			return post("/compute/v2.1/flavors", map[string]any{"flavor": map[string]any{"name": "wide", "ram": wideMiB, "vcpus": 1, "disk": 1}}, &wide, http.StatusOK)
		},
		func() error {
			return post("/network/v2.0/networks", map[string]any{"network": map[string]any{"name": "lan", "provider:network_type": "flat",
				"provider:physical_network": cloud.ProviderNetwork}}, &network, http.StatusCreated)
		},
		func() error {
			return post("/network/v2.0/subnets", map[string]any{"subnet": map[string]any{"network_id": network.Network.ID, "ip_version": 4, "cidr": "10.0.0.0/16",
				"enable_dhcp": false}}, nil, http.StatusCreated)
		},
		func() error {
			return post("/image/v2/images", map[string]any{"name": "tiny", "disk_format": system.format, "container_format": "bare", "visibility": "public"}, &image, http.StatusCreated)
		},
		func() error {
			return t.ask(ctx, cloud.Request{Method: http.MethodPut, Path: "/image/v2/images/" + image.ID + "/file", Body: system.content,
				Header: map[string]string{"Content-Type": "application/octet-stream"}}, nil, http.StatusNoContent)
		},
		func() error {
			return put("/compute/v2.1/os-quota-sets/"+t.project, map[string]any{"quota_set": map[string]int{"instances": -1, "cores": -1, "ram": -1}}, http.StatusOK)
		},
		func() error {
			return put("/network/v2.0/quotas/"+t.project, map[string]any{"quota": map[string]int{"port": -1}}, http.StatusOK)
		},
		func() error {
			return put("/volume/v3/"+t.project+"/os-quota-sets/"+t.project, map[string]any{"quota_set": map[string]int{"volumes": -1, "gigabytes": -1}}, http.StatusOK)
		},
		func() error {
			return t.SetLease(ctx, t.Nodes[0], leaseStop, leaseKill, leaseDead)
		},
	} {
		if err := do(); err != nil {
			return err
		}
	}
	t.resources = resourceIDs{image.ID, flavor.Flavor.ID, wide.Flavor.ID, network.Network.ID}
	return nil
}
