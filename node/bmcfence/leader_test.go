package bmcfence

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/internal/bmc"
)

const (
	silent   cluster.NodeID = "0b5f"
	hostUUID string         = "00112233-4455-6677-8899-aabbccddeeff"
)

// fakeBMC is the BMC of the silent node.
type fakeBMC struct {
	bmc.State
	err            error
	ignores        bool          // it accepts a power-off and does nothing
	stall          time.Duration // of the leader, just before it sends a power-off
	logins, orders int
}

// site is a leader, and a node that asks for no lease unless the test does.
type site struct {
	*resttest.Cloud
	t    *testing.T
	gate LeaseGate
	mu   sync.Mutex
	bmc  fakeBMC
}

func (s *site) with(f func(*fakeBMC)) fakeBMC {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(&s.bmc)
	return s.bmc
}

func (s *site) now() fakeBMC { return s.with(func(*fakeBMC) {}) }

type fakeSession struct {
	site *site
	ctx  context.Context
}

// Read takes a second to answer.
func (f fakeSession) Read() (bmc.State, error) {
	defer backoff.Sleep(f.ctx, time.Second)
	return f.site.now().State, nil
}

func (f fakeSession) SetPower(on bool) error {
	if time.Sleep(f.site.now().stall); f.ctx.Err() != nil {
		return bmc.ErrUnreachable
	}
	f.site.with(func(b *fakeBMC) { b.Off, b.orders = !on && !b.ignores, b.orders+1 })
	return nil
}

func (fakeSession) Close() {}

func (s *site) config() Config {
	return Config{Self: s.Node.ID, Cluster: s.Cloud, Log: slog.New(slog.DiscardHandler), Client: Client{
		Name: "leader",
		Open: func(ctx context.Context, _ bmc.Config) (bmc.Session, error) {
			return fakeSession{s, ctx}, s.with(func(b *fakeBMC) { b.logins++ }).err
		},
	}}
}

func inSite(t *testing.T, policy string, test func(*site)) {
	synctest.Test(t, func(t *testing.T) {
		s := &site{Cloud: resttest.NewCloud(t), t: t, bmc: fakeBMC{State: bmc.State{UUID: hostUUID}}}
		s.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "j", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
		n := s.Node
		n.ID, n.Name, n.Address, n.Host.UUID = silent, "silent", "192.0.2.12", hostUUID
		s.Must(&cluster.EnrolNode{Token: "j", Secret: cluster.Hash{1}, Node: n})
		s.Must(&cluster.PutBMC{BMC: cluster.BMC{
			Node: silent, Address: "ipmi://bmc", User: "u", SystemUUID: hostUUID, HostUUID: hostUUID, PowerOff: policy, Delay: time.Minute,
			Reading: cluster.BMCReading{Status: cluster.BMCOn},
		}})
		test(s)
	})
}

// lead begins a term. The earlier leader runs on, as one that does not know of it.
func (s *site) lead(term cluster.TermID) {
	s.Must(&cluster.BeginTerm{Term: term, Leader: s.Node.ID})
	go RunLeader(s.t.Context(), s.config(), term, &s.gate)
}

func (s *site) leadAndLose() {
	s.lead("t1")
	s.Must(&cluster.LoseNode{Node: silent, Term: "t1"})
}

func (s *site) record() *cluster.BMC {
	b, _ := s.Local().BMC(silent)
	return b
}

func (s *site) awaitFence() {
	for began := time.Now(); !s.record().Fence.Open(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 5*time.Minute {
			s.t.Fatal("no fence was opened")
		}
	}
}

// renew asks for a lease every second, and returns how many were refused.
func (s *site) renew(seconds int) (refused int) {
	for range seconds {
		if s.gate.Admit(s.Local(), silent) != nil {
			refused++
		}
		time.Sleep(time.Second)
	}
	return refused
}

