package rest_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
)

func TestMessageFor_GivesOnlyAdministratorsTheNameForAnID(t *testing.T) {
	c := resttest.NewCloud(t)
	for format, member := range map[string]string{
		"The copy on %s is lost.":    "The copy on a host is lost.",
		"The node %s has 2 GiB":      "The host has 2 GiB",
		"It is on node %s (for now)": "It is on a host (for now)",
	} {
		message := fmt.Sprintf(format, c.Local().HostInText(c.Node.ID))
		if got := rest.MessageFor(c.Local(), false, message); got != member {
			t.Errorf("a member reads %q, want %q", got, member)
		}
		if got := rest.MessageFor(c.Local(), true, message); got != fmt.Sprintf(format, c.Node.Name) {
			t.Errorf("an administrator reads %q", got)
		}
	}
}

func TestMessageFor_HidesHostsFromMembers(t *testing.T) {
	view := resttest.NewCloud(t).Local()
	for message, want := range map[string]string{
		"The node node-1 has only 2 of the 9 GiB":                 "The host has only 2 of the 9 GiB",
		"The pool vip is not available on node node-1.":           "The pool vip is not available on a host.",
		"No valid host was found. node-1 is full, node-1 is down": "No valid host was found. One host is full, one host is down",
		"It failed: the node node-1 is down":                      "It failed: a host is down",
		"Invalid name. Value: node-1":                             "Invalid name. Value: node-1",
		"Server node-1 is on node node-10":                        "Server node-1 is on node node-10",
	} {
		if got := rest.MessageFor(view, false, message); got != want || rest.MessageFor(view, true, message) != message {
			t.Errorf("a member reads %q, want %q", got, want)
		}
	}
}

// A host is removed with a server on it. Faults from before name it by its ID or, from earlier releases, by its name.
func TestMessageFor_HidesRemovedHostsFromMembers(t *testing.T) {
	c := resttest.NewCloud(t)
	other := c.Node
	other.ID, other.Name, other.Address = "other-id", "rack7", "192.0.2.99"
	c.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "t", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	c.Must(&cluster.EnrolNode{Token: "t", Secret: cluster.Hash{1}, Node: other})
	c.Must(&cluster.CreateInstances{Request: "r", Project: c.Projs["demo"], User: c.Users["demo"],
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "f", VCPUs: 1, MemoryMiB: 64}},
		Items: []cluster.NewInstance{{ID: "a", Name: "a", Hostname: "a", Node: other.ID, Explanation: &cluster.Explanation{}}}})
	c.Must(&cluster.RemoveNode{ID: other.ID, Force: true})
	in, _ := c.Local().Instance("a")
	if got := rest.MessageFor(c.Local(), true, in.Status.Fault.Message); got != "The node rack7 was removed from the cluster." {
		t.Errorf("an administrator reads %q", got)
	}
	for message, want := range map[string]string{
		in.Status.Fault.Message:                        "The host was removed from the cluster.",
		"The pool vip is not available on node rack7.": "The pool vip is not available on a host.",
	} {
		if got := rest.MessageFor(c.Local(), false, message); got != want {
			t.Errorf("a member reads %q, want %q", got, want)
		}
	}
}
