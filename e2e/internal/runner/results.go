package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/kilonova/kilonova/internal/testenv/plan"
)

// A job is a row on one release of Debian.
type job struct {
	*plan.Row
	name   string
	hosts  string
	file   string // the path of its result and its log, without their extensions
	reason string // why it was chosen or left out

	postponed bool // The soak's time was up before it could start.

	next result // the inputs of a run now
	last result // the stored result, which is zero if there is none
}

// A result is what is stored of a job's latest complete run.
type result struct {
	Key        string // of the product, the lab, and the row's tests and arguments
	SubjectKey string // of the files of the row's subjects and tests
	Seed       uint64
	Failed     bool
	Ended      time.Time
	Took       time.Duration
}

var notInFileNames = regexp.MustCompile(`[^\w-]+`)

func (r *runner) newJob(row *plan.Row, hosts string) *job {
	j := &job{Row: row, name: row.Name(), hosts: cmp.Or(row.Options["hosts"], hosts)}
	j.file = filepath.Join(r.dir, notInFileNames.ReplaceAllString(j.name+" "+j.hosts, "."))
	how := fmt.Sprint(row.Args, row.Has("race"), row.Options["make"])
	j.next = result{
		Key:        r.tree.hash(how, func(p part) bool { return isCommon(p.path) || r.tree.uses(row, p) }),
		SubjectKey: r.tree.hash(how, func(p part) bool { return r.tree.covers(row, p) || r.tree.uses(row, p) }),
		Seed:       1,
	}
	if text, err := os.ReadFile(j.file + ".json"); err != nil || json.Unmarshal(text, &j.last) != nil {
		j.last = result{}
	}
	if j.last.Failed {
		j.next.Seed = j.last.Seed // Another seed could pass and hide the failure.
	}
	return j
}

// current reports whether the stored result is of today's code and of this run's seed.
func (j *job) current() bool { return j.last.Key == j.next.Key && j.last.Seed == j.next.Seed }

func (j *job) passed() bool { return j.current() && !j.last.Failed }

func (j *job) status() string {
	switch {
	case !j.current():
		return "not-run"
	case j.last.Failed:
		return "FAIL"
	}
	return "ok"
}

func (j *job) record(failed bool, began time.Time) error {
	j.last = j.next
	j.last.Failed, j.last.Ended, j.last.Took = failed, time.Now(), time.Since(began).Round(time.Second)
	text, err := json.Marshal(j.last)
	if err != nil {
		return err
	}
	return os.WriteFile(j.file+".json", text, 0o644)
}

func (r *runner) printChoice(title string, jobs []*job) {
	w := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	fmt.Fprintf(w, "%s: %d rows, about %.0f minutes\n", title, len(jobs), estimate(jobs, r.lanes).Minutes())
	for _, j := range jobs {
		if j.reason != "" || r.list {
			fmt.Fprintf(w, "  %s\t%s\t%s\t%s\n", j.name, j.Time, j.status(), j.reason)
		}
	}
	w.Flush()
}

// printProgress prints a line for a job whose turn has ended.
func (r *runner) printProgress(j *job) {
	if j.postponed {
		fmt.Fprintf(r.out, "%s is left for a later soak, because the time is up.\n", j.name)
		return
	}
	note := ""
	if why := r.proof.obstacle(j); why != "" && j.passed() && j.Tier != "" {
		note = " (not recorded: " + why + ")"
	}
	fmt.Fprintf(r.out, "%s  %-4s %7s  %s%s\n", j.last.Ended.Format(time.TimeOnly), j.status(), j.last.Took, j.name, note)
}

// printResults prints the table, and returns an error unless every job has passed.
func (r *runner) printResults(jobs []*job, took time.Duration) error {
	w := tabwriter.NewWriter(r.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nTEST\tHOSTS\tRESULT\tTIME\tPLANNED")
	var failures strings.Builder
	passed := 0
	for _, j := range jobs {
		spent := "-"
		if j.current() {
			spent = j.last.Took.String()
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", j.name, j.hosts, j.status(), spent, j.Time)
		if j.passed() {
			passed++
		} else if j.current() {
			fmt.Fprintf(&failures, "\n%s failed; its log is %s.log", j.name, j.file)
			if j.Tier != "" {
				fmt.Fprintf(&failures, "\n  replay: make soak HOSTS=%s SEED=%d TESTS='%s'", r.hosts, j.last.Seed, j.name)
			}
		}
	}
	w.Flush()
	fmt.Fprintf(r.out, "%d of %d rows have passed. This run took %s.\n", passed, len(jobs), took.Round(time.Second))
	if passed < len(jobs) {
		return fmt.Errorf("%d rows have not passed%s", len(jobs)-passed, &failures)
	}
	return nil
}
