package kubernetes

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/e2e/internal/programs"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
	"github.com/kilonova/kilonova/internal/testenv"
)

// bootLimit is for an emulated Debian to boot and to start its kubelet.
const bootLimit = 20 * time.Minute

// registrar needs newer libraries of Kubernetes than the other drivers share.
var registrar = programs.Program{
	Module: "github.com/kubernetes-csi/node-driver-registrar", Version: "v1.3.1-0.20261123145223-94d9281501c9",
	Package: "./cmd/csi-node-driver-registrar", File: "csi-node-driver-registrar",
}

func buildNodeImage(t *testing.T, in installed) string {
	t.Helper()
	if err := registrar.Build(t.Context()); err != nil {
		t.Fatal(err)
	}
	paths := []string{in.kubernetes + "/kubelet", in.kubernetes + "/kube-proxy", in.drivers + "/cinder-csi-plugin", registrar.Path()}
	image, err := guest.BuildKubernetes(t.Context(), lab.CacheDir(), paths, func(step string) { t.Log(step) })
	if err != nil {
		t.Fatal(err)
	}
	return image
}

// bootNode creates a server that joins Kubernetes, and returns its ID.
func (s *site) bootNode(name, flavor, image string) string {
	kubeconfig, err := os.ReadFile(s.kubeconfig)
	s.Must(err)
	script := fmt.Sprintf("#!/bin/sh -e\ncd /etc/kubernetes\ncat >kubeconfig <<'EOF'\n%sEOF\ncat >cloud.conf <<'EOF'\n%sEOF\njoin-kubernetes\n",
		kubeconfig, s.fromGuide("[Global]"))
	var made struct{ Server struct{ ID string } }
	s.project.Do(http.MethodPost, "/compute/v2.1/servers", simnet.Object{"server": simnet.Object{
		"name": name, "imageRef": image, "flavorRef": flavor, "user_data": base64.StdEncoding.EncodeToString([]byte(script)),
		"networks": []simnet.Object{{"port": s.project.NewPort(s.network, s.group, nil).ID}},
	}}, &made)
	whole := s.Cluster
	s.T.Cleanup(func() {
		if whole.T.Failed() {
			via, _ := whole.Leader(whole.Ctx)
			if via != nil {
				console, _ := whole.Console(via, made.Server.ID)
				whole.T.Logf("the console of %s ends with:\n%s", name, console[max(0, len(console)-12000):])
			}
		}
	})
	return made.Server.ID
}

// Two real guests run kubelets. A pod writes to a volume of the guide's class, and answers through a Service.
// Its host loses power. The node's server fails over, and the pod continues on the other node with its data.
func TestPod_OutlivesItsHost(t *testing.T) {
	testenv.OnlyLong(t)
	in := install(t)
	image := buildNodeImage(t, in)
	s := newSite(t, in, cloud.Options{Nodes: 3, Outside: true, DiskMiB: 16 << 10})
	api := s.Nodes[0] // It stands for the virtual API address, so it gets no guest and keeps its power.
	s.SetEnabled(api, api, false)
	s.Kilonova(api, "project", "set", s.project.Name, "--ha")
	s.Kilonova(api, "flavor", "create", "node", "--vcpus", "1", "--ram", "1536", "--disk", "3")
	s.StockClient(api, "image", "create", "--public", "--disk-format", "qcow2", "--container-format", "bare", "--file", image, "node")
	s.createNetwork()
	s.startCloudController()
	s.startCSI()
	servers := map[string]*harness.Guest{}
	for _, name := range []string{"node-1", "node-2"} {
		id := s.bootNode(name, s.Flavor("node"), s.ImageID("node"))
		servers[name] = &harness.Guest{Cluster: s.Cluster, Via: api, Server: s.WaitStatus(api, id, "ACTIVE", bootLimit)}
	}
	if servers["node-1"].Host == servers["node-2"].Host {
		t.Fatalf("both nodes are on %s", servers["node-1"].Host)
	}
	for name, server := range servers {
		s.kubectl("wait", "node/"+name, "--for=create", "--timeout="+bootLimit.String())
		s.await("csinode/"+name, ".spec.drivers[0].nodeID", server.ID)
		s.await("node/"+name, ".spec.providerID", "openstack:///"+server.ID)
		server.AwaitReplica("")
		server.AwaitProtected()
	}
	if limit := s.field("csinode/node-1", ".spec.drivers[0].allocatable.count"); limit != "60" {
		t.Errorf("the node takes %s volumes", limit)
	}

	s.kubectl("cordon", "node-2")
	s.apply(s.manifest("claim.yaml", "NAME", "data", "CLASS", "durable", "SIZE", "1Gi", "SOURCE", "null"))
	s.apply(s.manifest("web.yaml"))
	s.apply(s.manifest("service.yaml", "POLICY", "Local"))
	outside, service := s.Lab.Outside().Do, s.serviceAddress()
	s.awaitResponse(outside, service, "/starts", "\r\n\r\nnode-1\n")

	s.apply(s.manifest("claim.yaml", "NAME", "data", "CLASS", "durable", "SIZE", "2Gi", "SOURCE", "null"))
	s.await("pvc/data", ".status.capacity.storage", "2Gi") // The kubelet reports this once the file system has grown.

	// The pod is deleted as an eviction would do it, so that it also moves if its node returns at once.
	s.kubectl("uncordon", "node-2")
	began := time.Now()
	s.Must(s.Node(servers["node-1"].Host).Host.PowerCut())
	s.kubectl("cordon", "node-1")
	s.kubectl("delete", "pods", "--all", "--wait=false")
	s.awaitResponse(outside, service, "/starts", "\nnode-2\n")
	s.LogDuration("from the power cut to the pod's answer", began)
	s.awaitResponse(outside, service, "/starts", "\r\n\r\nnode-1\n")
	s.awaitVolume("data", 2, servers["node-2"].ID)
	servers["node-1"].Refresh()
	servers["node-1"].RunsOnce()
}
