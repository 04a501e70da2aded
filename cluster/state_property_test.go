package cluster

import (
	"bytes"
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/kilonova/kilonova/internal/testenv"
)

// drawCommand gives a random command over few names, so that commands meet, collide and are refused often.
func drawCommand(t *rapid.T, v *View) Command {
	c := Command{Time: v.Time() + Time(rapid.Int64Range(-5, 1<<36).Draw(t, "time"))}
	if rapid.IntRange(0, 3).Draw(t, "keyed") == 0 {
		c.ID = RequestID(rapid.SampledFrom([]string{"k1", "k2", "k3"}).Draw(t, "key"))
		c.Digest = Hash{byte(rapid.IntRange(0, 2).Draw(t, "digest"))}
	}
	if rapid.IntRange(0, 9).Draw(t, "about consoles") == 0 {
		c.Op = drawConsoleOp(t)
		return c
	}
	if rapid.IntRange(0, 5).Draw(t, "about groups") == 0 {
		c.Op = drawGroupOp(t, v)
		return c
	}
	if rapid.IntRange(0, 7).Draw(t, "about security groups") == 0 {
		c.Op = drawSecurityOp(t, v)
		return c
	}
	c.Op = pick(t, "about", drawInstanceOp, drawInstanceOp, drawOperationOp, drawOperationOp, drawVolumeOp, drawVolumeOp, drawOtherOp, drawLeaseOp, drawReplicaOp)(t, v)
	return c
}

func pick[T any](t *rapid.T, what string, from ...T) T { return rapid.SampledFrom(from).Draw(t, what) }

func drawInstanceOp(t *rapid.T, v *View) Op {
	id := pick(t, "instance", "a", "b", "c", "d", "e")
	in, ok := v.Instance(InstanceID(id))
	if !ok {
		in = &Instance{ID: InstanceID(id)}
	}
	node := pick(t, "node", NodeID(""), first, "n2", "n3")
	switch rapid.IntRange(0, 7).Draw(t, "op") {
	case 0, 1:
		return drawCreate(t, node)
	case 2:
		return &PlaceInstance{ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Node: node}
	case 3:
		return &SetPower{ID: in.ID, Wanted: pick(t, "wanted", WantOn, WantOff), Reboot: pick(t, "reboot", "", "", RebootSoft, RebootHard),
			Action: pick(t, "action", "", "", "pause", "unpause", "suspend", "resume")}
	case 4:
		return &DeleteInstance{ID: in.ID}
	case 5:
		return &ForgetInstance{ID: in.ID}
	}
	r := InstanceReport{
		ID: in.ID, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot,
		Power: pick(t, "power", PowerRunning, PowerShutdown, PowerNoState, PowerPaused, PowerSuspended),
		Error: pick(t, "error", "", "", "", "broken"),
		Gone:  rapid.Bool().Draw(t, "gone"),
	}
	if rapid.IntRange(0, 5).Draw(t, "late") == 0 {
		r.Generation--
	}
	if in.Node != "" {
		node = in.Node
	}
	return &ReportInstances{Node: node, Reports: []InstanceReport{r}}
}

func drawCreate(t *rapid.T, node NodeID) *CreateInstances {
	o := create("x", node)
	o.Spec.Flavor.VCPUs = rapid.Int64Range(1, 4).Draw(t, "vcpus")
	if rapid.Bool().Draw(t, "available") {
		o.Spec.Metadata = map[string]string{KeyHA: "true", KeyReplicas: "2"}
	}
	o.Items = nil
	for range rapid.IntRange(1, 3).Draw(t, "items") {
		id := pick(t, "new", "a", "b", "c", "d", "e", "f", "g")
		item := create(id, node).Items[0]
		switch rapid.IntRange(0, 3).Draw(t, "ports") {
		case 0:
			item.Ports = append(item.Ports, NewPort{Existing: pick(t, "existing", PortID("p1"), "p2", "p3")})
		case 1:
			item.Ports = []NewPort{{New: somePort("port-"+id, pick(t, "mac", "m1", "m2", id))}}
		}
		item.Volumes = drawNewVolumes(t, id)
		o.Items = append(o.Items, item)
	}
	return o
}

