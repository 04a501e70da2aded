package events

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/internal/hostsystem"
	"github.com/kilonova/kilonova/internal/testenv"
)

// maxPeakMiB leaves a margin below 1 GiB.
const maxPeakMiB = 800

// load is a number of equal requests that are sent at once. Nobody reads their replies until all have begun.
type load struct {
	name, token, method, path string
	body                      string
	count                     int
	stalls                    bool // the last byte of each body comes late
	everyNode                 bool // the requests are spread over the nodes
}

// numbered repeats a format with the numbers below n.
func numbered(format string, n int) string {
	var text strings.Builder
	for i := range n {
		fmt.Fprintf(&text, format, i)
	}
	return text.String()
}

// items returns a JSON array of empty objects.
func items(n int) string { return "[" + strings.Repeat("{},", n-1) + "{}]" }

func fileLoads(admin string) (all []load) {
	for _, file := range [][2]string{
		{"a list of 8 MB", "projects: {p: {tags: [" + strings.Repeat("a,", 4_000_000) + "]}}"},
		{"the longest list", "projects: {p: {tags: [" + strings.Repeat("a,", 499_000) + "]}}"},
		{"the longest mapping", "projects: {" + strings.Repeat("a,", 499_000) + "}"},
		{"the longest list of pairs", "projects: {p: {tags: [" + strings.Repeat(`"a":,`, 499_000) + "]}}"},
		{"the most projects", "projects: {" + numbered("p%d,", 249_000) + "}"},
		{"the most aliases", "projects: {p: &p {tags: [" + numbered("t%d,", 80) + "]}, " + numbered("p%d: *p,", 5800) + "}"},
		{"the longest text", "projects: {p: {description: '" + strings.Repeat("<\"", 5_500_000) + "'}}"},
	} {
		body, _ := json.Marshal(map[string]any{"apply": map[string]any{"file": file[1], "dry_run": true}})
		all = append(all, load{name: "file with " + file[0], token: admin, method: "POST", path: "/cluster/v1/file/apply", body: string(body), count: 3})
	}
	return all
}

func otherLoads(admin, member string) []load {
	const imports, balancers = "/cluster/v1/project-imports", "/load-balancer/v2/lbaas/loadbalancers"
	servers := func(n int) string {
		return `{"project_import": {"step": "plan", "source": {"servers": ` + items(n) + "}}}"
	}
	return []load{
		{name: "unread events", token: member, method: "GET", path: "/cluster/v1/events?limit=10000", count: 200},
		{name: "unread ports", token: admin, method: "GET", path: "/network/v2.0/ports", count: 200},
		{name: "secrets of a file", token: admin, method: "POST", path: "/cluster/v1/file/apply", count: 3,
			body: `{"apply": {"dry_run": true, "file": "projects:", "secrets": {` + numbered(`"%x":"",`, 3_900_000) + `"": ""}}}`},
		{name: "import of 32 MB", token: admin, method: "POST", path: imports, body: servers(11_000_000), count: 1},
		{name: "imports with many servers", token: admin, method: "POST", path: imports, body: servers(60_000), count: 32},
		{name: "imports with long texts", token: admin, method: "POST", path: imports, count: 32,
			body: `{"project_import": {"step": "plan", "source": {"project": {"name": "` + strings.Repeat("x", 31<<20) + `"}}}}`},
		{name: "load balancers", token: member, method: "POST", path: balancers, body: `{"loadbalancer": {"listeners": ` + items(340_000) + "}}", count: 96},
		{name: "stalled load balancers", token: member, method: "POST", path: balancers, body: strings.Repeat(" ", 1<<20), count: 900, stalls: true},
		{name: "ports", token: member, method: "POST", path: "/network/v2.0/ports", body: `{"ports": ` + items(38_000) + "}", count: 200},
		{name: "descriptors", token: member, method: "POST", path: "/cluster/v1/import-plans", count: 96,
			body: `{"import_plan": {"descriptor": "<Envelope>` + strings.Repeat("<b>"+strings.Repeat("<a/>", 4000)+"</b>", 24) + `</Envelope>"}}`},
		{name: "packages", token: admin, method: "POST", path: "/cluster/v1/roll/package", body: strings.Repeat("x", hostsystem.MaxPackageBytes), count: 3, everyNode: true},
	}
}

// Members and administrators send the largest requests that each route takes, many at once, and leave
// large replies unread. No node comes near 1 GiB, and the cluster still takes changes.
func TestMemory_NoRequestFillsANode(t *testing.T) {
	testenv.Slow(t)
	t.Setenv("GOGC", "") // The nodes choose their own.
	hooks := t.TempDir()
	c := newCluster(t, "--hooks-dir", hooks)
	c.acceptPackages(hooks)
	admin := c.login(c.Nodes[0])
	member := c.newMember(admin)
	c.createPorts(admin)
	c.fillEventLog(member)
	for _, l := range append(otherLoads(admin, member), fileLoads(admin)...) {
		t.Run(l.name, func(t *testing.T) {
			for _, n := range c.Nodes {
				if err := os.WriteFile(procFile(n, "clear_refs"), []byte("5"), 0); err != nil { // This resets the peak.
					t.Fatal(err)
				}
			}
			began, replies := time.Now(), c.send(l)
			var peaks []int
			for _, n := range c.Nodes {
				peak := peakMiB(n)
				if peaks = append(peaks, peak); peak == 0 || peak > maxPeakMiB {
					t.Errorf("%s has died, or has taken more than %d MiB", n.Name, maxPeakMiB)
				}
			}
			if replies[0] == l.count {
				t.Error("no request was answered")
			}
			t.Logf("peaks of %v MiB in %.0f s, with the replies %v", peaks, time.Since(began).Seconds(), replies)
		})
	}
	c.call(c.Nodes[0], member, "POST", "/network/v2.0/networks", `{"network": {}}`, http.StatusCreated)
}

