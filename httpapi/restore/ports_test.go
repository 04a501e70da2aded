package restore

import (
	"net/netip"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// addBackend gives a project a network named "backend".
func addBackend(c *resttest.Cloud, owner string) cluster.NetworkID {
	id, cidr := cluster.NetworkID(rest.NewUUID()), netip.MustParsePrefix("10.0.0.0/24")
	c.Must(&cluster.PutNetwork{Network: cluster.Network{ID: id, Project: c.Projs[owner], Name: "backend", Type: cluster.NetworkVXLAN, MTU: 1400}})
	c.Must(&cluster.PutSubnet{Subnet: cluster.Subnet{ID: "s", Project: c.Projs[owner], Network: id, CIDR: cidr.String(), Pools: cluster.DefaultPools(cidr, "")}})
	return id
}

func demoPlanner(c *resttest.Cloud) *Planner {
	return &Planner{View: c.Local(), Backup: &cluster.Backup{Project: c.Projs["demo"]}, Project: c.Projs["demo"], Clone: true}
}

// The saved network is gone. One of its name that a stranger has shared is taken only on request.
func TestNetwork_IsNotAStrangersNamesake(t *testing.T) {
	for _, tc := range []struct {
		owner, sharer, asked string
		taken                bool
	}{{"other", "other", "", false}, {"other", "other", "backend", true}, {"other", "admin", "", true}, {"admin", "admin", "", true}} {
		c := resttest.NewCloud(t)
		c.Must(&cluster.PutRBACPolicy{Policy: cluster.RBACPolicy{
			ID: "r", Project: c.Projs[tc.sharer], Type: "network", Object: string(addBackend(c, tc.owner)), Action: cluster.AccessAsShared, Target: c.Projs["demo"],
		}})
		if _, err := demoPlanner(c).network(tc.asked, cluster.SavedReference{ID: "gone", Name: "backend"}); (err == nil) != tc.taken {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}

// A member's copy of a port keeps an administrator's policy, also if that was imposed after the port
// was saved, or if the port is gone.
func TestPort_KeepsAnImposedQoSPolicy(t *testing.T) {
	c := resttest.NewCloud(t)
	c.Must(&cluster.PutQoSPolicy{Policy: cluster.QoSPolicy{ID: "slow", Project: c.Projs["admin"]}})
	c.Must(&cluster.PutPort{Port: cluster.Port{ID: "p", Project: c.Projs["demo"], Network: addBackend(c, "demo"), MAC: "fa:16:3e:00:00:01", QoSPolicy: "slow"}})
	want := func(saved cluster.SavedPort, policy cluster.QoSPolicyID) {
		t.Helper()
		if port, err := demoPlanner(c).port(NIC{}, &saved, nil); err != nil || port.New.QoSPolicy != policy {
			t.Errorf("the port is %+v: %v", port.New, err)
		}
	}
	saved := c.Local().DescribeProject(c.Projs["demo"]).Ports[0]
	want(cluster.SavedPort{ID: saved.ID, Network: saved.Network}, "slow")
	c.Must(&cluster.DeletePort{ID: "p"})
	want(saved, "slow")
	c.Must(&cluster.DeleteQoSPolicy{ID: "slow"})
	want(saved, "")
}
