package networks

import (
	"encoding/base64"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/cloud"
	"github.com/kilonova/kilonova/e2e/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/lab"
)

// A stock Debian 12 boots with no config drive. Its cloud-init takes a lease, reads the metadata
// service and installs the key, with which a user logs in at the floating IP.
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
	s.NewRouter("router", s.lan, private.Subnet)
	v := s.create("web-1", 0, s.port(private, "10.0.0.11", s.open), object{"imageRef": image, "flavorRef": s.Flavor("small"), "config_drive": false,
		"user_data": base64.StdEncoding.EncodeToString([]byte("#!/bin/sh\necho user data ran >/run/told\n"))})
	floating := s.NewFloatingIP(s.lan, v.port.ID).Floating

	console := s.WaitConsole(v.Via, v.ID, `Cloud-init v\. \S+ finished.*\n`, harness.BootLimit)
	if !strings.Contains(console, "DataSourceOpenStack") {
		t.Fatalf("cloud-init did not use the metadata service:\n%s", console)
	}
	var out string
	s.Eventually("Debian takes a login", changeLimit, func() (err error) {
		out, err = s.SSH("debian", floating, s.key,
			"hostname; cat /run/told; ip addr; ip route; sudo blkid; ping -c 1 "+lab.FarAddress)
		return err
	})
	for _, want := range []string{"web-1\n", "user data ran", "inet 10.0.0.11/24", "mtu 1450", "default via 10.0.0.1"} {
		if !strings.Contains(out, want) {
			t.Errorf("the guest does not say %q", want)
		}
	}
	if strings.Contains(out, "config-2") {
		t.Error("the guest has a config drive")
	}
	t.Log(out)
}