func drawOtherOp(t *rapid.T, v *View) Op {
	node := pick(t, "node", first, NodeID("n2"), "n3")
	port := pick(t, "port", "p1", "p2", "p3", "port-a", "port-b")
	switch rapid.IntRange(0, 10).Draw(t, "op") {
	case 10:
		return drawIdentityOp(t, v)
	case 0:
		return &PutJoinToken{Token: JoinToken{ID: "t", Hash: Hash{9}, Uses: 3, Expires: v.Time() + Time(pick(t, "expires", 0, 1<<36))}}
	case 1:
		return &EnrolNode{Token: "t", Secret: Hash{9}, Node: someNode(node, pick(t, "address", "192.0.2.2", "192.0.2.3"))}
	case 2:
		if rapid.IntRange(0, 2).Draw(t, "stop waiting") == 0 {
			return &StopAwaiting{Node: node, Asked: rapid.Bool().Draw(t, "asked")}
		}
		return &SetNodeService{ID: node, Service: ServiceState{Disabled: rapid.Bool().Draw(t, "disabled"), ForcedDown: rapid.Bool().Draw(t, "forced down")}}
	case 3:
		return &RemoveNode{ID: node, Force: rapid.Bool().Draw(t, "force"), Writers: rapid.Bool().Draw(t, "writers")}
	case 4:
		address := "192.0.2." + pick(t, "octet", "1", "2", "3")
		if rapid.IntRange(0, 3).Draw(t, "moves") == 0 {
			return &RelocateNode{ID: node, From: []string{"192.0.2.1", "192.0.2.2"}, To: address}
		}
		n := someNode(node, address)
		n.Host.Ready = rapid.Bool().Draw(t, "ready")
		n.Commands = pick(t, "commands", CommandVersion, CommandVersion, ungated)
		return &UpdateNode{Node: n}
	case 5, 6:
		p := somePort(port, pick(t, "mac", "m1", "m2", port))
		if old, ok := v.Port(p.ID); ok && rapid.Bool().Draw(t, "replace") {
			p.Revision = old.Revision
		}
		p.SetSecurityGroups(pick(t, "groups", nil, []SecurityGroupID{DefaultSecurityGroupID(home)}, []SecurityGroupID{"sg1"}, []SecurityGroupID{"sg2", "sg1"}))
		for range rapid.IntRange(0, 2).Draw(t, "addresses") {
			p.FixedIPs = append(p.FixedIPs, FixedIP{Subnet: lan4, Address: pick(t, "address", "", "", "10.0.0.2", "10.0.0.1", "10.0.0.14")})
		}
		return &PutPort{Port: *p}
	case 7:
		return &DeletePort{ID: PortID(port)}
	case 8:
		return &PutQuota{Quota: Quota{Project: home, Limits: map[QuotaName]int64{
			QuotaInstances: rapid.Int64Range(-1, 6).Draw(t, "instances"), QuotaPorts: rapid.Int64Range(-1, 20).Draw(t, "ports"),
			QuotaGigabytes.of("t1"): rapid.Int64Range(-1, 60).Draw(t, "gigabytes of a type"),
		}}}
	}
	return &DeleteQuota{Project: home}
}

// drawSecurityOp makes, changes or removes a security group or one of its rules.
func drawSecurityOp(t *rapid.T, v *View) Op {
	id := pick(t, "security group", "sg1", "sg2", DefaultSecurityGroupID(home))
	switch rapid.IntRange(0, 4).Draw(t, "security op") {
	case 0, 1:
		g, ok := v.SecurityGroupOf(home, id)
		if !ok {
			g = &SecurityGroup{ID: id, Project: home, Name: string(id)}
		}
		c := *g
		c.Stateless = rapid.IntRange(0, 3).Draw(t, "stateless") == 0
		return &PutSecurityGroup{Group: c}
	case 2:
		return &DeleteSecurityGroup{ID: id}
	case 3:
		r := SecurityGroupRule{ID: pick(t, "rule", SecurityGroupRuleID("r1"), "r2", "r3"), Group: id, Direction: pick(t, "direction", Ingress, Egress), EtherType: IPv4,
			RemoteGroup: pick(t, "remote", "", "sg1", "sg2", DefaultSecurityGroupID(home))}
		return &CreateSecurityGroupRule{Project: home, Rule: r}
	}
	all := []SecurityGroupRuleID{"r1", "r2"}
	if g, ok := v.SecurityGroupOf(home, id); ok {
		for _, r := range v.SecurityGroupRules(g) {
			all = append(all, r.ID)
		}
	}
	return &DeleteSecurityGroupRule{Project: home, ID: pick(t, "rule", all...)}
}

