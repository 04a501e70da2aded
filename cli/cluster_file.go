package cli

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/httpapi/clusterfile"
)

// exitDrift is the exit code of a dry run that finds a difference.
const exitDrift = 4

func newExportCommand() *cobra.Command {
	cmd := clusterCommand("export", "Print the cluster's configuration as one YAML file", cobra.NoArgs, func(cmd *cobra.Command, l *clusterClient, _ []string) error {
		file, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ExportFile)
		if err != nil {
			return err
		}
		if l.out.json && l.out.format != "yaml" {
			return l.out.result(attributes{"file": file})
		}
		_, err = io.WriteString(cmd.OutOrStdout(), file)
		return err
	})
	cmd.Long = `Prints the settings, projects, users, flavors, pools, provider networks, backup targets, schedules and
alerts as a file for "kilonova cluster apply". Objects are in the order of their names. The file has no
IDs, and in place of each secret it has the path of a file. Of the defaults it states those that protect,
so that a dry run finds weakened protection.`
	cmd.Example = `  kilonova cluster export > site.yaml
  kilonova cluster export --schema > site.schema.json`
	schema, export := cmd.Flags().Bool("schema", false, "print the file's JSON Schema for editors instead, which needs no cluster"), cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *schema {
			return printJSON(cmd.OutOrStdout(), clusterfile.Schema())
		}
		return export(cmd, args)
	}
	return cmd
}

// applyFlags are the flags of "cluster apply".
type applyFlags struct {
	req     clusterapi.ApplyRequest
	confirm confirmation
}

func newApplyCommand() *cobra.Command {
	q := &applyFlags{}
	cmd := clusterCommand("apply FILE", "Make the cluster match a YAML file", cobra.ExactArgs(1), q.run)
	cmd.Long = `Shows how the cluster differs from a file such as "kilonova cluster export" prints, and changes that.
The whole file is checked first. After an interruption, run the command again. FILE may be - for
standard input. The paths of secrets are relative to the file.

What the file omits stays. With --prune, each section that the file has is complete: omitted keys get
their defaults, and omitted objects are deleted unless they hold data.

If a shorter retention deletes backups, the command asks, and a script needs --yes.

A dry run exits with 0 if the cluster matches, with 4 if it differs, and with 1 for a mistake.`
	cmd.Example = `  kilonova cluster apply site.yaml
  kilonova cluster apply site.yaml --dry-run --prune`
	cmd.ValidArgsFunction = cobra.FixedCompletions([]string{"yaml", "yml"}, cobra.ShellCompDirectiveFilterFileExt)
	cmd.Flags().BoolVar(&q.req.DryRun, "dry-run", false, "only show the plan")
	cmd.Flags().BoolVar(&q.req.Prune, "prune", false, "also reset or delete what the file's sections omit")
	q.confirm.add(cmd)
	cmd.Flags().Lookup("yes").Usage = "do not ask before objects or backups are deleted"
	return cmd
}

// read fills in the request's file and its secrets.
func (q *applyFlags) read(cmd *cobra.Command, path string) error {
	in := cmd.InOrStdin()
	if path != "-" {
		f, err := os.Open(path)
		if err != nil {
			return err
		}
		defer f.Close()
		in = f
	}
	text, err := io.ReadAll(io.LimitReader(withoutBOM(in), clusterfile.MaxSize+1))
	if err != nil {
		return err
	}
	file, mistakes := clusterfile.Parse(text)
	if file == nil {
		return reportMistakes(cmd, path, mistakes)
	}
	q.req.File, q.req.Secrets = string(text), map[string]string{}
	for _, name := range file.SecretFiles {
		at := name
		if !filepath.IsAbs(at) {
			at = filepath.Dir(path) + "/" + name
		}
		if secret, err := readSecret(nil, at); err == nil {
			q.req.Secrets[name] = secret
		} else if !errors.Is(err, os.ErrNotExist) { // The cluster knows whether it needs a missing one.
			return fmt.Errorf("read a secret: %w", err)
		}
	}
	return nil
}

