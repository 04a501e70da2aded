package httpapi_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/compute"
	"github.com/kilonova/kilonova/httpapi/image"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/httpapi/keymanager"
	"github.com/kilonova/kilonova/httpapi/loadbalancer"
	"github.com/kilonova/kilonova/httpapi/network"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/httpapi/volume"
)

// estate is what the project demo has, by the names that routes give to the parts of their paths, below each service.
type estate struct {
	*resttest.Cloud
	t       *testing.T
	handler http.Handler
	routers map[string]http.Handler
	things  map[string][]string // "compute {server}", "network {id} networks", ...: IDs
}

func newEstate(t *testing.T) *estate {
	c := resttest.NewCloud(t)
	e := &estate{Cloud: c, t: t, things: map[string][]string{}}
	e.routers = map[string]http.Handler{
		"/compute": compute.Router(compute.Config{Backend: c, Verifier: c, Log: quiet(),
			ConsoleURL: func(base string, _ cluster.ConsoleKind, token string) string { return base + "/console?token=" + token }}),
		"/image": image.Router(image.Config{Backend: c, Verifier: c, Node: c.Node.ID, Fetch: fetch.New(nil, func(netip.Addr) bool { return false }),
			Go: func(do func(context.Context)) { do(t.Context()) }}),
		"/network": network.Router(network.Config{Backend: c, Verifier: c}),
		"/volume":  volume.Router(volume.Config{Backend: c, Verifier: c, Node: c.Node.ID}),

		"/load-balancer": loadbalancer.Router(c, c, nil),
		"/key-manager":   keymanager.Router(c, c),
	}
	e.handler = httpapi.New(httpapi.Config{Compute: e.routers["/compute"], Image: e.routers["/image"], Network: e.routers["/network"],
		Volume: e.routers["/volume"], LoadBalancer: e.routers["/load-balancer"], KeyManager: e.routers["/key-manager"], Log: quiet()})
	e.furnish()
	e.furnishLoadBalancer()
	e.furnishSecrets()
	return e
}

// send sends a request as somebody and gives the status and the body of the answer.
func (e *estate) send(token, method, path, body, microversion string) (int, string) {
	r := httptest.NewRequest(method, "http://node-1:8774"+path, strings.NewReader(body))
	r.Header.Set(rest.TokenHeader, token)
	r.Header.Set("Content-Type", "application/json")
	if strings.HasPrefix(path, "/image/") && method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/openstack-images-v2.1-json-patch")
	}
	if strings.HasSuffix(path, "/file") || strings.HasSuffix(path, "/stage") {
		r.Header.Set("Content-Type", "application/octet-stream")
	}
	if microversion != "" {
		r.Header.Set("OpenStack-API-Version", microversion)
	}
	w := httptest.NewRecorder()
	e.handler.ServeHTTP(w, r)
	b, err := io.ReadAll(w.Result().Body)
	if err != nil {
		e.t.Fatal(err)
	}
	return w.Code, string(b)
}

var firstID = regexp.MustCompile(`"id": ?"([0-9a-f-]{36})"`)

// mine makes something as demo and gives its ID.
func (e *estate) mine(path, body string) string {
	e.t.Helper()
	code, answer := e.send("demo", http.MethodPost, path, body, "")
	id := firstID.FindStringSubmatch(answer)
	if code/100 != 2 || id == nil {
		e.t.Fatalf("POST %s: %d %s", path, code, answer)
	}
	return id[1]
}

