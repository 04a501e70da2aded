package clusterapi_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-chi/chi/v5"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/rest"
)

type figures = map[string]float64

// steadyUsage has the same figures in each step of a span, but only between two ages if it has an oldest.
type steadyUsage struct {
	echoUsage
	figures        figures
	newest, oldest time.Duration
}

func (u *steadyUsage) History(_ context.Context, _ cluster.NodeID, _ cluster.InstanceID, span string) (clusterapi.Usage, error) {
	step := map[string]time.Duration{"hour": 30 * time.Second, "day": 15 * time.Minute, "week": time.Hour, "month": 3 * time.Hour}[span]
	out := clusterapi.Usage{Step: int64(step.Seconds()), Series: map[string][]*float64{}}
	for age := 240 * step; age >= 0; age -= step {
		out.Times = append(out.Times, time.Now().Add(-age).Truncate(step).Unix())
		for series, v := range u.figures {
			if series != "cpu" && u.oldest > 0 && (age < u.newest || age > u.oldest) {
				v = 0
			}
			out.Series[series] = append(out.Series[series], &v)
		}
	}
	return out, nil
}

func (*steadyUsage) Details(context.Context, *cluster.Instance, string, time.Time, time.Time) (clusterapi.UsageDetails, error) {
	return clusterapi.UsageDetails{MountPoint: "/var", Neighbors: map[cluster.InstanceID]clusterapi.Load{
		"noisy": {CPU: new(0.9)}, "quiet": {CPU: new(0.01)}, "deleted": {CPU: new(1.0)},
	}}, nil
}

func newSlownessAPI(t *testing.T) (*api, *steadyUsage) {
	a, usage := newAPI(t), &steadyUsage{}
	config, router := a.config(), chi.NewRouter()
	config.Usage = usage
	router.Mount("/cluster", rest.Service{Name: "cluster", Errors: rest.NovaErrors, Log: slog.New(slog.DiscardHandler)}.Wrap(clusterapi.Router(config)))
	a.handler = router
	for _, id := range []cluster.InstanceID{"i1", "noisy", "quiet"} {
		a.instance(id, a.Node.ID, nil)
	}
	return a, usage
}

// slowness returns the codes of the causes of i1, and the whole answer.
func (a *api) slowness(token, query string) (codes, body string) {
	a.t.Helper()
	status, _, body := a.ask("GET", "/instances/i1/slowness"+query, token, "")
	var s clusterapi.Slowness
	if err := json.Unmarshal([]byte(body), &s); err != nil || status != http.StatusOK {
		a.t.Fatalf("%d %s: %v", status, body, err)
	}
	for _, c := range s.Causes {
		codes += " " + c.Code
	}
	return strings.TrimSpace(codes), body
}

