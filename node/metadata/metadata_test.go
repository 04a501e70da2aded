package metadata

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

const (
	web = "11111111-1111-4111-8111-111111111111"
	db  = "22222222-2222-4222-8222-222222222222"
)

// cloud has the servers web and db on a network with an IPv4 and an IPv6 subnet. Their ports have
// their names.
type cloud struct {
	*resttest.Cloud
	t       testing.TB
	service *Service
}

func (c *cloud) Latest() (*cluster.View, <-chan struct{}) { return c.Local(), nil }

func newCloud(t testing.TB) *cloud {
	c := &cloud{Cloud: resttest.NewCloud(t), t: t}
	c.service = New(Config{Node: c.Node.ID, Cluster: c})
	project := c.Projs["demo"]
	c.Must(&cluster.PutNetwork{Network: cluster.Network{ID: "net", Project: project, Type: cluster.NetworkVXLAN, MTU: 1450, PortSecurity: true}})
	c.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "v4", Project: project, Network: "net", CIDR: "10.0.0.0/24", Gateway: "10.0.0.1", DHCP: true,
		Pools: []cluster.AddressPool{{Start: "10.0.0.5", End: "10.0.0.9"}}}})
	c.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "v6", Project: project, Network: "net", CIDR: "fd00::/64", DHCP: true,
		AddressMode: cluster.DHCPv6Stateful, RAMode: cluster.DHCPv6Stateful, Pools: []cluster.AddressPool{{Start: "fd00::5", End: "fd00::9"}}}})
	item := func(id cluster.InstanceID, name, last string) cluster.NewInstance {
		port := &cluster.Port{ID: cluster.PortID(name), Network: "net", MAC: "fa:16:3e:00:00:0" + last, PortSecurity: true,
			FixedIPs: []cluster.FixedIP{{Subnet: "v4", Address: "10.0.0." + last}, {Subnet: "v6", Address: "fd00::" + last}}}
		return cluster.NewInstance{ID: id, Name: name, Hostname: name, Ports: []cluster.NewPort{{New: port}},
			Node: c.Node.ID, Explanation: &cluster.Explanation{Node: c.Node.ID}}
	}
	c.Must(&cluster.CreateInstances{Request: "req", Project: project, User: c.Users["demo"],
		Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "tiny", VCPUs: 1, MemoryMiB: 64, RxTxFactor: 1},
			AdminPass: "hunter2", KeyName: "mine", PublicKey: "ssh-ed25519 AAAA me", UserData: []byte("#!/bin/sh\n\xff"),
			Files: []cluster.InjectedFile{{Path: "/etc/motd", Content: []byte("hi")}}},
		Items: []cluster.NewInstance{item(web, "web", "5"), item(db, "db", "6")}})
	return c
}

func (c *cloud) request(port, method, path, body string) *httptest.ResponseRecorder {
	w, r := httptest.NewRecorder(), httptest.NewRequest(method, "/", strings.NewReader(body))
	r.URL.Path = path
	c.service.Handler(port).ServeHTTP(w, r)
	return w
}

func (c *cloud) want(status int, port, method, path, body string) string {
	c.t.Helper()
	w := c.request(port, method, path, body)
	if w.Code != status {
		c.t.Errorf("%s %s at port %s gives %d %q, want %d", method, path, port, w.Code, w.Body, status)
	}
	return w.Body.String()
}

func (c *cloud) get(path string) string {
	c.t.Helper()
	return c.want(http.StatusOK, "web", "GET", path, "")
}

