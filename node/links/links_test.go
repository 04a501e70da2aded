package links

import (
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
)

func TestChoose_LeavesAFailedLinkAndReturnsWhenItIsStable(t *testing.T) {
	for _, c := range []struct {
		management, data state
		current, want    Link
	}{
		{up, unknown, Data, Data},
		{up, silent, Data, Management},
		{silent, silent, Data, Data},
		{up, recovering, Management, Management},
		{silent, recovering, Management, Data},
		{up, up, Management, Data},
	} {
		if got := (health{{state: c.management}, {state: c.data}}).choose(Data, c.current); got != c.want {
			t.Errorf("%+v: chose link %d", c, got)
		}
	}
}

func TestStatus_ReportsAFaultWhereItIs(t *testing.T) {
	var healthy cluster.LinkStatus
	down := cluster.LinkStatus{Unreached: []cluster.NodeID{"a", "b"}, Down: true}
	failing := func(times int) observation { return observation{state: silent, failures: times} }
	working := observation{state: up}
	for name, c := range map[string]struct {
		a, b      observation
		old, want cluster.LinkStatus
	}{
		"a short outage":      {failing(1), failing(1), healthy, healthy},
		"dead peers":          {failing(0), failing(0), healthy, healthy},
		"its own link":        {failing(downAfter), failing(downAfter), healthy, down},
		"one path, at first":  {failing(downAfter), working, healthy, healthy},
		"one path":            {failing(unreachedAfter), working, healthy, cluster.LinkStatus{Unreached: []cluster.NodeID{"a"}}},
		"the peer's link":     {observation{state: silent, failures: 99, peerDown: true}, working, healthy, healthy},
		"a restarted daemon":  {observation{}, observation{}, down, down},
		"a link that flaps":   {observation{state: recovering}, observation{state: recovering}, down, down},
		"a link that is back": {working, working, down, healthy},
	} {
		c.a.node, c.b.node = "a", "b"
		if got := status([]observation{c.a, c.b}, c.old); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// The peer never even accepts the connection, and this process looks only after the time limit.
func TestAwaitAck_DoesNotTakeBusyProcessesForSilence(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	c, err := net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	c.Write([]byte{0})
	if err := awaitAck(t.Context(), c, silentAfter+100*time.Millisecond); err != nil {
		t.Error(err)
	}
}
