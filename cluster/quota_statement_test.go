package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"
)

// modelThing is a server, a volume, a floating IP or a backup, as the requests of a history have left it.
type modelThing struct {
	kind, id string
	project  ProjectID
	server   *modelThing // that has it
	pool     string
	gib      int64
	flavor   Flavor
	former   *Flavor // while a resize waits for its confirmation
	wired    bool    // it has a port and may have a replica, and is never resized or moved
	replica  bool
}

// usageModel adds up a history from its requests and its own clock. It reads nothing of the state.
type usageModel struct {
	*testCluster
	random *rand.Rand
	things []*modelThing
	clock  time.Time        // the latest time of any command
	sums   map[string]int64 // month, project, line and resource: amount times milliseconds
	spans  []modelSpan
	serial int
}

// modelSpan is a time in which a server had a number of vCPUs.
type modelSpan struct {
	project  ProjectID
	from, to time.Time
	vcpus    int64
}

// pass counts everything up to a time, unless that has been reached.
func (m *usageModel) pass(to time.Time) {
	for m.clock.Before(to) {
		end := time.Date(m.clock.Year(), m.clock.Month()+1, 1, 0, 0, 0, 0, time.UTC)
		if to.Before(end) {
			end = to
		}
		for _, x := range m.things {
			add := func(resource string, n int64) {
				m.sums[fmt.Sprint(m.clock.Format("2006-01 "), x.project, " ", cmp.Or(x.server, x).id, " ", resource)] += n * end.Sub(m.clock).Milliseconds()
			}
			switch x.kind {
			case "server":
				add("vcpus", x.flavor.VCPUs)
				add("memory", x.flavor.MemoryMiB)
				add("local", x.flavor.DiskGiB)
				if x.replica {
					add("replica", x.flavor.DiskGiB)
				}
				m.spans = append(m.spans, modelSpan{x.project, m.clock, end, x.flavor.VCPUs})
			case "volume":
				add(x.pool, x.gib)
			case "backup":
				add("backup", x.gib)
			case "ip":
				add("ip", 1)
			}
		}
		m.clock = end
	}
}

func (m *usageModel) add(x modelThing) *modelThing {
	m.serial++
	x.id = fmt.Sprint(x.kind, m.serial)
	m.things = append(m.things, &x)
	return &x
}

func (m *usageModel) remove(x *modelThing) {
	m.things = slices.DeleteFunc(m.things, func(y *modelThing) bool { return x == y })
}

func (m *usageModel) all(kind string, which func(*modelThing) bool) (found []*modelThing) {
	for _, x := range m.things {
		if x.kind == kind && (which == nil || which(x)) {
			found = append(found, x)
		}
	}
	return found
}

// with runs an action on one of the things that fit, if there is any.
func (m *usageModel) with(kind string, which func(*modelThing) bool, action func(*modelThing)) {
	if found := m.all(kind, which); len(found) > 0 {
		action(found[m.random.IntN(len(found))])
	}
}

func (m *usageModel) clearTombstones() {
	for _, t := range collect(values(&m.s.t.tombstones)) {
		m.gone(t.Instance, t.Node)
	}
}

func (m *usageModel) createServer() {
	if len(m.all("server", nil)) >= 5 {
		return
	}
	x := m.add(modelThing{kind: "server", project: home, flavor: someFlavor(), wired: m.random.IntN(3) == 0})
	o := create(x.id, first)
	if o.Items[0].Ports[0].New.Network = private; x.wired {
		o.Spec.Metadata = map[string]string{KeyReplicas: "2"}
	} else {
		o.Items[0].Ports = nil
	}
	m.do(o)
	m.says(InstanceID(x.id), PowerRunning)
}

func (m *usageModel) resize(x *modelThing) {
	id := InstanceID(x.id)
	if x.former != nil {
		revert := m.random.IntN(2) == 0
		if m.do(&EndMove{ID: id, By: operator, Revert: revert}); revert {
			m.says(id, PowerRunning)
			x.flavor = *x.former
		}
		x.former = nil
		return
	}
	m.serial++
	f, op := x.flavor, OperationID(fmt.Sprint("o", m.serial))
	f.ID, f.Name = FlavorID(op), string(op)
	f.VCPUs, f.MemoryMiB, f.DiskGiB = 1+m.random.Int64N(16), 256+m.random.Int64N(4096), f.DiskGiB+m.random.Int64N(3)
	m.do(&BeginMove{ID: id, By: operator, Operation: op, What: OpResize, Flavor: &f})
	m.do(&PlaceMove{ID: id, Operation: op, Node: first})
	m.says(id, PowerShutdown)
	m.advance(id, AdvanceOperation{Done: true})
	m.says(id, PowerRunning)
	x.former, x.flavor = new(x.flavor), f
}

