package backups

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// site is a cluster with a target of its own. Its Guest is the writer, wherever that runs.
type site struct {
	*fixture
	name    string // of the cluster in clouds.yaml, and of its target
	project string // as this cluster calls it
	outside harness.Network
	clouds  string
}

// newSites starts two clusters of one node, with their targets.
func newSites(t *testing.T) (first, second *site) {
	first, second = startSites(t, 1)
	for _, s := range []*site{first, second} {
		s.addTarget("target", "add", s.name, "--dir", s.target)
	}
	return first, second
}

// addTarget runs a command that adds a target, and keeps its recovery key.
func (s *site) addTarget(args ...string) {
	var added clusterapi.BackupTarget
	backupCommand(s.Cluster, &added, args...)
	s.Must(os.WriteFile(s.keyFile, []byte(added.RecoveryKey), 0o600))
}

// startSites starts two clusters, each with an empty directory for its target.
func startSites(t *testing.T, nodes int) (first, second *site) {
	small, clouds := harness.BuildSmall(t), map[string]any{}
	image, err := os.ReadFile(small.DiskRaw)
	if err != nil {
		t.Fatal(err)
	}
	first, second = &site{name: "first", project: "admin"}, &site{name: "second", project: "shop"}
	cloudsFile := filepath.Join(t.TempDir(), "clouds.yaml")
	for _, s := range []*site{first, second} {
		f := &fixture{points: harness.NewFailpoints(t), image: image, target: filepath.Join(t.TempDir(), "target"), keyFile: filepath.Join(t.TempDir(), "key")}
		c := harness.NewLongCluster(t, cloud.Options{Nodes: nodes, Outside: true, Env: f.points.Env, Flags: []string{"--disk-ratio", "100"}}, 25*time.Minute)
		f.Guest = &harness.Guest{Cluster: c, Via: c.Nodes[0]}
		s.fixture, s.outside, s.clouds = f, c.CreateCloudResources(small), cloudsFile
		c.Must(os.Mkdir(f.target, 0o700))
		var file struct{ Clouds map[string]any }
		text, err := os.ReadFile(c.CloudsFile())
		c.Must(err)
		c.Must(yaml.Unmarshal(text, &file))
		clouds[s.name] = file.Clouds[cloud.CloudName]
	}
	text, err := yaml.Marshal(map[string]any{"clouds": clouds})
	first.Must(err)
	first.Must(os.WriteFile(cloudsFile, text, 0o600))
	return first, second
}

// bootWriter starts a guest behind a router, which writes numbered records to its root disk and a volume.
func bootWriter(first *site) {
	inside := first.NewPrivateNetwork("inside", "10.9.0.0/24")
	first.NewRouter("edge", first.outside, inside.Subnet)
	port := first.NetworkCreate("ports", harness.Object{"network_id": inside.ID,
		"security_groups": []string{first.NewSecurityGroup("ping", harness.Object{"protocol": "icmp"})}})
	first.NewFloatingIP(first.outside, port.ID)
	request := first.PlainServer("writer")
	request["networks"] = []harness.Object{{"port": port.ID}}
	first.Guest = awaitGuest(first.Cluster, first.CreateServer(first.Via, request))
	first.volume = first.MakeVolume("data", nil)
	first.Attach(first.volume)
	device := first.Device("its volume", func(d guest.Device) bool { return d.Serial != "" && strings.HasPrefix(first.volume, d.Serial) })
	first.AwaitVolume(first.volume, "in-use")
	first.startWriter("vda", device)
}

// read adds another site's target as a read-only one.
func (s *site) read(other *site) {
	backupCommand(s.Cluster, nil, "target", "add", other.name, "--dir", other.target, "--read-only", "--recovery-key-file", other.keyFile)
}

// try runs "kilonova standby".
func (s *site) try(args ...string) (string, error) {
	return s.kilonova(append([]string{"standby"}, args...)...)
}

