package ha

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// twoRooms has two hosts and one guest in each room, and a witness elsewhere.
type twoRooms struct {
	*harness.Cluster
	rooms   [2][]*cloud.Node
	witness *cloud.Node
	guests  [2]*harness.Guest // by the room in which they began
	address [2]string         // their floating IPs
}

// A room loses power and is repaired. Then the link between the rooms is cut, and then the witness loses power.
func TestTwoRooms(t *testing.T) {
	small := harness.BuildSmall(t)
	s := harness.NewLongCluster(t, cloud.Options{Nodes: 5, Outside: true, Prepare: func(_ context.Context, c *cloud.Cloud) error {
		for i, n := range c.Nodes {
			n.Flags, n.Witness = []string{"--zone", []string{"east", "east", "west", "west", "office"}[i]}, i == 4
		}
		return nil
	}}, 45*time.Minute)
	r := &twoRooms{Cluster: s, rooms: [2][]*cloud.Node{s.Nodes[:2], s.Nodes[2:4]}, witness: s.Nodes[4]}
	external := s.CreateCloudResources(small)
	s.Must(s.WaitVoters(s.Ctx, 5))
	s.CreateScratchFlavor()
	step := func(name string, do func()) {
		s.Run(name, func(on *harness.Cluster) {
			r.Cluster = on
			for _, g := range r.guests {
				if g != nil {
					g.Cluster = on
				}
			}
			do()
		})
	}
	step("the replicas move to the other room", func() { r.setUp(external) })
	step("a room loses power", r.powerCut)
	step("its guest returns after the repair", func() { r.repair(r.rooms[0]); r.awaitHome(0) })
	step("the link between the rooms is cut", r.linkCut)
	step("the witness loses power", r.witnessLost)
}

func (r *twoRooms) setUp(external harness.Network) {
	private := r.NewPrivateNetwork("private", "10.0.1.0/24")
	r.NewRouter("router", external, private.Subnet)
	ping := r.NewSecurityGroup("ping", harness.Object{"protocol": "icmp"})
	r.Kilonova(r.witness, "cluster", "settings", "--survive", "host")
	for i, room := range r.rooms {
		for _, n := range r.rooms[1-i] { // The replica then begins in the guest's own room.
			r.SetEnabled(r.witness, n, false)
		}
		port := r.NetworkCreate("ports", harness.Object{"network_id": private.ID, "security_groups": []string{ping}})
		one := r.PlainServer(fmt.Sprint("guest", i))
		one["networks"], one["host"], one["flavorRef"] = []harness.Object{{"port": port.ID}}, room[0].Name(), r.Flavor(harness.ScratchFlavor)
		one["metadata"] = map[string]string{"kilonova:ha": "true", "kilonova:replicas": "2"}
		g := r.AwaitGuest(r.witness, r.WaitStatus(r.witness, r.CreateServer(r.witness, one), "ACTIVE", harness.BootLimit))
		g.AwaitReplica("")
		r.guests[i], r.address[i] = g, r.NewFloatingIP(external, port.ID).Floating
		for _, n := range r.rooms[1-i] {
			r.SetEnabled(r.witness, n, true)
		}
	}
	r.awaitStatus("lost", "guest1")
	r.Kilonova(r.witness, "cluster", "settings", "--survive", "zone")
	r.awaitStatus("failover", "would restart in another zone, with all data")
	r.answer()
}

// awaitStatus waits until the status forecasts one outcome for both guests' zones, and has some words.
func (r *twoRooms) awaitStatus(outcome, words string) {
	r.T.Helper()
	r.Eventually("the status forecasts "+outcome, harness.ActLimit, func() error {
		var got struct{ Status clusterapi.Status }
		if err := r.Get(r.Ctx, r.via(), "/cluster/v1/status", &got); err != nil {
			return err
		}
		text, _ := json.Marshal(got)
		if !strings.Contains(string(text), words) || slices.ContainsFunc(got.Status.Servers, func(s clusterapi.ServerStatus) bool { return s.ZoneLoss.Outcome != outcome }) {
			return fmt.Errorf("it is %s", text)
		}
		return nil
	})
}

func (r *twoRooms) via() *cloud.Node { return r.guests[0].Via }

func (r *twoRooms) askThrough(n *cloud.Node) { r.guests[0].Via, r.guests[1].Via = n, n }

