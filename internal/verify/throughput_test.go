package verify

import (
	"errors"
	"strings"
	"testing"
)

// A small cluster has every pair measured once. In a large one, each host takes part, and the pairs stay few.
func TestRounds_CoverEveryHostAndStayBounded(t *testing.T) {
	for _, n := range []int{0, 1, 2, 3, 5, 8, 9, 500, 501} {
		pairs, hosts := map[[2]int]bool{}, map[int]bool{}
		for _, round := range rounds(n) {
			busy := map[int]bool{}
			for _, p := range round {
				pair := [2]int{min(p[0], p[1]), max(p[0], p[1])}
				if busy[p[0]] || busy[p[1]] || p[0] == p[1] || pairs[pair] {
					t.Fatalf("%d hosts: %v repeats a host or a pair", n, p)
				}
				busy[p[0]], busy[p[1]], hosts[p[0]], hosts[p[1]], pairs[pair] = true, true, true, true, true
			}
		}
		if n > 1 && len(hosts) != n || n <= allPairsUpTo && len(pairs) != n*(n-1)/2 || n > allPairsUpTo && len(pairs) > n {
			t.Errorf("%d hosts: %d take part, in %d pairs", n, len(hosts), len(pairs))
		}
	}
}

// One link is slow, and one could not be measured. The slowest known part sets the time of a rebuild.
func TestJudgeRebuild_NamesTheSlowestPart(t *testing.T) {
	links := []speed{{subject: "a to b", rate: 1000 * mib}, {subject: "b to c", rate: 100 * mib}, {subject: "c to a", rate: 900 * mib},
		speed{subject: "a to d"}.failure(errors.New("no answer"))}
	var results []string
	for _, f := range judgeSpeeds(links, "cure") {
		results = append(results, f.Result)
	}
	if got := strings.Join(results, " "); got != "ok warning ok warning" {
		t.Errorf("the links are %s", got)
	}
	disks := []speed{{subject: "pool local on a", rate: 500 * mib}}
	for want, f := range map[string]Finding{
		"175 minutes or more between two hosts. The limit is the link from b to c": judgeRebuild("local", links, disks, 0),
		"The limit is the pool local on a":                                         judgeRebuild("local", links[:1], disks, 0),
		"replica builds, with 50 MiB/s":                                            judgeRebuild("local", links, disks, 50),
		"That needs the throughput":                                                judgeRebuild("local", links[3:], disks, 0),
	} {
		if !strings.Contains(f.Detail, want) {
			t.Errorf("%q lacks %q", f.Detail, want)
		}
	}
}