func (m *usageModel) moveProject(x *modelThing) {
	x.project = map[ProjectID]ProjectID{home: "p2", "p2": home}[x.project]
	m.do(&TransferInstance{ID: InstanceID(x.id), By: operator, Project: x.project})
	for _, y := range m.things {
		if y.server == x {
			y.project = x.project
		}
	}
}

func (m *usageModel) deleteServer(x *modelThing) {
	m.do(&DeleteInstance{ID: InstanceID(x.id)})
	m.remove(x)
	for _, y := range m.things {
		if y.server == x && y.kind != "backup" {
			y.server = nil
		}
	}
}

func (m *usageModel) attachVolume(x *modelThing) {
	v := m.add(modelThing{kind: "volume", project: x.project, server: x, gib: 1 + m.random.Int64N(9), pool: BackendLocal})
	o := someVolume(v.id)
	if o.Volume.Project, o.Volume.SizeGiB = v.project, v.gib; m.random.IntN(2) == 0 {
		o.Volume.Type, v.pool = "shared", BackendShared
	}
	m.do(o)
	m.do(attach(v.id, x.id))
	m.made(v.id)
	m.guestSays(v.id, x.id, func(r *AttachmentReport) { r.Attached = true })
}

func (m *usageModel) changeVolume(v *modelThing) {
	switch {
	case m.random.IntN(2) == 0:
		v.gib += 2
		m.do(&ExtendVolume{ID: VolumeID(v.id), SizeGiB: v.gib, InUse: true})
		m.made(v.id)
	case v.server != nil:
		m.do(&DetachVolume{Volume: VolumeID(v.id), Instance: InstanceID(v.server.id)})
		m.guestSays(v.id, v.server.id, func(r *AttachmentReport) { r.Detached = true })
		v.server = nil
	default:
		m.do(&DeleteVolume{ID: VolumeID(v.id)})
		file := m.volume(v.id)
		m.do(&ReportVolumes{Node: file.File.Node, Volumes: []VolumeReport{{ID: file.ID, Generation: file.Generation, Gone: true}}})
		m.remove(v)
	}
}

func (m *usageModel) backUp(x *modelThing) {
	b := m.add(modelThing{kind: "backup", project: x.project, server: x, gib: x.flavor.DiskGiB})
	for _, v := range m.all("volume", func(v *modelThing) bool { return v.server == x }) {
		b.gib += v.gib
	}
	m.takeBackup(&CreateBackup{ID: BackupID(b.id), Server: InstanceID(x.id)})
}

func (m *usageModel) changeFloatingIPs() {
	if len(m.all("ip", nil)) < 3 {
		m.do(floatingTo(m.add(modelThing{kind: "ip", project: home}).id, ""))
		return
	}
	m.with("ip", nil, func(f *modelThing) {
		if m.random.IntN(3) == 0 {
			m.do(&DeleteFloatingIP{ID: FloatingIPID(f.id)})
			m.remove(f)
			return
		}
		free := func(x *modelThing) bool {
			return x.wired && len(m.all("ip", func(f *modelThing) bool { return f.server == x })) == 0
		}
		m.with("server", free, func(x *modelThing) {
			record, _ := m.s.View().FloatingIP(FloatingIPID(f.id))
			next := *record
			next.Target, next.FixedAddress, f.server = PortID("port-"+x.id), "", x
			m.do(&PutFloatingIP{FloatingIP: next})
		})
	})
}

// changeLeader continues on a node that has only a snapshot, and whose clock differs by up to three days.
func (m *usageModel) changeLeader() {
	m.do(&RecordEvents{})
	loaded, err := ReadState(bytes.NewReader(snapshot(m.t, m.s)))
	if err != nil {
		m.t.Fatal(err)
	}
	m.s = loaded.hidden.(*state)
	m.now = m.now.Add(time.Duration(m.random.IntN(144)-72) * time.Hour)
	m.pass(m.now.Std())
	m.serial++
	m.do(&BeginTerm{Term: TermID(fmt.Sprint("t", m.serial)), Leader: first})
}

