package routing

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// probeInterval is the length of a round of probes. The limits below count rounds and not time,
	// so that a daemon that was paused does not blame the network.
	probeInterval = time.Second

	// maxMisses is after how many rounds without an answer an upstream gateway is dead.
	maxMisses = 3

	// A gateway that has not answered this host may not exist at all. It gets maxFirstMisses rounds,
	// and twice as many each time that its routers were moved away, so that they do not move for ever.
	maxFirstMisses = 10
	maxDoublings   = 6

	// maxRetries is how many routers of one upstream gateway repeat a failed probe in a round.
	maxRetries = 4
)

// prober asks for an upstream gateway through one router's gateway port. It must be comparable.
type prober interface {
	upstream() string   // equal for the routers that share a gateway
	send() (known bool) // known: the gateway has answered this router before
	answered() bool     // since send
	settling() bool     // spanning tree does not let the probes pass yet
}

// uplinkMonitor finds the routers whose upstream gateway does not answer. Routers that share a
// gateway take turns, so that a round costs one probe for each gateway while all is well.
type uplinkMonitor struct {
	log     *slog.Logger
	changed func()
	stop    func()

	mu        sync.Mutex
	watched   map[string]*watchedRouter
	upstreams map[string]*upstream // they outlive their routers
	dead      []string

	rounds  int              // only the goroutine that runs the rounds uses these two
	pending []*watchedRouter // those that sent a probe in the last round
}

type upstream struct {
	routers   int
	misses    int  // rounds in which no router got an answer
	seen      bool // it has answered since the first of the present routers came
	evictions int  // how often all routers left while it was dead
}

func (u *upstream) limit() int {
	if u.seen {
		return maxMisses
	}
	return maxFirstMisses << min(u.evictions, maxDoublings)
}

type watchedRouter struct {
	prober
	group     *upstream
	misses    int
	lastRound int
}

func newUplinkMonitor(log *slog.Logger, changed func()) *uplinkMonitor {
	return &uplinkMonitor{log: log, changed: changed, watched: map[string]*watchedRouter{}, upstreams: map[string]*upstream{}}
}

func startUplinkMonitor(log *slog.Logger, changed func()) *uplinkMonitor {
	m, stop := newUplinkMonitor(log, changed), make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-time.After(probeInterval):
				m.round()
			case <-stop:
				return
			}
		}
	})
	m.stop = sync.OnceFunc(func() {
		close(stop)
		running.Wait()
	})
	return m
}

func (m *uplinkMonitor) close() { m.stop() }

func (m *uplinkMonitor) deadRouters() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.dead)
}

// watch sets how a router is probed, or that it is not. The next round reports the change.
func (m *uplinkMonitor) watch(id string, p prober) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if old := m.watched[id]; old != nil {
		if old.prober == p {
			return
		}
		delete(m.watched, id)
		u := old.group
		if u.routers--; u.routers == 0 {
			if u.misses >= u.limit() {
				u.evictions++
			}
			u.misses, u.seen = 0, false
		}
	}
	if p == nil {
		return
	}
	u := cmp.Or(m.upstreams[p.upstream()], &upstream{})
	u.routers++
	m.upstreams[p.upstream()], m.watched[id] = u, &watchedRouter{prober: p, group: u}
}

// round collects the answers to the last probes and sends the next ones. Probers are called without
// m.mu, because Apply calls watch with a router's mutex held.
func (m *uplinkMonitor) round() {
	answers := map[*watchedRouter]bool{}
	for _, w := range m.pending {
		m.mu.Lock()
		seen := w.group.seen
		m.mu.Unlock()
		// A link that never worked gets the time that spanning tree needs. One that did is an outage.
		if answered := w.answered(); answered || seen || !w.settling() {
			answers[w] = answered
		}
	}
	m.mu.Lock()
	m.count(answers)
	changed := m.updateDead()
	m.pending = m.choose()
	m.mu.Unlock()
	if changed && m.changed != nil {
		m.changed()
	}
	for _, w := range m.pending {
		if w.send() {
			m.mu.Lock()
			w.group.seen = w.group.routers > 0
			m.mu.Unlock()
		}
	}
}

func (m *uplinkMonitor) count(answers map[*watchedRouter]bool) {
	alive := map[*upstream]bool{}
	for _, w := range m.watched {
		if answered, probed := answers[w]; probed {
			alive[w.group] = alive[w.group] || answered
			if w.misses++; answered {
				w.misses = 0
			}
		}
	}
	for _, w := range m.watched {
		if alive[w.group] && w.group.misses > 1 {
			w.misses = 0 // other routers missed their answers too, so the fault was not its own
		}
	}
	for u, answered := range alive {
		if u.misses++; answered {
			u.misses, u.seen, u.evictions = 0, true, 0
		}
	}
}

func (m *uplinkMonitor) updateDead() (changed bool) {
	var dead []string
	for id, w := range m.watched {
		if max(w.misses, w.group.misses) >= w.group.limit() {
			dead = append(dead, id)
		}
	}
	slices.Sort(dead)
	if len(dead) > 0 && len(m.dead) == 0 {
		m.log.Warn("upstream gateway does not answer, will ask for its routers to be moved",
			"gateway", m.watched[dead[0]].upstream(), "routers", len(dead))
	}
	changed = !slices.Equal(dead, m.dead)
	m.dead = dead
	return changed
}

// choose returns, for each upstream gateway, the router whose turn it is and a few whose last probe
// failed.
func (m *uplinkMonitor) choose() []*watchedRouter {
	m.rounds++
	byTurn := slices.SortedFunc(maps.Values(m.watched), func(a, b *watchedRouter) int { return a.lastRound - b.lastRound })
	turnTaken, retries := map[*upstream]bool{}, map[*upstream]int{}
	var chosen []*watchedRouter
	for _, w := range byTurn {
		switch {
		case w.misses == 0 && !turnTaken[w.group]:
			turnTaken[w.group] = true
		case w.misses > 0 && retries[w.group] < maxRetries:
			retries[w.group]++
		default:
			continue
		}
		w.lastRound = m.rounds
		chosen = append(chosen, w)
	}
	return chosen
}