// furnish gives the project one of everything.
func (e *estate) furnish() {
	demo := e.Projs["demo"]
	net := e.mine("/network/v2.0/networks", `{"network":{"name":"lan"}}`)
	sub := e.mine("/network/v2.0/subnets", fmt.Sprintf(`{"subnet":{"network_id":%q,"ip_version":4,"cidr":"10.1.0.0/24"}}`, net))
	port := e.mine("/network/v2.0/ports", fmt.Sprintf(`{"port":{"network_id":%q}}`, net))
	img := cluster.ImageID(rest.NewUUID())
	e.Must(&cluster.PutImage{Image: cluster.Image{ID: img, Owner: demo, Name: "mine", Status: cluster.ImageActive, Visibility: cluster.Private,
		Format: cluster.ImageFormat{Disk: "qcow2", Container: "bare"},
		Data: &cluster.ImageData{Root: cluster.Hash{1}, Size: 1 << 20, VirtualSize: 8 << 20, MD5: strings.Repeat("a", 32), SHA512: strings.Repeat("b", 128),
			Nodes: []cluster.NodeID{e.Node.ID}}}})
	e.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "1", Name: "nano", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1, RxTxFactor: 1}})
	vm := e.mine("/compute/v2.1/servers", fmt.Sprintf(`{"server":{"name":"vm","imageRef":%q,"flavorRef":"1","networks":[{"port":%q}]}}`, img, port))
	in, _ := e.Local().Instance(cluster.InstanceID(vm))
	if in.Node == "" {
		e.Must(&cluster.PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Node: e.Node.ID})
		in, _ = e.Local().Instance(in.ID)
	}
	e.Must(&cluster.ReportInstances{Node: e.Node.ID, Reports: []cluster.InstanceReport{{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Power: cluster.PowerRunning}}})
	group := e.mine("/compute/v2.1/os-server-groups", `{"server_group":{"name":"g","policies":["affinity"]}}`)
	at := "/volume/v3/" + string(demo)
	vol := e.volume("v")
	snap := e.mine(at+"/snapshots", fmt.Sprintf(`{"snapshot":{"volume_id":%q,"name":"s"}}`, vol))
	second := e.mine(at+"/snapshots", fmt.Sprintf(`{"snapshot":{"volume_id":%q}}`, vol))
	failed, _ := e.Local().Snapshot(cluster.SnapshotID(second))
	e.Must(&cluster.ReportVolumes{Node: e.Node.ID, Snapshots: []cluster.SnapshotReport{{ID: failed.ID, Generation: failed.Generation, Error: "no room"}}})
	gift := e.mine(at+"/os-volume-transfer", fmt.Sprintf(`{"transfer":{"volume_id":%q}}`, e.volume("gift")))
	e.Must(&cluster.AttachVolume{Volume: cluster.VolumeID(e.volume("data")), Attachment: cluster.Attachment{ID: cluster.AttachmentID(data), Instance: in.ID}})
	e.Must(&cluster.PutMetadefs{Metadefs: cluster.Metadefs{Name: "words", Owner: demo}})
	public := cluster.NetworkID(rest.NewUUID())
	e.Must(&cluster.PutNetwork{Network: cluster.Network{ID: public, Project: e.Projs["admin"], Physical: "lan", External: true}})
	e.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "public", Project: e.Projs["admin"], Network: public, CIDR: "203.0.113.0/24",
		Pools: []cluster.AddressPool{{Start: "203.0.113.2", End: "203.0.113.9"}}}})
	router := e.mine("/network/v2.0/routers", `{"router":{}}`)
	floating := e.mine("/network/v2.0/floatingips", `{"floatingip":{"floating_network_id":"`+string(public)+`"}}`)
	addresses := e.mine("/network/v2.0/address-groups", `{"address_group":{"addresses":["192.0.2.0/24"]}}`)
	pool := e.mine("/network/v2.0/subnetpools", `{"subnetpool":{"name":"p","prefixes":["10.0.0.0/8"]}}`)
	scope := e.mine("/network/v2.0/address-scopes", `{"address_scope":{"ip_version":4}}`)
	policy := e.mine("/network/v2.0/rbac-policies",
		fmt.Sprintf(`{"rbac_policy":{"object_type":"network","object_id":%q,"action":"access_as_shared","target_tenant":"third"}}`, net))
	e.Must(&cluster.AllocateTopology{Project: demo, Seed: "seed"})
	volumeGroup, groupSnapshot := e.volumeGroup()
	e.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "t", Name: "t", Dir: "/t", RecoveryKey: "k", Repository: "r"}})
	backup := e.mine(at+"/backups", fmt.Sprintf(`{"backup":{"volume_id":%q}}`, e.volume("saved")))
	closed, rules := cluster.DefaultSecurityGroup(demo)
	e.things = map[string][]string{
		"/compute/servers/{server}": {vm}, "/compute/os-volumes_boot/{server}": {vm}, "/compute/os-server-groups/{group}": {group}, "/compute/images/{image}": {string(img)},
		"/compute/os-quota-sets/{project}": {string(demo)}, "/compute/os-simple-tenant-usage/{project}": {string(demo)},
		"/image/images/{id}": {string(img)}, "/network/networks/{id}": {net}, "/network/subnets/{id}": {sub}, "/network/ports/{id}": {port},
		"/network/quotas/{project}": {string(demo)}, "/volume/volumes/{id}": {vol}, "/volume/snapshots/{id}": {snap}, "/volume/os-quota-sets/{project}": {string(demo)},
		"/compute/os-volumes/{volume}": {vol}, "/compute/os-snapshots/{snapshot}": {snap}, "/compute/os-networks/{network}": {net}, "/compute/os-tenant-networks/{network}": {net},
		"/compute/os-security-groups/{group}": {string(closed.ID)}, "/compute/os-security-group-rules/{rule}": {string(rules[0].ID)},
		"/network/security-groups/{id}": {string(closed.ID)}, "/network/security-group-rules/{id}": {string(rules[0].ID)},
		"/volume/os-volume-transfer/{id}": {gift}, "/volume/volume-transfers/{id}": {gift}, "/volume/attachments/{id}": {data}, "/image/metadefs/namespaces/{namespace}": {"words"},
		"/compute/os-floating-ips/{floating}": {floating}, "/network/auto-allocated-topology/{project}": {string(demo)},
		"/network/address-groups/{id}": {addresses}, "/network/subnetpools/{id}": {pool}, "/network/address-scopes/{id}": {scope},
		"/network/rbac-policies/{id}": {policy}, "/network/network-ip-availabilities/{id}": {net},
		"/network/servers/{id}": {vm}, "/network/routers/{id}": {router}, "/network/floatingips/{id}": {floating},
		"/volume/groups/{id}": {volumeGroup}, "/volume/group_snapshots/{id}": {groupSnapshot},
		"/volume/backups/{id}":  {backup},
		"/volume/messages/{id}": {string(failed.ID)}, "/volume/default-types/{project}": {string(demo)},
	}
	e.furnishPort(port)
}

