package main

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"

	"github.com/kilonova/kilonova/internal/testenv/plan"
)

// proofFile is the record of passed rows. It is in the repository, so that every machine knows it.
const proofFile = "e2e/passed.txt"

const (
	proofHeader = `# The commit at which each row of tests.txt last passed. A dash marks a row that has not passed, or
# has failed since. Only the runner writes this file, as docs/testing.md describes.
`
	commitDigits = 12
)

// errUnproved ends "make unproved", whose list has said the rest.
var errUnproved = errors.New("a release needs every row to have passed: run \"make soak\"")

// A proof reads and writes the record. Rows that run at once may use it concurrently.
type proof struct {
	tree    *tree
	head    string          // the commit of the working tree
	edited  []part          // what differs from that commit
	proved  map[string]bool // by row, when the command began
	writing sync.Mutex
}

// readProof reads the record. A pass counts if its commit follows the release and leads to HEAD.
func readProof(t *tree, release string) (*proof, error) {
	head, err := git("rev-parse", "HEAD")
	if err != nil {
		return nil, err
	}
	since, err := git("rev-list", "--end-of-options", release+"..HEAD")
	if err != nil {
		return nil, fmt.Errorf("list the commits since the last release, which a shallow clone lacks: %w", err)
	}
	p := &proof{tree: t, head: head[:commitDigits], proved: map[string]bool{}}
	if p.edited, err = t.changedSince("HEAD"); err != nil {
		return nil, err
	}
	commits, err := readCommits()
	for row, commit := range commits {
		p.proved[row] = len(commit) == commitDigits && strings.Contains("\n"+since, "\n"+commit)
	}
	return p, err
}

// readCommits returns the first column of the record by the rows' names.
func readCommits() (map[string]string, error) {
	text, err := os.ReadFile(proofFile)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	commits := map[string]string{}
	for line := range strings.Lines(string(text)) {
		commit, row, _ := strings.Cut(line, " ")
		commits[strings.TrimSpace(row)] = commit
	}
	return commits, nil
}

// obstacle says why a pass of the job would not prove its row at HEAD, or returns "".
func (p *proof) obstacle(j *job) string {
	if own := cmp.Or(j.Options["hosts"], defaultHosts); j.hosts != own {
		return "it did not run on " + own
	}
	for _, e := range p.edited {
		if e.path == plan.File || isCommon(e.path) || p.tree.uses(j.Row, e) {
			return e.path + " is not committed"
		}
	}
	return ""
}

// record stores the result of a job that has just run. Every failure clears the row's line.
func (p *proof) record(j *job) error {
	if j.Tier == "" || !j.last.Failed && p.obstacle(j) != "" {
		return nil
	}
	p.writing.Lock()
	defer p.writing.Unlock()
	commits, err := readCommits()
	if err != nil {
		return err
	}
	commits[j.Name()] = p.head
	if j.last.Failed {
		delete(commits, j.Name())
	}
	text := []byte(proofHeader)
	for _, row := range p.tree.plan.Rows {
		text = fmt.Appendf(text, "%-*s %s\n", commitDigits, cmp.Or(commits[row.Name()], "-"), row.Name())
	}
	// A runner that is killed must not leave half a record.
	const partial = "bin/passed.txt"
	if err := os.WriteFile(partial, text, 0o644); err != nil {
		return err
	}
	return os.Rename(partial, proofFile)
}

// printUnproved lists the rows that have not passed since the last release, and fails if there is one.
func (r *runner) printUnproved() error {
	jobs := slices.DeleteFunc(r.jobs(plan.Gate, plan.Release, plan.Soak), func(j *job) bool { return r.proof.proved[j.name] })
	for _, j := range jobs {
		fmt.Fprintf(r.out, "%-8s %8s  %s\n", j.Tier, j.Time, j.name)
	}
	fmt.Fprintf(r.out, "%d of %d rows have not passed since the last release. They take about %.0f minutes.\n",
		len(jobs), len(r.plan.Rows), estimate(jobs, r.lanes).Minutes())
	if len(jobs) > 0 {
		return errUnproved
	}
	return nil
}
