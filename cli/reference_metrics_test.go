package cli

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const metricsIntro = "Every node serves these metrics in the Prometheus text format at `https://NODE:8774/metrics`. It also\n" +
	"serves the standard `go_*` and `process_*` metrics. A counter or histogram with labels may be absent\n" +
	"until its first event. See [Monitor the cluster](../operations/monitor.md).\n\n" +
	"An administrator gets all metrics. Any other role gets only its project's `kilonova_instance_*`, which a node exports\n" +
	"for its own instances, and `kilonova_backup_schedule_*`, `kilonova_project_*` and `kilonova_load_balancer_*`.\n" +
	"A request without a credential gets 401. Usage counters\n" +
	"start at 0 when the daemon starts, and those of an instance also when it stops or moves.\n" +
	"[Usage](usage.md#history) says what the figures include.\n\n" +
	"Each `kilonova_instance_*` has the labels `instance_id`, `instance_name`, `project_id` and `project_name`,\n" +
	"besides those in the table.\n\n"

// instanceLabels are the labels that the introduction names for all metrics of instances.
var instanceLabels = []string{"`instance_id`", "`instance_name`", "`project_id`", "`project_name`"}

// metric describes one family of metrics.
type metric struct {
	kind, help string
	labels     []string
}

var (
	metricFamily = regexp.MustCompile(`(?m)^# HELP (kilonova_\w+) (.*)\n# TYPE \w+ (\w+)\n(.*)`)
	metricLabel  = regexp.MustCompile(`[{,](\w+)="`)
	metricName   = regexp.MustCompile(`(?:NewDesc\(|Name:)\s*"(kilonova_\w+)"`)
)

// request sends a request to the node's API and returns the status, headers and body of the response.
func (c *cli) request(method, path, body string, headers ...string) (int, http.Header, string) {
	c.t.Helper()
	ca, err := os.ReadFile(filepath.Join(c.dir, "ca.pem"))
	if err != nil {
		c.t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	defer client.CloseIdleConnections()
	req, err := http.NewRequest(method, strings.TrimSuffix(c.url, "/identity/v3")+path, strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	for i := 0; i+1 < len(headers); i += 2 {
		req.Header.Set(headers[i], headers[i+1])
	}
	res, err := client.Do(req)
	if err != nil {
		c.t.Fatal(err)
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	if err != nil {
		c.t.Fatal(err)
	}
	return res.StatusCode, res.Header, string(text)
}

// scrape returns the node's own metrics as an administrator gets them, by name.
func (c *cli) scrape() map[string]metric {
	c.t.Helper()
	status, _, text := c.request(http.MethodGet, "/metrics", "", "X-Auth-Token", c.adminToken())
	if status != http.StatusOK {
		c.t.Fatalf("scrape the metrics: %d %s", status, text)
	}
	all := map[string]metric{}
	for _, family := range metricFamily.FindAllStringSubmatch(text, -1) {
		m := metric{help: family[2], kind: family[3]}
		for _, label := range metricLabel.FindAllStringSubmatch(family[4], -1) {
			if label[1] != "le" { // a histogram's bucket
				m.labels = append(m.labels, "`"+label[1]+"`")
			}
		}
		all[family[1]] = m
	}
	return all
}

// declaredMetrics returns the metrics whose full names are written in the product's source.
func declaredMetrics(t *testing.T) []string {
	t.Helper()
	var names []string
	root := os.DirFS("..")
	err := fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && name != "." && (name == "e2e" || name == "bin" || d.Name()[0] == '.'):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(root, name)
		for _, m := range metricName.FindAllSubmatch(text, -1) {
			names = append(names, string(m[1]))
		}
		return err
	})
	if err != nil || len(names) == 0 {
		t.Fatalf("found %d metrics in the source: %v", len(names), err)
	}
	return names
}

// scheduleBackups adds a backup target, a schedule and a standby, without which some metrics are absent.
func (c *cli) scheduleBackups() {
	c.t.Helper()
	for _, r := range [][2]string{
		{"backup-targets", `{"backup_target":{"name":"vault","dir":"` + c.t.TempDir() + `"}}`},
		{"backup-schedules", `{"backup_schedule":{"name":"all","project":true,"project_id":"admin","schedule":"0 0 29 2 *","keep":{"last":1}}}`},
		{"standbys", `{"standby":{"project":"admin","target":"vault","overwrite":true}}`},
	} {
		if status, _, text := c.request(http.MethodPost, "/cluster/v1/"+r[0], r[1], "X-Auth-Token", c.adminToken()); status >= 300 {
			c.t.Fatalf("post to %s: %d %s", r[0], status, text)
		}
	}
}

// The page comes from a running node. Some metrics appear only after an event, so the test creates
// a server first, and compares the result with the source to find any that it still missed.
func TestReference_MetricsPageIsCurrent(t *testing.T) {
	c := startNode(t)
	c.furnish()
	c.must("server create web --image debian --flavor small --network lan --wait")
	c.scheduleBackups()
	c.must("network create private --private")
	c.must("subnet create private --network private --range 10.10.0.0/24")
	c.must("load-balancer create shop --subnet private --port 80 --member 10.10.0.9 --monitor tcp")
	var all map[string]metric
	waitUntil(t, "the node has reported its pool and its standby", func() bool { // That can follow the server by some seconds.
		all = c.scrape()
		return all["kilonova_pool_used_bytes"].kind != "" && all["kilonova_standby_age_seconds"].kind != "" &&
			all["kilonova_instance_filesystem_used_bytes"].kind != ""
	})
	for _, name := range declaredMetrics(t) {
		if _, ok := all[name]; !ok {
			t.Errorf("the node does not export %s: make this test cause the event that it counts", name)
		}
	}
	checkMonitoringFiles(t, all)
	text := metricsIntro + tableHead("Name", "Type", "Labels", "Meaning")
	for _, name := range slices.Sorted(maps.Keys(all)) {
		m := all[name]
		if strings.HasPrefix(name, "kilonova_instance_") {
			own := slices.DeleteFunc(slices.Clone(m.labels), func(l string) bool { return slices.Contains(instanceLabels, l) })
			if len(m.labels)-len(own) != len(instanceLabels) {
				t.Errorf("the page says that %s has the labels %s", name, instanceLabels)
			}
			m.labels = own
		}
		text += tableRow("`"+name+"`", m.kind, strings.Join(m.labels, ", "), m.help)
	}
	checkReference(t, "metrics.md", "Metrics", text)
}