func (m *usageModel) step() {
	wait := time.Duration(m.random.Int64N(int64(6*Day/time.Millisecond))) * time.Millisecond
	switch now := m.now.Std(); m.random.IntN(12) {
	case 0:
		wait = 0
	case 1: // to the very end of the month
		wait = time.Date(now.Year(), now.Month()+1, 1, 0, 0, 0, 0, time.UTC).Sub(now)
	}
	m.now = m.now.Add(wait)
	m.pass(m.now.Std())
	mobile := func(x *modelThing) bool { return !x.wired }
	settled := func(x *modelThing) bool { return !x.wired && x.former == nil }
	actions := []func(){
		m.createServer, m.createServer, m.changeFloatingIPs, m.changeFloatingIPs, m.changeLeader,
		func() { m.with("server", mobile, m.resize) },
		func() { m.with("server", mobile, m.resize) },
		func() { m.with("server", settled, m.moveProject) },
		func() { m.with("server", settled, m.attachVolume) },
		func() { m.with("server", settled, m.backUp) },
		func() { m.with("server", nil, m.deleteServer) },
		func() {
			m.with("volume", func(v *modelThing) bool { return v.server == nil || settled(v.server) }, m.changeVolume)
		},
		func() {
			m.with("backup", nil, func(b *modelThing) { m.do(&DeleteBackup{ID: BackupID(b.id)}); m.remove(b) })
		},
		func() {
			m.with("server", func(x *modelThing) bool { return x.wired && !x.replica }, func(x *modelThing) {
				m.do(&PlaceReplica{ID: InstanceID(x.id), Epoch: m.instance(x.id).Epoch, Node: "n2"})
				x.replica = true
			})
		},
		func() {
			m.with("server", nil, func(x *modelThing) { m.do(&UpdateInstance{ID: InstanceID(x.id), Name: new(fmt.Sprint(wait))}) })
		},
		func() {
			p, _ := m.s.View().Project("p2")
			m.do(&PutProject{Project: Project{ID: p.ID, Revision: p.Revision, Name: fmt.Sprint(wait)}})
		},
	}
	actions[m.random.IntN(len(actions))]()
	m.clearTombstones()
	m.do(&RecordEvents{})
}

func newUsageModel(t *testing.T, seed uint64) *usageModel {
	w := routingCluster(t)
	for _, id := range []NodeID{first, "n2"} {
		w.editNode(id, func(n *Node) {
			n.Capacity.VCPUs, n.Capacity.MemoryMiB, n.Capacity.DiskGiB = 100, 1<<20, 10_000
			n.Host.Traits = append(n.Host.Traits, TraitSharedVolumes)
		})
	}
	w.do(gatewayRouter("edge"))
	w.do(&AddRouterInterface{Router: "edge", Subnet: "private4", NewPort: identityOf("inner")})
	w.do(someBackupTarget("t"))
	w.do(&PutProject{Project: Project{ID: "p2", Name: "two"}})
	limits := map[QuotaName]int64{QuotaCores: Unlimited, QuotaVolumes: Unlimited, QuotaBackups: Unlimited}
	w.do(&PutQuota{Quota: Quota{Project: home, Limits: limits}})
	w.do(&PutQuota{Quota: Quota{Project: "p2", Limits: limits}})
	w.clockStands = true
	return &usageModel{testCluster: w, random: rand.New(rand.NewPCG(seed, 42)), clock: w.now.Std(), sums: map[string]int64{}}
}

func sortedStatement(v *View, month Time) []UsageLine {
	return slices.SortedFunc(slices.Values(v.Statement("", month, 0)), func(a, b UsageLine) int { return cmp.Compare(a.key(), b.key()) })
}

// vcpuMilliseconds is what Nova's usage API adds up.
func vcpuMilliseconds(v *View, project ProjectID, from, to Time) (sum int64) {
	periods := collect(v.ServerPeriods(""))
	for _, in := range slices.Concat(collect(v.InstancesFrom("")), collect(v.DeletedFrom(""))) {
		periods = append(periods, new(in.LastPeriod()))
	}
	for _, p := range periods {
		if p.Project == project {
			sum += p.VCPUs * max(0, millisecondsBetween(max(p.From, from), min(cmp.Or(p.To, to), to)))
		}
	}
	return sum
}

