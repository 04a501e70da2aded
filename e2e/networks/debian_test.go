package networks

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
)

// A stock Debian 12 boots with no config drive. Its cloud-init takes a lease, reads the metadata
// service and installs the key, with which a user logs in at the floating IP. Its IPv6 address
// comes from stateful DHCPv6.
func TestDebian_TakesALoginWithoutAConfigDrive(t *testing.T) {
	harness.NeedHosts(t)
	path, err := guest.BuildDebian(t.Context(), lab.CacheDir(), func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	s := newSite(t, 1)
	content, err := os.ReadFile(path)
	s.Must(err)
	image := s.NewImage(s.Nodes[0], "debian-12", "qcow2")
	s.Must(s.Upload(s.Nodes[0], image, content))
	s.Must(s.Do(s.Ctx, s.Nodes[0], cloud.Request{Method: http.MethodPost, Path: "/compute/v2.1/flavors",
		Body: object{"flavor": object{"name": "small", "ram": 640, "vcpus": 1, "disk": 2}}}, nil, http.StatusOK))
	private := s.NewPrivateNetwork("private", "10.0.0.0/24")
	stateful := s.NetworkCreate("subnets", object{"network_id": private.ID, "ip_version": 6, "cidr": "2001:db8:5::/64",
		"ipv6_address_mode": "dhcpv6-stateful", "ipv6_ra_mode": "dhcpv6-stateful"})
	s.NewRouter("router", s.lan, private.Subnet, stateful.ID)
	port := s.NetworkCreate("ports", object{"network_id": private.ID, "security_groups": []string{s.open},
		"fixed_ips": []object{{"ip_address": "10.0.0.11"}, {"ip_address": "2001:db8:5::11"}}})
	v := s.create("web-1", 0, port, object{"imageRef": image, "flavorRef": s.Flavor("small"), "config_drive": false,
		"user_data": base64.StdEncoding.EncodeToString([]byte("#!/bin/sh\necho user data ran >/run/told\n"))})
	floating := s.NewFloatingIP(s.lan, v.port.ID).Floating

	console := s.WaitConsole(v.Via, v.ID, `Cloud-init v\. \S+ finished.*\n`, harness.BootLimit)
	if !strings.Contains(console, "DataSourceOpenStack") {
		t.Fatalf("cloud-init did not use the metadata service:\n%s", console)
	}
	var out string
	s.Eventually("Debian takes a login", changeLimit, func() (err error) {
		out, err = s.SSH("debian", floating, s.key,
			"hostname; cat /run/told; ip addr; ip route; sudo blkid; ping -c 1 "+lab.FarAddress+" && ping -c 1 -I 2001:db8:5::11 2001:db8:5::1")
		return err
	})
	for _, want := range []string{"web-1\n", "user data ran", "inet 10.0.0.11/24", "inet6 2001:db8:5::11/128", fmt.Sprint("mtu ", cloud.PrivateMTU()), "default via 10.0.0.1"} {
		if !strings.Contains(out, want) {
			t.Errorf("the guest does not say %q", want)
		}
	}
	if strings.Contains(out, "config-2") {
		t.Error("the guest has a config drive")
	}
	t.Log(out)
}
