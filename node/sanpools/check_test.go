package sanpools

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/internal/san"
)

const modelWWID = "36001405aa"

// model is an array in memory with a standby and an active path to each of two nodes. After every change it
// checks that the guests of each node could write, or would wait.
type model struct {
	*resttest.Cloud
	t     *testing.T
	nodes []*cluster.Node
	pools map[cluster.NodeID]*Pools

	mu        sync.Mutex
	keys      map[cluster.NodeID]string
	reserved  bool
	suspended map[cluster.NodeID]bool
	waited    []cluster.NodeID // whose requests were suspended
	inUse     bool
	paths     []san.Path
	users     []string // of logins

	ignoresKeys, takeover bool
	keysErr, preemptErr   error
}

func newModel(t *testing.T) *model {
	m := &model{Cloud: resttest.NewCloud(t), t: t, pools: map[cluster.NodeID]*Pools{}, keys: map[cluster.NodeID]string{}, suspended: map[cluster.NodeID]bool{},
		paths: []san.Path{{Device: "sdb", Up: true, State: "standby"}, {Device: "sdc", Up: true}, {Device: "sdd", State: "unavailable"}}}
	two := m.Node.Clone()
	two.ID, two.Name, two.Address, two.Voter = "two", "two", "192.0.2.2", cluster.VoterAuto
	m.Must(&cluster.PutJoinToken{Token: cluster.JoinToken{ID: "join", Hash: cluster.Hash{1}, Uses: 1, Expires: cluster.At(time.Now().Add(time.Hour))}})
	m.Must(&cluster.EnrolNode{Token: "join", Secret: cluster.Hash{1}, Node: *two})
	m.nodes = []*cluster.Node{m.Node.Clone(), two}
	for _, n := range m.nodes {
		m.pools[n.ID] = New(Config{Node: n.ID, Dir: t.TempDir(), Cluster: m.Backend, Peers: m, Host: &modelHost{m: m, node: n.ID}, Log: slog.New(slog.DiscardHandler)})
	}
	return m
}

func (m *model) SANStep(ctx context.Context, node cluster.NodeID, q peer.SANStep) (peer.SANAnswer, error) {
	return m.pools[node].SANStep(ctx, q)
}

// addPool adds a pool in which both nodes have guests, and the first has more.
func (m *model) addPool(noFence string) {
	m.Must(&cluster.AddStoragePool{Name: "array", PoolKind: cluster.PoolSAN, TypeID: "array",
		LUN: cluster.PoolLUN{WWID: modelWWID, ID: "0123456789abcdef", NoFence: noFence}})
	for _, n := range m.nodes {
		n.Host.Traits = []string{m.record().Backend().Trait()}
		m.keepKey(n.ID)
		p := m.pool(n.ID)
		p.health = health{known: true, lun: m.lun()}
		close(p.checked)
	}
	for name, node := range map[string]cluster.NodeID{"a": m.Node.ID, "b": m.Node.ID, "c": "two"} {
		m.Must(&cluster.HoldSAN{Hold: cluster.SANHold{Pool: "array", Name: name, Node: node, Mode: cluster.SANWrite}})
	}
	m.inUse = true
}

func (m *model) record() *cluster.StoragePool { p, _ := m.Local().StoragePool("array"); return p }
func (m *model) pool(n cluster.NodeID) *Pool  { p, _ := m.pools[n].Pool("array"); return p }
func (m *model) lun() *san.LUN                { return &san.LUN{WWID: modelWWID, Paths: slices.Clone(m.paths)} }
func (m *model) check() error                 { return m.pools["two"].Check(m.t.Context(), m.nodes, m.record()) }

func (m *model) keepKey(n cluster.NodeID) {
	m.t.Helper()
	if _, err := m.pool(n).keepKey(m.t.Context(), m.lun()); err != nil {
		m.t.Fatal(err)
	}
}

func (m *model) writes(n cluster.NodeID) bool { return !m.reserved || m.keys[n] != "" || m.ignoresKeys }

func (m *model) change(f func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
	for _, n := range m.nodes {
		if m.inUse && !m.writes(n.ID) && !m.suspended[n.ID] {
			m.t.Errorf("the guests of %s get errors", n.Name)
		}
	}
	return nil
}

// settled checks that a proof has left nothing behind.
func (m *model) settled() {
	m.t.Helper()
	for c := range m.Local().CephClients("san:array") {
		if _, locks := m.Local().SANHold("array", cluster.SANMetadata, c.Node); locks || c.Registering || m.suspended[c.Node] || m.keys[c.Node] != c.Key() {
			m.t.Errorf("the client is %+v, with the key %q, suspended: %t, locking: %t", c, m.keys[c.Node], m.suspended[c.Node], locks)
		}
	}
}