func procFile(n *localcluster.Node, name string) string {
	return fmt.Sprintf("/proc/%d/%s", n.Process().Pid, name)
}

// peakMiB returns the largest resident size of a node, or 0 if it has died.
func peakMiB(n *localcluster.Node) (mib int) {
	status, _ := os.ReadFile(procFile(n, "status"))
	if m := regexp.MustCompile(`VmHWM:\s+(\d+) kB`).FindSubmatch(status); m != nil {
		mib, _ = strconv.Atoi(string(m[1]))
	}
	return mib >> 10
}

// acceptPackages restarts the nodes with the files that let a simulated host receive a package.
func (c *testCluster) acceptPackages(hooks string) {
	c.must(os.WriteFile(filepath.Join(hooks, "allow-uploads"), nil, 0o600))
	for _, n := range c.Nodes {
		c.must(os.MkdirAll(filepath.Join(n.Dir, "system/etc/apt"), 0o700))
		c.must(os.WriteFile(filepath.Join(n.Dir, "system/etc/apt/apt.conf"), nil, 0o600))
		c.must(n.Stop())
		_, err := n.Start("run")
		c.must(err)
		c.leaderAndOther()
	}
}

// newMember returns the token of a new member of the project admin.
func (c *testCluster) newMember(admin string) string {
	n, password := c.Nodes[0], "a-long-password"
	user := c.call(n, admin, "POST", "/identity/v3/users", fmt.Sprintf(`{"user": {"name": "member", "password": %q}}`, password), http.StatusCreated)
	project := c.call(n, admin, "GET", "/identity/v3/projects?name=admin", "", http.StatusOK)
	role := c.call(n, admin, "GET", "/identity/v3/roles?name=member", "", http.StatusOK)
	c.call(n, admin, "PUT", "/identity/v3/projects/"+project+"/users/"+user+"/roles/"+role, "", http.StatusNoContent)
	token, err := c.loginAs(n, "member", password)
	c.must(err)
	return token
}

// createPorts makes 10,000 ports in the project admin.
func (c *testCluster) createPorts(admin string) {
	n := c.Nodes[0]
	project := c.call(n, admin, "GET", "/identity/v3/projects?name=admin", "", http.StatusOK)
	c.call(n, admin, "PUT", "/network/v2.0/quotas/"+project, `{"quota": {"port": -1}}`, http.StatusOK)
	port := fmt.Sprintf(`{"network_id": %q}`, c.call(n, admin, "POST", "/network/v2.0/networks", `{"network": {}}`, http.StatusCreated))
	for range 100 {
		c.call(n, admin, "POST", "/network/v2.0/ports", `{"ports": [`+strings.Repeat(port+",", 99)+port+"]}", http.StatusCreated)
	}
}

// fillEventLog makes 10,000 long events.
func (c *testCluster) fillEventLog(token string) {
	n := c.Nodes[0]
	var writers sync.WaitGroup
	for w := range 40 {
		path := "/network/v2.0/networks/" + c.call(n, token, "POST", "/network/v2.0/networks", `{"network": {}}`, http.StatusCreated)
		writers.Go(func() {
			for i := range 250 {
				c.call(n, token, "PUT", path, fmt.Sprintf(`{"network": {"name": "%0250d", "description": "%0250[1]d"}}`, w*250+i), http.StatusOK)
			}
		})
	}
	writers.Wait()
}

// lateByte is the end of a body, which comes after five seconds.
type lateByte struct{ ctx context.Context }

func (b lateByte) Read(p []byte) (int, error) {
	select {
	case <-b.ctx.Done():
	case <-time.After(5 * time.Second):
	}
	return copy(p, " "), io.EOF
}

// send returns the number of replies with each status, of which 0 means none.
func (c *testCluster) send(l load) map[int]int {
	// With HTTP/2, this process would take the replies that it does not read.
	transport := &http.Transport{TLSClientConfig: c.admin.TLS.Clone()}
	defer transport.CloseIdleConnections()
	ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Minute)
	defer cancel()
	statuses := make(chan int)
	for i := range l.count {
		n, body := c.Nodes[0], io.Reader(strings.NewReader(l.body))
		if l.everyNode {
			n = c.Nodes[i%len(c.Nodes)]
		}
		if l.stalls {
			body = io.MultiReader(strings.NewReader(l.body[1:]), lateByte{ctx})
		}
		req, err := http.NewRequestWithContext(ctx, l.method, n.URL()+l.path, body)
		c.must(err)
		req.ContentLength = int64(len(l.body))
		req.Header.Set("X-Auth-Token", l.token)
		go func() {
			res, err := transport.RoundTrip(req)
			if err != nil {
				statuses <- 0
				return
			}
			defer res.Body.Close()
			statuses <- res.StatusCode
			<-ctx.Done()
		}()
	}
	replies := map[int]int{}
	for range l.count {
		replies[<-statuses]++
	}
	return replies
}