// furnishPort gives the project a trunk, a log and a QoS policy.
func (e *estate) furnishPort(port string) {
	demo, log, policy := e.Projs["demo"], rest.NewUUID(), rest.NewUUID()
	e.Must(&cluster.PutNetworkLog{Log: cluster.NetworkLog{ID: cluster.NetworkLogID(log), Project: demo}})
	e.Must(&cluster.PutQoSPolicy{Policy: cluster.QoSPolicy{ID: cluster.QoSPolicyID(policy), Project: demo}})
	e.things["/network/log/logs/{id}"], e.things["/network/qos/policies/{id}"] = []string{log}, []string{policy}
	e.things["/network/policies/{id}"] = []string{policy}
	e.things["/network/trunks/{id}"] = []string{e.mine("/network/v2.0/trunks", fmt.Sprintf(`{"trunk":{"port_id":%q}}`, port))}
}

// data is the attachment of a volume.
const data = "0c4ac3a6-8e3c-4c2f-9e2d-3f0a5c0a7b11"

// volumeGroup makes a group with a volume, and a snapshot of the group.
func (e *estate) volumeGroup() (group, snapshot string) {
	at := "/volume/v3/" + string(e.Projs["demo"])
	e.Must(&cluster.PutVolumeGroupType{Type: cluster.VolumeGroupType{ID: "plain", Name: "plain"}})
	group = e.mine(at+"/groups", `{"group":{"group_type":"plain","volume_types":["local"]}}`)
	e.mine(at+"/volumes", fmt.Sprintf(`{"volume":{"size":1,"volume_type":"local","group_id":%q}}`, group))
	return group, e.mine(at+"/group_snapshots", fmt.Sprintf(`{"group_snapshot":{"group_id":%q}}`, group))
}

// volume makes one that is there.
func (e *estate) volume(name string) string {
	id := e.mine("/volume/v3/"+string(e.Projs["demo"])+"/volumes", fmt.Sprintf(`{"volume":{"size":1,"name":%q}}`, name))
	v, _ := e.Local().Volume(cluster.VolumeID(id))
	e.Must(&cluster.ReportVolumes{Node: e.Node.ID, Volumes: []cluster.VolumeReport{{ID: v.ID, Generation: v.Generation, SizeGiB: v.SizeGiB}}})
	return id
}

