// Command runner runs the rows of e2e/tests.txt for "make test-release", "make test-changed" and
// "make soak", which docs/testing.md describes. It chooses rows, runs those that have no valid result,
// stores each result, and prints a table. It exits 1 unless every chosen row has passed. It also keeps
// the record of passed rows, which "make unproved" reads.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/kilonova/kilonova/e2e/internal/lab"
	"github.com/kilonova/kilonova/internal/release"
	"github.com/kilonova/kilonova/internal/testenv/plan"
)

// defaultLanes is how many rows run at once. Two leave a third of two cores idle.
const defaultLanes = 3

// defaultHosts is the release of Debian for the rows that name none.
const defaultHosts = "debian13"

// A runner holds one command's settings and inputs. It works in the root of the repository.
type runner struct {
	hosts, tests, since string
	lanes, minutes      int
	seed                uint64
	all, list           bool
	timed               bool // No row starts that would end after -minutes.

	plan  *plan.Plan
	tree  *tree
	proof *proof
	dir   string // of results and logs
	out   io.Writer
	sweep func() error // removes the labs of killed tests
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout, lab.Sweep); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer, sweep func() error) (err error) {
	r := &runner{out: out, sweep: sweep}
	flags := flag.NewFlagSet("runner [flags] release [SUITE...] | changed | soak | unproved", flag.ContinueOnError)
	flags.StringVar(&r.hosts, "hosts", defaultHosts, `release of Debian in which tests run, or "local"`)
	flags.StringVar(&r.tests, "tests", "", "name of one row, or a regular expression that selects rows")
	flags.StringVar(&r.since, "since", "", "commit to compare with (default: the upstream branch, or else HEAD)")
	flags.IntVar(&r.lanes, "lanes", defaultLanes, "number of rows that run at once")
	flags.IntVar(&r.minutes, "minutes", 30, "time for changed and soak")
	flags.Uint64Var(&r.seed, "seed", 0, "seed of the soak (default: a new one)")
	flags.BoolVar(&r.all, "all", false, "add the soak's rows to the release check")
	flags.BoolVar(&r.list, "list", false, "print the chosen rows and run nothing")
	lastRelease := flags.String("release", release.All[len(release.All)-1].Commit, "commit of the last release")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if r.lanes < 1 || r.minutes < 1 {
		return errors.New("LANES and MINUTES must be at least 1")
	}
	if r.dir, err = filepath.Abs(cmp.Or(os.Getenv("RELEASE_DIR"), filepath.Join(lab.CacheDir(), "release"))); err != nil {
		return err
	}
	if r.plan, err = plan.Load("."); err != nil {
		return err
	}
	if r.tree, err = readTree(r.plan); err != nil {
		return err
	}
	if r.proof, err = readProof(r.tree, *lastRelease); err != nil {
		return err
	}
	var jobs []*job
	switch flags.Arg(0) {
	case "unproved":
		return r.printUnproved()
	case "release":
		jobs, err = r.chooseRelease(flags.Args()[1:])
	case "changed":
		jobs, err = r.chooseChanged()
	case "soak":
		jobs, err = r.chooseSoak(2 + rand.Uint64N(1e9))
	default:
		err = errors.New("choose one of the commands release, changed, soak and unproved")
	}
	if err != nil {
		return err
	}
	r.printChoice("Chosen", jobs)
	if r.list {
		return nil
	}
	began := time.Now()
	err = r.runAll(ctx, jobs)
	jobs = slices.DeleteFunc(jobs, func(j *job) bool { return j.postponed })
	return errors.Join(err, r.printResults(jobs, time.Since(began)))
}
