package verify

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
)

// Four guests hear each other, except where a fault is planted. The verdict names the host that has it.
func TestJudgeLinks_NamesTheHostAtFault(t *testing.T) {
	for name, c := range map[string]struct {
		loses func(size string, from, to int) bool
		want  []string
	}{
		"no fault":     {func(string, int, int) bool { return false }, []string{"ok lan "}},
		"a dead cable": {func(_ string, from, to int) bool { return from == 2 || to == 2 }, []string{"failed lan on n2 cable"}},
		"one way":      {func(_ string, from, _ int) bool { return from == 3 }, []string{"failed lan on n3 cable"}},
		"a small MTU":  {func(size string, _, to int) bool { return size == "large" && to == 1 }, []string{"failed lan on n1 MTU"}},
		"both": {func(size string, from, to int) bool { return from == 0 || size == "large" && to == 3 },
			[]string{"failed lan on n0 cable", "failed lan on n3 MTU"}},
	} {
		var guests []*guest
		for to := range 4 {
			var text strings.Builder
			for from := range 4 {
				for _, size := range []string{"small", "large"} {
					if from != to && !c.loses(size, from, to) {
						fmt.Fprintf(&text, "%s %08x\r\n", size, from)
					}
				}
			}
			text.WriteString("large 0000") // An incomplete line does not count.
			guests = append(guests, &guest{host: fmt.Sprint("n", to), number: uint64(to), console: readConsole(text.String())})
		}
		var got []string
		for _, f := range judgeLinks("lan", guests, cures{dead: "cable", narrow: "MTU"}) {
			got = append(got, f.Result+" "+f.Subject+" "+f.Cure)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the findings are %q, want %q", name, got, c.want)
		}
	}
}

// The scratch user is an administrator, and so sees the records of all projects.
func TestOwns_OnlyWhatTheRunHasCreated(t *testing.T) {
	r := &Run{project: "scratch"}
	if !r.owns("/ports", record{ProjectID: "scratch"}) || r.owns("/ports", record{Name: scratchName, ProjectID: "shop"}) ||
		r.owns("/images", record{}) || r.owns("/flavors/detail", record{Name: scratchName + "-mine"}) {
		t.Error("a run would delete another project's record, or keep its own")
	}
}

// runAgainst returns a run whose API answers each request with the JSON that answer returns.
func runAgainst(t *testing.T, answer func(*http.Request) string) *Run {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprint(w, answer(r)) }))
	t.Cleanup(api.Close)
	c := &client{http: api.Client(), base: api.URL}
	return &Run{admin: c, scratch: c, project: "scratch"}
}

// A test guest is erased also from the recycle bin. With another server in the project, nothing is.
func TestSweep_ErasesOnlyTestGuests(t *testing.T) {
	for name, erased := range map[string]bool{scratchName + "-n1": true, "database": false} {
		var changed atomic.Bool
		err := runAgainst(t, func(r *http.Request) string {
			switch {
			case r.Method != http.MethodGet:
				changed.Store(true)
			case changed.Load():
			case r.URL.Path == serverList && r.URL.Query().Get("soft_deleted") == "true":
				return `{"servers": [{"id": "a", "tenant_id": "scratch", "name": "` + name + `"}]}`
			case r.URL.Path == own+"/backups" && !erased:
				return `{"backups": [{"id": "b", "project_id": "scratch"}]}`
			}
			return "{}"
		}).sweep(t.Context())
		if changed.Load() != erased || (err == nil) != erased {
			t.Errorf("%s: erased is %t, with the error %v", name, changed.Load(), err)
		}
	}
}

// Three nodes are up in each case, as they also are when two of five voters are down.
func TestAdmitFailover_SparesTheQuorumAndOtherServers(t *testing.T) {
	for _, c := range []struct {
		quorum        bool
		project, want string
	}{{true, "scratch", "<nil>"}, {false, "scratch", "lose its quorum"}, {true, "shop", "would hit the servers"}} {
		r := runAgainst(t, func(*http.Request) string {
			return fmt.Sprintf(`{"nodes": [{"node": "n2", "quorum": %t}], "servers": [{"status": "ACTIVE", "tenant_id": %q}]}`, c.quorum, c.project)
		})
		r.Failover, r.nodesUp, r.hosts = "n2", 3, []host{{Name: "n1"}, {Name: "n2"}}
		if err := r.admitFailover(t.Context()); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// Only a host whose MTU is below the usual one is blamed. A witness has none.
func TestJudgeTunnelMTUs_NamesTheNarrowHost(t *testing.T) {
	for mtus, want := range map[[4]int]string{{1500, 1500, 1500, 0}: "", {1500, 9000, 1500, 1500}: "", {9000, 1500, 9000, 0}: "n1", {1280, 0, 0, 1500}: "n0"} {
		var hosts []host
		for i, mtu := range mtus {
			hosts = append(hosts, host{Name: fmt.Sprint("n", i), TunnelMTU: mtu})
		}
		got := ""
		for _, f := range judgeTunnelMTUs(hosts) {
			got += strings.TrimPrefix(f.Subject, "private networks on ")
		}
		if got != want {
			t.Errorf("with the MTUs %v, it blames %q, want %q", mtus, got, want)
		}
	}
}

// The setting is proposed only where a flush costs more than a write, and the pool can have it and does not.
func TestDiskFinding_SaysWhenSyncingAtFlushesWouldHelp(t *testing.T) {
	const costly, cheap = "writes 00000320\ncached 000003e8\n", "writes 00000fa0\ncached 000004b0\n"
	for _, c := range []struct{ console, sync, want string }{
		{costly, "write", `2.0 ms of that. "kilonova pool set hdd --replica-sync flush" would make unsynced writes to replicated disks up to 5 times as fast.`},
		{costly, "flush", "2.0 ms of that."},
		{costly, "", "2.0 ms of that."},
		{cheap, "write", "0.1 ms of that."},
		{"writes 00000320\n", "write", "takes 2.5 ms."},
	} {
		f := diskFinding(&guest{console: readConsole(c.console)}, pool{Name: "hdd", ReplicaSync: c.sync})
		if !strings.HasSuffix(f.Detail, c.want) || f.Result != OK {
			t.Errorf("%+v: the finding is %+v", c, f)
		}
	}
}
