package main

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/localcluster"
	"github.com/kilonova/kilonova/internal/testenv"
)

const (
	timeout = 15 * time.Minute // of a machine that has stopped, not of a slow one

	leastPassed = 200 // of those that are chosen
)

// representative chooses tests of every service: of identity and images nearly all, of volumes those
// that need no servers, and of servers and networks those that need neither many servers nor subnets, whose deletion Tempest follows with
// ten seconds of sleep. Two classes make a node look up a name in the DNS, so only "make tempest" runs them, in a network namespace of its own.
// What is done to servers is there, too: their actions, their volumes, and their moves.
const representative = `^tempest\.api\.(` +
	`identity\.(v3\.|admin\.v3\.test_(credentials|default_project_id|domain|endpoint|group|inherits|list_|policies|project|region|role|service|token|trust|user))|` +
	`image\.v2\.(?!.*(ImportImagesNegative|ImageTaskCreate))|` +
	`volume\.(admin\.test_(qos|snapshots_actions|volume_quota_classes|volume_quotas|volume_services|volume_types)|test_volumes_(get|negative|snapshots_list))\.|` +
	`network\.(admin\.test_quotas|test_versions|test_extensions|test_agent_management_negative|test_networks_negative\..*\.test_(show|update|create)_)|` +
	`compute\.(flavors|keypairs|limits|certificates|test_versions|test_quotas|test_extensions)|` +
	`compute\.servers\.test_(availability_zone|create_server\.ServersTestJSON|instance_actions|list_servers_negative|server_addresses|` +
	`server_actions\.ServerActionsTestJSON|server_metadata|server_metadata_negative|server_tags)|` +
	`compute\.volumes\.test_attach_volume\.AttachVolumeTestJSON|` +
	`compute\.admin\.test_(availability_zone|flavors|flavors_access|flavors_extra_specs|hosts|hypervisor|keypairs_v210|live_migration|migrations|quotas|` +
	`services|simple_tenant_usage)` +
	`)`

// OpenStack's own tests say of a cluster what they say of a cloud, but for the failures that are known, and each of those
// still fails.
func TestTempest_ARepresentativePartPasses(t *testing.T) {
	binary := testenv.Binary(t)
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if err := installed(ctx); err != nil {
		testenv.Missing(t, "%v", err)
	}
	var out bytes.Buffer
	results, wrong, err := run(ctx, options{binary: binary, regex: representative, workers: 3, out: &out})
	t.Logf("%s", out.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	for _, w := range wrong {
		t.Error(w)
	}
	for i := range localcluster.Size {
		if line := fmt.Sprintf("requests to sim%d: ", i+1); !strings.Contains(out.String(), line) || strings.Contains(out.String(), line+"0\n") {
			t.Errorf("nobody asked the node sim%d", i+1)
		}
	}
	good := 0
	for _, r := range results {
		if r.Outcome == passed {
			good++
		}
	}
	if good < leastPassed {
		t.Errorf("%d tests passed, at least %d should: has the expression lost some?", good, leastPassed)
	}
}