// answer waits until both floating IPs answer from outside.
func (r *twoRooms) answer() {
	r.T.Helper()
	for _, address := range r.address {
		r.Eventually(address+" answers", harness.ActLimit, func() error {
			_, err := r.Lab.Outside().Run(r.Ctx, "ping", "-c", "1", "-W", "2", address)
			return err
		})
	}
}

func (r *twoRooms) roomOf(host string) int {
	return slices.IndexFunc(r.rooms[:], func(room []*cloud.Node) bool { return slices.Contains(room, r.Node(host)) })
}

// survives causes a fault after which only one room goes on. The guest of the other one must restart there with
// its last write, and the guest of that room must keep its memory.
func (r *twoRooms) survives(room int, fault func()) {
	r.askThrough(r.rooms[room][1])
	moves, stays := r.guests[1-room], r.guests[room]
	counted := tallies(moves, "vdb")
	watchers := []*harness.QEMUWatcher{moves.WatchQEMUs(), stays.WatchQEMUs()}
	defer func() {
		for _, w := range watchers {
			r.Must(w.Close())
		}
	}()
	moved, stayed, printed, began := moves.Report(), stays.Report(), lastTally(moves, counted), time.Now()
	fault()
	r.Eventually("the guest runs in the other room", harness.ActLimit, func() error {
		if on := moves.Hosts(); len(on) != 1 || r.roomOf(on[0]) != room {
			return fmt.Errorf("its QEMUs are on %v", on)
		}
		return nil
	})
	r.LogDuration("until the guest ran in the other room", began)
	moves.AwaitStatus("ACTIVE")
	r.Eventually("it has booted with all its writes", harness.BootLimit, func() error { // A cut leaves its former QEMU frozen.
		now, err := moves.ReadConsole()
		if err != nil {
			return err
		}
		return now.BeganAnew(moved)
	})
	holds(moves, counted, printed)
	stays.KeepsRunning(stayed)
	r.answer()
}

func (r *twoRooms) powerCut() {
	r.survives(1, func() {
		for _, n := range r.rooms[0] {
			r.Must(n.Host.PowerCut())
		}
	})
}

func (r *twoRooms) repair(nodes []*cloud.Node) {
	for _, n := range nodes {
		r.Must(n.PowerOn(r.Ctx))
	}
	for _, n := range nodes {
		r.Must(n.WaitReady(r.Ctx))
	}
}

// awaitHome waits until a guest is back in its room without a reboot, and both are protected again.
func (r *twoRooms) awaitHome(room int) {
	g := r.guests[room]
	before := g.Report()
	r.Eventually("the guest is back in its room", harness.WaitLimit, func() error {
		if v := g.Refresh(); r.roomOf(v.Host) != room || v.Status != "ACTIVE" || v.TaskState != "" {
			return fmt.Errorf("it is %s on %s", v.Status, v.Host)
		}
		return nil
	})
	g.KeepsRunning(before)
	r.Must(r.WaitVoters(r.Ctx, 5))
	r.awaitStatus("failover", "would do so from its zone too")
	r.answer()
}

func (r *twoRooms) linkCut() {
	leader := r.AwaitLeader()
	if leader == r.witness {
		r.T.Fatal("the witness leads")
	}
	hosts := func(room int) []*lab.Host { return []*lab.Host{r.rooms[room][0].Host, r.rooms[room][1].Host} }
	r.survives(r.roomOf(leader.Name()), func() { r.Must(r.Lab.Partition(r.Ctx, hosts(0), hosts(1))) })
	r.Must(r.Lab.Heal(r.Ctx))
	r.guests[0].RunsOnce()
	r.guests[1].RunsOnce()
	r.Must(r.WaitVoters(r.Ctx, 5))
	r.awaitStatus("failover", "would do so from its zone too")
}

func (r *twoRooms) witnessLost() {
	first, second := r.guests[0].Report(), r.guests[1].Report()
	r.Must(r.witness.Host.PowerCut())
	r.Eventually("the status names the witness", harness.ActLimit, func() error {
		if said, _ := r.via().Kilonova(r.Ctx, "status"); !strings.Contains(said, "The witness "+r.witness.Name()+" is down") {
			return fmt.Errorf("it says %s", said)
		}
		return nil
	})
	r.guests[0].KeepsRunning(first)
	r.guests[1].KeepsRunning(second)
	r.answer()
}