// Servers are created, resized, moved, renamed and deleted with their volumes, backups, replicas and floating IPs, for
// about a year, under leaders whose clocks differ. Every month has the model's sums, and never changes once it has ended.
func TestStatement_MatchesAModelAndStaysFixed(t *testing.T) {
	counted := map[string]bool{}
	for seed := range uint64(6) {
		m := newUsageModel(t, seed)
		begin, closed := m.now, map[Time][]UsageLine{}
		for m.now < begin.Add(330*Day) {
			m.step()
			v := m.s.View()
			for month := begin.Month(); month.NextMonth() <= v.Time(); month = month.NextMonth() {
				lines := sortedStatement(v, month)
				if before, ok := closed[month]; ok && !reflect.DeepEqual(before, lines) {
					t.Fatalf("seed %d: %s has changed from\n%v\nto\n%v", seed, month.Std(), before, lines)
				}
				closed[month] = lines
			}
		}
		v, got := m.s.View(), map[string]int64{}
		for month := begin.Month(); month <= v.Time(); month = month.NextMonth() {
			for _, l := range v.Statement("", month, 0) {
				amounts := map[string]int64{
					"vcpus": l.Used.VCPUs, "memory": l.Used.MemoryMiB, "replica": l.Used.ReplicaGiB, "backup": l.Used.BackupGiB, "ip": l.Used.FloatingIPs,
				}
				for _, d := range l.Used.Disks {
					amounts[d.Pool] = d.GiB
				}
				for resource, n := range amounts {
					if n != 0 {
						got[fmt.Sprint(month.Std().Format("2006-01 "), l.Subject.Project, " ", l.Subject.ID, " ", resource)] += n
						counted[resource] = true
					}
				}
			}
		}
		for _, k := range slices.Concat(slices.Sorted(maps.Keys(m.sums)), slices.Sorted(maps.Keys(got))) {
			if got[k] != m.sums[k] {
				t.Fatalf("seed %d: %s is %d, want %d", seed, k, got[k], m.sums[k])
			}
		}
		for range 50 {
			from := begin.Add(time.Duration(m.random.IntN(300*24)) * time.Hour)
			to, project, want := from.Add(time.Duration(m.random.IntN(30*24*60))*time.Minute), []ProjectID{home, "p2"}[m.random.IntN(2)], int64(0)
			for _, s := range m.spans {
				if s.project == project {
					want += s.vcpus * max(0, min(At(s.to), to).Sub(max(At(s.from), from)).Milliseconds())
				}
			}
			if got := vcpuMilliseconds(v, project, from, to); got != want {
				t.Fatalf("seed %d: from %s to %s, the periods of %s add up to %d, want %d", seed, from.Std(), to.Std(), project, got, want)
			}
		}
	}
	if len(counted) != 7 {
		t.Errorf("the histories have only %v", counted)
	}
}

// A server runs while a node still has the last release. Its statement begins with the upgrade, and Nova's period with its launch.
func TestStatement_BeginsWithTheUpgrade(t *testing.T) {
	w := lastReleaseCluster(t)
	launched := w.active("a").Times.Launched
	if w.now = w.now.Add(Day); w.s.View().StatementsFrom() != 0 || w.s.t.meters.Len() != 0 {
		t.Fatal("usage is metered beside the last release")
	}
	w.knows(first, commandSet19)
	v := w.s.View()
	lines := v.Statement(home, w.now.Month(), w.now.Add(time.Second))
	if v.StatementsFrom() != w.now || len(lines) != 1 || lines[0].Used.VCPUs != 2000 || w.instance("a").LastPeriod().From != launched {
		t.Errorf("since %s, the statement has %+v", v.StatementsFrom().Std(), lines)
	}
	w.now = w.now.Add(usageRetention + 40*Day)
	w.do(&DeleteInstance{ID: "a"})
	if _, oldest, _ := w.s.t.usageLines.Min(); oldest.Month != w.s.View().StatementsFrom() || oldest.Month != w.now.Add(-usageRetention).Month() {
		t.Errorf("the oldest line is of %s", oldest.Month.Std())
	}
	w.now = w.now.Add(usageRetention + 40*Day)
	if w.do(&RecordEvents{}); w.s.t.usageLines.Len() != 0 {
		t.Errorf("%d lines have outlived the retention", w.s.t.usageLines.Len())
	}
}

