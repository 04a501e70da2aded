package usage

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/peer"
)

// voterSet is the voters of a fixture that are up.
type voterSet map[cluster.NodeID]*CapacityRecorder

func (v voterSet) Members() map[cluster.NodeID]clusterapi.Member {
	members := map[cluster.NodeID]clusterapi.Member{}
	for id := range v {
		members[id] = clusterapi.Member{Up: true, Voter: true}
	}
	return members
}

func (v voterSet) CapacityPage(_ context.Context, node cluster.NodeID, from string, count int) (peer.CapacityPage, error) {
	if v[node] == nil {
		return peer.CapacityPage{}, errors.New("no route to host")
	}
	return v[node].CapacityPage(from, count), nil
}

// One voter records three days and restarts. Another takes its place, and a node that does not vote
// then still shows all days.
func TestCapacity_OutlastsARestartAndItsVoters(t *testing.T) {
	f, voters, dir := newFixture(t), voterSet{}, t.TempDir()
	start := func(node cluster.NodeID) *CapacityRecorder {
		reader := NewReader(f.recorder(node, filepath.Join(dir, "usage")), voters)
		return NewCapacityRecorder(reader, voters, filepath.Join(dir, string(node)))
	}
	record := func(c *CapacityRecorder, days int) {
		for range 2 * days {
			f.clock = f.clock.Add(12 * time.Hour)
			c.pass(t.Context())
		}
	}
	f.clock = epoch.Add(-time.Hour)
	voters["a"] = start("a")
	record(voters["a"], 3)
	stopped, stop := context.WithCancel(t.Context())
	stop()
	voters["a"].Run(stopped) // It saves.
	voters["a"] = start("a")
	for i := range 2 * capacityPageSize { // These come before the projects, and no longer exist.
		voters["a"].histories[cluster.InstanceID(fmt.Sprint("pool/", i))] = steady(1, 0, time.Minute)
	}
	voters["b"] = start("b")
	record(voters["b"], 1)
	delete(voters, "a")
	record(voters["b"], 1)
	if voters["b"].histories["pool/1"] != nil {
		t.Error("the history of a removed pool is kept")
	}

	spare := start("spare")
	if spare.pass(t.Context()); len(spare.histories) > 0 {
		t.Error("a node that does not vote records")
	}
	project := clusterapi.CapacitySubject{Kind: "project", Ref: clusterapi.Ref{ID: string(f.Projs["demo"])}, Gauges: []clusterapi.Gauge{
		{Name: "servers", Used: 9}, {Name: "vcpus", Used: 9},
	}}
	f.clock = f.clock.Add(24 * time.Hour)
	year, _, err := spare.CapacityHistory(t.Context(), project, "year")
	if err != nil {
		t.Fatal(err)
	}
	wantTail(t, plain(year.Series["vcpus"]), -1, 2, 2, 2, 2, 2, 9)

	voters["a"] = nil
	delete(voters, "b")
	if _, _, err := spare.CapacityHistory(t.Context(), project, "year"); cluster.CodeOf(err) != cluster.Unavailable {
		t.Errorf("without a voter, the error is %v", err)
	}
}

// The file was written by the code of 0.3.0, after ten days with the values 1 to 10.
func TestEncoding_OpensAFileOfRelease030(t *testing.T) {
	stored, err := os.ReadFile("testdata/usage-0.3.0.bin")
	if err != nil {
		t.Fatal(err)
	}
	all, err := decodeHistories(stored)
	if err != nil {
		t.Fatal(err)
	}
	if string(weekFormat.encode(all)) != string(stored) {
		t.Error("the hour, the day or the week has changed")
	}
	wantTail(t, values(all["vm"], yearSpan, 10*24*time.Hour), -1, 4, 5, 6, 7, 8, 9, 10)
	wantTail(t, values(all["vm"], yearSpan-1, 10*24*time.Hour), 9, 10, 10, 10, 10, 10, 10, 10, 10)
}

// A host starts with its clock years behind, which is then corrected.
func TestHistory_KeepsItsYearUnderAWrongClock(t *testing.T) {
	h := steady(5, 0, 2*week)
	fill(h, 1, -200*week, -200*week+time.Minute)
	fill(h, 5, 2*week, 2*week+time.Minute)
	wantTail(t, values(h, yearSpan, 2*week+time.Minute), -1, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5, 5)
}

// One voter has recorded with its clock two years ahead. The other copies from it, and keeps its year.
func TestCapacity_IgnoresAVoterWhoseClockIsAhead(t *testing.T) {
	f, voters, dir := newFixture(t), voterSet{}, t.TempDir()
	for node, start := range map[cluster.NodeID]time.Duration{"right": 0, "ahead": 104 * week} {
		voters[node] = NewCapacityRecorder(NewReader(f.recorder(node, filepath.Join(dir, "usage")), voters), voters, filepath.Join(dir, string(node)))
		voters[node].histories["cluster/"] = steady(5, start, start+time.Minute)
	}
	f.clock = epoch.Add(time.Minute)
	if err := voters["right"].copyFrom(t.Context(), "ahead"); err != nil {
		t.Fatal(err)
	}
	wantTail(t, values(voters["right"].histories["cluster/"], yearSpan, time.Minute), -1, 5)
}
