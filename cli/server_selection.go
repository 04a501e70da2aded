package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/servers"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"

	"github.com/kilonova/kilonova/internal/usertext"
)

// changedAtOnce is how many selected servers a command works on at the same time.
const changedAtOnce = 8

const selectionHelp = `With --filter in place of a server, the command works on all of the project's servers that match, eight at
a time. It lists them and asks first, or takes --yes. A failure does not stop the others.`

// errAlreadyDone is the result for a selected server that needs no change.
var errAlreadyDone = errors.New("already done")

// A serverWork changes one selected server, and is called for several at once. What it prints is
// dropped, except for the notes of c.
type serverWork func(cmd *cobra.Command, c *cloud, s servers.Server) (result any, err error)

// A selection lets a command take --filter in place of a server.
type selection struct {
	verb string               // begins the question, as in "Delete 3 servers?"
	args cobra.PositionalArgs // checks the arguments that are left; nil: there are none

	// prepare checks the other flags before anything is listed.
	prepare func(cmd *cobra.Command, c *cloud, args []string) (serverWork, error)

	// show, if set, prints a result for people.
	show func(out printer, s servers.Server, result any) error
}

// addTo adds the flags to a command, whose help must be complete.
func (sel selection) addTo(cmd *cobra.Command) *cobra.Command {
	flags := cmd.Flags()
	flags.StringArray("filter", nil, `take the servers that match, as in "server list", e.g. name=web-* or age>7d; several must all match`)
	flags.Bool("all", false, "with --filter, take the servers of all projects (administrators only)")
	if flags.Lookup("yes") == nil {
		flags.BoolP("yes", "y", false, "with --filter, do not ask for confirmation")
	}
	if cmd.Long == "" {
		cmd.Long = cmd.Short + "."
	}
	cmd.Long += "\n\n" + selectionHelp
	count, run := cmd.Args, cmd.RunE
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		switch {
		case cmd.Flags().Changed("filter"):
			return sel.checkUsage(cmd, args)
		case cmd.Flags().Changed("all"):
			return hintedError{errors.New("--all needs --filter; 'name=*' matches every server")}
		}
		return count(cmd, args)
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("filter") {
			return run(cmd, args)
		}
		f := &cloudFlags{cloudName: cmd.Flag("os-cloud").Value.String()}
		return f.command("", "", nil, sel.run).RunE(cmd, args)
	}
	return cmd
}

func filtersOf(cmd *cobra.Command) []string {
	return cmd.Flag("filter").Value.(pflag.SliceValue).GetSlice()
}

// checkUsage refuses the filters that a mistake in a script would turn into a wide match.
func (sel selection) checkUsage(cmd *cobra.Command, args []string) error {
	if cmd.Flags().Changed("all") && cmd.Flags().Changed("project") {
		return hintedError{errors.New("give either --all or --project")}
	}
	for _, filter := range filtersOf(cmd) {
		c, ok := parseCondition(filter)
		if !ok || c.value == "" {
			return hintedError{fmt.Errorf("--filter %q needs a column and a value, such as name=web-* or age>7d", filter)}
		}
		if err := checkAge(c); err != nil {
			return hintedError{fmt.Errorf("--filter %q: %w", filter, err)}
		}
	}
	if sel.args == nil && len(args) > 0 {
		return hintedError{errors.New("give either servers or --filter")}
	} else if sel.args == nil {
		return nil
	}
	if err := sel.args(cmd, args); err != nil {
		return hintedError{err}
	}
	return nil
}

// checkAge refuses a negative age, and one such as 6m, which is minutes where months may be meant.
func checkAge(c condition) error {
	text := strings.TrimSuffix(c.value, " ago")
	isTime := slices.Contains([]string{"age", "created", "updated"}, strings.ToLower(strings.TrimSpace(c.column)))
	if _, err := usertext.Duration(text); err == nil && isTime {
		_, err = usertext.Period(text)
		return err
	}
	return nil
}

func (sel selection) run(cmd *cobra.Command, c *cloud, args []string) error {
	work, err := sel.prepare(cmd, c, args)
	if err != nil {
		return err
	}
	matches, err := c.matchingServers(cmd)
	if err != nil {
		return err
	}
	if len(matches) == 0 {
		c.out.say("No server matches.")
		return c.out.result([]selectedResult{})
	}
	if err := sel.confirm(cmd, c, matches); err != nil {
		return err
	}
	results := sel.runEach(cmd, c, matches, work)
	counts := map[string]int{}
	for _, r := range results {
		counts[r.Outcome]++
	}
	summary := fmt.Sprintf("%d done, %d already done, %d failed", counts[outcomeDone], counts[outcomeUnchanged], counts[outcomeFailed])
	switch err := c.out.result(results); {
	case cmd.Context().Err() != nil:
		return fmt.Errorf("interrupted with %s and %d not finished: %w", summary, counts[outcomeInterrupted], context.Canceled)
	case err == nil && counts[outcomeFailed] > 0:
		return fmt.Errorf("%d of %s failed: see above", counts[outcomeFailed], countOf(len(results), "server"))
	default:
		c.out.say("%s: %s.", countOf(len(results), "server"), summary)
		return err
	}
}