// kilonova runs a command from outside the hosts.
func (s *site) kilonova(args ...string) (string, error) {
	cmd := s.Via.KilonovaOutside(s.Ctx, append(slices.Clone(args), "--os-cloud", s.name)...)
	cmd.Env = append(cmd.Env, "OS_CLIENT_CONFIG_FILE="+s.clouds)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// command is try for a command that must succeed.
func (s *site) command(args ...string) {
	s.T.Helper()
	began := time.Now()
	out, err := s.try(args...)
	if s.T.Logf("standby %s took %v:\n%s", strings.Join(args, " "), time.Since(began), out); err != nil {
		s.T.Fatal(err)
	}
}

// awaitStandby waits until the standby is as check wants it.
func (s *site) awaitStandby(what string, check func(clusterapi.Standby) bool) clusterapi.Standby {
	s.T.Helper()
	var res struct{ Standby clusterapi.Standby }
	s.Eventually(what, harness.BootLimit, func() error {
		err := s.Get(s.Ctx, s.Via, "/cluster/v1/standbys/"+s.project, &res)
		if text, _ := json.Marshal(res); err == nil && !check(res.Standby) {
			err = fmt.Errorf("it is %s", text)
		}
		return err
	})
	return res.Standby
}

// awaitCopy waits until the writer's copy is complete, and has a given backup unless that is nil.
func (s *site) awaitCopy(b *backup) clusterapi.StandbyMember {
	s.T.Helper()
	return s.awaitStandby("the standby has the backup", func(sb clusterapi.Standby) bool {
		return len(sb.Members) == 2 && sb.Members[0].Status == "ready" && (b == nil || sb.Members[0].BackupID == b.ID)
	}).Members[0]
}

// save takes a backup of the writer after it has written more.
func (s *site) save() *backup {
	s.T.Helper()
	s.awaitWrites()
	return s.await(s.request(), "available")
}

// files copies the disks that the site has of the writer, which need not have a domain.
func (s *site) files() diskFiles {
	s.T.Helper()
	find := func(pattern string) string {
		out, err := s.Via.Host.Run(s.Ctx, "find", s.Via.Host.DataDir()+"/", "-type", "f", "-path", pattern)
		if s.Must(err); len(strings.Fields(out)) != 1 {
			s.T.Fatalf("the files %s are %q", pattern, out)
		}
		return strings.TrimSpace(out)
	}
	return s.copyOut(s.Via, find("*/"+s.ID+"/*/disk.root"), find("*/volumes/"+s.volume+"*/disk"))
}

// checkRuns checks that the writer runs here with the records up to one step, which it returns, and that the
// outside reaches it.
func (s *site) checkRuns() int {
	s.T.Helper()
	s.Server = s.WaitStatus(s.Via, s.ID, "ACTIVE", harness.BootLimit)
	var addresses struct{ FloatingIPs []harness.NetworkResource }
	s.Must(s.Get(s.Ctx, s.Via, harness.NetworkAPI+"floatingips", &addresses))
	awaitPing(s.Cluster, addresses.FloatingIPs[0].Floating)
	return s.checkOneMoment(s.files())
}

// continueWriting has a guest that was started again write the records after a step.
func (s *site) continueWriting(step int) {
	s.T.Helper()
	s.Guest = awaitGuest(s.Cluster, s.ID)
	script := strings.Replace(strings.ReplaceAll(writerScript, "\n", " "), "n=1;", fmt.Sprintf("n=%d;", step+1), 1)
	s.Command(fmt.Sprintf("sh -c '%s' writer vda vdb >/dev/null 2>&1 &", script))
	s.WaitConsole(s.Via, s.ID, fmt.Sprintf("step %d done", step+1), harness.BootLimit)
}

// checkOff checks that the writer has no QEMU here, and cannot be started.
func (s *site) checkOff(why string) {
	s.T.Helper()
	s.AwaitStatus("SHUTOFF")
	answer, _ := s.TryAction("os-start", nil)
	qemus, err := s.Via.Host.QEMUs()
	if s.Must(err); len(qemus) > 0 || answer.Status != 409 || !strings.Contains(string(answer.Body), why) {
		s.T.Fatalf("%s has the QEMUs %v, and answers a start with %d %s", s.name, qemus, answer.Status, answer.Body)
	}
}

// identities returns what a tool such as Terraform knows the project's resources by.
func (s *site) identities() (all []string) {
	s.T.Helper()
	var server struct {
		Server struct {
			Project string `json:"tenant_id"`
		}
	}
	s.Must(s.Get(s.Ctx, s.Via, "/compute/v2.1/servers/"+s.ID, &server))
	for _, query := range []string{"networks?name=inside", "subnets?cidr=10.9.0.0/24", "routers?name=edge", "floatingips?", "security-groups?name=ping",
		"security-group-rules?protocol=icmp", "ports?device_id=" + s.ID, "ports?device_owner=network:router_interface"} {
		var lists map[string]json.RawMessage
		var found []harness.NetworkResource
		s.Must(s.Get(s.Ctx, s.Via, harness.NetworkAPI+query+"&project_id="+server.Server.Project, &lists))
		collection, _, _ := strings.Cut(query, "?")
		if s.Must(json.Unmarshal(lists[strings.ReplaceAll(collection, "-", "_")], &found)); len(found) != 1 {
			s.T.Fatalf("%s has %+v for %s", s.name, found, query)
		}
		all = append(all, fmt.Sprint(query, " ", found[0].ID, " ", found[0].FixedIPs))
	}
	return append(all, server.Server.Project, onlyVolume(s.Guest), s.PortsOf(s.ID)[0].MAC)
}
