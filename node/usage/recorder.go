package usage

import (
	"cmp"
	"context"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/internal/backoff"
	"github.com/kilonova/kilonova/virt"
)

// Interval is the usual time between samples, and the longest: one step of the hour.
const Interval = 30 * time.Second

const (
	// saveEvery is how often whole histories are written.
	saveEvery = 10 * time.Minute

	// firstInterval is the time between the first two samples, which give the first rates.
	firstInterval = 2 * time.Second

	// sampleTimeout limits how long a reading may take. Its counters are read at unknown moments
	// within that time, so a slower one would distort the rates.
	sampleTimeout = Interval / 3

	// maxAge is how long the latest sample counts as current.
	maxAge = 3 * Interval
)

// Cluster is the replicated state.
type Cluster interface {
	// Local returns this node's view, which may be behind.
	Local() *cluster.View

	// Read returns a view that a quorum has confirmed.
	Read(ctx context.Context) (*cluster.View, error)
}

// Peers calls the Recorders of other nodes.
type Peers interface {
	UsageHistory(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, span string) (peer.UsageHistory, error)
	LatestUsage(ctx context.Context, node cluster.NodeID) (peer.HostUsage, error)
	GuestLoads(ctx context.Context, node cluster.NodeID) (map[cluster.InstanceID]peer.GuestLoad, error)
	UsageDetails(ctx context.Context, node cluster.NodeID, id cluster.InstanceID, span string, from, to int64) (peer.UsageDetails, error)
	HandOverUsage(ctx context.Context, node cluster.NodeID, histories []byte) error
}

// Config holds the dependencies of a Recorder.
type Config struct {
	Node     cluster.NodeID
	Cluster  Cluster
	Peers    Peers
	Guests   virt.UsageReporter
	Host     virt.HostUsageReporter
	File     string
	Interval time.Duration // between samples; it divides Interval
	Log      *slog.Logger

	Agents   virt.FileSystemReporter // nil: file systems are unknown
	Replicas Replicas                // nil: no guest is mirrored
}

// A Recorder samples this node's host and guests, and holds their histories. It implements
// peer.UsageStore.
type Recorder struct {
	cfg Config
	now func() time.Time

	mu        sync.Mutex
	histories histories
	host      hostState
	guests    map[cluster.InstanceID]*meter
	guestsAt  time.Time // when guests were last read
	saved     time.Time // when the whole histories were; zero: that is due

	agents map[cluster.InstanceID]*agent       // of the guests that have one
	looks  map[cluster.InstanceID]replicaLooks // since the last sample
}

// hostState is the latest sample of the host.
type hostState struct {
	meter
	reading virt.HostUsage
	cpu     float64 // NaN: unknown
	at      time.Time
}

// NewRecorder returns a Recorder with the histories of Config.File, if that is readable.
func NewRecorder(c Config) *Recorder {
	return &Recorder{cfg: c, now: time.Now, histories: loadWithRecent(c.File, c.Log)}
}

// Run samples until ctx ends, and then saves the histories.
func (r *Recorder) Run(ctx context.Context) {
	defer r.save(true)
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.followInstances(ctx) })
	wg.Go(func() { r.every(ctx, "host", r.sampleHost) }) // a hung hypervisor must not delay this
	wg.Go(func() { r.every(ctx, "guests", r.sampleGuests) })
	if r.cfg.Agents != nil {
		wg.Go(func() { r.pollAgents(ctx, false) })
		wg.Go(func() { r.pollAgents(ctx, true) })
	}
	if r.cfg.Replicas != nil {
		wg.Go(func() { r.watchReplicas(ctx) })
	}
	for backoff.Sleep(ctx, Interval) {
		r.save(false)
	}
}

// every calls sample at each multiple of the interval on the wall clock, so that no step is
// without a sample. It logs the first of consecutive failures.
func (r *Recorder) every(ctx context.Context, what string, sample func(context.Context) error) {
	failing := false
	for first := true; ; first = false {
		limited, cancel := context.WithTimeout(ctx, sampleTimeout)
		err := sample(limited)
		cancel()
		if err != nil && !failing && ctx.Err() == nil {
			r.cfg.Log.Warn("failed to sample usage, will retry", "of", what, "err", err)
		}
		failing = err != nil
		wait := r.cfg.Interval - time.Duration(r.now().UnixNano())%r.cfg.Interval
		if first {
			wait = min(firstInterval, r.cfg.Interval)
		} else if wait < r.cfg.Interval/10 { // too short for accurate rates
			wait += r.cfg.Interval
		}
		if !backoff.Sleep(ctx, wait) {
			return
		}
	}
}

// covered returns the time that a sample stands for, given when the previous one was taken.
func (r *Recorder) covered(previous, now time.Time) time.Duration {
	if previous.IsZero() {
		return time.Millisecond
	}
	return min(max(now.Sub(previous), time.Millisecond), r.cfg.Interval*3/2)
}

