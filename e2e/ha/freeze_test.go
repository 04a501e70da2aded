package ha

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
)

// A replicated HA guest on one of five nodes, with the default settings, meets each way of losing
// its lease. It reboots only when another node takes it over, and never runs twice.
func TestFreeze_AGuestOutlastsItsLease(t *testing.T) {
	t.Parallel()
	small := harness.BuildSmall(t)
	s := harness.NewCluster(t, cloud.Options{Nodes: 5})
	s.CreateGuestResources(small)
	l := s.BootGuest("precious", s.Nodes[0], "--property", "kilonova:ha=true", "--property", "kilonova:replicas=2")
	s.Must(s.WaitVoters(s.Ctx, 5))
	w := l.WatchQEMUs()
	defer w.Close()
	step := func(name string, do func(l *harness.Guest, home, replica *cloud.Node)) {
		s.Run(name, func(s *harness.Cluster) {
			on := l.On(s)
			replica := on.AwaitReplica("")
			on.AwaitProtected()
			do(on, s.Node(on.Refresh().Host), replica)
		})
	}
	step("all links are cut for a minute", outlastsTheSwitch)
	step("only its host and its replica's host are left", runsWithoutAQuorum)
	step("the daemons of both hosts die, and its own returns first", resumesAfterACancelledFailover)
	step("its host is cut off, and it is taken over", isDestroyedAfterATakeover)
	s.Must(w.Close())
}

// writesOn checks that the guest has not rebooted, and that it writes from now on.
func writesOn(l *harness.Guest, during func()) {
	before := l.Report()
	during()
	l.KeepsRunning(l.KeepsRunning(before))
}

// unplug pulls the cables of all nodes but some, until plug is called.
func unplug(l *harness.Guest, but ...*cloud.Node) (plug func()) {
	for _, n := range l.Nodes {
		if !slices.Contains(but, n) {
			l.Must(n.Host.Unplug())
		}
	}
	return func() {
		for _, n := range l.Nodes {
			l.Must(n.Host.Plug())
		}
	}
}

func outlastsTheSwitch(l *harness.Guest, home, _ *cloud.Node) {
	writesOn(l, func() {
		plug := unplug(l)
		time.Sleep(time.Minute)
		l.AwaitFrozen(home)
		plug()
		began := time.Now()
		l.Eventually("the guest resumes", time.Minute, func() error {
			if on := l.Hosts(); !slices.Equal(on, []string{home.Name()}) {
				return fmt.Errorf("it runs on %v", on)
			}
			return nil
		})
		l.LogDuration("from the links' return until the guest ran", began)
	})
	asked := time.Now().Unix()
	clock, err := strconv.ParseInt(regexp.MustCompile(`\d{10}`).FindString(l.Command("date +%s")), 10, 64)
	if l.Must(err); clock < asked-10 || clock > time.Now().Unix()+10 {
		l.T.Errorf("the guest's clock is off by %d s", clock-asked)
	}
	l.Eventually("an event reports the freeze", time.Minute, func() error {
		if events := l.Kilonova(home, "events"); !strings.Contains(events, "node.resumed_guests") {
			return fmt.Errorf("the events are %s", events)
		}
		return nil
	})
}

func runsWithoutAQuorum(l *harness.Guest, home, replica *cloud.Node) {
	written := func() string {
		out, err := home.Host.Run(l.Ctx, "virsh", "domblkstat", l.ID, "vda")
		l.Must(err)
		return regexp.MustCompile(`wr_req \d+`).FindString(out)
	}
	writesOn(l, func() {
		defer unplug(l, home, replica)()
		time.Sleep(cluster.DefaultLease().Dead)
		if on := l.Hosts(); len(on) != 1 { // A frozen guest does not resume without a quorum.
			l.T.Fatalf("it runs on %v", on)
		}
		before := written()
		l.Eventually("it writes", 30*time.Second, func() error {
			if now := written(); now == before {
				return fmt.Errorf("its disk stays at %q", now)
			}
			return nil
		})
	})
}

func resumesAfterACancelledFailover(l *harness.Guest, home, replica *cloud.Node) {
	l.Via = l.Nodes[slices.IndexFunc(l.Nodes, func(n *cloud.Node) bool { return n != home && n != replica })]
	l.AwaitFaultTolerance()
	writesOn(l, func() {
		l.Must(replica.Daemon.Kill())
		l.Must(home.Daemon.Kill())
		l.AwaitFrozen(home)
		l.Eventually("its failover has begun", time.Minute, func() error {
			if v := l.Refresh(); v.TaskState == "" {
				return fmt.Errorf("it is %s", v.Status)
			}
			return nil
		})
		l.Must(home.Start(l.Ctx))
		l.AwaitStatus("ACTIVE")
		l.Must(replica.Start(l.Ctx))
		if l.Host != home.Name() {
			l.T.Fatalf("it is on %s", l.Host)
		}
	})
}

func isDestroyedAfterATakeover(l *harness.Guest, home, _ *cloud.Node) {
	before, began := l.Report(), time.Now()
	l.Must(home.Host.Unplug())
	l.AwaitFailover(home, cluster.NewClusterFreeze, began)
	l.AwaitFrozen(home)
	l.Must(home.Host.Plug())
	l.Eventually("its frozen QEMU is gone", time.Minute, func() error {
		all, err := home.Host.QEMUs()
		if err == nil && len(all) > 0 {
			err = fmt.Errorf("the old host has %+v", all)
		}
		return err
	})
	l.Reboots(before)
	l.AwaitReplica("")
}