// The cluster has no quorum. A guest still reads the paths that cloud-init and CirrOS read.
func TestHandler_ServesBothTreesWithoutQuorum(t *testing.T) {
	c := newCloud(t)
	c.LoseQuorum(true)
	for path, want := range map[string]string{
		"/openstack/2012-08-10/":             "meta_data.json\nuser_data",
		"/openstack/latest":                  "meta_data.json\nnetwork_data.json\npassword\nuser_data\nvendor_data.json\nvendor_data2.json",
		"/openstack/2018-08-27/user_data":    "#!/bin/sh\n\xff",
		"/openstack/latest/vendor_data.json": "{}",
		"/openstack/content/0000":            "hi",
		"/latest":                            "meta-data/\nuser-data",
		"/2009-04-04/user-data":              "#!/bin/sh\n\xff",
		"/2009-04-04/meta-data/instance-id":  "i-11111111111141118",
		"/ec2/1.0//meta-data/local-ipv4":     "10.0.0.5",
		"/latest/meta-data/public-ipv4":      "",
		"/latest/meta-data/ami-launch-index": "0",
		"/latest/meta-data/security-groups":  "default",
		"/latest/meta-data/placement/":       "availability-zone",
		"/latest/meta-data/public-keys/":     "0=mine",
		"/latest/meta-data/public-keys/0":    "openssh-key",

		"/latest/meta-data/public-keys/0/openssh-key":   "ssh-ed25519 AAAA me",
		"/latest/meta-data/placement/availability-zone": "nova",
		"/latest/meta-data/block-device-mapping/root":   "/dev/vda",
	} {
		if got := c.get(path); got != want {
			t.Errorf("%s is %q, want %q", path, got, want)
		}
	}
	for path, want := range map[string]string{"/": "2009-04-04", "/openstack": "2018-08-27", "/latest/meta-data": "public-keys/"} {
		if got := c.get(path); !slices.Contains(strings.Split(got, "\n"), want) {
			t.Errorf("%s does not list %s: %q", path, want, got)
		}
	}
	for _, path := range []string{
		"/2021-03-23/meta-data/instance-id", "/latest/dynamic/instance-identity", "/latest/meta-data/hostname/x", "/openstack/content",
		"/openstack/2012-08-10/password", "/openstack/2099-01-01", "/openstack/../ec2/latest/meta-data.json",
	} {
		c.want(http.StatusNotFound, "web", "GET", path, "")
	}
	c.want(http.StatusNotFound, "web", "PUT", "/latest/api/token", "")
	c.want(http.StatusMethodNotAllowed, "web", "PUT", "/latest/user-data", "")
}

// Each guest gets its own current metadata, without the administrator's password. A port without a
// server gets nothing, and neither does a server of another node.
func TestHandler_AnswersForTheInstanceOfThePort(t *testing.T) {
	c := newCloud(t)
	c.Must(&cluster.UpdateInstance{ID: db, Metadata: &map[string]string{"role": "new"}})
	const path = "/openstack/latest/meta_data.json"
	w := c.request("db", "GET", path, "")
	var got struct {
		UUID string
		Meta map[string]string
	}
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || got.UUID != db || got.Meta["role"] != "new" ||
		strings.Contains(w.Body.String(), "hunter2") || w.Header().Get("Content-Type") != "application/json" {
		t.Errorf("db gets %v %s (%v)", w.Header(), w.Body, err)
	}
	c.Must(&cluster.PutPort{Port: cluster.Port{ID: "free", Project: c.Projs["demo"], Network: "net", MAC: "fa:16:3e:00:00:09"}})
	c.want(http.StatusNotFound, "free", "GET", path, "")
	c.want(http.StatusNotFound, "unknown", "GET", path, "")
	c.service = New(Config{Node: "another", Cluster: c})
	c.want(http.StatusNotFound, "db", "GET", path, "")
}

func TestHandler_DescribesTheNetwork(t *testing.T) {
	got := newCloud(t).get("/openstack/latest/network_data.json")
	for _, want := range []string{`"mtu":1450`, `"type":"ipv4_dhcp"`, `"type":"ipv6_dhcpv6-stateful"`} {
		if !strings.Contains(got, want) {
			t.Errorf("%s is missing in %s", want, got)
		}
	}
}

// A guest posts its password. Only the one request that is accepted reaches the log.
func TestHandler_StoresAPasswordOnce(t *testing.T) {
	c := newCloud(t)
	const path = "/openstack/latest/password"
	before := len(c.Applied())
	for _, bad := range []string{"", "\xff", strings.Repeat("x", cluster.MaxGuestPassword+1)} {
		c.want(http.StatusBadRequest, "web", "POST", path, bad)
	}
	c.LoseQuorum(true)
	c.want(http.StatusServiceUnavailable, "web", "POST", path, "early")
	c.LoseQuorum(false)
	c.want(http.StatusOK, "web", "POST", path, "c2VjcmV0")
	c.want(http.StatusConflict, "web", "POST", path, "again")
	c.want(http.StatusBadRequest, "web", "POST", path, "")
	c.want(http.StatusBadRequest, "web", "DELETE", path, "")
	if own, other, n := c.get(path), c.want(http.StatusOK, "db", "GET", path, ""), len(c.Applied())-before; own != "c2VjcmV0" || other != "" || n != 1 {
		t.Errorf("web has the password %q and db %q, after %d commands", own, other, n)
	}
}

func FuzzHandler(f *testing.F) {
	c := newCloud(f)
	f.Add("/openstack/latest/meta_data.json")
	f.Add("/ec2/latest/meta-data/public-keys/0/../0")
	f.Fuzz(func(t *testing.T, path string) {
		w := c.request("web", "GET", path, "")
		if body := w.Body.String(); w.Code >= 500 || strings.Contains(body, "hunter2") || strings.Contains(body, db) {
			t.Errorf("%q gives %d %s", path, w.Code, body)
		}
	})
}
