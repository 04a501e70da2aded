package routers

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/simnet"
)

const (
	lbaas    = "/load-balancer/v2.0/lbaas/"
	nodePort = 30080
)

// kubernetes sends the requests of cloud-provider-openstack's controller manager and Cinder CSI
// driver, as their source has them. Neither program runs.
type kubernetes struct {
	*site
	*tenant
	node *simnet.Guest

	made struct {
		Loadbalancer struct {
			ID        string
			Port      string `json:"vip_port_id"`
			Listeners []struct{ ID string }
			Pools     []struct{ ID string }
		}
		Listener, Pool, Volume, Snapshot struct{ ID string }
	}
	floating netip.Addr
}

// A Service gets each of the annotations that tell its pods the client's address, and a claim gets a volume.
func TestKubernetes_ServicesAndVolumes(t *testing.T) {
	s := newSite(t)
	k := &kubernetes{site: s, tenant: s.newTenant("k8s", 1)}
	k.node = k.web[1]
	k.serveNodePort()
	s.step("a Service", k.createService)
	s.step("proxy-protocol", k.proxyProtocol)
	s.step("x-forwarded-for, to an IPv6 member", k.forwardedFor)
	s.step("a PersistentVolumeClaim", k.volume)
}

// serveNodePort answers each HTTP request with all that came before its body.
func (k *kubernetes) serveNodePort() {
	for _, version := range []string{"IPv4", "IPv6"} {
		k.Allow(k.group, simnet.Object{"protocol": "tcp", "ethertype": version, "port_range_min": nodePort, "port_range_max": nodePort})
	}
	for network, address := range map[string]netip.Addr{"tcp4": k.node.Address(), "tcp6": k.node.Address6()} {
		var l net.Listener
		k.Must(k.node.Do(func() (err error) {
			l, err = net.Listen(network, netip.AddrPortFrom(address, nodePort).String())
			return err
		}))
		k.T.Cleanup(func() { l.Close() })
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				seen := "from " + conn.RemoteAddr().String() + "\n"
				conn.SetDeadline(time.Now().Add(5 * time.Second))
				for lines := bufio.NewScanner(conn); lines.Scan() && lines.Text() != ""; {
					seen += lines.Text() + "\n"
				}
				io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\n"+seen)
				conn.Close()
			}
		}()
	}
}

// memberSees waits until a request from the outside reaches the node with all the given texts.
func (k *kubernetes) memberSees(texts ...string) {
	k.T.Helper()
	k.Eventually(fmt.Sprintf("the member sees %q", texts), effectLimit, func() error {
		return k.outside.Do(func() error {
			dialer := net.Dialer{Timeout: 2 * time.Second, LocalAddr: &net.TCPAddr{IP: simnet.Far.AsSlice()}}
			conn, err := dialer.Dial("tcp4", netip.AddrPortFrom(k.floating, 80).String())
			if err != nil {
				return err
			}
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(5 * time.Second))
			io.WriteString(conn, "GET / HTTP/1.0\r\n\r\n")
			seen, _ := io.ReadAll(conn)
			for _, text := range texts {
				if !strings.Contains(string(seen), text) {
					return fmt.Errorf("it sees %q", seen)
				}
			}
			return nil
		})
	})
}

func (k *kubernetes) send(method, path, key string, fields any) {
	k.Project.Do(method, path, simnet.Object{key: fields}, &k.made)
}

func (k *kubernetes) members(address netip.Addr, subnet string) []simnet.Object {
	return []simnet.Object{{"name": "node-1", "address": address, "protocol_port": nodePort, "subnet_id": subnet}}
}

func serviceListener(protocol string) simnet.Object {
	return simnet.Object{
		"name": "listener_0", "protocol": protocol, "protocol_port": 80, "connection_limit": -1, "allowed_cidrs": []string{"0.0.0.0/0"},
		"timeout_client_data": 50000, "timeout_member_connect": 5000, "timeout_member_data": 50000, "timeout_tcp_inspect": 0,
	}
}

func (k *kubernetes) createService() {
	listener := serviceListener("TCP")
	listener["default_pool"] = simnet.Object{"protocol": "TCP", "lb_algorithm": "ROUND_ROBIN", "members": k.members(k.node.Address(), k.front.Subnets[0])}
	k.send(http.MethodPost, lbaas+"loadbalancers", "loadbalancer", simnet.Object{
		"name": "kube_service_kubernetes_default_web", "provider": "amphora", "vip_subnet_id": k.front.Subnets[0], "listeners": []simnet.Object{listener},
	})
	k.made.Listener.ID, k.made.Pool.ID = k.made.Loadbalancer.Listeners[0].ID, k.made.Loadbalancer.Pools[0].ID
	k.floating = k.Project.Create("floatingips", "floatingip", simnet.Object{"floating_network_id": k.External, "port_id": k.made.Loadbalancer.Port}).Floating
	k.memberSees("GET /")
}

