package rest_test

import (
	"fmt"
	"testing"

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