// drawIdentityOp makes, changes or removes a domain, a group, or what is in them, or gives a role or takes it.
func drawIdentityOp(t *rapid.T, v *View) Op {
	domain := pick(t, "domain", DomainID(""), "d1", "d2")
	user := pick(t, "user", root, UserID("u1"))
	switch rapid.IntRange(0, 11).Draw(t, "identity op") {
	case 0:
		d, _ := lookup(&tablesOf(v).domains, max(domain, "d1"))
		return &PutDomain{Domain: Domain{ID: max(domain, "d1"), Revision: d.Revision, Name: pick(t, "name", "a", "b"), Disabled: rapid.Bool().Draw(t, "disabled")}}
	case 1:
		return &DeleteDomain{ID: domain}
	case 2:
		u, _ := lookup(&tablesOf(v).users, "u1")
		return &PutUser{User: User{ID: "u1", Revision: u.Revision, Name: "u1", Domain: domain, Disabled: rapid.Bool().Draw(t, "disabled")}}
	case 3:
		id := pick(t, "project", ProjectID("p1"), "p2")
		p, _ := lookup(&tablesOf(v).projects, id)
		return &PutProject{Project: Project{ID: id, Revision: p.Revision, Name: "p", Domain: domain, Parent: pick(t, "parent", ProjectID(""), "p1"),
			Disabled: rapid.Bool().Draw(t, "disabled")}}
	case 4:
		g, _ := lookup(&tablesOf(v).userGroups, "g")
		return &PutUserGroup{Group: UserGroup{ID: "g", Revision: g.Revision, Name: "g", Domain: domain}}
	case 5:
		return &DeleteUserGroup{ID: "g"}
	case 6:
		return &PutGroupUser{GroupUser{Group: "g", User: user}}
	case 7:
		return &DeleteGroupUser{GroupUser{Group: "g", User: user}}
	case 8:
		return &DeleteUser{ID: user}
	case 9:
		id := pick(t, "role", RoleID("r1"), "r2")
		r, _ := lookup(&tablesOf(v).roles, id)
		return &PutRole{Role: Role{ID: id, Revision: r.Revision, Name: string(id), Domain: domain, Implies: []RoleID{pick(t, "implied", RoleID("r-member"), "r1", "r2")}}}
	case 10:
		return &DeleteRole{ID: pick(t, "role", RoleID("r1"), "r2")}
	}
	a := Assignment{User: user, Project: pick(t, "project", ProjectID(""), home, "p1", "p2"), Domain: domain, Inherited: rapid.Bool().Draw(t, "inherited"),
		Role: pick(t, "role", RoleID("r-member"), "r1", "r2")}
	if rapid.Bool().Draw(t, "to a group") {
		a.User, a.Group = "", "g"
	}
	if v.Assigned(a) {
		return &DeleteAssignment{Assignment: a}
	}
	return &PutAssignment{Assignment: a}
}

// Whatever is asked, in whatever order: every promise holds at every index, a refusal changes nothing, a published view
// never changes, no node is promised more than it may, the same log gives the same state on a second replica that reads
// it from its encoding, and a snapshot at any point followed by the rest is the same as everything from the start.
func TestApply_KeepsItsPromisesUnderAnyCommands(t *testing.T) {
	testenv.NotWithRace(t)
	rapid.Check(t, func(t *rapid.T) {
		one, two := newState(), newState()
		var late *state
		index := uint64(0)
		step := func(commands []Command) {
			index++
			before := one.View()
			was := before.Hash()
			b := must(EncodeEntry(commands))
			results, err := one.Apply(index, commands)
			if err != nil {
				t.Fatal(err)
			}
			if before.Hash() != was {
				t.Fatal("a published view changed")
			}
			checkAgainstOracle(t, before, one.View(), commands, results)
			for _, s := range []*state{two, late} {
				if s == nil {
					continue
				}
				if same, err := s.Apply(index, must(DecodeEntry(b))); err != nil || !reflect.DeepEqual(withoutReasons(same), withoutReasons(results)) {
					t.Fatalf("another replica says %+v (%v), not %+v", same, err, results)
				}
				if s.View().Hash() != one.View().Hash() {
					t.Fatalf("replicas differ after %+v", commands)
				}
			}
		}
		for _, op := range foundation() {
			step([]Command{{Time: 1, Op: op}})
		}
		step([]Command{{Time: 1, Op: &PutProject{Project: Project{ID: abroad, Name: "abroad"}}}})
		cut := rapid.IntRange(0, 60).Draw(t, "snapshot after")
		for i := range 60 {
			if i == cut {
				var b bytes.Buffer
				if _, err := one.View().WriteTo(&b); err != nil {
					t.Fatal(err)
				}
				late = must(readState(&b))
			}
			commands := []Command{drawCommand(t, one.View())}
			for rapid.IntRange(0, 3).Draw(t, "more") == 0 {
				commands = append(commands, drawCommand(t, one.View()))
			}
			step(commands)
		}
		step([]Command{{Op: &RestoreCluster{
			From: "c1", Authority: Authority{ClusterID: "c2"}, Node: someNode("new", "192.0.2.1"),
			Project: Project{ID: "p", Name: "other"}, Admin: User{ID: "u", Name: "other"},
		}}})
		for in := range one.View().Instances() {
			if in.Node != "" {
				t.Fatalf("instance %s is on node %s of the former cluster", in.ID, in.Node)
			}
		}
	})
}

