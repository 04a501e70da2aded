package clusterapi_test

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/getkin/kin-openapi/openapi3filter"
	"github.com/getkin/kin-openapi/routers"
	"github.com/go-chi/chi/v5"
	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/image/fetch"
	"github.com/kilonova/kilonova/httpapi/rest"
)

var update = flag.Bool("update", false, "rewrite the OpenAPI description and the golden files")

const (
	descriptionFile = "../../docs/reference/cluster-api.openapi.yaml"
	regenerate      = "go test ./httpapi/clusterapi -run OpenAPI -update"
)

func generatedDescription() []byte {
	b := bytes.NewBufferString("# Generated from the source. To update it, run: " + regenerate + "\n")
	encoder := yaml.NewEncoder(b)
	encoder.SetIndent(2)
	if err := encoder.Encode(describeAPI()); err != nil {
		panic(err)
	}
	return b.Bytes()
}

func TestOpenAPI_FilesAreCurrent(t *testing.T) {
	want := generatedDescription()
	if *update {
		if err := os.WriteFile(descriptionFile, want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(descriptionFile); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s is out of date (read error: %v). Regenerate it: %s", descriptionFile, err, regenerate)
	}
}

// description is the description as kin-openapi reads and validates it. Unlike the published one,
// its named schemas refuse unknown keys.
var description = sync.OnceValue(func() *openapi3.T {
	doc, err := openapi3.NewLoader().LoadFromData(generatedDescription())
	if err == nil {
		err = doc.Validate(context.Background())
	}
	if err != nil {
		panic(err)
	}
	for _, schema := range doc.Components.Schemas {
		schema.Value.AdditionalProperties.Has = new(false)
	}
	return doc
})

// describedRoutes matches paths to those of the description.
var describedRoutes = sync.OnceValue(func() *chi.Mux {
	r := chi.NewRouter()
	for path, item := range description().Paths.Map() {
		for method := range item.Operations() {
			r.MethodFunc(method, path, http.NotFound)
		}
	}
	return r
})

// described returns a request with its operation, or nil if the description has none for it.
func described(req *http.Request) *openapi3filter.RequestValidationInput {
	match := chi.NewRouteContext()
	path := describedRoutes().Find(match, req.Method, "/"+strings.Trim(strings.TrimPrefix(req.URL.Path, clusterapi.Path), "/"))
	if path == "" {
		return nil
	}
	item, parameters := description().Paths.Value(path), map[string]string{}
	for i, key := range match.URLParams.Keys {
		parameters[key] = match.URLParams.Values[i]
	}
	return &openapi3filter.RequestValidationInput{
		Request: req, PathParams: parameters,
		Route:   &routers.Route{Spec: description(), Path: path, PathItem: item, Method: req.Method, Operation: item.GetOperation(req.Method)},
		Options: &openapi3filter.Options{AuthenticationFunc: openapi3filter.NoopAuthenticationFunc},
	}
}

// checkResponse compares a response with the description. api.ask calls it, so it sees the
// responses of all tests in this package.
func checkResponse(t testing.TB, req *http.Request, w *httptest.ResponseRecorder) {
	t.Helper()
	in := described(req)
	if in == nil || w.Code == http.StatusRequestEntityTooLarge {
		return
	}
	if in.Route.Operation.Extensions["x-access"] == socket && w.Code == http.StatusNotFound { // The API port has no such route.
		return
	}
	err := openapi3filter.ValidateResponse(context.Background(), &openapi3filter.ResponseValidationInput{
		RequestValidationInput: in, Status: w.Code, Header: w.Header(), Body: io.NopCloser(bytes.NewReader(w.Body.Bytes())),
	})
	if err != nil {
		t.Errorf("%s %s: the response %d differs from the OpenAPI description: %v", req.Method, req.URL, w.Code, err)
	}
}

// recoverer plans a recovery without one other node.
type recoverer struct{}

func (recoverer) PlanRecovery(context.Context) (clusterapi.RecoveryPlan, error) {
	return clusterapi.RecoveryPlan{Node: "node-1", Others: []clusterapi.RecoveryOther{{ID: "0b5f", Lost: true}}}, nil
}

func (r recoverer) Recover(ctx context.Context) (clusterapi.RecoveryPlan, error) {
	return r.PlanRecovery(ctx)
}

// exchanges sends requests that must succeed and match the description.
type exchanges struct {
	*api
	local   http.Handler
	pending map[string]bool // by method and path
}

// do sends a request with the least role that the description allows. The role below must be refused.
func (e *exchanges) do(request, body string) {
	e.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	newRequest := func() *http.Request {
		req := httptest.NewRequest(method, "http://node"+clusterapi.Path+path, strings.NewReader(body))
		if req.Header.Set("Content-Type", "application/json"); strings.HasSuffix(path, "/import/data") || path == "/roll/package" {
			req.Header.Set("Content-Type", "application/octet-stream")
		}
		return req
	}
	in := described(newRequest())
	if in == nil {
		e.t.Fatalf("%s is not described", request)
	}
	if err := openapi3filter.ValidateRequest(context.Background(), in); err != nil {
		e.t.Errorf("%s differs from the OpenAPI description: %v", request, err)
	}
	delete(e.pending, method+" "+in.Route.Path)
	access := in.Route.Operation.Extensions["x-access"].(string)
	tokens := map[string][2]string{reader: {"", "viewer"}, member: {"viewer", "demo"}, admin: {"demo", "admin"}, socket: {"admin", ""}}[access]
	if status, _, _ := e.ask(method, path, tokens[0], body); status != 401 && status != 403 && (status != 404 || access != socket) {
		e.t.Errorf("%s needs the access %q, but %q gets %d", request, access, tokens[0], status)
	}
	req, w, handler := newRequest(), httptest.NewRecorder(), e.handler
	if req.Header.Set(rest.TokenHeader, tokens[1]); access == socket {
		handler = e.local
	}
	if handler.ServeHTTP(w, req); in.Route.Operation.Responses.Status(w.Code) == nil {
		e.t.Errorf("%s: %d %s", request, w.Code, w.Body)
	}
	checkResponse(e.t, req, w)
}

// Every operation succeeds once, with the status, the role and the bodies that are described.
func TestOpenAPI_DescribesRealExchanges(t *testing.T) {
	e := &exchanges{api: newAPI(t), pending: map[string]bool{}}
	for _, op := range clusterapi.Operations() {
		e.pending[op.Method+" "+op.Path] = true
	}
	config, r := e.config(), chi.NewRouter()
	config.Space, config.Files, config.Stopper = &fixedSpace{}, fakeFiles{}, idleHost{}
	config.Capacities = growingCapacity{}
	config.Pools, config.Disks = goodDirectories{}, &fakeDisks{}
	config.Systems = fakeSystems{}
	config.SAN = blankSAN{}
	accepts := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { rest.Reply(w, http.StatusAccepted, struct{}{}) })
	config.Services = &clusterapi.Services{Public: accepts, OnFork: func(_ rest.Backend, own http.Handler) http.Handler {
		return httpapi.New(httpapi.Config{Cluster: own, Compute: accepts, Log: config.Log})
	}}
	config.Ceph, config.Usage, config.Recoverer = namedCephs{}, echoUsage{}, recoverer{}
	config.URLs, config.Log = fetch.New(nil, func(netip.Addr) bool { return false }), slog.New(slog.DiscardHandler)
	r.Mount("/cluster", rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: config.Log}.Wrap(clusterapi.Router(config)))
	e.handler, e.local = r, clusterapi.LocalRouter(config)
	node := e.Node
	node.Host.Platform = cluster.HostPlatform{Accelerator: "kvm", Models: "Nehalem"}
	node.Host.Inventory = cluster.HostInventory{
		Cells:   []cluster.HostCell{{Shared: cluster.CPUSet{0}, Pages: []cluster.PagePool{{SizeKiB: 2048, Count: 8}}}},
		Devices: []cluster.HostDevice{{Address: "0000:41:00.0", ID: "10de:2236", Cell: -1, Group: 3, Storage: true}},
	}
	e.Must(&cluster.UpdateNode{Node: node})
	e.do("POST /devices/offer", `{"devices":{"id":"10DE:2236","alias":"gpu"}}`)
	for _, request := range []string{"GET /devices", "GET /nodes/" + node.Name + "/hardware", "GET /rebalance", "POST /rebalance", "POST /rebalance/stop"} {
		e.do(request, "")
	}
	e.do("POST /failover/pause", `{"reason":"new switch"}`)
	e.do("GET /failover", "")
	e.do("POST /failover/resume", "")
	e.do("GET /quorum", "")
	e.Must(&cluster.CreateInstances{
		Request: "req-0", Project: e.Projs["demo"], User: e.Users["demo"],
		Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "g", Name: "gpu", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1,
			ExtraSpecs: map[string]string{"pci_passthrough:alias": "gpu:1"}}},
		Items: []cluster.NewInstance{{ID: "disk-user", Name: "disk-user", Hostname: "disk-user", Node: node.ID}},
	})
	e.Must(&cluster.DeleteInstance{ID: "disk-user"})
	grave, _ := e.Local().Tombstone(node.ID, "disk-user")
	e.Must(&cluster.ReportInstances{Node: node.ID, Reports: []cluster.InstanceReport{{ID: "disk-user", Epoch: grave.Epoch, Gone: true}}})
	e.do("POST /devices/release", `{"devices":{"node":"`+node.Name+`","addresses":["41:00.0"]}}`)
	e.do("POST /devices/withdraw", `{"devices":{"alias":"gpu"}}`)
	e.instance(webID, e.Node.ID, &cluster.Explanation{Considered: 1, Node: e.Node.ID})

	e.exchangeBackups()
	e.exchangeDiskMoves()
	e.exchangeServerSnapshots()
	e.instance("i2", e.Node.ID, &cluster.Explanation{Node: e.Node.ID})
	e.reportRunning("i2")
	e.do("POST /instances/i2/exec", `{"exec":{"command":["cat"],"stdin":"aGk=","timeout_seconds":5}}`)
	e.do("PATCH /instances/i2/limits", `{"limits":{"disk_write_iops_sec":500}}`)
	e.do("GET /instances/i2/dns", "")
	e.do("GET /storage-pools/local/contents", "")
	e.Must(&cluster.PutProject{Project: cluster.Project{ID: "sandbox", Name: "sandbox"}})
	e.do("GET /projects/sandbox/purge", "")
	e.do("POST /projects/sandbox/purge", `{"agreement":{"ids":["sandbox"],"recycle_bin":false}}`)
	e.exchangeServerAccess()
	e.exchangeImports()
	e.exchangeStoragePools()
	e.exchangeSAN()
	e.exchangeBMCs()
	e.exchangeCertificate()
	e.exchangeImportJobs()
	e.exchangeDiagnostics()
	e.exchangeShutdown()
	e.exchangeHostSystem()
	e.do("POST /roll", `{"roll":{"kind":"upgrade"}}`)
	for _, request := range []string{"GET /roll", "GET /roll/estimate", "POST /roll/pause", "POST /roll/resume", "POST /roll/cancel"} {
		e.do(request, "")
	}
	e.exchangeProtection()
	e.do("POST /tokens", `{"uses":2,"ttl":"1h","zone":"a"}`)
	e.do("GET /server-options", "")
	e.do("GET /program", "")
	e.do("GET /templates", "")
	e.do("POST /webhooks", `{"webhook":{"name":"chat","url":"https://example.org/x","headers":{"X-A":"b"}}}`)
	e.do("POST /ceph-pools", newCephPool)
	e.do("PATCH /ceph-pools/fast", `{"ceph_pool":{"monitors":["one:3300"]}}`)
	e.do("PUT /settings", `{"settings":{"restarts":3}}`)
	e.do("POST /users/demo/reset-totp", "")
	e.Must(&cluster.PutRecoveryKey{Node: e.Node.ID, Key: "key"})
	e.do("GET /recovery-keys/node-1", "")
	e.do("GET /network-grants", "")
	e.do("POST /network-grants/revoke-kept", `{"kinds":["reach-hosts"]}`)
	e.do("POST /keys/gossip/rotate", `{"keep":"1h"}`)
	e.do("GET /nodes/node-1/drain-plan", "")
	e.do("POST /nodes/node-1/drain", `{"cold":true}`)
	for path := range strings.FieldsSeq(strings.ReplaceAll(`/ /ca /addresses /state /check /cpu-models /settings /nodes /nodes/node-1
		/nodes/node-1/removal /nodes/node-1/loss /nodes/node-1/usage?range=day /usage /tokens /keys /instances/ID/placement /instances/ID/protection
		/instances/ID/replica /instances/ID/usage /instances/ID/slowness /events?limit=5 /webhooks /ceph-pools /ceph-pools/fast /backup /recovery
		/ceph-pools/fast/space /shared-dir/space /nodes/node-1/disks`, "ID", webID)) {
		e.do("GET "+path, "")
	}
	for _, path := range []string{"/server-tree", "/capacity?project=demo", "/statement", "/tasks", "/incidents", "/search?q=web", "/names?ids=" + webID, "/instances?status=BUILD&sort=cpu&descending=true"} {
		e.do("GET "+path, "")
	}
	for _, request := range []string{"POST /nodes/node-1/undrain", "DELETE /tokens/t1", "DELETE /webhooks/chat", "POST /recovery"} {
		e.do(request, "")
	}
	lost := e.second()
	e.do("POST /instances/"+e.replicated(lost)+"/scrub", "")
	in, _ := e.Local().Instance("i3")
	e.Must(&cluster.ReportScrub{ID: in.ID, Done: true, Progress: cluster.ScrubProgress{Copies: e.Local().ScrubCopies(in),
		Findings: []cluster.ScrubFinding{{Kind: cluster.FindingUnreadable, Node: in.Node, Disk: "root"}}}})
	e.do("GET /instances/i3/scrub", "")
	e.do("GET /instances/i3/copies", "")
	e.do("POST /instances/i3/recover", `{"copy":"primary"}`)
	e.do("DELETE /instances/i3/copies/1", "")
	e.exchangeVolumeCopies(lost)
	e.Must(&cluster.RecordCephAddresses{Ceph: "fsid-one", Node: lost, Addresses: []string{"10.0.0.2"}})
	e.do("POST /nodes/node-0/confirm-dead", "")
	e.exchangeReplacement(lost)
	e.Must(&cluster.RecoverCluster{ID: "r", Leader: e.Node.ID, Lost: []cluster.NodeID{lost}})
	for _, request := range []string{"POST /ceph-pools/fast/nodes/node-0/unfence", "DELETE /nodes/node-0?force=true", "DELETE /ceph-pools/fast"} {
		e.do(request, "")
	}
	node.ID, node.Name, node.Address = "0c6a", "node-2", "192.0.2.13"
	e.Must(&cluster.RestoreCluster{From: e.Local().Authority().ClusterID, Authority: cluster.Authority{ClusterID: "restored"}, Node: node,
		Project: cluster.Project{ID: "p", Name: "spare"}, Admin: cluster.User{ID: "u", Name: "spare"}})
	e.do("POST /confirm-restore", "")
	for route := range e.pending {
		t.Errorf("%s was not sent: add a request to this test", route)
	}
}

