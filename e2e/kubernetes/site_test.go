package kubernetes

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
	"github.com/kilonova/kilonova/internal/testenv"
)

func TestMain(m *testing.M) { harness.Main(m) }

const guide = "../../docs/operations/kubernetes.md"

// site is a cluster with an external network and a shared directory, a project, and a Kubernetes
// control plane that has a credential of one of the project's members.
type site struct {
	*controlPlane
	project    *simnet.Project
	credential struct{ ID, Secret string }

	network simnet.Network // of the nodes
	group   string
}

// newSimulatedSite has simulated guests. Their nodes have no kubelets, so nothing may wait for their heartbeats.
func newSimulatedSite(t *testing.T) *site {
	testenv.OnlyLong(t)
	s := newSite(t, install(t), simnet.Options("", 3), "node-lifecycle-controller")
	s.project.CreateImage("raw", make([]byte, 1024))
	return s
}

func newSite(t *testing.T, in installed, opts cloud.Options, skippedControllers ...string) *site {
	opts.Flags = append(opts.Flags, "--shared-dir", t.TempDir())
	s := &site{controlPlane: &controlPlane{installed: in, Cluster: harness.NewLongCluster(t, opts, time.Hour)}}
	api := simnet.NewClient(s.Ctx, s.Cloud)
	api.OnError = func(err error) { s.Must(err) }
	t.Cleanup(api.Close)
	s.AwaitFaultTolerance()
	api.CreateExternalNetwork(cloud.ProviderNetwork)
	s.project = api.NewProject("k8s")

	var answer struct {
		Users      [1]struct{ ID string }
		Credential *struct{ ID, Secret string } `json:"application_credential"`
	}
	answer.Credential = &s.credential
	api.Admin(http.MethodGet, "/identity/v3/users?name=k8s-member", nil, &answer)
	s.project.Do(http.MethodPost, "/identity/v3/users/"+answer.Users[0].ID+"/application_credentials",
		simnet.Object{"application_credential": simnet.Object{"name": "kubernetes"}}, &answer)
	s.start(api.ProviderAddress(5).Addr().String(), skippedControllers...)
	return s
}

// step runs a subtest. Later steps depend on it, so the test ends if it fails.
func (s *site) step(name string, run func()) {
	whole := s.Cluster
	defer func() { s.Cluster = whole }()
	whole.Run(name, func(sub *harness.Cluster) {
		s.Cluster = sub
		run()
	})
}

// createNetwork creates the nodes' subnet, its router, and a security group that admits nothing.
func (s *site) createNetwork() {
	s.network, s.group = s.project.NewNetwork("192.168.1.0/24"), s.project.NewGroup()
	s.project.NewRouter(s.network)
}

// fromGuide returns the guide's file that begins with a line, with the site's values in it.
func (s *site) fromGuide(firstLine string) string {
	s.T.Helper()
	page, err := os.ReadFile(guide)
	s.Must(err)
	block := regexp.MustCompile("(?s)```\\w+(\n *)(" + regexp.QuoteMeta(firstLine) + "\n.*?)```").FindStringSubmatch(string(page))
	if block == nil {
		s.T.Fatalf("%s has no file that begins with %q", guide, firstLine)
	}
	return strings.NewReplacer(block[1], "\n", "NODE", s.Nodes[0].Host.Address(), "/etc/config/ca.pem", s.CAFile(),
		"CREDENTIAL-ID", s.credential.ID, "CREDENTIAL-SECRET", s.credential.Secret,
		"SUBNET-ID", strings.Join(s.network.Subnets, ""), "EXTERNAL-NETWORK-ID", s.project.External).Replace(block[2])
}

func (s *site) cloudConfig() string { return s.write("cloud.conf", s.fromGuide("[Global]")) }

// manifest returns a file of testdata after replacing pairs of texts.
func (s *site) manifest(name string, replacements ...string) string {
	s.T.Helper()
	text, err := os.ReadFile(filepath.Join("testdata", name))
	s.Must(err)
	return strings.NewReplacer(replacements...).Replace(string(text))
}

// newNode creates a simulated server on a host, and registers it as a kubelet would.
func (s *site) newNode(name string, host int) *simnet.Guest {
	g := s.project.NewGuest(name, s.Nodes[host].Host, s.project.NewPort(s.network, s.group, nil))
	s.kubectl("create", "--filename", s.write("node.yaml", s.manifest("node.yaml", "NAME", name, "SERVER", g.Server)))
	return g
}

// fetch sends an HTTP request from a network namespace, and returns the whole response.
func fetch(inNamespace func(func() error) error, to netip.AddrPort, path string) (response string, err error) {
	err = inNamespace(func() error {
		conn, err := net.DialTimeout("tcp4", to.String(), 2*time.Second)
		if err != nil {
			return err
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(10 * time.Second))
		fmt.Fprintf(conn, "GET %s HTTP/1.0\r\n\r\n", path)
		text, err := io.ReadAll(conn)
		response = string(text)
		return err
	})
	return response, err
}

// awaitResponse waits until the response to a request contains a text.
func (s *site) awaitResponse(inNamespace func(func() error) error, to netip.AddrPort, path, want string) {
	s.T.Helper()
	s.Eventually(fmt.Sprintf("%s answers with %q", to, want), harness.WaitLimit, func() error {
		response, err := fetch(inNamespace, to, path)
		if err == nil && !strings.Contains(response, want) {
			err = fmt.Errorf("it answers %q", response)
		}
		return err
	})
}

// collections are the lists that the drivers add to.
var collections = []string{
	"/compute/v2.1/servers", "/compute/v2.1/os-server-groups", "/volume/v3/volumes", "/volume/v3/snapshots",
	"/load-balancer/v2/lbaas/loadbalancers", harness.NetworkAPI + "networks", harness.NetworkAPI + "subnets", harness.NetworkAPI + "ports",
	harness.NetworkAPI + "routers", harness.NetworkAPI + "floatingips", harness.NetworkAPI + "security-groups",
}

// resources describes what the project has. Its default security group appears on first use and
// stays, so it is left out.
func (s *site) resources() (all []string) {
	for _, path := range collections {
		var answer map[string]json.RawMessage
		var list []struct{ ID, Name string }
		s.project.Do(http.MethodGet, path, nil, &answer)
		key := strings.ReplaceAll(strings.TrimPrefix(filepath.Base(path), "os-"), "-", "_")
		s.Must(json.Unmarshal(answer[key], &list))
		for _, r := range list {
			if r.Name != "default" {
				all = append(all, fmt.Sprintf("%s %s %s", key, r.ID, r.Name))
			}
		}
	}
	slices.Sort(all)
	return all
}

// awaitResources waits until the project has exactly those resources again.
func (s *site) awaitResources(before []string) {
	s.T.Helper()
	s.Eventually("nothing is left", effectLimit, func() error {
		if now := s.resources(); !slices.Equal(now, before) {
			return fmt.Errorf("the project has %q, and had %q", now, before)
		}
		return nil
	})
}
