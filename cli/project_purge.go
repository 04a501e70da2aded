package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

// purgeFlags are the flags of "project delete".
type purgeFlags struct{ purge, force, yes bool }

func newProjectDeleteCommand(f *cloudFlags) *cobra.Command {
	var q purgeFlags
	cmd := projectResource.deleteCommand(f)
	plain, purge := cmd.RunE, f.command("", "", nil, q.run).RunE
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case q.purge && len(args) > 1:
			return usagef("--purge takes one project")
		case q.purge:
			return purge(cmd, args)
		case q.force:
			return usagef("--force needs --purge")
		}
		return plain(cmd, args)
	}
	cmd.Long = `Deletes projects that are empty. With --purge, it first deletes all that a project has. It lists
that and asks, or takes --yes. It stops if anything is added or unlocked meanwhile. Repeat the command
then, or after an interruption.

Locked servers, protected images and backups, and what other projects use stay. So do servers in the
recycle bin, and all that a remaining server needs. The project then stays too, and the command fails.`
	cmd.Example = `  kilonova project delete sandbox --purge
  kilonova project delete sandbox --purge --force --yes`
	fl := cmd.Flags()
	fl.BoolVar(&q.purge, "purge", false, "also delete the project's servers, volumes, images, networks and backups")
	fl.BoolVar(&q.force, "force", false, "with --purge, erase the servers at once, also those in the recycle bin")
	fl.BoolVarP(&q.yes, "yes", "y", false, "with --purge, do not ask for confirmation")
	return cmd
}

var purgeColumns = []column[clusterapi.PurgeItem]{
	{"Type", "type", func(i clusterapi.PurgeItem) any { return strings.ReplaceAll(i.Type, "_", " ") }},
	{"Name", "name", func(i clusterapi.PurgeItem) any { return cmp.Or(i.Name, i.ID) }},
	{"Action", "action", func(i clusterapi.PurgeItem) any {
		if i.Stays != "" {
			return "stays: " + i.Stays
		}
		return "delete"
	}},
}

func (q *purgeFlags) run(cmd *cobra.Command, c *cloud, args []string) error {
	project, err := projectResource.find(cmd.Context(), c, args[0])
	if err != nil {
		return err
	}
	l, err := c.cluster()
	if err != nil {
		return err
	}
	state, err := call(cmd.Context(), l, clusterapi.PlanProjectPurge.At(project.ID).With("force", q.force))
	if err == nil {
		err = q.confirm(cmd, c, project, state)
	}
	if err == nil && state.State != clusterapi.PurgeBlocked { // Nobody is asked about a blocked plan.
		err = q.carryOut(cmd.Context(), l, project, &state)
	}
	if err != nil {
		return err
	}
	if state.State == clusterapi.PurgeDeleted {
		c.out.say("Deleted project %s.", project.Name)
		return c.out.result(state)
	}
	return errors.Join(c.out.result(state), purgeFailure(c, project.Name, state))
}

// carryOut deletes what state lists, and keeps it current.
func (q *purgeFlags) carryOut(ctx context.Context, l *clusterClient, project identityRecord, state *clusterapi.ProjectPurge) error {
	agreed, route := *state.Agreement, clusterapi.PurgeProject.At(project.ID).With("force", q.force)
	err := l.cloud.Wait(ctx, "project "+project.Name, 0, func(ctx context.Context) (string, bool, error) {
		now, err := callWith(ctx, l, route, agreed)
		if err == nil {
			*state = now
		}
		return countOf(len(state.Items), "object") + " left", state.State != clusterapi.PurgeDeleting, err
	})
	if err != nil && ctx.Err() != nil { // Unlike other work, a purge does not continue by itself.
		return fmt.Errorf("interrupted: repeat the command to finish the purge of project %s: %w", project.Name, ctx.Err())
	}
	return err
}

// confirm says what goes and what stays, also with --yes.
func (q *purgeFlags) confirm(cmd *cobra.Command, c *cloud, project identityRecord, plan clusterapi.ProjectPurge) error {
	if !c.out.json && len(plan.Items) > 0 {
		if err := printList(c.out, purgeColumns, plan.Items); err != nil {
			return err
		}
	}
	going := slices.DeleteFunc(slices.Clone(plan.Items), func(i clusterapi.PurgeItem) bool { return i.Stays != "" })
	toBin := plan.RecycleBin && slices.ContainsFunc(going, func(i clusterapi.PurgeItem) bool { return i.Type == "server" })
	question := fmt.Sprintf("Delete project %s with %s, and its security groups, schedules and secrets?", project.Name, countOf(len(going), "object"))
	if toBin {
		c.out.say("The servers go to the recycle bin, and keep the project until they are erased. --force erases them at once.")
	}
	if !slices.Contains(plan.Agreement.IDs, project.ID) {
		c.out.say("Project %s will stay.", project.Name)
		question = fmt.Sprintf("Delete %s of project %s?", countOf(len(going), "object"), project.Name)
	}
	switch {
	case q.yes, plan.State == clusterapi.PurgeBlocked:
		return nil
	case !hasTerminal(cmd) || c.out.json:
		return errors.Join(c.out.result(plan), usagef("nothing was changed: to purge project %s, add --yes", project.Name))
	}
	return askYes(cmd, question)
}

// purgeFailure names the deletions that have failed, and counts what stays by its reason.
func purgeFailure(c *cloud, project string, state clusterapi.ProjectPurge) error {
	var reasons []string
	staying := map[string][]string{}
	for _, item := range state.Items {
		name := strings.ReplaceAll(item.Type, "_", " ") + " " + cmp.Or(item.Name, item.ID)
		if item.Error != "" {
			c.Note("Could not delete %s: %s", name, item.Error)
		} else if item.Stays != "" {
			if staying[item.Stays] == nil {
				reasons = append(reasons, item.Stays)
			}
			staying[item.Stays] = append(staying[item.Stays], name)
		}
	}
	for _, reason := range reasons {
		names := staying[reason]
		if len(names) > 3 {
			names = append(names[:3], fmt.Sprintf("and %d more", len(names)-3))
		}
		c.Note("Left, because %s: %s.", reason, strings.Join(names, ", "))
	}
	if state.Error != "" {
		return fmt.Errorf("delete project %s: %s", project, state.Error)
	}
	return fmt.Errorf("project %s still has %s: remove the causes above, and repeat the command", project, countOf(len(state.Items), "object"))
}