type modelHost struct {
	Host
	m    *model
	node cluster.NodeID
}

func (h *modelHost) Find(string) (*san.LUN, error)                  { return h.m.lun(), nil }
func (h *modelHost) Open(context.Context, string) (*san.LUN, error) { return h.m.lun(), nil }
func (h *modelHost) Mapper(_, _ string) Mapper                      { return nil }
func (h *modelHost) Reservations(*san.LUN, san.Guard) Reservations  { return h }
func (h *modelHost) Reserved(context.Context) bool                  { return h.m.reserved }
func (h *modelHost) Initiator() string                              { return "iqn." + string(h.node) }

func (h *modelHost) LimitQueueing(context.Context, *san.LUN) error { return errors.New("it queues") }

func (h *modelHost) Login(_ context.Context, _, user, _ string) error {
	return h.m.change(func() { h.m.users = append(h.m.users, user) })
}

func (h *modelHost) Suspend(*san.LUN) error {
	return h.m.change(func() { h.m.suspended[h.node], h.m.waited = true, append(h.m.waited, h.node) })
}

func (h *modelHost) Resume(*san.LUN) error {
	return h.m.change(func() { h.m.suspended[h.node] = false })
}

func (h *modelHost) Keys(context.Context) (keys []string, _ error) {
	_ = h.m.change(func() { keys = slices.Collect(maps.Values(h.m.keys)) })
	return keys, h.m.keysErr
}

func (h *modelHost) Registered(_ context.Context, key string) (all bool, _ error) {
	_ = h.m.change(func() { all = h.m.keys[h.node] == key })
	return all, nil
}

func (h *modelHost) Register(_ context.Context, key string) error {
	return h.m.change(func() { h.m.keys[h.node] = key })
}

func (h *modelHost) Unregister(context.Context) error {
	return h.m.change(func() { delete(h.m.keys, h.node); h.m.reserved = h.m.reserved && len(h.m.keys) > 0 })
}

func (h *modelHost) Reserve(context.Context, string) error {
	return h.m.change(func() { h.m.reserved = true })
}

func (h *modelHost) Release(context.Context, string) error {
	return h.m.change(func() { h.m.reserved = false })
}

func (h *modelHost) Preempt(_ context.Context, _, victim string) error {
	if h.m.preemptErr != nil {
		return h.m.preemptErr
	}
	return h.m.change(func() { maps.DeleteFunc(h.m.keys, func(_ cluster.NodeID, key string) bool { return key == victim }) })
}

func (h *modelHost) TryWrite(p san.Path) error {
	switch m := h.m; {
	case m.takeover: // The kernel learns of it from this request.
		m.takeover, m.paths[0].State, m.paths[1].State = false, "", "standby"
		return unix.EIO
	case !p.Active():
		return unix.EIO
	case !m.writes(h.node):
		return unix.EBADE
	}
	return nil
}

func inModel(t *testing.T, story func(*model)) {
	synctest.Test(t, func(t *testing.T) { story(newModel(t)) })
}

// The first path is on standby, another is unavailable, and the controllers swap during the proof.
func TestProve_WritesOnlyOverActivePaths(t *testing.T) {
	inModel(t, func(m *model) {
		m.takeover = true
		if why, err := m.pools["two"].prove(m.t.Context(), m.nodes[0], m.nodes[1], modelWWID); why != "" || err != nil {
			m.t.Errorf("the pool has no fence: %q, %v", why, err)
		}
		m.paths[0].State = "standby"
		if why, _ := m.pools["two"].prove(m.t.Context(), m.nodes[0], m.nodes[1], modelWWID); !strings.Contains(why, "no path to the LUN is active") {
			m.t.Errorf("without an active path, the reason is %q", why)
		}
	})
}