// A cause that explains another symptom hides that.
func TestSlowness_RanksCauses(t *testing.T) {
	a, usage := newSlownessAPI(t)
	healthy := figures{"cpu": 0.5, "cpu_wait": 0.02, "disk_read_iops": 2000, "disk_read_latency": 400, "memory_pressure": 0.01, "file_system_used": 0.9}
	for _, c := range []struct {
		figures    figures
		want, says string
	}{
		{nil, "", `"notes":[]`},
		{figures{"disk_write_iops": 0.1, "disk_write_latency": 50e3}, "", ""},
		{figures{"disk_write_iops": 2000, "disk_write_latency": 500, "replica_wait": 0.9}, "", ""},
		{figures{"cpu_wait": 0.87}, "cpu_wait", "waited for a host CPU 87 % of the time"},
		{figures{"cpu_wait": 0.5, "cpu_throttled": 1}, "cpu_limit", ""},
		{figures{"disk_throttled": 1, "disk_write_iops": 20, "disk_write_latency": 50e3}, "disk_limit", ""},
		{figures{"disk_throttled": 0.4, "disk_write_iops": 15, "disk_write_latency": 60e3}, "disk_limit", "40 %"},
		{figures{"cpu_wait": 0.9, "cpu_throttled": 0.1}, "cpu_wait cpu_limit", ""},
		{figures{"network_throttled": 1, "network_out": 1.25e6}, "network_limit", "10.0 Mbit/s"},
		{figures{"disk_write_iops": 20, "disk_write_latency": 50e3, "replica_wait": 0.9}, "slow_replica", "50 ms"},
		{figures{"disk_write_iops": 20, "disk_write_latency": 50e3, "replica_wait": 0.2}, "slow_disk", "50 ms"},
		{figures{"disk_flush_iops": 5, "disk_flush_latency": 120e3}, "slow_disk", "120 ms"},
		{figures{"cpu": 0.99}, "cpu_busy", ""},
		{figures{"memory_pressure": 0.6, "cpu_wait": 0.3, "file_system_used": 0.96}, "memory_pressure cpu_wait file_system_full", "/var is 96 % full"},
		{figures{"cpu_wait": 0.9, "file_system_used": 1}, "file_system_full cpu_wait", ""},
	} {
		usage.figures = maps.Clone(healthy)
		maps.Copy(usage.figures, c.figures)
		if got, body := a.slowness("demo", ""); got != c.want || !strings.Contains(body, c.says) {
			t.Errorf("%v: want %q with %q, got %s", c.figures, c.want, c.says, body)
		}
	}
	for says, f := range map[string]figures{"Waiting for a CPU was not measured": {"cpu": 0.1}, `"measured":false`: nil, "no guest agent": {"cpu": 0, "cpu_wait": 0}} {
		usage.figures = f
		if _, body := a.slowness("demo", ""); !strings.Contains(body, says) {
			t.Errorf("%v: want %q in %s", f, says, body)
		}
	}
}

func TestSlowness_NamesNeighborsOnlyToAdministrators(t *testing.T) {
	a, usage := newSlownessAPI(t)
	usage.figures = figures{"cpu": 0.1, "cpu_wait": 0.8}
	if _, body := a.slowness("admin", ""); !strings.Contains(body, `"id":"noisy"`) || !strings.Contains(body, "1.8 CPUs") || strings.Count(body, `"used"`) != 1 {
		t.Errorf("an administrator gets %s", body)
	}
	for _, token := range []string{"demo", "viewer"} {
		if _, body := a.slowness(token, ""); strings.Contains(body, "neighbo") || strings.Contains(body, "noisy") || strings.Contains(body, "migrate") {
			t.Errorf("%s gets %s", token, body)
		}
	}
	if status, _, body := a.ask("GET", "/instances/i1/slowness", "other", ""); status != http.StatusNotFound {
		t.Errorf("another project gets %d %s", status, body)
	}
}

// A busy neighbour has a recent move. It is named for the present, but not for the time before that.
func TestSlowness_NamesANeighborWithARecentMove(t *testing.T) {
	a, usage := newSlownessAPI(t)
	usage.figures = figures{"cpu": 0.1, "cpu_wait": 0.8}
	a.threeHosts()
	a.reportRunning("noisy")
	a.Must(&cluster.BeginMove{ID: "noisy", Operation: "o1", What: cluster.OpLive})
	earlier := "?at=" + time.Now().Add(-2*time.Hour).UTC().Format(time.RFC3339)
	for query, named := range map[string]bool{"": true, earlier: false} {
		if codes, body := a.slowness("admin", query); codes != "cpu_wait" || strings.Contains(body, `"id":"noisy"`) != named {
			t.Errorf("%q: an administrator gets %s", query, body)
		}
	}
}

