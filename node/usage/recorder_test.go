package usage

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/peer"
	"github.com/kilonova/kilonova/httpapi/rest/resttest"
	"github.com/kilonova/kilonova/virt"
)

const hostileName = `web"} 1 \`

// fixture is a cluster with the instance "vm" on the node of here. It is also the hypervisor, and
// the network over which every other node reaches here.
type fixture struct {
	*resttest.Cloud
	t       *testing.T
	clock   time.Time
	log     bytes.Buffer
	here    *Recorder
	network error // what every call to a peer returns, if it is not nil
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{Cloud: resttest.NewCloud(t), t: t, clock: epoch}
	f.Must(&cluster.CreateInstances{
		Request: "req-1", Project: f.Projs["demo"], User: f.Users["demo"],
		Spec:  cluster.Spec{Flavor: cluster.Flavor{ID: "1", Name: "small", VCPUs: 2, MemoryMiB: 512, DiskGiB: 3}},
		Items: []cluster.NewInstance{{ID: "vm", Name: hostileName, Hostname: "web", Node: f.Node.ID}},
	})
	f.here = f.recorder(f.Node.ID, filepath.Join(t.TempDir(), "usage"))
	return f
}

func (f *fixture) recorder(node cluster.NodeID, file string) *Recorder {
	r := NewRecorder(Config{
		Node: node, Cluster: f, Peers: f, Guests: f, Host: f, File: file, Interval: Interval, Log: slog.New(slog.NewTextHandler(&f.log, nil)),
	})
	r.now = func() time.Time { return f.clock }
	return r
}

func (f *fixture) reading() virt.Usage {
	return virt.Usage{CPUs: 2, CPUTime: f.clock.Sub(epoch), MemoryBytes: 64, Uptime: f.clock.Sub(epoch)}
}

func (f *fixture) GuestUsage(context.Context) (map[cluster.InstanceID]virt.Usage, error) {
	return map[cluster.InstanceID]virt.Usage{"vm": f.reading(), "foreign": f.reading()}, nil
}

func (f *fixture) HostUsage(context.Context) (virt.HostUsage, error) {
	return virt.HostUsage{Usage: f.reading(), MemoryTotalBytes: 128, DiskUsedBytes: 1, DiskTotalBytes: 2}, nil
}

func (f *fixture) UsageHistory(context.Context, cluster.NodeID, cluster.InstanceID, string) (peer.UsageHistory, error) {
	return peer.UsageHistory{}, f.network
}

func (f *fixture) LatestUsage(context.Context, cluster.NodeID) (peer.HostUsage, error) {
	if f.network != nil {
		return peer.HostUsage{}, f.network
	}
	return f.here.Latest()
}

func (f *fixture) UsageDetails(context.Context, cluster.NodeID, cluster.InstanceID, string, int64, int64) (peer.UsageDetails, error) {
	return peer.UsageDetails{}, f.network
}

func (f *fixture) HandOverUsage(_ context.Context, _ cluster.NodeID, b []byte) error {
	if f.network != nil {
		return f.network
	}
	return f.here.Adopt(b)
}

func (f *fixture) Members() map[cluster.NodeID]clusterapi.Member {
	return map[cluster.NodeID]clusterapi.Member{f.Node.ID: {Up: true}}
}

func (f *fixture) sample(times int) {
	for range times {
		f.clock = f.clock.Add(Interval)
		if err := errors.Join(f.here.sampleHost(f.t.Context()), f.here.sampleGuests(f.t.Context())); err != nil {
			f.t.Fatal(err)
		}
	}
}

func (f *fixture) hour(r *Recorder, id cluster.InstanceID, series string) []float64 {
	h, err := r.History(id, "hour")
	if err != nil {
		f.t.Fatal(err)
	}
	return plain(h.Series[series])
}

// The daemon restarts twice. The second time, its file is damaged.
func TestRecorder_KeepsItsHistoryOverARestart(t *testing.T) {
	f := newFixture(t)
	f.sample(3)
	if f.here.histories["foreign"] != nil {
		t.Error("a domain that is not in the state was recorded")
	}
	f.here.save(true)
	file := f.here.cfg.File
	f.here = f.recorder(f.Node.ID, file)
	f.sample(2)
	wantTail(t, f.hour(f.here, "vm", "cpu"), -1, 0.5, 0.5, -1, 0.5)
	wantTail(t, f.hour(f.here, "", "disk_used"), 1, 1, 1, 1)
	if f.log.Len() > 0 {
		t.Errorf("the log has %s", &f.log)
	}
	if err := errors.Join(os.Truncate(file, 100), os.Truncate(recentFile(file), 100)); err != nil {
		t.Fatal(err)
	}
	if r := f.recorder(f.Node.ID, file); len(r.histories) > 0 || !strings.Contains(f.log.String(), "failed to read the usage history") {
		t.Errorf("a damaged file gave %d histories and the log %q", len(r.histories), &f.log)
	}
}

// The daemon is killed eight minutes after it last wrote the whole histories.
func TestRecorder_KeepsTheLastMinutesOverACrash(t *testing.T) {
	f := newFixture(t)
	f.sample(50)
	for range 17 {
		f.sample(1)
		f.here.save(false)
	}
	file := f.here.cfg.File
	if whole := loadHistories(file, nil); whole["vm"][hourSpan].last() != f.here.histories["vm"][hourSpan].last()-16 {
		t.Error("the whole histories were written again")
	}
	if got := f.recorder(f.Node.ID, file).histories; !reflect.DeepEqual(got, f.here.histories) {
		t.Errorf("the guest's hour is %v, want %v", got["vm"][hourSpan], f.here.histories["vm"][hourSpan])
	}
}

// The former host keeps a history until the new one has it.
func TestFollow_HandsAHistoryToTheNewHost(t *testing.T) {
	f := newFixture(t)
	former, retry := f.recorder("former", f.here.cfg.File), map[cluster.NodeID]time.Time{}
	former.histories["vm"] = steady(7, 0, time.Minute)
	f.clock, f.network = epoch.Add(time.Minute), errors.New("connection refused")
	former.follow(t.Context(), retry)
	f.network = nil
	f.sample(2)
	former.follow(t.Context(), retry)
	wantTail(t, f.hour(f.here, "vm", "memory"), 7, 64, 64)
	if len(former.histories)+len(retry) > 0 {
		t.Errorf("the former host still has %v and retries %v", former.histories, retry)
	}
	if err := former.Adopt(currentFormat.encode(histories{"vm": {}})); cluster.CodeOf(err) != cluster.Stale {
		t.Errorf("a node adopted the history of another node's instance: %v", err)
	}
}

// A view that lacks an instance may only be behind, so its history stays until a quorum agrees.
func TestFollow_DropsADeletedInstanceOnlyWithAQuorum(t *testing.T) {
	f := newFixture(t)
	f.sample(1)
	f.here.histories["deleted"] = steady(1, 0, time.Minute)
	for _, lost := range []bool{true, false} {
		f.LoseQuorum(lost)
		f.here.follow(t.Context(), map[cluster.NodeID]time.Time{})
		if all := f.here.histories; (all["deleted"] != nil) != lost || all["vm"] == nil || all[""] == nil {
			t.Errorf("with the quorum lost: %v, the histories are %v", lost, all)
		}
	}
}

func TestReader_SaysWhyAHostHasNoAnswer(t *testing.T) {
	f := newFixture(t)
	f.sample(2)
	other := f.recorder("other", f.here.cfg.File)
	if got := NewReader(other, f).Latest(t.Context()); len(got) != 1 || got[0].Name != "node-1" || got[0].CPU != 0.5 || got[0].MemoryTotal != 128 {
		t.Errorf("the latest samples are %+v", got)
	}
	f.network = errors.New("dial 192.0.2.1")
	r := NewReader(other, f)
	if _, err := r.History(t.Context(), f.Node.ID, "vm", "hour"); cluster.CodeOf(err) != cluster.Unavailable || strings.Contains(err.Error(), "192.0.2.1") {
		t.Errorf("an unreachable node gave %v", err)
	}
	if got := r.Latest(t.Context()); len(got) > 0 {
		t.Errorf("the latest samples are %+v", got)
	}
}

// A name stays one label value, and old samples are not exported as current.
func TestInstanceMetrics_EscapeNamesAndExpire(t *testing.T) {
	f := newFixture(t)
	f.sample(3)
	scrape := func() string {
		registry, w := prometheus.NewRegistry(), httptest.NewRecorder()
		registry.MustRegister(f.here.InstanceMetrics(func(*cluster.Instance) bool { return true }))
		promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
		return w.Body.String()
	}
	want := `kilonova_instance_cpu_seconds_total{instance_id="vm",instance_name="web\"} 1 \\",project_id="` + string(f.Projs["demo"]) + `",project_name="demo"} 60`
	if got := scrape(); !strings.Contains(got, want+"\n") {
		t.Errorf("want %s in:\n%s", want, got)
	}
	f.clock = f.clock.Add(maxAge + time.Second)
	if got := scrape(); strings.Contains(got, "cpu_seconds") || !strings.Contains(got, "kilonova_instance_vcpus") {
		t.Errorf("without a recent sample, the metrics are:\n%s", got)
	}
}