// reportMistakes prints mistakes as compilers do, so that editors can jump to them.
func reportMistakes(cmd *cobra.Command, path string, mistakes []clusterfile.Mistake) error {
	for _, m := range mistakes {
		printLine(cmd.ErrOrStderr(), "%s%s: %s", path, strings.TrimSuffix(fmt.Sprint(":", m.Line), ":0"), m.Text)
	}
	return errors.New("the file cannot be applied, and nothing was changed")
}

func (q *applyFlags) run(cmd *cobra.Command, l *clusterClient, args []string) error {
	if err := q.read(cmd, args[0]); err != nil {
		return err
	}
	var plan clusterapi.ApplyPlan
	send := func(dryRun bool) (err error) {
		req := q.req
		req.DryRun, req.Digest, req.DeleteBackups = dryRun, plan.Digest, plan.DeletedBackups
		plan, err = callWith(cmd.Context(), l, clusterapi.ApplyFile, req)
		return err
	}
	if err := send(true); err != nil {
		return err
	}
	var mistakes []clusterfile.Mistake
	for _, s := range plan.Steps {
		if s.Action == clusterfile.Blocked {
			mistakes = append(mistakes, clusterfile.Mistake{Line: s.Line, Text: s.Name + ": " + s.Text})
		}
	}
	if len(mistakes) > 0 {
		return errors.Join(l.out.result(plan), reportMistakes(cmd, args[0], mistakes))
	}
	if err := printApplyPlan(cmd, l, plan); err != nil {
		return err
	}
	switch {
	case q.req.DryRun && len(plan.Steps) > 0: // An object that cannot be pruned is drift too.
		l.out.say("This was a dry run. Nothing was changed.")
		if err := l.out.result(plan); err != nil {
			return err
		}
		return exitStatus{code: exitDrift}
	case plan.Changes == 0:
		l.out.say("There is nothing to change.")
		return l.out.result(plan)
	}
	if err := q.ask(cmd, l, plan); err != nil {
		return err
	}
	// Even a refusal may answer a repeated request, after a node has failed in the middle of the first.
	if err := send(false); err != nil {
		return fmt.Errorf("some changes may have been made, so run the command again: %w", err)
	}
	l.out.say("Changes made: %d.", plan.Changes)
	return l.out.result(plan)
}

func (q *applyFlags) ask(cmd *cobra.Command, l *clusterClient, plan clusterapi.ApplyPlan) error {
	switch n := plan.DeletedBackups; {
	case n > 0 && !q.confirm.yes && !hasTerminal(cmd):
		return fmt.Errorf("nothing was changed: the new retention deletes %d of the backups and snapshots; add --yes to accept that", n)
	case n > 0 && !q.confirm.yes:
		return askYes(cmd, fmt.Sprintf("The new retention deletes %d of the backups and snapshots. Apply the plan?", n))
	case q.req.Prune && slices.ContainsFunc(plan.Steps, func(s clusterfile.Step) bool { return s.Action != clusterfile.Add && s.Action != clusterfile.Keep }):
		return q.confirm.ask(l.out, "Apply the plan, with its resets and deletions?")
	}
	return nil
}

func printApplyPlan(cmd *cobra.Command, l *clusterClient, plan clusterapi.ApplyPlan) error {
	if len(plan.UnreadSecrets) > 0 {
		printLine(cmd.ErrOrStderr(), "These files do not exist, so the cluster keeps its secrets: %s", strings.Join(plan.UnreadSecrets, ", "))
	}
	if l.out.json || len(plan.Steps) == 0 {
		return nil
	}
	return table(l.text, "ACTION\tOBJECT\tDETAILS", func(w io.Writer) {
		for _, s := range plan.Steps {
			printRow(w, s.Action, s.Name, s.Text)
		}
	})
}
