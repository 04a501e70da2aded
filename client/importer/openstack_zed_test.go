package importer

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/gophercloud/gophercloud/v2"
	"github.com/gophercloud/gophercloud/v2/openstack/blockstorage/v3/volumes"
	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"

	"github.com/kilonova/kilonova/client"
	"github.com/kilonova/kilonova/cluster"
)

// These tests use the answers of OpenStack Zed from Debian 12.

// answering returns a source whose services are all one handler.
func answering(t *testing.T, handler http.HandlerFunc) *sourceCloud {
	t.Helper()
	source := httptest.NewServer(handler)
	t.Cleanup(source.Close)
	return at(source.URL)
}

// at returns a source whose services are all at one URL.
func at(url string) *sourceCloud {
	locate := func(gophercloud.EndpointOpts) (string, error) { return url + "/", nil }
	return &sourceCloud{Cloud: &client.Cloud{Provider: &gophercloud.ProviderClient{EndpointLocator: locate}, Notes: io.Discard}}
}

// Neutron gives a router the first address of an IPv6 subnet, which Kilonova refuses.
func TestImportProject_MovesNeutronsDefaultIPv6Gateway(t *testing.T) {
	const answer = `{"id": "794a6068", "name": "inner-6", "ip_version": 6, "ipv6_ra_mode": "slaac", "ipv6_address_mode": "slaac",
		"gateway_ip": "fd00:7::", "cidr": "fd00:7::/64", "allocation_pools": [{"start": "fd00:7::1", "end": "fd00:7::ffff:ffff:ffff:ffff"}]}`
	var from neutronSubnet
	if err := json.Unmarshal([]byte(answer), &from); err != nil {
		t.Fatal(err)
	}
	s, p := &cluster.Subnet{ID: cluster.SubnetID(from.ID), CIDR: from.CIDR, Gateway: from.Gateway, Pools: from.Pools}, &sourceProject{}
	p.Project.Subnets = []*cluster.Subnet{s}
	if got := p.routerAddress(neutronAddress{Subnet: from.ID, Address: "fd00:7::9"}); got != "fd00:7::9" || s.Gateway != "fd00:7::" {
		t.Errorf("another router has %s, and the gateway is %s", got, s.Gateway)
	}
	got := p.routerAddress(neutronAddress{Subnet: from.ID, Address: "fd00:7::"})
	want := []cluster.AddressPool{{Start: "fd00:7::2", End: "fd00:7::ffff:ffff:ffff:ffff"}}
	if got != "fd00:7::1" || s.Gateway != got || !slices.Equal(s.Pools, want) || len(p.notes) != 1 {
		t.Errorf("the router has %s, the subnet is %+v, and the notes are %q", got, s, p.notes)
	}
}

// By default, Cinder ignores "force", and says only that the volume must be available.
func TestImport_NamesCindersSettingForAttachedVolumes(t *testing.T) {
	s := answering(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			fmt.Fprint(w, `{"images": [], "volume": {}}`)
			return
		}
		http.Error(w, `{"badRequest": {"code": 400, "message": "Invalid volume: Volume 66ce56bd status must be available"}}`, http.StatusBadRequest)
	})
	for attachments := range 2 {
		d := volumeDisk(volumes.Volume{ID: "66ce56bd", Attachments: make([]volumes.Attachment, attachments)}, "")
		_, err := s.saveDisk(t.Context(), &d, formatsFor(d))
		if text := fmt.Sprint(client.Explain(err)); !strings.Contains(text, "must be available") || strings.Contains(text, "enable_force_upload") != (attachments > 0) {
			t.Errorf("with %d attachments: %s", attachments, text)
		}
	}
}

// Nova goes on with the snapshot of a killed run, and refuses another meanwhile.
func TestImport_WaitsForAnEarlierSnapshot(t *testing.T) {
	var reads atomic.Int32
	s := answering(t, func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Method == http.MethodGet && reads.Add(1) == 1:
			fmt.Fprint(w, `{"server": {"status": "SHUTOFF", "OS-EXT-STS:task_state": "image_uploading"}}`)
		case r.Method == http.MethodGet:
			fmt.Fprint(w, `{"server": {"status": "SHUTOFF", "OS-EXT-STS:task_state": null}}`)
		case reads.Load() < 2:
			http.Error(w, `{"conflictingRequest": {"code": 409,
				"message": "Cannot 'createImage' instance 17704ab0 while it is in task_state image_uploading"}}`, http.StatusConflict)
		default:
			w.WriteHeader(http.StatusAccepted)
			fmt.Fprint(w, `{"image_id": "new"}`)
		}
	})
	server := &sourceServer{server: servers.Server{ID: "17704ab0"}}
	if id, err := s.requestImage(t.Context(), new(server.rootDisk()), ""); id != "new" || err != nil {
		t.Errorf("the snapshot is %q: %v", id, err)
	}
}