func (s *site) after(wait time.Duration, status string, orders int, dead bool) {
	s.t.Helper()
	time.Sleep(wait)
	n, _ := s.Local().Node(silent)
	if r := s.record().Reading; r.Status != status || s.now().orders != orders || n.Dead() != dead {
		s.t.Fatalf("%+v, %d orders, dead %v; want %s, %d, %v", r, s.now().orders, n.Dead(), status, orders, dead)
	}
}

func (s *site) hasOneEvent(action string) {
	s.t.Helper()
	count := 0
	for e := range s.Local().Events("", 0) {
		if e.Action == action {
			count++
		}
	}
	if count != 1 {
		s.t.Errorf("%d events %s", count, action)
	}
}

func TestLeader_AHostThatIsOffNeedsNoWait(t *testing.T) {
	inSite(t, cluster.BMCPowerOffNever, func(s *site) {
		s.lead("t1")
		if s.renew(30); s.now().logins > 0 {
			s.t.Error("the BMC of a healthy host is polled")
		}
		s.with(func(b *fakeBMC) { b.Off = true })
		s.after(5*time.Second, cluster.BMCOff, 0, true)
		s.hasOneEvent("node.confirmed_off")
	})
}

// The host boots while the answer "off" is on its way. It gets no lease until that answer is discarded.
func TestLeader_AHostThatBootsIsNotConfirmed(t *testing.T) {
	inSite(t, cluster.BMCPowerOffNever, func(s *site) {
		s.bmc.Off = true
		s.lead("t1")
		s.awaitFence()
		time.Sleep(time.Second / 2)
		s.with(func(b *fakeBMC) { b.Off = false })
		if refused := s.renew(20); refused != 1 {
			s.t.Errorf("%d leases were refused", refused)
		}
		s.after(0, cluster.BMCOn, 0, false)
	})
}

func TestLeader_LeavesAHostOnUnlessThatGainsSomething(t *testing.T) {
	for _, policy := range []string{cluster.BMCPowerOffNeeded, cluster.BMCPowerOffNever} {
		inSite(t, policy, func(s *site) {
			s.leadAndLose()
			s.after(3*time.Minute, cluster.BMCOn, 0, false)
		})
	}
}

// Silence during planned work does not count towards the delay.
func TestLeader_FencesNothingDuringPlannedWork(t *testing.T) {
	for _, ops := range [][]cluster.Op{
		{&cluster.PauseFailover{}, &cluster.ResumeFailover{}},
		{
			&cluster.ControlRoll{Action: cluster.RollStart, Options: cluster.RollOptions{ID: "r", Timeout: time.Hour}},
			&cluster.AdvanceRoll{Node: silent, ID: "r", From: cluster.RollWaiting}, &cluster.ControlRoll{Action: cluster.RollCancel},
		},
	} {
		inSite(t, cluster.BMCPowerOffAlways, func(s *site) {
			s.leadAndLose()
			for _, op := range ops[:len(ops)-1] {
				s.Must(op)
			}
			s.with(func(b *fakeBMC) { b.Off = true })
			s.after(time.Minute, cluster.BMCOff, 0, false)
			s.with(func(b *fakeBMC) { b.Off = false })
			s.after(time.Minute, cluster.BMCOn, 0, false)
			s.Must(ops[len(ops)-1])
			s.after(55*time.Second, cluster.BMCOn, 0, false)
			s.after(time.Minute, cluster.BMCOff, 1, true)
		})
	}
}

func TestLeader_AFailedRollExemptsOnlyItsHost(t *testing.T) {
	for _, other := range []bool{true, false} {
		inSite(t, cluster.BMCPowerOffNever, func(s *site) {
			rolling := map[bool]cluster.NodeID{true: s.Node.ID, false: silent}[other]
			s.Must(&cluster.ControlRoll{Action: cluster.RollStart, Options: cluster.RollOptions{ID: "r", Timeout: time.Hour}})
			s.Must(&cluster.AdvanceRoll{Node: rolling, ID: "r", From: cluster.RollWaiting})
			s.bmc.Off = true
			s.lead("t1")
			s.after(10*time.Second, cluster.BMCOff, 0, false)
			s.Must(&cluster.AdvanceRoll{Node: rolling, ID: "r", From: cluster.RollRunning, Fault: "timed out"})
			s.after(10*time.Second, cluster.BMCOff, 0, other)
		})
	}
}