func (e *exchanges) exchangeBackups() {
	e.do("POST /backup-targets", s3Target)
	e.do("PATCH /backup-targets/offsite", `{"backup_target":{"verify_days":7,"keep_deleted_seconds":60}}`)
	e.Must(&cluster.CreateVolume{Volume: cluster.Volume{
		ID: cluster.VolumeID(rest.NewUUID()), Name: "data", Project: e.Projs["demo"], User: e.Users["demo"], SizeGiB: 1, Type: "local",
	}})
	e.do("POST /backups", `{"backup":{"volume":"data","name":"first"}}`)
	e.do("POST /backup-schedules", `{"backup_schedule":{"name":"nightly","project":true,"schedule":"daily","keep":{"last":3}}}`)
	e.do("PATCH /backup-schedules/nightly", `{"backup_schedule":{"enabled":false}}`)
	var b *cluster.Backup
	for b = range e.Local().Backups(cluster.BackupQuery{}) {
		e.Must(&cluster.StartBackup{ID: b.ID, Node: e.Node.ID, Manifest: string(b.ID)})
	}
	done := &cluster.ReportBackup{ID: b.ID, Manifest: string(b.ID), Done: true}
	b, _ = e.Local().Backup(b.ID)
	for _, d := range e.Local().PlanBackup(b).Disks {
		done.Disks = append(done.Disks, cluster.BackupDisk{Name: d.Name, Bytes: d.Bytes})
	}
	e.Must(done)
	backup := fmt.Sprint("/backups/", b.ID)
	for _, request := range []string{
		"GET /backup-targets", "GET /backup-targets/offsite", "GET /backup-targets/offsite/recovery-key",
		"POST /backup-targets/offsite/verify", "POST /backup-targets/offsite/collect?now=true",
		"GET /backups?kind=server&limit=1", "GET " + backup, "POST " + backup + "/verify",
		"GET /backup-schedules", "GET /backup-schedules/nightly", "POST /backup-schedules/nightly/run", "DELETE /backup-schedules/nightly",
	} {
		e.do(request, "")
	}
	e.do("GET "+backup+"/files?path=/sda1", "")
	e.do("GET "+backup+"/download?path=/sda1/a", "")
	e.do("POST "+backup+"/download-link", `{"download_link":{"path":"/sda1"}}`)
	e.do("POST "+backup+"/restore", `{"restore":{"name":"copy"}}`)
	for r := range e.Local().BackupRestoresOn(e.Node.ID) {
		e.Must(&cluster.ReportBackupRestore{ID: r.ID, Node: r.Node, Done: true})
	}
	e.do("POST /project-imports", `{"project_import":{"step":"plan","source":{"project":{"id":"far","name":"far"}}}}`)
	e.do("POST /backup-targets/offsite/restore-project", `{"project_restore":{"project":"demo","drill":true}}`)
	for r := range e.Local().BackupRestoresOn(e.Node.ID) {
		e.Must(&cluster.ReportBackupRestore{ID: r.ID, Node: r.Node, Done: true})
	}
	e.do("POST /projects/demo-drill/end-drill", "")
	e.do("POST /standbys", `{"standby":{"project":"demo","target":"offsite","overwrite":true}}`)
	e.do("GET /standbys", "")
	e.do("GET /standbys/demo", "")
	e.do("POST /standbys/demo/activate", `{"activation":{"dry_run":true}}`)
	e.do("DELETE /standbys/demo", "")
	e.do("POST /projects/demo/reclaim", `{"hand_over":{}}`)
	e.do("GET /backup-coverage?days=3", "")
	e.do("DELETE "+backup, "")
	e.do("GET /backups?status=deleted", "")
	e.do("POST "+backup+"/recover", "")
	e.do("POST "+backup+"/protect", `{"protection":{"seconds":60}}`)
	e.reportRunning(webID)
	e.exchangeHandover()
	saved := "/backups/" + string(e.saveServer(webID))
	e.do("POST "+saved+"/test", "")
	e.do("POST "+saved+"/restore", `{"restore":{"replace":true,"instant":true}}`)
	e.do("GET "+saved, "")
	e.do("GET /instances/"+string(webID)+"/restore", "")
	e.do("POST /instances/"+string(webID)+"/cancel-restore", "")
	for r := range e.Local().BackupRestoresOn(e.Node.ID) {
		e.Must(&cluster.ReportBackupRestore{ID: r.ID, Node: r.Node, Discarded: true})
	}
	e.do("GET /instances/"+webID+"/restore-point?before=2100-01-01T00:00:00Z", "")
	clock, _, _ := e.Local().BackupClock()
	e.Must(&cluster.AdvanceBackupClock{Number: clock.Number, By: 2 * time.Minute})
	e.do("DELETE /backup-targets/offsite?force=true", "")
}