// nobodys are the paths that name what is no project's own, and requests that another project may send, each with the reason.
var nobodys = map[string]string{
	"/compute/flavors/{flavor}":                     "the cloud's; TestFlavors_PrivateOnesAreSeenByThoseLetIn",
	"/compute/os-keypairs/{name}":                   "a user's, by name: TestKeyPairs_BelongToUsers",
	"/compute/os-hypervisors/{hypervisor}":          "the cloud's, for administrators",
	"/compute/os-services/{service}":                "the cloud's, for administrators",
	"/compute/os-hosts/{host}":                      "the cloud's, for administrators",
	"/compute/os-aggregates/{aggregate}":            "the cloud's, for administrators",
	"/compute/os-quota-class-sets/{class}":          "the cloud's, for administrators",
	"/compute/os-instance_usage_audit_log/{before}": "the cloud's, for administrators",
	"/compute/os-console-auth-tokens/{token}":       "a secret that administrators look up",
	"/compute/os-quota-sets/{project}/defaults":     "what every project begins with",
	"/compute/extensions/{alias}":                   "the same for all",
	"/network/extensions/{alias}":                   "the same for all",
	"/network/qos/rule-types/{type}":                "the cloud's, for administrators",
	"/network/agents/{id}":                          "the cloud's, for administrators",
	"/load-balancer/lbaas/flavors/{id}":             "the cloud's, changed by administrators",
	"/load-balancer/lbaas/flavorprofiles/{id}":      "the cloud's, for administrators",
	"/load-balancer/lbaas/providers/{provider}":     "the same for all",
	"/key-manager/project-quotas/{project}":         "for administrators",
	"/image/schemas/{name}":                         "the same for all",
	"/image/schemas/metadefs/{name}":                "the same for all",
	"/volume/types/{id}":                            "the cloud's; TestTypes_PrivateOnesAreForWhoHasAccess",
	"/volume/qos-specs/{id}":                        "the cloud's, for administrators",
	"/volume/os-quota-class-sets/{class}":           "the cloud's, for administrators",
	"/volume/os-services/{action}":                  "the cloud's, for administrators",
	"/volume/os-hosts/{host}":                       "the cloud's, for administrators",
	"/volume/capabilities/{host}":                   "the cloud's, for administrators",
	"/volume/cgsnapshots/{id}":                      "there are none",
	"/volume/clusters/{id}":                         "there are none",
	"/volume/extensions/{id}":                       "the same for all",
	"/volume/group_types/{id}":                      "the cloud's, changed by administrators",
	"/image/stores/{store}":                         "the cloud's; its only store gives up no image",
	"/image/tasks/{id}":                             "for administrators",
	"/volume/consistencygroups/{id}":                "there are none",
	"/volume/os-volume-transfer/{id}/accept":        "for whoever was told ID and key: TestTransfers_GiveAVolumeToAnotherProject",
	"/volume/volume-transfers/{id}/accept":          "for whoever was told ID and key: TestTransfers_GiveAVolumeToAnotherProject",
}

// probe is a request to try on something of another project.
type probe struct{ service, method, path, body string }