// A server with a replica has asked for smaller ephemeral and swap disks than its flavor allows.
// From the upgrade on, its statement counts the disks that it has. Nova's usage counts its flavor.
func TestStatement_CountsDisksAndNotTheirReservation(t *testing.T) {
	w := lastReleaseCluster(t)
	w.knows(first, commandSet19)
	w.enrol("n2", "192.0.2.2")
	o := create("a", first)
	o.Spec.Metadata = map[string]string{KeyReplicas: "2"}
	o.Spec.Flavor.DiskGiB, o.Spec.Flavor.Ephemeral, o.Spec.Flavor.SwapMiB = 5, 10, 4096
	o.Spec.Boot.EphemeralGiB, o.Spec.Boot.SwapMiB = []int64{2}, 1024
	w.do(o)
	w.says("a", PowerRunning)
	w.mirrored("n2")

	// countedGiB returns what the next millisecond adds to the statement.
	countedGiB := func() (disks, replica int64) {
		used := func(until Time) Amounts { return w.s.View().Statement(home, w.now.Month(), until)[0].Used }
		soon := w.now.Add(time.Second)
		added := used(soon.Add(time.Millisecond)).plus(used(soon), -1)
		return added.Disks[0].GiB, added.ReplicaGiB
	}
	if disks, replica := countedGiB(); disks != 5+10+4 || replica != disks {
		t.Errorf("beside the last release, the disks count as %d GiB and the replica as %d", disks, replica)
	}
	w.knows(first, CommandSet20)
	if disks, replica := countedGiB(); disks != 5+2+1 || replica != disks {
		t.Errorf("after the upgrade, the disks count as %d GiB and the replica as %d", disks, replica)
	}
	if got := w.instance("a").LastPeriod().DiskGiB; got != 5+10 {
		t.Errorf("Nova's usage has %d GiB", got)
	}
}

// lastReleaseCluster is a testCluster whose node has the last release's command set.
func lastReleaseCluster(t testing.TB) *testCluster {
	w := &testCluster{t: t, s: newState(), now: At(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC))}
	ops := foundation()
	ops[0].(*InitCluster).Node.Commands = commandSet18
	for _, op := range ops {
		w.do(op)
	}
	return w
}

// A project creates and deletes more volumes in a month than keep their lines. The last ones share one, and none is lost.
func TestStatement_SumsUpTooManyEndedLines(t *testing.T) {
	w := newTestCluster(t)
	for i := range maxEndedLines + 7 {
		id := fmt.Sprint("v", i)
		w.index, w.now = w.index+1, w.now.Add(time.Minute)
		commands := []Command{{Time: w.now, Op: someVolume(id)}, {Time: w.now.Add(time.Second), Op: &DeleteVolume{ID: VolumeID(id)}}}
		if _, err := w.s.Apply(w.index, commands); err != nil {
			t.Fatal(err)
		}
	}
	w.do(&RecordEvents{})
	lines := sortedStatement(w.s.View(), w.now.Month())
	if len(lines) != maxEndedLines+1 || lines[0].Subject.Type != UsageOfOthers || !slices.Equal(lines[0].Used.Disks, []PoolAmount{{BackendLocal, 7000}}) {
		t.Errorf("there are %d lines, and the first is %+v", len(lines), lines[0])
	}
}

// There are more periods than are kept. The oldest becomes a part of its day's sum.
func TestServerPeriods_TooManyBecomeSumsOfDays(t *testing.T) {
	w := newTestCluster(t)
	for i := range Time(maxServerPeriods + 1) {
		w.s.quota().putServerPeriod(&ServerPeriod{Server: InstanceID(fmt.Sprint(i)), Project: home, VCPUs: 3, From: w.now.Add(-time.Hour), To: w.now + i})
	}
	w.do(&RecordEvents{})
	days := collect(w.s.View().ArchivedUsage(home, 0, w.now))
	if len(days) != 1 || days[0].VCPUs != 3*time.Hour.Milliseconds() || w.s.t.serverPeriods.Len() != maxServerPeriods {
		t.Errorf("%d periods are left, and the days are %+v", w.s.t.serverPeriods.Len(), days)
	}
}
