package kubernetes

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
)

// startProvider installs the resource types and webhooks of one of Cluster API's programs, and starts it.
func (s *site) startProvider(module, program string, port int) {
	source := s.source(module)
	s.addTypes("--filename", source+"/config/crd/bases")
	webhooks, err := os.ReadFile(source + "/config/webhook/manifests.yaml")
	s.Must(err)
	certificate, err := os.ReadFile(s.dir + "/tls.crt")
	s.Must(err)
	local := fmt.Sprintf("caBundle: %s\n    url: https://localhost:%d", base64.StdEncoding.EncodeToString(certificate), port)
	manifest := regexp.MustCompile(`service:\s+name: \S+\s+namespace: \S+\s+path: `).ReplaceAllLiteralString(string(webhooks), local)
	s.apply(strings.ReplaceAll(manifest, "-webhook-configuration", "-"+program))
	s.runController(s.drivers+"/"+program, "--webhook-cert-dir="+s.dir, "--webhook-port="+strconv.Itoa(port),
		"--health-addr=0", "--diagnostics-address=0")
}

func (s *site) startClusterAPI() {
	s.addTypes("--filename", s.source("github.com/k-orc/openstack-resource-controller/v2")+"/config/crd/bases")
	s.startProvider("sigs.k8s.io/cluster-api", "cluster-api", 9443)
	s.startProvider("sigs.k8s.io/cluster-api-provider-openstack", "cluster-api-provider-openstack", 9444)
	s.kubectl("label", "crd", "openstackclusters.infrastructure.cluster.x-k8s.io", "openstackmachines.infrastructure.cluster.x-k8s.io",
		"cluster.x-k8s.io/v1beta1=v1beta1")
	s.kubectl("create", "secret", "generic", "cloud-config", "--from-file=cacert="+s.CAFile(),
		"--from-file="+s.write("clouds.yaml", s.fromGuide("clouds:")))
}

// attachGuest gives a simulated server a network stack.
func (s *site) attachGuest(server harness.Server) *simnet.Guest {
	g, err := simnet.NewGuest(server.Name, s.project.List("ports", "device_id="+server.ID)[0].AsPort())
	s.Must(err)
	s.T.Cleanup(g.Close)
	s.Must(g.Attach(s.Node(server.Host).Host))
	return g
}

// An OpenStackCluster gets a network, a load balancer, a bastion and three machines, of which one boots from a
// volume. The control plane's machine reaches itself through the load balancer, as kubeadm needs it to.
func TestClusterAPI_CreatesAndDeletesACluster(t *testing.T) {
	s := newSimulatedSite(t)
	s.startClusterAPI()
	s.project.Do(http.MethodPost, "/compute/v2.1/os-server-groups",
		simnet.Object{"server_group": simnet.Object{"name": "spread", "policies": []string{"anti-affinity"}}}, nil)
	before := s.resources()
	servers := map[string]harness.Server{}

	s.step("the cluster gets its servers", func() {
		s.apply(s.manifest("cluster.yaml", "EXTERNAL", s.project.External))
		for name, m := range map[string]struct{ label, rootVolume string }{
			"control":  {"cluster.x-k8s.io/control-plane", "rootVolume: {sizeGiB: 2, type: shared}"},
			"worker-1": {"worker", ""},
			"worker-2": {"worker", ""},
		} {
			s.apply(s.manifest("machine.yaml", "NAME", name, "LABEL", m.label, "ROOT-VOLUME", m.rootVolume))
		}
		s.await("openstackcluster/shop", ".status.bastion.state", "ACTIVE")
		hosts := map[string]bool{}
		for _, name := range []string{"control", "worker-1", "worker-2"} {
			id := strings.TrimPrefix(s.await("machine/"+name, ".spec.providerID", ""), "openstack:///")
			server := s.WaitStatus(s.Nodes[0], id, "ACTIVE", effectLimit)
			servers[name], hosts[server.Host] = server, true
		}
		if len(hosts) != 3 {
			s.T.Errorf("the machines are not on three hosts: %+v", servers)
		}
	})
	s.step("the API's address leads to the control plane", func() {
		address, err := netip.ParseAddr(s.await("cluster/shop", ".spec.controlPlaneEndpoint.host", ""))
		s.Must(err)
		control, worker := s.attachGuest(servers["control"]), s.attachGuest(servers["worker-1"])
		s.serveEcho(control, 6443)
		for _, from := range []func(func() error) error{s.Lab.Outside().Do, worker.Do, control.Do} {
			s.awaitResponse(from, netip.AddrPortFrom(address, 6443), "/", "control")
		}
	})
	s.step("the deletion leaves nothing", func() {
		s.remove("cluster/shop")
		s.awaitResources(before)
	})
}