// bodies are what is sent to routes that take one: without, it would be refused for being empty. The first pattern that fits counts.
var bodies = []struct {
	route string // method and end of the route
	all   []string
}{
	{"POST /servers/{server}/action", []string{`{"os-start":null}`, `{"os-stop":null}`, `{"reboot":{"type":"HARD"}}`, `{"os-getConsoleOutput":{}}`, `{"createImage":{"name":"x"}}`,
		`{"os-getVNCConsole":{"type":"novnc"}}`, `{"lock":null}`, `{"pause":null}`, `{"rescue":{}}`, `{"resize":{"flavorRef":"1"}}`, `{"rebuild":{"imageRef":"70a599e0-31e7-49b7-b260-868f441e862b"}}`,
		`{"changePassword":{"adminPass":"x"}}`, `{"shelve":null}`, `{"forceDelete":null}`}},
	{"POST /remote-consoles", []string{`{"remote_console":{"protocol":"vnc","type":"novnc"}}`}},
	{"POST /os-volumes_boot/{server}/action", []string{`{"os-stop":null}`}},
	{"PUT /os-volumes_boot/{server}", []string{`{"server":{"name":"x"}}`}},
	{"PUT /servers/{server}", []string{`{"server":{"name":"x"}}`}},
	{"POST /metadata", []string{`{"metadata":{"k":"v"}}`}},
	{"PUT /metadata", []string{`{"metadata":{"k":"v"}}`}},
	{"PUT /metadata/{key}", []string{`{"meta":{"k":"v"}}`}},
	{"PUT /tags", []string{`{"tags":["k"]}`}},
	{"POST /os-interface", []string{`{"interfaceAttachment":{}}`}},
	{"POST /os-volume_attachments", []string{`{"volumeAttachment":{"volumeId":"70a599e0-31e7-49b7-b260-868f441e862b"}}`}},
	{"PUT /os-volume_attachments/{volume}", []string{`{"volumeAttachment":{"volumeId":"70a599e0-31e7-49b7-b260-868f441e862b"}}`}},
	{"POST /volumes/{id}/action", []string{`{"os-extend":{"new_size":2}}`, `{"os-detach":{}}`, `{"os-reserve":{}}`, `{"os-volume_upload_image":{"image_name":"x"}}`, `{"os-set_bootable":{"bootable":true}}`,
		`{"os-retype":{"new_type":"shared"}}`}},
	{"PUT /groups/{id}", []string{`{"group":{"name":"x"}}`}},
	{"POST /groups/{id}/action", []string{`{"delete":{"delete-volumes":true}}`}},
	{"PUT /volumes/{id}", []string{`{"volume":{"name":"x"}}`}},
	{"PUT /backups/{id}", []string{`{"backup":{"name":"x"}}`}},
	{"PUT /snapshots/{id}", []string{`{"snapshot":{"name":"x"}}`}},
	{"PATCH /images/{id}", []string{`[{"op":"replace","path":"/name","value":"x"}]`}},
	{"POST /images/{id}/members", []string{`{"member":"x"}`}},
	{"PUT /images/{id}/members/{member}", []string{`{"status":"accepted"}`}},
	{"PUT /networks/{id}", []string{`{"network":{"name":"x"}}`}},
	{"PUT /subnets/{id}", []string{`{"subnet":{"name":"x"}}`}},
	{"PUT /ports/{id}", []string{`{"port":{"name":"x"}}`}},
	{"PUT /address-groups/{id}", []string{`{"address_group":{"name":"x"}}`}},
	{"PUT /trunks/{id}", []string{`{"trunk":{"name":"x"}}`}},
	{"PUT _subports", []string{`{"sub_ports":[]}`}},
	{"PUT /logs/{id}", []string{`{"log":{"name":"x"}}`}},
	{"PUT /qos/policies/{id}", []string{`{"policy":{"name":"x"}}`}},
	{"POST /bandwidth_limit_rules", []string{`{"bandwidth_limit_rule":{"max_kbps":1}}`}},
	{"PUT /bandwidth_limit_rules/{rule}", []string{`{"bandwidth_limit_rule":{"max_kbps":1}}`}},
	{"POST /dscp_marking_rules", []string{`{"dscp_marking_rule":{"dscp_mark":8}}`}},
	{"PUT /dscp_marking_rules/{rule}", []string{`{"dscp_marking_rule":{"dscp_mark":8}}`}},
	{"PUT _addresses", []string{`{"addresses":["192.0.2.0/24"]}`}},
	{"PUT /subnetpools/{id}", []string{`{"subnetpool":{"name":"x"}}`}},
	{"PUT _prefixes", []string{`{"prefixes":["10.0.0.0/24"]}`}},
	{"PUT /address-scopes/{id}", []string{`{"address_scope":{"name":"x"}}`}},
	{"PUT /rbac-policies/{id}", []string{`{"rbac_policy":{"target_tenant":"x"}}`}},
	{"PUT /routers/{id}", []string{`{"router":{"name":"x"}}`}},
	{"PUT /floatingips/{id}", []string{`{"floatingip":{"port_id":null}}`}},
	{"PUT /port_forwardings/{forwarding}", []string{`{"port_forwarding":{"external_port":1}}`}},
	{"PUT /security-groups/{id}", []string{`{"security_group":{"name":"x"}}`}},
	{"PUT /os-security-groups/{group}", []string{`{"security_group":{"name":"x","description":"x"}}`}},
	{"PUT /file", []string{"bytes"}},
	{"POST /tags", []string{`{"tags":[{"name":"x"}]}`}},
	{"POST /{namespace}/resource_types", []string{`{"name":"x"}`}},
	{"POST /{namespace}/properties", []string{`{"name":"x","title":"x","type":"string"}`}},
	{"POST /{namespace}/objects", []string{`{"name":"x"}`}},
	{"PUT /{namespace}", []string{`{"namespace":"words"}`}},
	{"PUT /{name}", []string{`{"name":"x","title":"x","type":"string"}`}},
}