// The server was starved from seven to five hours ago.
func TestSlowness_LooksAtAnEarlierHour(t *testing.T) {
	a, usage := newSlownessAPI(t)
	usage.figures, usage.newest, usage.oldest = figures{"cpu": 0.1, "cpu_wait": 0.8}, 5*time.Hour, 7*time.Hour
	ago := func(d time.Duration) string { return "?at=" + time.Now().Add(-d).UTC().Format(time.RFC3339) }
	for query, want := range map[string]string{"": "", ago(time.Hour): "", ago(6 * time.Hour): "cpu_wait", ago(72 * time.Hour): "", ago(500 * time.Hour): ""} {
		if got, body := a.slowness("demo", query); got != want || !strings.Contains(body, `"measured":true`) {
			t.Errorf("%q: want %q, got %s", query, want, body)
		}
	}
	for _, query := range []string{"?at=yesterday", ago(-time.Hour), ago(31 * 24 * time.Hour)} {
		if status, _, body := a.ask("GET", "/instances/i1/slowness"+query, "demo", ""); status != http.StatusBadRequest {
			t.Errorf("%s: %d %s", query, status, body)
		}
	}
}

func TestSlowness_DoesNotBlameABackupOfOneSecond(t *testing.T) {
	for took, want := range map[time.Duration]int{time.Second: 0, 20 * time.Second: 1} {
		synctest.Test(t, func(t *testing.T) {
			a := newProtectedServer(t)
			a.reconfigure(func(c *clusterapi.Config) { c.Usage = &steadyUsage{figures: figures{"cpu": 0.1, "cpu_wait": 0}} })
			a.Must(&cluster.CreateBackup{ID: "own", Server: webID})
			a.Must(&cluster.StartBackup{ID: "own", Node: a.Node.ID, Manifest: "own"})
			time.Sleep(took)
			report := &cluster.ReportBackup{ID: "own", Manifest: "own", Done: true}
			b, _ := a.Local().Backup("own")
			for _, d := range a.Local().PlanBackup(b).Disks {
				report.Disks = append(report.Disks, cluster.BackupDisk{Name: d.Name, Bytes: d.Bytes})
			}
			a.Must(report)
			time.Sleep(time.Minute)
			if causes := read[clusterapi.Slowness](a, "demo", "/instances/"+webID+"/slowness").Causes; len(causes) != want {
				t.Errorf("after a backup of %v, the causes are %+v", took, causes)
			}
		})
	}
}

// Neither a migration that found no host nor the copy of a backup to a second target has touched the guest.
func TestSlowness_BlamesOnlyWorkThatTouchedTheGuest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := newProtectedServer(t)
		a.reconfigure(func(c *clusterapi.Config) { c.Usage = &steadyUsage{figures: figures{"cpu": 0.1, "cpu_wait": 0}} })
		want := func(codes ...string) {
			t.Helper()
			var got []string
			for _, c := range read[clusterapi.Slowness](a, "demo", "/instances/"+webID+"/slowness").Causes {
				got = append(got, c.Code)
			}
			if !slices.Equal(got, codes) {
				t.Errorf("the causes are %q, want %q", got, codes)
			}
		}
		first, _ := a.Local().BackupTarget("")
		a.Must(&cluster.CreateBackupTarget{Target: cluster.BackupTarget{ID: "far", Name: "far", Dir: "/far", RecoveryKey: first.RecoveryKey, Repository: "far", Home: a.Node.ID}})
		a.Must(&cluster.PutBackupSchedule{Schedule: cluster.BackupSchedule{
			ID: "copies", Name: "copies", Target: "far", Of: cluster.ScheduledSources{Target: first.ID}, Calendar: "daily", Managed: true,
		}})
		a.runSchedule("nightly", "1")
		a.endBackups("")
		time.Sleep(10 * time.Minute)
		a.runSchedule("copies", "1")
		a.Must(&cluster.StartBackup{ID: "copies1", Node: first.Collector, Manifest: "copies1"})
		want()

		a.Must(&cluster.BeginMove{ID: webID, Operation: "o1", What: cluster.OpLive})
		time.Sleep(2 * time.Second)
		a.Must(&cluster.PlaceMove{ID: webID, Operation: "o1", Explanation: cluster.Explanation{Reasons: []string{"no room"}}})
		want()

		a.Must(&cluster.CreateBackup{ID: "own", Server: webID})
		a.Must(&cluster.StartBackup{ID: "own", Node: a.Node.ID, Manifest: "own"})
		time.Sleep(time.Second)
		want()
		time.Sleep(time.Minute)
		want("backup")
	})
}
