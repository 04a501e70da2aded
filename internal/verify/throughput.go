package verify

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"
)

// Meter has hosts, which it takes by their IDs, measure their throughput in bytes per second.
type Meter interface {
	MeasureLink(ctx context.Context, from, to string, tunnel bool) (float64, error)
	MeasurePool(ctx context.Context, host, pool string) (read, write float64, err error)
}

const (
	// allPairsUpTo is the most hosts of which every pair is measured. Among more, each has fewPartners.
	allPairsUpTo = 8
	fewPartners  = 2

	// tunnelLimit is how long a host may take to open its tunnel after the first private network exists.
	tunnelLimit = 10 * time.Second

	mib = 1 << 20
)

// speed is the result for one pair of hosts, or for one pool on one host.
type speed struct {
	subject, detail string
	rate            float64 // at which a replica can pass it; 0: it could not be measured
	incomplete      bool
}

// rounds pairs n hosts as in a round-robin tournament, so that no host is in two pairs of a round.
func rounds(n int) (all [][][2]int) {
	places := n + n%2 // The partner of the added place sits a round out.
	count := places - 1
	if n > allPairsUpTo {
		count = fewPartners
	}
	for round := range count {
		var pairs [][2]int
		for i := range places / 2 {
			a, b := (round+i)%(places-1), (round-i+places-1)%(places-1)
			if i == 0 {
				b = places - 1
			}
			if round%2 == 1 {
				a, b = b, a
			}
			if max(a, b) < n {
				pairs = append(pairs, [2]int{a, b})
			}
		}
		all = append(all, pairs)
	}
	return all
}

// checkThroughput measures the links and the pools, and reports how long a rebuild takes with them.
func (r *Run) checkThroughput(ctx context.Context) {
	hosts := slices.Concat(r.hosts, r.otherHosts)
	r.step("Measuring the throughput between the hosts")
	var links []speed
	for _, pairs := range rounds(len(hosts)) {
		results := make([]speed, len(pairs))
		each(len(pairs), func(i int) { results[i] = r.measureLink(ctx, hosts[pairs[i][0]], hosts[pairs[i][1]]) })
		links = append(links, results...)
	}
	r.add(judgeSpeeds(links, "Check the speed and the errors of both hosts' links with kilonova node show.")...)
	pools, _ := r.listPools(ctx) // If that fails, checkPools says so.
	for _, p := range pools {
		if p.Name != "local" && p.Kind != "dir" && p.Kind != "shared-dir" {
			r.add(Finding{"throughput", "pool " + p.Name, skipped, "Only pools with a directory of their own are measured.", ""})
			continue
		}
		r.step("Measuring the throughput of the pool %s", p.Name)
		disks := r.measurePool(ctx, p, hosts)
		r.add(judgeSpeeds(disks, "Look at that host with kilonova node disks.")...)
		if p.Kind != "shared-dir" && len(disks) > 1 { // Only such a pool has replicas.
			r.add(judgeRebuild(p.Name, links, disks, r.BuildLimitMiBps))
		}
	}
}

func (r *Run) measureLink(ctx context.Context, from, to host) speed {
	s := speed{subject: from.Name + " to " + to.Name}
	plain, err := r.Meter.MeasureLink(ctx, from.ID, to.ID, false)
	if err != nil {
		return s.failure(err)
	}
	var tunnel float64
	err = await(ctx, tunnelLimit, func() (err error) {
		if tunnel, err = r.Meter.MeasureLink(ctx, from.ID, to.ID, true); err != nil {
			return pending(err.Error())
		}
		return nil
	})
	s.rate, s.detail = plain, fmt.Sprintf("The hosts transfer %.0f MiB/s directly, and %.0f MiB/s through the tunnel.", plain/mib, tunnel/mib)
	if err != nil {
		s.incomplete = true
		s.detail = fmt.Sprintf("The hosts transfer %.0f MiB/s directly. The tunnel could not be measured: %v.", plain/mib, err)
	}
	return s
}

// measurePool measures a shared pool on only a few hosts, and on one at a time.
func (r *Run) measurePool(ctx context.Context, p pool, hosts []host) []speed {
	hosts = slices.DeleteFunc(slices.Clone(hosts), func(h host) bool {
		return !slices.ContainsFunc(p.Nodes, func(n poolNode) bool { return n.Name == h.Name && n.Usable })
	})
	results := make([]speed, len(hosts))
	measure := func(i int) {
		s := speed{subject: "pool " + p.Name + " on " + hosts[i].Name}
		read, write, err := r.Meter.MeasurePool(ctx, hosts[i].ID, p.Name)
		s.rate, s.detail = min(read, write), fmt.Sprintf("It writes %.0f MiB/s, and reads %.0f MiB/s.", write/mib, read/mib)
		if err != nil {
			s = s.failure(err)
		}
		results[i] = s
	}
	if p.Kind != "shared-dir" {
		each(len(hosts), measure)
		return results
	}
	results = results[:min(len(hosts), allPairsUpTo)]
	for i := range results {
		measure(i)
	}
	return results
}

func (s speed) failure(err error) speed {
	return speed{subject: s.subject, detail: fmt.Sprintf("It could not be measured: %v.", err), incomplete: true}
}

// slowestFirst returns the speeds that are known.
func slowestFirst(all []speed) []speed {
	known := slices.DeleteFunc(slices.Clone(all), func(s speed) bool { return s.rate == 0 })
	slices.SortStableFunc(known, func(a, b speed) int { return cmp.Compare(a.rate, b.rate) })
	return known
}

// judgeSpeeds warns of what is unknown, and of what has less than half the median speed.
func judgeSpeeds(all []speed, cure string) (findings []Finding) {
	known := slowestFirst(all)
	for _, s := range all {
		f := Finding{"throughput", s.subject, OK, s.detail, ""}
		if s.incomplete {
			f.Result = warning
		} else if usual := known[len(known)/2].rate; s.rate < usual/2 {
			f.Result, f.Cure = warning, cure
			f.Detail += fmt.Sprintf(" The median is %.0f MiB/s.", usual/mib)
		}
		findings = append(findings, f)
	}
	return findings
}

// judgeRebuild estimates how long the servers of a lost host stay without a replica.
func judgeRebuild(pool string, links, disks []speed, limitMiBps int64) Finding {
	links, disks = slowestFirst(links), slowestFirst(disks)
	if len(links) == 0 || len(disks) == 0 {
		return Finding{"rebuild", "pool " + pool, skipped, "That needs the throughput of a link and of the pool.", ""}
	}
	limits := []speed{{subject: "the link from " + links[0].subject, rate: links[0].rate}, {subject: "the " + disks[0].subject, rate: disks[0].rate},
		{subject: "the cluster's setting for replica builds", rate: float64(limitMiBps * mib)}}
	slowest := slowestFirst(limits)[0]
	return Finding{"rebuild", "pool " + pool, OK, fmt.Sprintf(
		"After a host's loss, each TiB of replicas takes %.0f minutes or more between two hosts. The limit is %s, with %.0f MiB/s.",
		1<<40/slowest.rate/60, slowest.subject, slowest.rate/mib), ""}
}
