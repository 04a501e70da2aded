package recyclebin

import (
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

func TestDescribe_NamesTheFirstServersAndCountsTheRest(t *testing.T) {
	var holders []*cluster.Instance
	for _, name := range strings.Fields("d a e c b") {
		holders = append(holders, &cluster.Instance{ID: cluster.InstanceID("id-" + name), Spec: cluster.Spec{Name: name}})
	}
	const want = `The servers "a", "b", "c" and 2 more in the recycle bin each still hold a port. ` +
		"Erase them there: `kilonova recycle-bin erase id-a id-b id-c`"
	if got := describe(holders, "a port").After("It is in use."); got != " "+want {
		t.Errorf("got %s", got)
	}
}

// A port is in the way of its own addresses, and of the deletion of what it shares with other ports.
func TestPortHolds_OnlyWhatTheRefusalNames(t *testing.T) {
	port := &cluster.Port{
		ID: "port", Project: "shop", Network: "lan", MAC: "fa:16:3e:00:00:01", PortSecurity: true, Groups: []cluster.SecurityGroupID{"web"},
		FixedIPs: []cluster.FixedIP{{Subnet: "lan4", Address: "10.0.0.1"}, {Subnet: "lan6", Address: "fd00::1"}},
	}
	for _, c := range []struct {
		refusal Refusal
		want    string
	}{
		{Refusal{Message: "On network lan. The IP address 10.0.0.1 is in use."}, "the address"},
		{Refusal{Message: "On network lan. The IP address 10.0.0.11 is in use."}, ""},
		{Refusal{Message: "The saved address fd00::1 is in use.", Project: "shop"}, "the address"},
		{Refusal{Message: "The saved address fd00::1 is in use.", Project: "other"}, ""},
		{Refusal{Message: "The mac address fa:16:3e:00:00:01 is in use."}, "the address"},
		{Refusal{Message: "No more IP addresses available on network lan.", Code: cluster.NoRoom}, "a port"},
		{Refusal{Message: "Security Group web in use.", Deletes: true}, "a port"},
		{Refusal{Message: "Security Group web has that rule."}, ""},
		{Refusal{Subject: "/subnets/lan4", Deletes: true}, "the address"},
	} {
		if got := newQuestion(cluster.NewState().View(), c.refusal).portHolds(port); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.refusal, got, c.want)
		}
	}
}
