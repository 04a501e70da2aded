package clusterfile_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/kilonova/kilonova/cluster"
)

// A project's limit that equals the default stays when the default changes, until the file gives it up.
func TestApply_ALimitThatEqualsTheDefaultIsStored(t *testing.T) {
	s := newSite(t)
	limits := func() string {
		v, p := s.Local(), s.Projs["demo"]
		return fmt.Sprint(v.Limit(p, cluster.QuotaInstances), v.Limit(p, cluster.QuotaVolumes), v.Limit(p, "router"))
	}
	s.apply(request{File: "projects: {demo: {quotas: {instances: 10, volumes: 10, routers: 10}}}"})
	s.apply(request{File: "default_quotas: {instances: 500, volumes: 500, cores: 20}"})
	s.want(limits(), "10 10 10")
	s.want(s.export(), "instances: 10\n", "volumes: 10\n", "routers: 10\n", "cores: 20\n")
	s.apply(request{File: "projects: {demo: {quotas: {instances: default, volumes: default, routers: default}}}\ndefault_quotas: {cores: default}"})
	s.apply(request{File: "default_quotas: {instances: 600, volumes: 600}"})
	s.want(limits(), "600 600 10")
	s.want(s.export(), "NOT routers: 10", "NOT cores: 20")
}

// Hosts change places between zones, a zone is renamed, roles are turned round, and a network is renamed.
// Every order of the entries gives the same plan, and that plan works.
func TestApply_OrderOfEntriesDoesNotMatter(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: `
aggregates:
  rack1: {zone: a, hosts: [node-1]}
  rack2: {zone: b, hosts: [node-2, node-3]}
  ssd: {zone: b, hosts: [node-3]}
roles: {high: {}, low: {implies: [high]}}
provider_networks: {uplink: {physical: lan, vlan: 100}}`})
	sections := [][]string{
		{"aggregates:", "rack1: {zone: a, hosts: [node-2]}", "rack2: {zone: c, hosts: [node-1, node-3]}", "ssd: {zone: c, hosts: [node-3]}"},
		{"roles:", "high: {implies: [low]}", "low: {}"},
		{"provider_networks:", "internet: {physical: lan, vlan: 100}", "storage: {physical: lan, vlan: 101}"},
	}
	random, digests := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	var file string
	for range 6 {
		file = ""
		for _, i := range random.Perm(len(sections)) {
			entries := sections[i][1:]
			random.Shuffle(len(entries), func(a, b int) { entries[a], entries[b] = entries[b], entries[a] })
			file += strings.Join(sections[i], "\n  ") + "\n"
		}
		digests[s.apply(request{File: file, Prune: true, DryRun: true}).Digest] = true
	}
	if len(digests) != 1 {
		t.Errorf("there are %d plans", len(digests))
	}
	s.want(s.dryRun(request{File: "provider_networks: {internet: {physical: lan, vlan: 100}}"}), "blocked network internet", `The network "uplink" is there.`)
	s.apply(request{File: file, Prune: true})
	if steps := s.dryRun(request{File: file, Prune: true}); steps != "" {
		t.Errorf("the cluster still differs:\n%s", steps)
	}
}

func TestApply_ReadsAnchorsAndANullGateway(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: `
x-base: &base {vcpus: 3, ram: 1G}
flavors: {small: {<<: *base, properties: {empty: ""}}}
provider_networks: {storage: {physical: lan, subnets: {10.9.0.0/24: {gateway: null}}}}`})
	s.want(s.export(), "vcpus: 3", `empty: ""`, "gateway: none")
}

func TestApply_RefusesAPoolWithTheBroadcastAddress(t *testing.T) {
	s := newSite(t)
	s.want(s.dryRun(request{File: "provider_networks: {a: {physical: lan, subnets: {10.1.0.0/29: {pools: [10.1.0.2-10.1.0.7]}}}}"}), "blocked", "spans beyond")
}

func TestPrune_CountsTheBackupsThatARenamedScheduleLeaves(t *testing.T) {
	s := newSite(t)
	s.apply(request{File: stateBackups})
	s.backUp()
	s.backUp()
	renamed := request{File: "backup_schedules: {daily: {cluster: true, schedule: daily, keep: {last: 5}}}", Prune: true}
	s.want(s.dryRun(renamed), "delete backup schedule state: The file omits it. 2 of its backups stay, and no longer expire.")
}