// replacePool does what the controller does with a pool of the wrong protocol.
func (k *kubernetes) replacePool(protocol string, members []simnet.Object) {
	k.Project.Do(http.MethodDelete, lbaas+"pools/"+k.made.Pool.ID, nil, nil)
	k.send(http.MethodPost, lbaas+"pools", "pool", simnet.Object{"listener_id": k.made.Listener.ID, "protocol": protocol, "lb_algorithm": "ROUND_ROBIN"})
	k.Project.Do(http.MethodPut, lbaas+"pools/"+k.made.Pool.ID+"/members", simnet.Object{"members": members}, nil)
	k.send(http.MethodPost, lbaas+"healthmonitors", "healthmonitor",
		simnet.Object{"pool_id": k.made.Pool.ID, "type": "TCP", "delay": 5, "timeout": 3, "max_retries": 1, "max_retries_down": 3})
}

func (k *kubernetes) proxyProtocol() {
	k.replacePool("PROXY", k.members(k.node.Address(), k.front.Subnets[0]))
	k.memberSees("PROXY TCP4 " + simnet.Far.String() + " ")
}

func (k *kubernetes) forwardedFor() {
	k.Project.Do(http.MethodDelete, lbaas+"listeners/"+k.made.Listener.ID, nil, nil)
	listener := serviceListener("HTTP")
	listener["loadbalancer_id"], listener["insert_headers"] = k.made.Loadbalancer.ID, simnet.Object{"X-Forwarded-For": "true"}
	k.send(http.MethodPost, lbaas+"listeners", "listener", listener)
	k.replacePool("HTTP", k.members(k.node.Address6(), k.front.Subnets[1]))
	k.memberSees("from [2001:db8:1:1:", "x-forwarded-for: "+simnet.Far.String())
	k.Project.Do(http.MethodDelete, lbaas+"loadbalancers/"+k.made.Loadbalancer.ID+"?cascade=true", nil, nil)
}

// volume creates, attaches, grows, snapshots, detaches and deletes a volume.
func (k *kubernetes) volume() {
	cinder := "/volume/v3/" + k.Project.ID + "/"
	await := func(path, want string) {
		k.T.Helper()
		k.Eventually(path+" has "+want, effectLimit, func() error {
			answer, err := k.Cloud.Ask(k.Ctx, k.Nodes[0], cloud.Request{Path: "/volume/v3/" + path})
			if err == nil && !strings.Contains(string(answer.Body), want) {
				err = fmt.Errorf("it is %s", answer.Body)
			}
			return err
		})
	}
	k.send(http.MethodPost, cinder+"volumes", "volume", simnet.Object{
		"name": "pvc-1", "size": 1, "availability_zone": "nova", "metadata": simnet.Object{"cinder.csi.openstack.org/cluster": "kubernetes"},
	})
	volume, attachments := "volumes/"+k.made.Volume.ID, "/compute/v2.1/servers/"+k.node.Server+"/os-volume_attachments"
	await(volume, `"status":"available"`)
	k.send(http.MethodPost, attachments, "volumeAttachment", simnet.Object{"volumeId": k.made.Volume.ID})
	await(volume, `"status":"in-use"`)
	k.Must(k.Cloud.Do(k.Ctx, k.Nodes[0], cloud.Request{
		Method: http.MethodPost, Path: "/volume/v3/" + volume + "/action", Header: map[string]string{"OpenStack-API-Version": "volume 3.42"},
		Body: simnet.Object{"os-extend": simnet.Object{"new_size": 2}},
	}, nil, http.StatusAccepted))
	await(volume, `"size":2`)
	await(volume, `"status":"in-use"`)
	k.send(http.MethodPost, cinder+"snapshots", "snapshot", simnet.Object{"volume_id": k.made.Volume.ID, "name": "snapshot-1", "force": true})
	await("snapshots/"+k.made.Snapshot.ID, `"status":"available"`)
	k.Project.Do(http.MethodDelete, attachments+"/"+k.made.Volume.ID, nil, nil)
	await(volume, `"status":"available"`)
	for _, path := range []string{"snapshots/" + k.made.Snapshot.ID, volume} {
		k.Project.Do(http.MethodDelete, cinder+path, nil, nil)
		await(path, "itemNotFound")
	}
}