func TestLeader_ABadBMCConfirmsAndSwitchesNothing(t *testing.T) {
	const other = "10112233-4455-6677-8899-aabbccddeeff"
	for _, c := range []struct {
		status string
		spoil  func(*site)
	}{
		{cluster.BMCUnreachable, func(s *site) { s.bmc.err = bmc.ErrUnreachable }},
		{cluster.BMCDenied, func(s *site) { s.bmc.err = bmc.ErrDenied }},
		{cluster.BMCWrongHost, func(s *site) { s.bmc.UUID = other }},
		{cluster.BMCWrongHost, func(s *site) { s.bmc.State = bmc.State{UUID: other, Off: true} }},
		{cluster.BMCWrongHost, func(s *site) { s.setUUID(s.Node.ID, hostUUID) }}, // two boards with one UUID
		{cluster.BMCWrongHost, func(s *site) { s.setUUID(silent, other) }},       // the disks were moved
	} {
		inSite(t, cluster.BMCPowerOffAlways, func(s *site) {
			c.spoil(s)
			s.leadAndLose()
			s.after(2*time.Minute, c.status, 0, false)
			s.hasOneEvent("node.bmc_failed")
			if c.status == cluster.BMCDenied && s.now().logins > 1 {
				s.t.Errorf("%d logins would lock the user out", s.now().logins)
			}
		})
	}
}

func (s *site) setUUID(id cluster.NodeID, uuid string) {
	n, _ := s.Local().Node(id)
	n = n.Clone()
	n.Host.UUID = uuid
	s.Must(&cluster.UpdateNode{Node: *n})
}

func TestLeader_AnIgnoredPowerOffConfirmsNothing(t *testing.T) {
	inSite(t, cluster.BMCPowerOffAlways, func(s *site) {
		s.bmc.ignores = true
		s.leadAndLose()
		s.after(5*time.Minute, cluster.BMCError, 1, false)
	})
}

// The host returns between the decision and the order.
func TestLeader_SparesAHostThatReturnsAtTheLastMoment(t *testing.T) {
	inSite(t, cluster.BMCPowerOffAlways, func(s *site) {
		s.leadAndLose()
		s.awaitFence()
		if refused := s.renew(30); refused > 2 {
			s.t.Errorf("%d leases were refused", refused)
		}
		s.after(0, cluster.BMCOn, 0, false)
	})
}

// The leader stalls just before its power-off and is deposed. The host gets a lease only when that
// order can no longer be sent.
func TestLeader_ALatePowerOffIsNotSent(t *testing.T) {
	inSite(t, cluster.BMCPowerOffAlways, func(s *site) {
		s.bmc.stall = 2 * time.Minute
		s.leadAndLose()
		s.awaitFence()
		time.Sleep(2 * time.Second)
		s.lead("t2")
		if refused := s.renew(180); refused < 60 || refused > 62 {
			s.t.Errorf("%d leases were refused", refused)
		}
		if s.now().orders > 0 {
			s.t.Error("the host was powered off")
		}
	})
}

func TestRunChecks_ReportsAnOutageAndItsEnd(t *testing.T) {
	inSite(t, cluster.BMCPowerOffNeeded, func(s *site) {
		s.bmc.err = bmc.ErrUnreachable
		go RunChecks(s.t.Context(), s.config())
		s.after(checkEvery+time.Minute, cluster.BMCUnreachable, 0, false)
		s.with(func(b *fakeBMC) { b.err = nil })
		s.after(recheckEvery, cluster.BMCOn, 0, false)
		s.hasOneEvent("node.bmc_recovered")
	})
}
