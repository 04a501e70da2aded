package main

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kilonova/kilonova/internal/testenv/plan"
)

// olderHosts is the other supported release, on which the soak repeats the release check.
const olderHosts = "debian12"

// estimate returns the time that jobs take: first those that run alone, then the others in lanes.
func estimate(jobs []*job, lanes int) time.Duration {
	var alone, shared, longest time.Duration
	for _, j := range jobs {
		if j.Has("alone") {
			alone += j.Time
		} else {
			shared += j.Time
			longest = max(longest, j.Time)
		}
	}
	return alone + max(longest, shared/time.Duration(lanes))
}

// jobs returns a job for each row of the tiers.
func (r *runner) jobs(tiers ...string) (jobs []*job) {
	for _, row := range r.plan.Rows {
		if slices.Contains(tiers, row.Tier) {
			jobs = append(jobs, r.newJob(row, r.hosts))
		}
	}
	return jobs
}

// named keeps the jobs that -tests selects.
func (r *runner) named(jobs []*job) ([]*job, error) {
	if i := slices.IndexFunc(jobs, func(j *job) bool { return j.name == r.tests }); i >= 0 {
		return jobs[i : i+1], nil
	}
	pattern, err := regexp.Compile(r.tests)
	if err != nil {
		return nil, fmt.Errorf("read TESTS: %w", err)
	}
	if jobs = slices.DeleteFunc(jobs, func(j *job) bool { return !pattern.MatchString(j.name) }); len(jobs) == 0 {
		return nil, fmt.Errorf("no row matches %q; \"make test-release ALL=1 LIST=1\" lists all rows", r.tests)
	}
	return jobs, nil
}

func (r *runner) limit() time.Duration { return time.Duration(r.minutes) * time.Minute }

// fit takes jobs in their order while they fit into -minutes.
func (r *runner) fit(jobs []*job) (chosen, left []*job) {
	for _, j := range jobs {
		if estimate(append(chosen, j), r.lanes) <= r.limit() {
			chosen = append(chosen, j)
		} else {
			left = append(left, j)
		}
	}
	return chosen, left
}

func (r *runner) chooseRelease(suites []string) (jobs []*job, err error) {
	for _, s := range suites {
		if !slices.Contains(r.plan.Suites, s) {
			return nil, fmt.Errorf("unknown suite %q: choose from %s", s, strings.Join(r.plan.Suites, " "))
		}
		row := &plan.Row{Folder: ".", Tests: []string{"-"}, Options: map[string]string{"make": s, "alone": "", "again": "suite"}}
		row.Options["reads"] = "." // Some suites execute pages.
		jobs = append(jobs, r.newJob(row, cmp.Or(os.Getenv("HOSTS"), localHosts)))
	}
	switch {
	case jobs != nil:
		return jobs, nil
	case r.all:
		return r.named(r.jobs(plan.Release, plan.Soak))
	}
	return r.named(r.jobs(plan.Release))
}

