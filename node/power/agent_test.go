package power

import (
	"slices"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/node/loop"
)

// Guests stop in reverse order across hosts, although a daemon restarts. The hosts power off once.
// After their return the same guests start in order, with the delay.
func TestAgent_SwitchesASiteOffAndOnInOrder(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("dns", 0, map[string]string{cluster.KeyStartOrder: "1", cluster.KeyStartDelay: "30"})
		s.create("web1", 1, nil)
		s.create("web2", 1, nil)
		s.create("off", 1, nil)
		s.Must(&cluster.SetPower{ID: s.ids["off"], Wanted: cluster.WantOff})
		s.after(25, "dns", "web1", "web2")
		s.Must(&cluster.ShutDownCluster{ID: "s", PowerOff: true})
		s.after(17, "dns", "web1", "web2")
		s.hosts[1].stop()
		s.after(6, "dns")
		s.run("first", 1)
		s.after(17, "dns")
		s.wantPowerOffs(0)
		s.after(15)
		s.wantPowerOffs(1)
		s.run("second", 0, 1, 2)
		s.after(28, "dns")
		s.after(10, "dns", "web1", "web2")
		s.wantPowerOffs(1)
	})
}

// A guest ignores the button and must keep its power. It is named and keeps all hosts on, until the
// shutdown is forced.
func TestAgent_CutsASparedGuestOnlyByForce(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("db", 0, map[string]string{cluster.KeyOnShutdownTimeout: "fail", cluster.KeyShutdownTimeout: "5"})
		s.create("dns", 1, map[string]string{cluster.KeyStartOrder: "1"})
		s.hosts[0].deaf.Store(true)
		s.Must(&cluster.ShutDownCluster{ID: "s", PowerOff: true})
		s.after(60, "db")
		s.wantPowerOffs(0)
		if p := s.Local().Shutdown().Progress(s.hosts[0].id); p.Done || !strings.HasSuffix(p.Problem, "db") {
			s.t.Errorf("its host reports %+v", p)
		}
		s.Must(&cluster.ShutDownCluster{ID: "again", Force: true})
		s.after(10)
		s.wantPowerOffs(1)
		if d := s.Local().Shutdown(); !slices.Equal(d.Forced, []cluster.InstanceID{s.ids["db"]}) {
			s.t.Errorf("the shutdown is %+v", d)
		}
	})
}

// The cluster is started while a guest is still shutting down. It starts again once it is off.
func TestAgent_RestartsAGuestThatObeysLate(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("web", 0, nil)
		s.Must(&cluster.ShutDownCluster{ID: "s"})
		s.after(5, "web")
		s.Must(&cluster.StartCluster{})
		s.after(40, "web")
	})
}

// A UPS powers off an idle host, and 10 s later one with an HA guest. There is no quorum. The first
// waits for the guest, which runs again after the next boot.
func TestAgent_WaitsForPeersWithoutAQuorum(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("db", 0, map[string]string{cluster.KeyHA: "true"})
		s.LoseQuorum(true)
		s.wantMayGo(1, false)
		s.after(10, "db")
		s.wantMayGo(0, false)
		s.after(19, "db")
		s.wantMayGo(1, false)
		s.after(8)
		s.wantMayGo(0, true)
		s.wantMayGo(1, true)
		s.LoseQuorum(false)
		s.after(15)
		s.run("second", 0, 1)
		s.after(5, "db")
	})
}

// The hypervisor hangs on a frozen guest. Its power is cut at its limit, and the host may go.
func TestAgent_DoesNotHangOnAFrozenGuest(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("db", 0, map[string]string{cluster.KeyOnShutdownTimeout: "fail"})
		s.hosts[0].frozen.Store(true)
		s.wantMayGo(0, false)
		s.after(60, "db")
		s.after(60)
		s.wantMayGo(0, true)
	})
}

// A guest with an hour's limit hangs in a forced shutdown. Lower orders wait for only a minute.
func TestAgent_ALongLimitDoesNotHoldUpAForcedShutdown(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("app", 0, map[string]string{cluster.KeyStartOrder: "5", cluster.KeyShutdownTimeout: "3600"})
		s.create("dns", 1, map[string]string{cluster.KeyStartOrder: "1"})
		s.hosts[0].deaf.Store(true)
		s.Must(&cluster.ShutDownCluster{ID: "s", Force: true})
		s.after(75, "app", "dns")
		s.after(10, "app")
	})
}

// One host reboots during a shutdown, which does not end it. A later order to power off includes it.
func TestAgent_PowersOffAHostThatHasRebooted(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("web", 0, nil)
		s.Must(&cluster.ShutDownCluster{ID: "s"})
		s.after(25)
		s.run("second", 0)
		s.after(10)
		s.Must(&cluster.ShutDownCluster{ID: "again", PowerOff: true})
		s.after(10)
		s.wantPowerOffs(1)
	})
}

// Only one host returns. It would report a lost quorum, and starts its guest once the others are dead.
func TestAgent_StartsWhenTheOtherHostsStayAway(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("web", 0, nil)
		s.Must(&cluster.ShutDownCluster{ID: "s"})
		s.after(25)
		if s.run("second", 0); s.hosts[0].agent.Load().ExpectsOutage(s.Local()) {
			s.t.Error("an outage is still expected after the boot")
		}
		s.Must(&cluster.BeginTerm{Term: "t", Leader: s.Node.ID})
		for _, h := range s.hosts[1:] {
			s.after(10)
			h.stop()
			s.Must(&cluster.LoseNode{Node: h.id, Term: "t"})
		}
		if s.after(5, "web"); !s.Local().FailoverHeld(s.hosts[2].id) {
			s.t.Error("the cluster does not wait for the other hosts")
		}
	})
}

// A stopped server has a task when the cluster starts. It starts when that has ended.
func TestAgent_StartsABusyServerLater(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("web", 0, nil)
		s.Must(&cluster.ShutDownCluster{ID: "s"})
		s.after(25)
		s.Must(&cluster.BeginMove{ID: s.ids["web"], Operation: "o", What: cluster.OpMigrate})
		s.Must(&cluster.StartCluster{})
		s.after(10)
		s.Must(&cluster.PlaceMove{ID: s.ids["web"], Operation: "o"}) // No node takes it.
		s.after(5, "web")
	})
}

func TestGoingDown_RefusesLiveMigrations(t *testing.T) {
	onSite(t, func(s *site) {
		s.create("web", 0, nil)
		s.Node.Host.Trouble = cluster.TroubleGoingDown
		s.Must(&cluster.UpdateNode{Node: s.Node})
		err := loop.Propose(s.t.Context(), s, &cluster.BeginMove{ID: s.ids["web"], Operation: "o", What: cluster.OpLive})
		if err == nil || !strings.Contains(err.Error(), "shutting down with its host") {
			s.t.Errorf("the migration gives %v", err)
		}
	})
}
