package dnsnames

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

// Any name yields a valid label or none, and the shortcut never rules out a name that yields it.
func TestLabel_IsValidOrEmpty(t *testing.T) {
	for name, want := range map[string]string{
		"web-1": "web-1", "Web 1.test": "web-1-test", "-db_2.": "db-2", "测试": "", "*": "",
		strings.Repeat("a", 62) + "-1": strings.Repeat("a", 62),
	} {
		if got := Label(name); got != want || want != "" && !mayYield(name, want) {
			t.Errorf("%q has the label %q, want %q", name, got, want)
		}
	}
}

// Projects want the same label, that of the name servers, and another project's ID.
func TestProjectLabel_NeverTakesAnothers(t *testing.T) {
	c := resttest.NewCloud(t)
	projects := []struct{ id, name, want string }{
		{"p1", "shop", "shop"}, {"p2", "Shop!", "p2"}, {"p3", "R and D", "p3"}, {"p4", "R_and_D", "p4"},
		{"p5", "Front Office", "front-office"}, {"p6", "ns", "p6"}, {"p7", "p2", "p7"}, {"p8", "测试", "p8"},
	}
	for _, p := range projects {
		c.Must(&cluster.PutProject{Project: cluster.Project{ID: cluster.ProjectID(p.id), Name: p.name}})
	}
	for _, p := range projects {
		if got := ProjectLabel(c.Local(), cluster.ProjectID(p.id)); got != p.want {
			t.Errorf("project %q has the label %q, want %q", p.name, got, p.want)
		}
	}
}

// A server has a name, unless its project is a drill.
func TestOfServer_LeavesDrillsOut(t *testing.T) {
	c := resttest.NewCloud(t)
	for _, tags := range [][]string{nil, {cluster.DrillTag}} {
		id := cluster.ProjectID("p" + strings.Join(tags, ""))
		c.Must(&cluster.PutProject{Project: cluster.Project{ID: id, Name: string(id) + "-name", Tags: tags}})
		name, _ := OfServer(c.Local(), &cluster.Instance{ID: "i", Project: id, Spec: cluster.Spec{Name: "web"}})
		if (name == "") != (tags != nil) {
			t.Errorf("with the tags %q, the server's name is %q", tags, name)
		}
	}
}

// A member's older server has the address of another project's, on a network that the member has made
// external by a policy. Only the administrator's network has reverse records and zones.
func TestAll_GivesAMembersRangeNoReverseRecord(t *testing.T) {
	c := resttest.NewCloud(t)
	for i, n := range []cluster.Network{
		{ID: "own", Project: c.Projs["demo"], Physical: "lan"},
		{ID: "office", Project: c.Projs["admin"], Physical: "lan", Type: cluster.NetworkVLAN, Segment: 7, Shared: true},
	} {
		project, id := c.Projs[[]string{"demo", "other"}[i]], string(n.ID)
		subnet := cluster.Subnet{ID: cluster.SubnetID(id), Project: n.Project, Network: n.ID, CIDR: fmt.Sprint("192.0.2.0/", 24+i),
			Pools: []cluster.AddressPool{{Start: "192.0.2.5", End: "192.0.2.5"}}}
		c.Must(&cluster.PutNetwork{Network: n, Subnet: &cluster.PutSubnet{Subnet: subnet}})
		port := &cluster.Port{ID: cluster.PortID(id), Project: project, Network: n.ID, MAC: fmt.Sprint("fa:16:3e:00:00:0", i)}
		c.Must(&cluster.CreateInstances{
			Project: project, User: c.Users["admin"], Spec: cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64}},
			Items: []cluster.NewInstance{{ID: cluster.InstanceID(fmt.Sprint("i", i)), Name: "web", Hostname: "web", Ports: []cluster.NewPort{{New: port}}}},
		})
	}
	c.Must(&cluster.PutRBACPolicy{Policy: cluster.RBACPolicy{
		ID: "p", Project: c.Projs["demo"], Type: cluster.ResourceNetwork, Object: "own", Action: cluster.AccessAsExternal, Target: c.Projs["demo"],
	}})
	const want = "[{web.demo 192.0.2.5 false} {web.other 192.0.2.5 true}] [192.0.2.0/25]"
	if got := fmt.Sprint(All(c.Local()), Subnets(c.Local())); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
