package networks

import (
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

const (
	// sampleLimit is enough for a few samples, which a node takes every 30 s.
	sampleLimit = 4 * time.Minute

	// diskInterval is the time between readings of the disks.
	diskInterval = time.Minute
)

// workload keeps a CPU busy, and writes and sends at most 1 MiB a second each.
const workload = `(while :; do :; done) >/dev/null 2>&1 &
(while sleep 1; do dd if=/dev/zero of=/dev/vda bs=1M seek=900 count=1 conv=fsync; done) >/dev/null 2>&1 &
(while sleep 1; do dd if=/dev/zero bs=1M count=1; done | nc 10.0.0.12 7001) >/dev/null 2>&1 &`

// usageTest has a busy guest that sends to an idle one, on the first of two hosts. It reads their
// usage through the second.
type usageTest struct {
	*site
	busy, sink *server
}

// The usage of real guests shows what they do, also while another guest hangs and after a migration.
func TestUsage(t *testing.T) {
	u := &usageTest{site: newSite(t, 2)}
	private := u.NewPrivateNetwork("private", "10.0.0.0/24")
	u.busy = u.create("busy", 0, u.port(private, "10.0.0.11", u.open), nil)
	u.sink = u.create("sink", 0, u.port(private, "10.0.0.12", u.open), nil)
	u.await(u.busy, u.sink)
	u.busy.pings("10.0.0.12")
	u.sink.Command("(nc -ll -p 7001 -e dd of=/dev/null) >/dev/null 2>&1 & true")
	for line := range strings.SplitSeq(workload, "\n") {
		u.busy.Command(line + " true")
	}
	u.step("the figures match the workload", u.figures)
	u.step("the list of servers puts the busy guest first", u.list)
	u.step("a hung guest does not stop the sampling of the other", u.hang)
	u.step("the history follows a live migration", u.migrate)
}

func (u *usageTest) history(path string) (clusterapi.Usage, error) {
	var res struct{ Usage clusterapi.Usage }
	err := u.Get(u.Ctx, u.Nodes[1], "/cluster/v1"+path+"/usage", &res)
	return res.Usage, err
}

// stepAfter waits for a step without gaps that began after a time, and returns the first.
func (u *usageTest) stepAfter(path string, after time.Time) (at int64, values map[string]float64) {
	u.T.Helper()
	u.Eventually(path+" has a complete sample", sampleLimit, func() error {
		h, err := u.history(path)
		for i, began := range h.Times {
			at, values = began, map[string]float64{}
			for name, series := range h.Series {
				if series[i] != nil {
					values[name] = *series[i]
				} else if strings.HasSuffix(name, "_latency") { // A step without requests has none.
					values[name] = 0
				} else if name == "replica_wait" || name == "file_system_used" { // These guests have no replica and no agent.
					values[name] = 0
				}
			}
			if began > after.Unix() && len(values) == len(h.Series) {
				return nil
			}
		}
		return fmt.Errorf("the last step has %v: %v", values, err)
	})
	u.T.Logf("%s at %d: %v", path, at, values)
	return at, values
}

func (u *usageTest) figures() {
	// Every second step repeats the disk rates of the step before it, so a step's rates can reach
	// back one and a half intervals. They must not include what the guests did while they booted.
	start := time.Now().Add(diskInterval * 3 / 2)
	_, busy := u.stepAfter("/instances/"+u.busy.ID, start)
	_, sink := u.stepAfter("/instances/"+u.sink.ID, start)
	_, host := u.stepAfter("/nodes/"+u.Nodes[0].Name(), start)
	const least, most = 50 << 10, 1.5 * (1 << 20) // a busy machine slows the guests down
	within := func(v float64) bool { return v > least && v < most }
	for what, ok := range map[string]bool{
		"the busy guest uses more CPU":      busy["cpu"] > sink["cpu"] && host["cpu"] > 0,
		"the busy guest writes":             within(busy["disk_write"]) && busy["disk_read"] < least && sink["disk_write"] < least,
		"a write has 4 KiB to 2 MiB":        busy["disk_write_iops"] > busy["disk_write"]/(2<<20) && busy["disk_write_iops"] < busy["disk_write"]/4000,
		"a write takes 10 µs to 10 s":       busy["disk_write_latency"] > 10 && busy["disk_write_latency"] < 10e6,
		"the busy guest sends":              within(busy["network_out"]) && busy["network_in"] < busy["network_out"]/4,
		"the sink receives what is sent":    math.Abs(sink["network_in"]/busy["network_out"]-1) < 0.1,
		"memory is less than the guest has": busy["memory"] > 1<<20 && busy["memory"] < 128<<20,
	} {
		if !ok {
			u.T.Errorf("the figures do not show that %s", what)
		}
	}
}

// list runs after figures, which has waited for more than one sample.
func (u *usageTest) list() {
	var page clusterapi.Instances
	u.Eventually("the busy guest leads the list", sampleLimit, func() error {
		err := u.Get(u.Ctx, u.Nodes[1], "/cluster/v1/instances?sort=cpu&descending=true", &page)
		if err == nil && (page.Total != 2 || page.Instances[0].ID != u.busy.ID || page.Instances[1].Load.CPU == nil) {
			err = fmt.Errorf("the list is %+v", page)
		}
		return err
	})
	busy := page.Instances[0]
	if load := busy.Load; load.Memory < 1<<20 || load.Uptime < 30 || float64(load.Uptime) > time.Since(busy.Created).Seconds() {
		u.T.Errorf("a guest that was created %v ago has the load %+v", time.Since(busy.Created), load)
	}
	u.Eventually("the busy guest leads the list by disk load", sampleLimit, func() error {
		err := u.Get(u.Ctx, u.Nodes[1], "/cluster/v1/instances?sort=disk&descending=true", &page)
		if err == nil && (page.Instances[0].ID != u.busy.ID || page.Instances[0].Load.Latency == nil) {
			err = fmt.Errorf("the list is %+v", page)
		}
		return err
	})
	var found struct{ Results []clusterapi.Found }
	u.Must(u.Get(u.Ctx, u.Nodes[1], "/cluster/v1/search?q=10.0.0.12", &found))
	if len(found.Results) != 1 || found.Results[0].ID != u.sink.ID {
		u.T.Errorf("a search for the sink's address finds %+v", found.Results)
	}
}

// hang stops the sink's QEMU. The first sample waits for it in vain and keeps its job lock, so
// libvirt skips it in the next ones.
func (u *usageTest) hang() {
	pid := u.QEMUs([]harness.Server{u.sink.Server})[u.sink.ID].PID
	u.Must(syscall.Kill(pid, syscall.SIGSTOP))
	defer func() { u.Must(syscall.Kill(pid, syscall.SIGCONT)) }()
	at, _ := u.stepAfter("/instances/"+u.busy.ID, time.Now().Add(diskInterval))
	h, err := u.history("/instances/" + u.sink.ID)
	u.Must(err)
	if i := slices.Index(h.Times, at); h.Series["disk_write"][i] != nil || h.Series["cpu"][i] == nil {
		u.T.Error("the hung guest should have a CPU figure, and a gap for its disks")
	}
}

func (u *usageTest) migrate() {
	path := "/instances/" + u.busy.ID
	first, _ := u.stepAfter(path, time.Time{})
	u.Must(u.Do(u.Ctx, u.Nodes[0], cloud.Request{
		Method: http.MethodPost, Path: "/compute/v2.1/servers/" + u.busy.ID + "/action",
		Header: map[string]string{"OpenStack-API-Version": harness.ComputeVersion},
		Body:   object{"os-migrateLive": object{"host": u.Nodes[1].Name(), "block_migration": "auto"}},
	}, nil, http.StatusAccepted))
	if v := u.AwaitSettled(u.busy.ID); v.Host != u.Nodes[1].Name() {
		u.T.Fatalf("the server is on %s", v.Host)
	}
	u.stepAfter(path, time.Now())
	if got, _ := u.stepAfter(path, time.Time{}); got != first {
		u.T.Errorf("the history began at %d, and after the migration it begins at %d", first, got)
	}
	h, err := u.history(path)
	u.Must(err)
	for i, v := range h.Series["disk_write"] {
		if v != nil && *v > 2<<20 {
			u.T.Errorf("the step at %d has a spike of %.0f bytes a second", h.Times[i], *v)
		}
	}
}