// The first path cannot be read, although nothing says so.
func TestInspect_BelievesOnlyWhatItHasRead(t *testing.T) {
	dir := t.TempDir()
	swap := make([]byte, 1<<20)
	copy(swap[1024:], "\x01\x00\x00\x00\xff")
	copy(swap[4086:], "SWAPSPACE2")
	for name, content := range map[string][]byte{"unreadable": nil, "blank": make([]byte, 1<<20), "swap": swap} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m := newModel(t)
	for _, c := range []struct {
		second  string
		keysErr error
		want    string
	}{
		{"swap", nil, "signature swap"},
		{"unreadable", nil, "the LUN cannot be read"},
		{"blank", unix.EIO, "keys cannot be read"},
		{"blank", san.ErrNoReservations, ""},
	} {
		m.keysErr = c.keysErr
		err := m.pools["two"].inspect(t.Context(), &san.LUN{Paths: []san.Path{{Device: ".." + dir + "/unreadable", Up: true}, {Device: ".." + dir + "/" + c.second, Up: true}}})
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// Both nodes have guests. Only the requests of the one with fewer wait, and none fails.
func TestCheck_ProvesAFenceUnderGuests(t *testing.T) {
	for _, noFence := range []string{"", "the proof needs two hosts"} {
		inModel(t, func(m *model) {
			m.addPool(noFence)
			if err := m.check(); err != nil || m.record().LUN.NoFence != "" || !m.reserved || !slices.Equal(m.waited, []cluster.NodeID{"two"}) {
				m.t.Errorf("after %q: %v, the LUN is %+v, reserved: %t, and %v have waited", noFence, err, m.record().LUN, m.reserved, m.waited)
			}
			m.settled()
		})
	}
}

func TestCheck_TakesAFenceOnlyIfItDoesNotHold(t *testing.T) {
	for _, c := range []struct {
		before, after, message string
		ignoresKeys, reserved  bool
	}{
		{"", "could still write", "Failover needs a BMC", true, true},
		{"", "", "keeps its fence", false, true},
		{"old", "could still write", "Failover needs a BMC", true, false},
		{"old", "timer expired", "Failover needs a BMC", false, false},
	} {
		inModel(t, func(m *model) {
			m.addPool(c.before)
			if m.ignoresKeys = c.ignoresKeys; !c.ignoresKeys {
				m.preemptErr = unix.ETIME
			}
			err, why := m.check(), m.record().LUN.NoFence
			if err == nil || !strings.Contains(err.Error(), c.message) || !strings.Contains(why, c.after) || (why == "") != (c.after == "") || m.reserved != c.reserved {
				m.t.Errorf("%+v: %v, the reason is %q, reserved: %t", c, err, why, m.reserved)
			}
			m.settled()
		})
	}
}

// A reservation would stop the guests of a host that is only cut off from the cluster.
func TestCheck_WaitsForAHostThatCannotRegister(t *testing.T) {
	inModel(t, func(m *model) {
		m.addPool("old")
		m.nodes[0].Host.Traits = nil
		if err := m.check(); err == nil || !strings.Contains(err.Error(), "may have guests") || m.reserved {
			m.t.Errorf("the check gives %v, reserved: %t", err, m.reserved)
		}
	})
}

// A check has died after it reserved the LUN of a pool without a fence, and a node has lost its key since.
func TestKeepKey_RegistersUnderAReservationWithoutAFence(t *testing.T) {
	inModel(t, func(m *model) {
		m.addPool("old")
		if m.keepKey("two"); len(m.keys) > 0 {
			m.t.Errorf("the keys %v are needless", m.keys)
		}
		m.inUse, m.reserved = false, true
		time.Sleep(probeEvery)
		if m.keepKey("two"); !m.writes("two") {
			m.t.Error("the node cannot write")
		}
	})
}

// A daemon has died with its LUN suspended. The next one's first check resumes that, and looks at the queueing.
func TestMonitor_ResumesAfterACrashedProof(t *testing.T) {
	inModel(t, func(m *model) {
		m.addPool("")
		p := m.pool("two")
		if m.suspended["two"] = true; os.WriteFile(p.suspendedMark(), nil, 0o600) != nil {
			m.t.Fatal("cannot write the mark")
		}
		if p.check(m.t.Context()); !strings.Contains(p.queueing, "may hang") {
			m.t.Errorf("the warning is %q", p.queueing)
		}
		m.settled()
	})
}

// A node is lost in the middle of a proof, on a pool that has got its fence since the daemons started.
func TestShutOut_TakesTheKeyOfAProof(t *testing.T) {
	inModel(t, func(m *model) {
		m.addPool("old")
		if err := m.check(); err != nil {
			m.t.Fatal(err)
		}
		m.inUse, m.keys["two"] = false, newKey(proofKeyPrefix)
		c, _ := m.Local().CephClient("san:array", "two")
		if _, err := m.pool(m.Node.ID).ShutOut(m.t.Context(), c); err != nil || m.writes("two") {
			m.t.Errorf("the keys are %v: %v", m.keys, err)
		}
	})
}

func TestLogin_UsesEachHostsOwnName(t *testing.T) {
	inModel(t, func(m *model) {
		err := m.pools["two"].Login(m.t.Context(), m.nodes, []cluster.ISCSIPortal{{InitiatorAsUser: true, Password: "p"}})
		if err != nil || !slices.Contains(m.users, "iqn.two") || !slices.Contains(m.users, "iqn."+string(m.Node.ID)) {
			m.t.Errorf("the users are %v: %v", m.users, err)
		}
	})
}
