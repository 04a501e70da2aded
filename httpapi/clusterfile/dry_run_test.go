package clusterfile_test

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

// tryRequest returns the dry run of a request, or else the refusal of the dry run itself. It fails
// if anything changes.
func (s *site) tryRequest(path string, body any) (clusterapi.DryRun, string) {
	s.t.Helper()
	var reply struct {
		DryRun clusterapi.DryRun `json:"dry_run"`
	}
	var refusal string
	s.unchanged(func() {
		refusal = s.send("POST", "/cluster/v1/dry-run", keys{"dry_run": keys{"path": path, "body": body}}, &reply)
	})
	return reply.DryRun, refusal
}

func TestDryRun_GivesTheNeedsOrTheRefusal(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: "projects: {demo: {quotas: {gigabytes: 5}}}"})
	s.logIn("demo", "demo")
	fits, refusal := s.tryRequest("/volume/v3/volumes", keys{"volume": keys{"size": 3}})
	if fits.Needs["gigabytes"] != 3 || fits.Needs["volumes"] != 1 {
		t.Errorf("a volume that fits gets %+v %s", fits, refusal)
	}
	large, _ := s.tryRequest("/volume/v3/volumes", keys{"volume": keys{"size": 6}})
	s.want(large.Refusal, "This needs 6 GiB")
}

func TestDryRun_HasTheRightsOfItsCaller(t *testing.T) {
	s := newSite(t)
	id := rest.NewUUID()
	s.Must(&cluster.CreateInstances{
		Request: "req-1", Project: s.Projs["demo"], User: s.Users["demo"],
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 2, MemoryMiB: 512, DiskGiB: 3}},
		Items: []cluster.NewInstance{{ID: cluster.InstanceID(id), Name: "web", Hostname: "web"}},
	})
	s.logIn("other", "other")
	for path, body := range map[string]keys{
		"/compute/v2.1/servers/" + id + "/action": {"os-stop": nil},
		"/cluster/v1/instances/" + id + "/clone":  {"clone": keys{"name": "mine"}},
	} {
		answer, _ := s.tryRequest(path, body)
		s.want(answer.Refusal, "could not be found")
	}
	_, refusal := s.tryRequest("/cluster/v1/backup-targets", nil)
	s.want(refusal, "has no dry run")
	s.logIn("viewer", "demo")
	_, refusal = s.tryRequest("/volume/v3/volumes", keys{"volume": keys{"size": 1}})
	s.want(refusal, "403")
}

// A refused server leaves no schedule, and a repeated request gets the first answer, although its server
// has taken the last of the quota.
func TestFirstServer_CreatesBothOrNeither(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: "backup_targets: {main: {dir: /main}}\nprojects: {demo: {quotas: {instances: 1}}}"})
	s.Must(&cluster.PutFlavor{Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 1, MemoryMiB: 64, DiskGiB: 1, RxTxFactor: 1}})
	image := cluster.ImageID(rest.NewUUID())
	s.Must(&cluster.PutImage{Image: cluster.Image{
		ID: image, Owner: s.Projs["demo"], Name: "tiny", Status: cluster.ImageActive, Visibility: cluster.Private,
		Format: cluster.ImageFormat{Disk: "qcow2", Container: "bare"},
		Data: &cluster.ImageData{
			Root: cluster.Hash{1}, Size: 1 << 20, VirtualSize: 8 << 20, MD5: strings.Repeat("a", 32), SHA512: strings.Repeat("b", 128),
			Nodes: []cluster.NodeID{s.Node.ID},
		},
	}})
	s.logIn("demo", "demo")
	var reply struct {
		Made clusterapi.FirstServer `json:"first_server"`
	}
	create := func(flavor string) string {
		return s.send("POST", "/cluster/v1/first-server", keys{"first_server": keys{
			"request":         keys{"server": keys{"name": "web", "imageRef": image, "flavorRef": flavor, "networks": "none"}},
			"backup_schedule": keys{"name": "nightly", "tag": "nightly", "schedule": "daily", "keep": keys{"last": 1}},
		}}, &reply)
	}
	s.key = "once"
	s.unchanged(func() { s.want(create("unknown"), "400") })
	if refusal := create("1"); refusal != "" {
		t.Fatal(refusal)
	}
	first := reply.Made
	reply.Made.ServerID = ""
	if refusal := create("1"); refusal != "" || reply.Made != first || first.ServerID == "" {
		t.Errorf("after the server %q, the repetition gets %+v %s", first.ServerID, reply.Made, refusal)
	}
	s.want(s.get("/cluster/v1/backup-schedules"), `"name":"nightly"`)
	if n := s.Local().Usage(s.Projs["demo"]).Instances; n != 1 {
		t.Errorf("the project has %d servers", n)
	}
}