func (r *Recorder) sampleHost(ctx context.Context) error {
	u, err := r.cfg.Host.HostUsage(ctx)
	if err != nil {
		return err
	}
	now := r.now()
	r.mu.Lock()
	defer r.mu.Unlock()
	s := r.host.read(u.Usage, now)
	s[diskUsed] = float64(u.DiskUsedBytes)
	if before := r.host.reading.MemoryStalled; before != nil && u.MemoryStalled != nil && now.After(r.host.at) {
		s[memoryPressure] = min(1, (*u.MemoryStalled-*before).Seconds()/now.Sub(r.host.at).Seconds())
	}
	r.host.latest = s
	r.histories.of("").add(s, now, r.covered(r.host.at, now))
	r.host.reading, r.host.cpu, r.host.at = u, s[cpu], now
	return nil
}

// sampleGuests records the guests that the state places on this node. The destination of a live
// migration and foreign domains are not among them.
func (r *Recorder) sampleGuests(ctx context.Context) error {
	all, err := r.cfg.Guests.GuestUsage(ctx)
	if err != nil {
		return err
	}
	// The call can take seconds, and the driver reads the CPU and NIC counters at its end.
	now, view := r.now(), r.cfg.Cluster.Local()
	r.mu.Lock()
	defer r.mu.Unlock()
	meters, covers := make(map[cluster.InstanceID]*meter, len(all)), r.covered(r.guestsAt, now)
	agents := map[cluster.InstanceID]*agent{}
	for id, u := range all {
		in, ok := view.Instance(id)
		if !ok || in.Node != r.cfg.Node {
			continue
		}
		m := r.guests[id]
		if m == nil {
			m = &meter{}
		}
		meters[id] = m
		u.NICs = withNICLimits(u.NICs, view, in)
		s := m.read(u, now)
		if now.Sub(r.host.at) <= maxAge {
			s[memoryPressure] = r.host.latest[memoryPressure]
		}
		if looks := r.looks[id]; looks.all > 0 {
			s[replicaWait] = float64(looks.waiting) / float64(looks.all)
		}
		if u.Agent {
			agents[id] = cmp.Or(r.agents[id], &agent{})
			if all := agents[id].current(now); len(all) > 0 {
				s[fileSystemUsed] = all[0].Fullness()
			}
		}
		m.record(s, covers)
		r.histories.of(id).add(s, now, covers)
	}
	r.guests, r.guestsAt, r.agents, r.looks = meters, now, agents, nil
	return nil
}

// save writes the recent steps, and the whole histories if that is asked for or due. The recent steps
// go first, because loadWithRecent prefers them.
func (r *Recorder) save(whole bool) {
	now, recent := r.now(), histories{}
	r.mu.Lock()
	for id, h := range r.histories {
		recent[id] = h.since(now.Add(-saveEvery - maxAge))
	}
	end, all := currentFormat.encode(recent), []byte(nil)
	if whole || now.Sub(r.saved).Abs() >= saveEvery {
		all, r.saved = currentFormat.encode(r.histories), now
	}
	r.mu.Unlock()
	saveHistories(recentFile(r.cfg.File), end, r.cfg.Log)
	if all != nil {
		saveHistories(r.cfg.File, all, r.cfg.Log)
	}
}

// History implements peer.UsageStore. An instance that has not run has only gaps.
func (r *Recorder) History(id cluster.InstanceID, name string) (peer.UsageHistory, error) {
	i, err := spanNamed(name)
	if err != nil {
		return peer.UsageHistory{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	out := r.histories.orEmpty(id)[i].render(spans[i], seriesCount, r.now().Add(-r.cfg.Interval))
	for series, name := range seriesNames {
		if !hasSeries(id != "", series) {
			delete(out.Series, name)
		}
	}
	return out, nil
}

// Latest implements peer.UsageStore.
func (r *Recorder) Latest() (peer.HostUsage, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.now().Sub(r.host.at) > maxAge || math.IsNaN(r.host.cpu) {
		return peer.HostUsage{}, cluster.Errorf(cluster.Unavailable, "The node has no recent sample of its usage.")
	}
	u := &r.host.reading
	return peer.HostUsage{
		CPU: rounded(cpu, r.host.cpu), Memory: u.MemoryBytes, MemoryTotal: u.MemoryTotalBytes,
		DiskUsed: u.DiskUsedBytes, DiskTotal: u.DiskTotalBytes,
	}, nil
}

// GuestLoads implements peer.GuestLoadStore.
func (r *Recorder) GuestLoads() map[cluster.InstanceID]peer.GuestLoad {
	r.mu.Lock()
	defer r.mu.Unlock()
	loads, age := make(map[cluster.InstanceID]peer.GuestLoad, len(r.guests)), r.now().Sub(r.guestsAt)
	if age > maxAge {
		return loads
	}
	for id, m := range r.guests {
		load := m.load()
		if m.uptime > 0 {
			load.Uptime = int64((m.uptime + age).Seconds())
		}
		loads[id] = load
	}
	return loads
}