// checkAgainstOracle holds a state against a dumb count of everything.
func checkAgainstOracle(t *rapid.T, before, after *View, commands []Command, results []Result) {
	if err := after.Verify(); err != nil {
		t.Fatalf("after %s: %v", describe(commands), err)
	}
	checkReplicas(t, before, after)
	room := make(map[NodeID]Resources)
	var instances int64
	var charged Resources
	for in := range after.Instances() {
		instances++
		charged = charged.Add(chargedFor(in))
		if in.Node != "" && in.Wanted != WantDeleted {
			room[in.Node] = room[in.Node].Add(hostRoom(in, in.Spec.Flavor))
		}
		if node, r := moveRoom(in); node != "" {
			room[node] = room[node].Add(r)
		}
		if r := in.Replica; r != nil {
			room[r.Node] = room[r.Node].Add(Resources{DiskGiB: r.RoomGiB()})
		}
	}
	for n := range after.Nodes() {
		for g := range after.TombstonesOn(n.ID) {
			room[n.ID] = room[n.ID].Add(g.Resources)
		}
	}
	volumeRoom(t, after, room)
	for r := range values(&tablesOf(after).backupRestores) {
		room[r.Node] = room[r.Node].Add(Resources{DiskGiB: r.RoomGiB})
	}
	for n := range after.Nodes() {
		got := after.Allocated(n.ID)
		if got != room[n.ID] {
			t.Fatalf("%s: %v is allocated on %s, the instances add up to %v", describe(commands), got, n.ID, room[n.ID])
		}
		if !got.Fits(n.Capacity.Limit()) {
			t.Fatalf("%s: %v is allocated on %s, whose limit is %v", describe(commands), got, n.ID, n.Capacity.Limit())
		}
	}
	if u := after.Usage(home); u.Instances != instances || u.Resources != charged || after.UserUsage(home, root).Resources != charged {
		t.Fatalf("%s: usage is %+v with %d instances that are charged %+v", describe(commands), u, instances, charged)
	}
	owners := make(map[string]PortID)
	for p := range after.Ports() {
		for _, ip := range p.FixedIPs {
			if other, taken := owners[ip.Address]; taken {
				t.Fatalf("%s: %s and %s both have %s", describe(commands), p.ID, other, ip.Address)
			}
			owners[ip.Address] = p.ID
		}
	}
	if len(commands) == 1 {
		checkOne(t, before, after, commands[0], results[0])
		checkCopies(t, before, after)
	}
}

// hostRoom is what an instance with a flavor takes on its node. A boot volume is counted elsewhere.
func hostRoom(in *Instance, f Flavor) Resources {
	if in.Spec.Boot.Volume {
		f.DiskGiB = 0
	}
	return f.Resources()
}

// checkOne judges an entry of a single command: a refusal changed nothing, and an address that was left open is the
// lowest free one.
func checkOne(t *rapid.T, before, after *View, c Command, r Result) {
	if r.Err != nil && c.ID == "" {
		copied := *tablesOf(after)
		now := &View{tables: &copied}
		tablesOf(now).meta = tablesOf(before).meta
		if tablesOf(now).requests.Len() == tablesOf(before).requests.Len() && tablesOf(now).deleted.Len() == tablesOf(before).deleted.Len() && now.Hash() != before.Hash() {
			t.Fatalf("%s is refused (%s) and changed the state", c.Op.Kind(), r.Err.Message)
		}
	}
	o, ok := c.Op.(*PutPort)
	if !ok || r.Err != nil || len(o.Port.FixedIPs) > 0 || o.Port.Revision != 0 || r.Index != after.Index() {
		return
	}
	want := ""
	for a := netip.MustParseAddr("10.0.0.2"); a.String() != "10.0.0.15"; a = a.Next() {
		if _, taken := before.AddressTaken(lan4, a.String()); !taken {
			want = a.String()
			break
		}
	}
	if p, ok := after.Port(o.Port.ID); !ok || len(p.FixedIPs) != 1 || p.FixedIPs[0].Address != want {
		t.Fatalf("port has %+v, want %s", p, want)
	}
}

func describe(commands []Command) string {
	var b bytes.Buffer
	for _, c := range commands {
		fmt.Fprintf(&b, "%s %+v; ", c.Op.Kind(), c.Op)
	}
	return b.String()
}

// withoutReasons returns the results as a snapshot keeps them. A node that restored one answers a
// repeated command without the reason of its refusal.
func withoutReasons(results []Result) []Result {
	results = slices.Clone(results)
	for i, r := range results {
		if r.Err != nil {
			results[i].Err = &Error{Code: r.Err.Code, Message: r.Err.Message}
		}
	}
	return results
}