// probes gives every request that the routers take for a thing of demo's, with the thing's ID left open.
func (e *estate) probes() map[probe]string {
	all := map[probe]string{}
	for service, router := range e.routers {
		err := chi.Walk(router.(chi.Routes), func(method, route string, _ http.Handler, _ ...func(http.Handler) http.Handler) error {
			_, tail, _ := strings.Cut(strings.TrimPrefix(route, "/"), "/")
			tail = "/" + strings.TrimPrefix(tail, "*/")
			named := strings.IndexByte(tail, '}') + 1
			kind := service + tail[:named]
			if named == 0 || method == http.MethodOptions || nobodys[kind] != "" || nobodys[service+tail] != "" {
				return nil
			}
			if len(e.things[kind]) == 0 {
				e.t.Errorf("%s %s%s: give demo such a thing in furnish, so that another project is seen to get nothing of it, or say in nobodys why it needs none", method, service, tail)
				return nil
			}
			for _, body := range bodiesOf(method, tail) {
				all[probe{service, method, tail, body}] = e.things[kind][0]
			}
			return nil
		})
		if err != nil {
			e.t.Fatal(err)
		}
	}
	return all
}

func bodiesOf(method, tail string) []string {
	for _, b := range bodies {
		if m, end, _ := strings.Cut(b.route, " "); m == method && strings.HasSuffix(tail, end) {
			return b.all
		}
	}
	return []string{""}
}

var part = regexp.MustCompile(`\{[a-z]+\}`)

// address is where a probe goes for a thing.
func (p probe) address(id, project string) string {
	first := true
	tail := part.ReplaceAllStringFunc(p.path, func(name string) string {
		switch {
		case first:
			first = false
			return id
		case name == "{key}":
			return "k"
		}
		return "70a599e0-31e7-49b7-b260-868f441e862b"
	})
	switch p.service {
	case "/compute":
		return "/compute/v2.1" + tail
	case "/image":
		return "/image/v2" + tail
	case "/load-balancer":
		return "/load-balancer/v2" + tail
	case "/key-manager":
		return "/key-manager/v1" + tail
	case "/network":
		return "/network/v2.0" + tail
	}
	return "/volume/v3/" + project + tail
}

// A member of one project sends every request that the API has, as the routers list them, for the things of another project: servers and
// their consoles, metadata, tags, volumes, snapshots, images and their bytes, networks, subnets, ports. It is answered as if they did not exist, in
// every microversion, and nothing is even proposed. What only administrators may ask is refused to it without a word about the thing.
func TestForeign_EveryRequestIsAnsweredAsIfThereWereNothing(t *testing.T) {
	e := newEstate(t)
	nothing := rest.NewUUID()
	other, tried, hers := string(e.Projs["other"]), 0, 0
	before := len(e.Applied())
	for p, id := range e.probes() {
		for _, version := range []string{"", "compute 2.1", "compute 2.60", "compute 2.96", "volume 3.70"} {
			service, _, _ := strings.Cut(version, " ")
			if version != "" && "/"+service != p.service {
				continue
			}
			got, body := e.send("other", p.method, p.address(id, other), p.body, version)
			want, _ := e.send("other", p.method, p.address(nothing, other), p.body, version)
			tried++
			switch {
			case got != want:
				t.Errorf("%s %s %s %s: %d, and %d for what does not exist: %s", version, p.method, p.path, p.body, got, want, body)
			case !slices.Contains([]int{http.StatusNotFound, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusNotImplemented, http.StatusGone}, got):
				t.Errorf("%s %s %s %s: %d: %s", version, p.method, p.path, p.body, got, body)
			case strings.Contains(body, "10.1.0."):
				t.Errorf("%s %s: %s", p.method, p.path, body)
			}
			if p.method == http.MethodGet {
				if code, _ := e.send("demo", p.method, p.address(id, string(e.Projs["demo"])), "", version); code == http.StatusOK {
					hers++
				}
			}
		}
	}
	if tried < 200 || hers < 40 {
		t.Errorf("%d requests were tried, and the owner was answered %d times: the table has lost its routes", tried, hers)
	}
	if n := len(e.Applied()) - before; n != 0 {
		t.Errorf("%d changes were proposed, the last %T", n, e.Applied()[len(e.Applied())-1])
	}
}

