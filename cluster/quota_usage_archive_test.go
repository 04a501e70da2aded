package cluster

import (
	"fmt"
	"testing"
	"time"
)

// One project makes and deletes more servers than are remembered, a minute each; another one had a single server, before all of them. That one is still listed, and the
// minutes of all are counted.
func TestSpent_HasWhatForgottenInstancesUsed(t *testing.T) {
	w := lastReleaseCluster(t)
	w.do(&PutProject{Project: Project{ID: "p2", Name: "p2"}})
	const ran = time.Minute
	do := func(op Op) {
		w.index++ // without the town's look at everything each time
		if r, err := w.s.Apply(w.index, []Command{{Time: w.now, Op: op}}); err != nil || r[0].Err != nil {
			t.Fatalf("%s: %v %v", op.Kind(), err, r)
		}
	}
	live := func(name string, project ProjectID) {
		id := InstanceID(name)
		o := create(name, first)
		o.Project, o.Items[0].Ports = project, nil
		do(o)
		in := w.instance(name)
		do(&ReportInstances{Node: first, Reports: []InstanceReport{{ID: id, Generation: in.Generation, Epoch: in.Epoch, Boot: in.Boot, Power: PowerRunning}}})
		w.now = w.now.Add(ran)
		do(&DeleteInstance{ID: id})
		do(&ReportInstances{Node: first, Reports: []InstanceReport{{ID: id, Epoch: in.Epoch, Gone: true}}})
	}
	born := w.now
	live("first", "p2")
	for i := range maxDeleted + 9 {
		live(fmt.Sprint("i", i), home)
	}
	w.do(&PutPort{Port: *somePort("p", "p")}) // the next command forgets
	v := w.s.View()
	if _, ok := v.DeletedInstance("first"); !ok || tablesOf(v).deleted.Len() != maxDeleted {
		t.Errorf("the other project's server is remembered: %t, and %d in all", ok, tablesOf(v).deleted.Len())
	}
	var sum ArchivedUsage
	for x := range v.ArchivedUsage(home, born, w.now) {
		sum.Ran, sum.VCPUs, sum.DiskGiB, sum.Memory = sum.Ran+x.Ran, sum.VCPUs+x.VCPUs, sum.DiskGiB+x.DiskGiB, sum.Memory+x.Memory
	}
	const n = 10 * int64(ran/time.Millisecond)
	if f := someFlavor(); sum != (ArchivedUsage{Ran: n, VCPUs: n * f.VCPUs, DiskGiB: n * f.DiskGiB, Memory: n / 1000 * f.MemoryMiB}) {
		t.Errorf("ten forgotten servers of a minute used %+v", sum)
	}
	for range v.ArchivedUsage("p2", born, w.now) {
		t.Error("what is remembered is summed up, too")
	}
}

// A server ran from one evening to the morning two days later, and is forgotten after a month: each of the three days has its hours. They are forgotten, too, after
// more than a year.
func TestSpent_IsTheDaysThatItWasSpentOn(t *testing.T) {
	w := lastReleaseCluster(t)
	w.now = At(time.Date(2026, 3, 1, 18, 0, 0, 0, time.UTC)) - Time(2*time.Second)
	w.active("a")
	w.now = At(time.Date(2026, 3, 3, 6, 0, 0, 0, time.UTC)) - Time(2*time.Second)
	w.do(&DeleteInstance{ID: "a"})
	w.do(&ForgetInstance{ID: "a"})
	pass := func(d time.Duration) (days string) {
		w.now = w.now.Add(d)
		w.do(&PutPort{Port: *somePort(fmt.Sprint("p", d), fmt.Sprint("p", d))})
		for x := range w.s.View().ArchivedUsage("", 0, w.now) {
			days += fmt.Sprintf("%s %v, ", x.Day.Std().Format(time.DateOnly), time.Duration(x.Ran)*time.Millisecond)
		}
		return days
	}
	if got := pass(DeletedMemory + time.Hour); got != "2026-03-01 6h0m0s, 2026-03-02 24h0m0s, 2026-03-03 6h0m0s, " {
		t.Errorf("got %s", got)
	}
	if got := pass(usageRetention); got != "" {
		t.Errorf("after a year there is %s", got)
	}
}

// Usage is complete from the cluster's first day, until days are dropped for their age or their number.
func TestUsageKeptSince_FollowsWhatIsDropped(t *testing.T) {
	w := newTestCluster(t)
	if since := w.s.View().UsageKeptSince(); since != 0 {
		t.Errorf("a new cluster keeps usage since %v", since.Std())
	}
	born := w.now.day()
	w.now = born.Add(usageRetention + 2*Day)
	w.do(&RecordEvents{})
	if since := w.s.View().UsageKeptSince(); since != born.Add(2*Day) {
		t.Errorf("an old cluster keeps usage since %v", since.Std())
	}
	for i := range maxArchivedUsage + 1 {
		w.s.quota().putArchivedUsage(&ArchivedUsage{Project: ProjectID(fmt.Sprint(i)), Day: born.Add(time.Duration(10+i%2) * Day)})
	}
	w.do(&RecordEvents{})
	if since := w.s.View().UsageKeptSince(); since != born.Add(11*Day) {
		t.Errorf("a full archive keeps usage since %v", since.Std())
	}
}
