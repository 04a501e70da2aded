package kubernetes

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/simnet"
)

const (
	nodePort   = 30080 // of the Service in testdata
	annotation = "loadbalancer.openstack.org/"
)

func (s *site) startCloudController() {
	s.runController(s.drivers+"/openstack-cloud-controller-manager", "--cloud-provider=openstack", "--cloud-config="+s.cloudConfig(),
		"--leader-elect=false", "--secure-port=0")
}

// serviceAddress waits until the Service "web" has a floating IP.
func (s *site) serviceAddress() netip.AddrPort {
	s.T.Helper()
	address, err := netip.ParseAddr(s.await("service/web", ".status.loadBalancer.ingress[0].ip", ""))
	s.Must(err)
	return netip.AddrPortFrom(address, 80)
}

// serveEcho answers each HTTP request to a port of a guest with the guest's name, and all that
// came before the request's body.
func (s *site) serveEcho(g *simnet.Guest, port uint16) {
	var l net.Listener
	s.Must(g.Do(func() (err error) {
		l, err = net.Listen("tcp4", netip.AddrPortFrom(g.Address(), port).String())
		return err
	}))
	s.T.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			seen := g.Name + "\n"
			conn.SetDeadline(time.Now().Add(5 * time.Second))
			for lines := bufio.NewScanner(conn); lines.Scan() && lines.Text() != ""; {
				seen += lines.Text() + "\n"
			}
			io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\n"+seen)
			conn.Close()
		}
	}()
}

// Two servers register as nodes, and a Service gets a load balancer that reaches both. It follows the
// Service's annotations and the loss of a node, and goes with the Service.
func TestCloudController_ServesNodesAndServices(t *testing.T) {
	s := newSimulatedSite(t)
	s.createNetwork()
	s.startCloudController()
	nodes := []*simnet.Guest{s.newNode("node-1", 0), s.newNode("node-2", 1)}
	for _, g := range nodes {
		s.serveEcho(g, nodePort)
	}
	outside, client := s.Lab.Outside().Do, s.Lab.Outside().Router()
	var service netip.AddrPort

	s.step("nodes get addresses and zones", func() {
		for _, g := range nodes {
			s.await("node/"+g.Name, `.status.addresses[?(@.type=="InternalIP")].address`, g.Address().String())
			s.await("node/"+g.Name, ".spec.providerID", "openstack:///"+g.Server)
			s.await("node/"+g.Name, `.metadata.labels.topology\.kubernetes\.io/zone`, "nova")
			s.await("node/"+g.Name, `.metadata.labels.node\.kubernetes\.io/instance-type`, "simnet")
		}
	})
	before := s.resources()
	s.step("a Service reaches every node", func() {
		s.apply(s.manifest("service.yaml", "POLICY", "Cluster"))
		service = s.serviceAddress()
		for _, g := range nodes {
			s.awaitResponse(outside, service, "/", g.Name)
		}
	})
	s.step("a UDP port is added and removed", func() {
		listeners := func(want int) {
			s.Eventually(fmt.Sprintf("the load balancer has %d listeners", want), effectLimit, func() error {
				var got struct{ Listeners []struct{ Protocol string } }
				if s.project.Do(http.MethodGet, "/load-balancer/v2/lbaas/listeners", nil, &got); len(got.Listeners) != want {
					return fmt.Errorf("it has %+v", got.Listeners)
				}
				return nil
			})
		}
		s.kubectl("patch", "service/web", "--patch", `{"spec": {"sessionAffinity": "ClientIP", "ports": [{"name": "dns", "protocol": "UDP", "port": 53}]}}`)
		listeners(2)
		s.kubectl("patch", "service/web", "--patch", `{"spec": {"ports": [{"$patch": "delete", "port": 53}]}}`)
		listeners(1)
	})
	s.step("proxy-protocol", func() {
		s.kubectl("annotate", "service/web", annotation+"proxy-protocol=true")
		s.awaitResponse(outside, service, "/", "PROXY TCP4 "+client+" ")
	})
	s.step("source ranges", func() {
		s.kubectl("patch", "service/web", "--patch", `{"spec": {"loadBalancerSourceRanges": ["203.0.113.0/24"]}}`)
		s.Eventually("the client is refused", effectLimit, func() error {
			if response, _ := fetch(outside, service, "/"); response != "" {
				return fmt.Errorf("it gets %q", response)
			}
			return nil
		})
		s.kubectl("patch", "service/web", "--patch", `{"spec": {"loadBalancerSourceRanges": ["`+client+`/32"]}}`)
		s.awaitResponse(outside, service, "/", "node-")
	})
	s.step("a new Service with x-forwarded-for", func() {
		s.remove("service/web")
		s.apply(s.manifest("service.yaml", "POLICY", "Cluster", "annotations: {}", "annotations: {"+annotation+`x-forwarded-for: "true"}`))
		s.awaitResponse(outside, s.serviceAddress(), "/", "x-forwarded-for: "+client)
	})
	s.step("the Service's deletion leaves nothing", func() {
		s.remove("service/web")
		s.awaitResources(before)
	})
	s.step("a node follows its server", func() {
		server := "/compute/v2.1/servers/" + nodes[1].Server
		s.project.Do(http.MethodPost, server+"/action", simnet.Object{"os-stop": nil}, nil)
		s.await("node/node-2", `.spec.taints[?(@.key=="node.cloudprovider.kubernetes.io/shutdown")].effect`, "NoSchedule")
		s.project.Do(http.MethodDelete, server, nil, nil)
		s.kubectl("wait", "node/node-2", "--for=delete", "--timeout="+effectLimit.String())
		s.kubectl("get", "node/node-1")
	})
}