// A member gives a port to a device that is another project's server. It is a text like that of a device that is not there: taken, shown and found, and the
// server has nothing of it. One's own server is refused, as the compute service gives it its ports.
func TestForeign_APortsDeviceTellsNothingOfAServer(t *testing.T) {
	e := newEstate(t)
	vm := e.things["/compute/servers/{server}"][0]
	_, answer := e.send("other", "POST", "/network/v2.0/networks", `{"network":{"name":"theirs"}}`, "")
	network := firstID.FindStringSubmatch(answer)
	if network == nil {
		t.Fatal(answer)
	}
	for _, device := range []string{rest.NewUUID(), vm} {
		code, answer := e.send("other", "POST", "/network/v2.0/ports", fmt.Sprintf(`{"port":{"network_id":%q,"device_id":%q}}`, network[1], device), "")
		port := firstID.FindStringSubmatch(answer)
		if code != http.StatusCreated || !strings.Contains(answer, `"device_id":"`+device+`"`) || port == nil {
			t.Fatalf("a port with the device %s: %d %s", device, code, answer)
		}
		if _, found := e.send("other", "GET", "/network/v2.0/ports?device_id="+device, "", ""); !strings.Contains(found, port[1]) {
			t.Errorf("it is not found by its device: %s", found)
		}
		for _, next := range []string{"", device} {
			if code, answer := e.send("other", "PUT", "/network/v2.0/ports/"+port[1], fmt.Sprintf(`{"port":{"device_id":%q}}`, next), ""); code != http.StatusOK {
				t.Errorf("the port gets the device %q: %d %s", next, code, answer)
			}
		}
	}
	if in, _ := e.Local().Instance(cluster.InstanceID(vm)); len(in.Ports) != 1 {
		t.Errorf("the server has the ports %v", in.Ports)
	}
	own := e.things["/network/networks/{id}"][0]
	if code, answer := e.send("demo", "POST", "/network/v2.0/ports", fmt.Sprintf(`{"port":{"network_id":%q,"device_id":%q}}`, own, vm), ""); code != http.StatusConflict {
		t.Errorf("a port for one's own server: %d %s", code, answer)
	}
}

// A user asks for an image to be fetched from an address of the cloud's own network, in every way that Glance has for that. Nobody there is asked.
func TestForeign_NothingInsideIsFetched(t *testing.T) {
	e := newEstate(t)
	asked := make(chan string, 1)
	bait := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		select {
		case asked <- r.URL.Path:
		default:
		}
	}))
	defer bait.Close()
	_, answer := e.send("demo", http.MethodPost, "/image/v2/images", `{"name":"x","disk_format":"raw","container_format":"bare"}`, "")
	id := firstID.FindStringSubmatch(answer)
	if id == nil {
		t.Fatal(answer)
	}
	for _, who := range []string{"demo", "admin"} {
		if code, body := e.send(who, "POST", "/image/v2/images/"+id[1]+"/import", `{"method":{"name":"web-download","uri":"`+bait.URL+`"}}`, ""); code != http.StatusAccepted {
			t.Errorf("%s imports an image: %d %s", who, code, body)
		}
		if _, body := e.send(who, "GET", "/image/v2/images/"+id[1], "", ""); !strings.Contains(body, "not public") {
			t.Errorf("the image does not say why it was not fetched: %s", body)
		}
		for _, r := range []struct{ method, path, body string }{
			{"POST", "/images/" + id[1] + "/import", `{"method":{"name":"glance-download","glance_image_id":"x"}}`},
			{"POST", "/tasks", `{"type":"import","input":{"import_from":"` + bait.URL + `","import_from_format":"raw","image_properties":{}}}`},
			{"POST", "/images/" + id[1] + "/locations", `{"url":"` + bait.URL + `"}`},
			{"PATCH", "/images/" + id[1], `[{"op":"add","path":"/locations/-","value":{"url":"` + bait.URL + `","metadata":{}}}]`},
			{"POST", "/images", `{"name":"y","copy_from":"` + bait.URL + `","locations":[{"url":"` + bait.URL + `"}]}`},
		} {
			if code, body := e.send(who, r.method, "/image/v2"+r.path, r.body, ""); code/100 == 2 {
				t.Errorf("%s: %s %s: %d %s", who, r.method, r.path, code, body)
			}
		}
	}
	select {
	case path := <-asked:
		t.Errorf("%s was fetched", path)
	default:
	}
}