// countOf returns a number with a noun, such as "1 server" or "2 servers".
func countOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// matchingServers returns the servers that "server list" would print with the same filters, by name.
func (c *cloud) matchingServers(cmd *cobra.Command) ([]serverRow, error) {
	all, _ := cmd.Flags().GetBool("all")
	if all && !c.IsAdmin() {
		return nil, errors.New("only administrators can select the servers of all projects")
	}
	rows, err := c.listServerRows(cmd.Context(), serverQuery{ListOpts: servers.ListOpts{AllTenants: all}})
	if err != nil {
		return nil, err
	}
	l, err := c.cluster()
	if err != nil {
		return nil, err
	}
	// A value that is not known would match every "!=". So a column that is always empty here is
	// left out, and a failure to read the names is an error.
	columns := slices.DeleteFunc(listedServerColumns(), func(x column[serverRow]) bool {
		return x.key == "scrub" || x.key == "problem" || x.key == "host" && !c.IsAdmin()
	})
	names := &nameCache{}
	if names.known, err = l.findNames(cmd.Context(), referencedIDs(columns, rows)); err != nil {
		return nil, doing("read the names of the servers' projects and volumes", err)
	}
	rows, err = filterItems(withProjectName(columns, names), rows, filtersOf(cmd), names)
	slices.SortStableFunc(rows, func(a, b serverRow) int { return compareNaturally(a.Name, b.Name) })
	return rows, err
}

// confirm lists the matches and asks. Unlike other questions, this one is not skipped in a script.
func (sel selection) confirm(cmd *cobra.Command, c *cloud, matches []serverRow) error {
	if yes, _ := cmd.Flags().GetBool("yes"); yes {
		return nil
	}
	shown := []string{"id", "name", "status", "flavor", "host", "created"}
	if all, _ := cmd.Flags().GetBool("all"); all {
		shown = append(shown, "project_name")
	}
	out := c.out
	out.list.columns = shown
	if err := (listing[serverRow]{columns: listedServerColumns()}).print(out, matches); err != nil {
		return err
	}
	if !hasTerminal(cmd) || c.out.json {
		return usagef("nothing was changed: to %s %s, add --yes", strings.ToLower(sel.verb), countOf(len(matches), "server"))
	}
	return askYes(cmd, fmt.Sprintf("%s %s?", sel.verb, countOf(len(matches), "server")))
}

// selectedResult is what a command has done with one server.
type selectedResult struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Outcome string `json:"outcome"`
	Error   string `json:"error,omitempty"`
	Result  any    `json:"result,omitempty"`
}

const (
	outcomeDone        = "done"
	outcomeUnchanged   = "unchanged"
	outcomeFailed      = "failed"
	outcomeInterrupted = "interrupted" // before or during the work
)

// runEach works on the servers, and reports each as it ends.
func (sel selection) runEach(cmd *cobra.Command, c *cloud, matches []serverRow, work serverWork) []selectedResult {
	results := make([]selectedResult, len(matches))
	var printing sync.Mutex
	var group errgroup.Group
	group.SetLimit(changedAtOnce)
	for i, s := range matches {
		results[i] = selectedResult{ID: s.ID, Name: s.Name, Outcome: outcomeInterrupted}
		if cmd.Context().Err() != nil {
			continue
		}
		group.Go(func() error {
			var notes strings.Builder
			quietCmd, quiet := silenced(cmd, c, &notes)
			result, err := work(quietCmd, quiet, s.Server)
			printing.Lock()
			defer printing.Unlock()
			results[i].Result = result
			if result != nil && sel.show != nil && !c.out.json {
				err = errors.Join(err, sel.show(c.out, s.Server, result))
			}
			c.report(&results[i], notes.String(), err, cmd.Context().Err() != nil)
			return nil
		})
	}
	_ = group.Wait() // The results have the errors.
	return results
}

// silenced returns copies of a command and its login that print nothing but notes, and ask nothing.
func silenced(cmd *cobra.Command, c *cloud, notes io.Writer) (*cobra.Command, *cloud) {
	quietCmd, quiet, login := *cmd, *c, *c.Cloud
	quietCmd.SetOut(io.Discard)
	quietCmd.SetErr(io.Discard)
	login.Notes, login.Quiet = notes, true
	quiet.Cloud, quiet.out = &login, printer{to: io.Discard}
	return &quietCmd, &quiet
}

// report records and prints the outcome for one server.
func (c *cloud) report(r *selectedResult, notes string, err error, interrupted bool) {
	for line := range strings.Lines(notes) {
		c.Note("%s: %s", r.Name, strings.TrimSpace(line))
	}
	switch {
	case err == nil:
		r.Outcome = outcomeDone
		c.out.say("%s: done", r.Name)
	case errors.Is(err, errAlreadyDone):
		r.Outcome = outcomeUnchanged
		c.out.say("%s: %v", r.Name, err)
	case !interrupted:
		r.Outcome, r.Error = outcomeFailed, c.out.nameError(err).Error()
		c.Note("%s: failed: %s", r.Name, r.Error)
	}
}
