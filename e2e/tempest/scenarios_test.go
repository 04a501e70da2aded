package main

import (
	"cmp"
	_ "embed"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"text/template"

	"github.com/gophercloud/gophercloud/v2/openstack/config/clouds"

	"github.com/kilonova/kilonova/e2e/internal/cloud"
	"github.com/kilonova/kilonova/e2e/internal/guest"
	"github.com/kilonova/kilonova/e2e/internal/harness"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	allScenarios  = `\.test_(network_basic_ops|server_basic_ops|security_groups_basic_ops|minimum_basic)\.`
	scenarioCount = 19 // of the tests that allScenarios selects
	// rescheduling is the one test that Tempest may skip. It moves a router between L3 agents, and
	// does not apply to distributed routers.
	rescheduling = "tempest.scenario.test_network_basic_ops.TestNetworkBasicOps.test_router_rescheduling"
)

var (
	scenarios       = flag.String("scenarios", "", "regular expression that selects Tempest's scenario tests")
	scenarioWorkers = flag.Int("workers", 2, "number of scenario tests to run in parallel")

	//go:embed scenarios.conf.tmpl
	scenarioConf string
)

// Tempest boots real guests on three hosts and logs in to them through floating IPs. It runs in the
// lab's outside, from where it can reach only the lab.
func TestScenarios_PassWithRealGuests(t *testing.T) {
	testenv.OnlyLong(t)
	testenv.NeedPrograms(t, "ping")
	if err := installed(t.Context()); err != nil {
		testenv.Missing(t, "%v", err)
	}
	image := harness.BuildSSH(t)
	c := harness.NewLongCluster(t, cloud.Options{Nodes: 3, Outside: true}, 6*timeout)
	tests := newScenarioSuite(c, image)
	regex := cmp.Or(*scenarios, allScenarios)
	var results []result
	c.Must(c.Lab.Outside().Do(func() (err error) {
		results, err = tests.run(c.Ctx, regex, *scenarioWorkers, func(r result) { t.Log(r.Name, r.Outcome, r.Detail) })
		return err
	}))
	for _, r := range results {
		if r.Outcome == failed || r.Outcome == skipped && r.Name != rescheduling {
			t.Errorf("%s %s: %s", r.Name, r.Outcome, r.Detail)
		}
	}
	if regex == allScenarios && len(results) != scenarioCount {
		t.Errorf("Tempest reported %d results, want %d", len(results), scenarioCount)
	}
}

// newScenarioSuite creates an image, a flavor and an external network, and configures Tempest for
// them. The network is not shared, so that each project's only network is its own.
func newScenarioSuite(c *harness.Cluster, image guest.Small) *suite {
	public := c.CreateCloudResources(image)
	c.NetworkUpdate("networks", public.ID, harness.Object{"name": "public", "shared": false})
	auth, _, _, err := clouds.Parse(clouds.WithLocations(c.CloudsFile()), clouds.WithCloudName(cloud.CloudName))
	c.Must(err)
	s := &suite{dir: scenarioDir(c), caCert: c.CAFile(), nodes: len(c.Nodes)}
	values := map[string]any{
		"Dir": s.dir, "Password": auth.Password, "CACert": s.caCert, "Nodes": s.nodes, "Extensions": networkExtensions(c),
		"Image": c.ImageID(harness.GuestImage), "ImageFile": image.DiskQcow2, "User": guest.SSHUser,
		"Flavor": c.Flavor(harness.SmallFlavor), "PublicNetwork": public.ID,
	}
	tempest, err := testPath(c.Ctx)
	c.Must(err)
	files := map[string]string{
		"sitecustomize.py": string(turns),
		".stestr.conf":     fmt.Sprintf("[DEFAULT]\ntest_path=%s/scenario\ntop_dir=%s\n", tempest, filepath.Dir(tempest)),
	}
	settings := template.Must(template.New("tempest.conf").Option("missingkey=error").Parse(scenarioConf))
	for i, n := range c.Nodes {
		values["AuthURL"] = n.URL() + "/identity/v3"
		var text strings.Builder
		c.Must(settings.Execute(&text, values))
		files[fmt.Sprintf("tempest-%d.conf", i)] = text.String()
	}
	for name, text := range files {
		c.Must(os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600))
	}
	return s
}

// scenarioDir creates Tempest's workspace. After a failure it is kept, with the nodes' logs in it.
func scenarioDir(c *harness.Cluster) string {
	dir, err := os.MkdirTemp("", "kilonova-scenarios-")
	c.Must(err)
	c.T.Logf("Tempest's settings and logs are in %s", dir)
	c.T.Cleanup(func() {
		if !c.T.Failed() {
			c.Must(os.RemoveAll(dir))
			return
		}
		for _, n := range c.Nodes {
			log, err := n.Daemon.Log()
			c.Must(err)
			c.Must(os.WriteFile(filepath.Join(dir, n.Name()+".log"), []byte(log), 0o600))
		}
	})
	return dir
}

// networkExtensions returns the aliases of the Networking API's extensions, separated by commas.
func networkExtensions(c *harness.Cluster) string {
	var list struct{ Extensions []struct{ Alias string } }
	c.Must(c.Get(c.Ctx, c.Nodes[0], harness.NetworkAPI+"extensions", &list))
	var aliases []string
	for _, e := range list.Extensions {
		aliases = append(aliases, e.Alias)
	}
	return strings.Join(aliases, ",")
}