// chooseChanged takes the changed tests first, then the release check's rows of the changed subjects,
// and then the soak's. Within each of these the subjects take turns, so that none is left without a test.
func (r *runner) chooseChanged() ([]*job, error) {
	upstream, _ := git("merge-base", "HEAD", "@{upstream}")
	since := cmp.Or(r.since, strings.TrimSpace(upstream), "HEAD")
	changed, err := r.tree.changedSince(since)
	if err != nil {
		return nil, err
	}
	if len(changed) == 0 && r.since == "" {
		return nil, fmt.Errorf("nothing has changed since %s: name an earlier commit with SINCE=", since)
	}
	all, err := r.named(r.jobs(plan.Release, plan.Soak))
	if err != nil {
		return nil, err
	}
	var subjects []string
	for _, p := range changed {
		subjects = append(subjects, r.tree.subjectsOf(p.path)...)
	}
	slices.Sort(subjects)
	subjects = slices.Compact(subjects)
	fmt.Fprintf(r.out, "Subjects changed since %s: %s\n", since, cmp.Or(strings.Join(subjects, ", "), "none"))

	var jobs []*job
	ranks, turns := map[*job][]int{}, map[string]int{}
	for _, j := range all {
		subject := slices.IndexFunc(j.Subjects, func(s string) bool { return slices.Contains(subjects, s) })
		used := slices.IndexFunc(changed, func(p part) bool { return r.tree.uses(j.Row, p) })
		class := 1 + slices.Index([]string{plan.Release, plan.Soak}, j.Tier)
		switch {
		case j.Folder == ".": // The gate and the other checks of the whole tree belong to no subject.
			continue
		case !j.Has("again") && !j.Has("make") && slices.ContainsFunc(changed, func(p part) bool { return r.tree.runs(j.Row, p) }):
			j.reason, class = "the test changed", 0
		case subject >= 0:
			j.reason = "subject " + j.Subjects[subject]
		case used >= 0:
			j.reason = changed[used].path + " changed"
		default:
			continue
		}
		turns[j.Tier+j.reason]++
		jobs, ranks[j] = append(jobs, j), []int{class, turns[j.Tier+j.reason]}
	}
	slices.SortStableFunc(jobs, func(a, b *job) int { return slices.Compare(ranks[a], ranks[b]) })
	chosen, left := r.fit(jobs)
	fmt.Fprintf(r.out, "Left out because nothing of theirs changed: %d rows\n", len(all)-len(jobs))
	r.printChoice("Left out for lack of time", left)
	return chosen, nil
}

// chooseSoak takes the failed rows first, then the unproved ones, then those of every soak, then those
// whose subjects changed since their last run, and then those that have not run for longest.
func (r *runner) chooseSoak(newSeed uint64) ([]*job, error) {
	jobs := r.jobs(plan.Soak)
	for _, j := range r.jobs(plan.Gate, plan.Release) {
		if j.last.Failed || j.name == r.tests || !r.proof.proved[j.name] {
			jobs = append(jobs, j)
		}
		if j.Tier == plan.Release && !j.Has("hosts") && j.hosts != olderHosts {
			older := r.newJob(j.Row, olderHosts)
			older.name += " on " + olderHosts
			jobs = append(jobs, older)
		}
	}
	jobs, err := r.named(jobs)
	if err != nil {
		return nil, err
	}
	class := map[*job]int{}
	for _, j := range jobs {
		j.next.Seed = cmp.Or(r.seed, newSeed)
		switch {
		case j.last.Failed:
			j.reason, j.next.Seed = "it failed", cmp.Or(r.seed, j.last.Seed)
		case j.name == j.Name() && !r.proof.proved[j.name]:
			j.reason, class[j] = "it has not passed since the last release", 1
		case j.Has("always"):
			j.reason, class[j] = "every soak runs it", 2
		case j.last.Ended.IsZero():
			j.reason, class[j] = "it has never run on this machine", 4
		case j.last.SubjectKey != j.next.SubjectKey:
			j.reason, class[j] = "its subject changed", 3
		default:
			j.reason, class[j] = "it last ran on "+j.last.Ended.Format(time.DateOnly), 4
		}
		j.last.Key = "" // The soak runs a row again even if it has passed.
	}
	if len(jobs) == 1 {
		return jobs, nil // A replay has no time limit.
	}
	// A machine without results must not always draw the same sample.
	rand.New(rand.NewPCG(cmp.Or(r.seed, newSeed), 0)).Shuffle(len(jobs), func(a, b int) { jobs[a], jobs[b] = jobs[b], jobs[a] })
	slices.SortStableFunc(jobs, func(a, b *job) int { return cmp.Or(class[a]-class[b], a.last.Ended.Compare(b.last.Ended)) })
	chosen, left := r.fit(jobs)
	r.timed = true
	fmt.Fprintf(r.out, "The seed is %d. %d rows are left for later soaks.\n", cmp.Or(r.seed, newSeed), len(left))
	r.printChoice("Of those, failed or too long for MINUTES", slices.DeleteFunc(left, func(j *job) bool { return !j.last.Failed && j.Time <= r.limit() }))
	return chosen, nil
}
