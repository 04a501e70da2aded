package clusterapi_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/internal/testenv"
)

// A listener's certificate expires while it is in use.
func TestStatus_NamesALoadBalancerWhoseCertificateHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newAPI(t)
		project, node := a.Projs["demo"], a.Node.Clone()
		node.Host.Network.Ready = true
		a.Must(&cluster.UpdateNode{Node: *node})
		a.Must(&cluster.PutNetwork{Network: cluster.Network{ID: "private", Project: project, Type: cluster.NetworkVXLAN, MTU: 1410}})
		a.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "s", Project: project, Network: "private", CIDR: "10.7.0.0/24"}})
		certificate, key := testenv.SelfSignedUntil(t, "shop.example", time.Now().Add(time.Minute))
		b := cluster.LoadBalancer{ID: "b", Project: project, Network: "private", Subnet: "s", Port: "vip", Address: "10.7.0.9"}
		b.Name = "shop"
		b.Listeners = []cluster.BalancerListener{{
			BalancerPart: cluster.BalancerPart{ID: "l"}, Protocol: cluster.BalanceTerminatedHTTPS, Port: 443,
			TLS: &cluster.ListenerTLS{
				Default: cluster.ListenerCertificate{Ref: "secret", PEM: []byte(certificate + key)},
				Ciphers: "HIGH", Versions: []string{"TLSv1.3"}, ALPN: []string{"h2"},
			},
		}}
		a.Must(&cluster.CreateLoadBalancer{Balancer: b, MAC: "fa:16:3e:00:00:09"})
		for _, expired := range []bool{false, true} {
			if c := a.check("admin", "balancer_certificate_expired"); strings.Contains(c.Text, "load balancer shop") != expired {
				t.Errorf("with expired %t, the finding is %+v", expired, c)
			}
			time.Sleep(2 * time.Minute)
		}
	})
}