func (e *exchanges) exchangeReplacement(lost cluster.NodeID) {
	n, _ := e.Local().Node(lost)
	plan := e.Local().PlanReplacement(n)
	e.do("GET /nodes/node-0/replacement", "")
	e.do("POST /nodes/node-0/replace", `{"replacement":{"plan":"`+plan.Digest()+`"}}`)
	e.do("GET /replacements", "")
	e.do("POST /nodes/node-0/end-replacement", "")
}

// exchangeHandover repeats the request of a handover whose target has been written, and withdraws it.
func (e *exchanges) exchangeHandover() {
	web, _ := e.Local().Instance(webID)
	target, _ := e.Local().BackupTarget("offsite")
	asked := cluster.HandoverRequest{Code: "code", Project: web.Project, Servers: []cluster.InstanceID{webID}, Target: target.ID}
	asked.By = cluster.By{User: web.User, Request: "req-1"}
	e.Must(&cluster.BeginHandover{Request: asked})
	e.do("POST /projects/demo/reclaim", `{"hand_over":{"servers":["`+webID+`"]}}`)
	if h, _ := e.Local().Handover(web.Project); h.State != cluster.HandoverWithdrawn {
		e.t.Errorf("a reclaim before the server has stopped leaves the handover %s", h.State)
	}
	e.Must(&cluster.BeginHandover{Request: asked})
	e.Must(&cluster.AdvanceHandover{Project: web.Project, Code: "code", Announced: cluster.HandoverChecking})
	e.Must(&cluster.AdvanceHandover{Project: web.Project, Code: "code"})
	e.do("POST /projects/demo/hand-over", `{"hand_over":{"servers":["`+webID+`"]}}`)
	e.do("GET /project-sites", "")
	web, _ = e.Local().Instance(webID)
	off := cluster.InstanceReport{ID: webID, Generation: web.Generation, Epoch: web.Epoch, Power: cluster.PowerShutdown, Boot: web.Boot}
	e.Must(&cluster.ReportInstances{Node: web.Node, Reports: []cluster.InstanceReport{off}})
	e.do("POST /projects/demo/reclaim", `{"hand_over":{}}`)
	e.reportRunning(webID)
}
