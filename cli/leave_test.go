package cli

import (
	"testing"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// What is lost with a node is named line by line, and nothing is said where nothing is.
func TestRemovalText_NamesWhatIsLost(t *testing.T) {
	if got := removalText("n1", &clusterapi.Removal{}); got != "" {
		t.Errorf("of an empty node: %q", got)
	}
	got := removalText("n1", &clusterapi.Removal{
		Failover:     []clusterapi.AffectedInstance{{ID: "i1", Name: "web"}},
		Lost:         []clusterapi.AffectedInstance{{ID: "i2", Name: "db", Why: "its root disk is on its node alone"}},
		ReplicasLost: []clusterapi.AffectedInstance{{ID: "i3", Name: "mail"}},
		Volumes:      []string{"v1", "v2"},
		LastCopies:   []clusterapi.AffectedInstance{{ID: "i4", Name: "wiki"}},
		Refetched:    []clusterapi.Ref{{ID: "i5", Name: "far"}},
	})
	const want = `Servers that will fail over from n1:
  web (i1)
Servers that will be lost with n1 and enter the ERROR state:
  db (i2): its root disk is on its node alone
Servers on other nodes that will lose their current replica:
  mail (i3)
Servers that will lose disks which only n1 has:
  wiki (i4)
Volumes that will be lost with n1, including their snapshots:
  v1
  v2
Copies that their standbys will fetch again:
  far (i5)
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// A drain says how many copies are left beside the instances.
func TestDrainLine_TellsOfCopies(t *testing.T) {
	for want, d := range map[string]clusterapi.Drain{
		"1 servers left, 1 moving":                                                {Left: 1, Moving: 1},
		"0 servers left, 0 moving; 3 replicas left":                               {Replicas: 3},
		"2 servers left, 1 moving, 1 cannot move; 3 replicas left, 1 cannot move": {Left: 2, Moving: 1, Stuck: 1, Replicas: 3, ReplicasStuck: 1},
	} {
		if got := drainLine(&d); got != want {
			t.Errorf("%q instead of %q", got, want)
		}
	}
	if got := drainLine(&clusterapi.Drain{Left: 3, Stuck: 3, Busy: 2}); got != "3 servers left, 0 moving, 2 busy, 1 cannot move" {
		t.Errorf("of busy ones: %q", got)
	}
}

// A server that is just being started or rebooted leaves afterwards: a drain that gave up on it would fail for nothing. A node that is down
// ends nothing.
func TestGoesOn_WaitsForWhatEndsByItself(t *testing.T) {
	for name, c := range map[string]struct {
		state string
		d     clusterapi.Drain
		want  bool
	}{
		"one moves":                  {"up", clusterapi.Drain{Left: 1, Moving: 1}, true},
		"one is to move":             {"up", clusterapi.Drain{Left: 1}, true},
		"one is suspended":           {"up", clusterapi.Drain{Left: 1, Stuck: 1}, false},
		"one reboots":                {"up", clusterapi.Drain{Left: 1, Stuck: 1, Busy: 1}, true},
		"one rebooted, node is down": {"down", clusterapi.Drain{Left: 1, Stuck: 1, Busy: 1}, false},
	} {
		if got := drainProgressing(&clusterapi.Node{State: c.state, Drain: &c.d}); got != c.want {
			t.Errorf("%s: %v", name, got)
		}
	}
}
