package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/httpapi/clusterapi"
)

var copyColumns = []column[clusterapi.DiskCopy]{
	{"Copy", "id", func(c clusterapi.DiskCopy) any { return c.ID }},
	{"Node", "node", func(c clusterapi.DiskCopy) any { return c.Node }},
	{"Node up", "node_up", func(c clusterapi.DiskCopy) any { return c.NodeUp }},
	{"State", "state", func(c clusterapi.DiskCopy) any { return c.State }},
	{"Last consistent", "consistent_at", func(c clusterapi.DiskCopy) any {
		if c.ConsistentAt == nil {
			return nil
		}
		return consistentAt(c)
	}},
	{"Age", "age", copyAge},
	{"Pinned", "pinned", func(c clusterapi.DiskCopy) any { return c.Pinned }},
	{"Note", "note", func(c clusterapi.DiskCopy) any {
		if c.Abandoned {
			c.Note += "; its data was abandoned"
		}
		if len(c.MissingVolumes) > 0 {
			return fmt.Sprintf("%s; a recovery detaches the volumes %v", c.Note, c.MissingVolumes)
		}
		return c.Note
	}},
}

// consistentAt gives the time to the second, because copies may be only seconds apart.
func consistentAt(c clusterapi.DiskCopy) string {
	if c.ConsistentAt == nil {
		return ""
	}
	return c.ConsistentAt.UTC().Format(time.RFC3339)
}

// copyAge is how far a copy that is not in use is behind.
func copyAge(c clusterapi.DiskCopy) any {
	if c.ConsistentAt == nil || c.State == "current" || c.State == "disputed" {
		return nil
	}
	return max(0, time.Since(*c.ConsistentAt)).Truncate(time.Second).String()
}

type copiesRoute = clusterapi.Route[clusterapi.None, clusterapi.DiskCopies]

// copyRecovery is "server recover" or "volume recover", with its flags.
type copyRecovery struct {
	noun, verb, participle string // such as server, start and started

	lists    copiesRoute
	discards clusterapi.Route[clusterapi.None, clusterapi.None]
	recovers clusterapi.Route[clusterapi.ServerRecovery, clusterapi.None]

	from, discard string
	wait          waitFlags
	question      confirmation
}

func (r *copyRecovery) add(cmd *cobra.Command, from string) {
	cmd.Flags().StringVar(&r.from, "from", "", from)
	cmd.Flags().StringVar(&r.discard, "discard", "", "delete the copy with this number")
	cmd.MarkFlagsMutuallyExclusive("from", "discard")
	r.wait.add(cmd)
	r.question.add(cmd)
}

func newServerRecoverCommand(f *cloudFlags) *cobra.Command {
	r := copyRecovery{noun: "server", verb: "start", participle: "started",
		lists: clusterapi.ListCopies, discards: clusterapi.DiscardCopy, recovers: clusterapi.RecoverServer}
	cmd := f.command("recover SERVER", "List the copies of a server's disks, or start it from one (administrators only)", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error {
			compute, server, err := c.serverNamed(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			if recovered, err := r.run(cmd.Context(), c, server.ID, server.Name); !recovered {
				return err
			}
			return c.finish(cmd.Context(), compute, server, "ACTIVE", r.wait.limit)
		})
	cmd.Long = `Lists the surviving copies of a server's disks, also those that were set aside in the last 24 hours,
with the time at which each was last consistent. With --from, it starts the server from one of them.
The server must be stopped, have a damaged disk, or be on a host that is declared dead. Power such a
host off first.

Copies that may have other data than the chosen one are pinned: they stay until you discard them.`
	r.add(cmd, "start the server from this copy, or from the copy on this node")
	return cmd
}

// run acts on the server or the volume with an ID. It reports whether it has waited for a recovery
// that succeeded.
func (r *copyRecovery) run(ctx context.Context, c *cloud, id, name string) (recovered bool, err error) {
	l, err := c.cluster()
	if err != nil {
		return false, err
	}
	subject := r.noun + " " + name
	all, err := call(ctx, l, r.lists.At(id))
	if err != nil {
		return false, doing("list the copies of "+subject, err)
	}
	if all.Copies = append(all.Copies, all.SetAside...); r.from == "" && r.discard == "" {
		return false, r.print(c.out, all)
	}
	chosen, err := findCopy(all.Copies, r.from+r.discard)
	if err != nil {
		return false, err
	}
	what := fmt.Sprintf("copy %s on %s (%s)", chosen.ID, chosen.Node, strings.TrimSpace(chosen.State+" "+consistentAt(chosen)))
	if r.discard != "" {
		if err := r.question.ask(c.out, "Delete %s of %s?", what, subject); err != nil {
			return false, err
		}
		if _, err := call(ctx, l, r.discards.At(id, chosen.ID)); err != nil {
			return false, doing("discard "+what, err)
		}
		c.out.say("Discarded %s.", what)
		return false, nil
	}
	capital := func(text string) string { return strings.ToUpper(text[:1]) + text[1:] }
	if err := r.question.ask(c.out, "%s %s from %s?", capital(r.verb), subject, what); err != nil {
		return false, err
	}
	if _, err := callWith(ctx, l, r.recovers.At(id), clusterapi.ServerRecovery{Copy: chosen.ID}); err != nil {
		return false, doing("recover "+subject, err)
	}
	if c.out.say("%s is being %s from %s.", capital(subject), r.participle, what); !r.wait.wait {
		return false, nil
	}
	err = c.Wait(ctx, subject, r.wait.limit, func(ctx context.Context) (string, bool, error) {
		now, err := call(ctx, l, r.lists.At(id))
		if now.Fault != "" && chosen.ID != "primary" {
			err = fmt.Errorf("recover %s: %s", subject, now.Fault)
		}
		return "checking the copy", now.Recovering == "", err
	})
	return err == nil, err
}

func (r *copyRecovery) print(out printer, all clusterapi.DiskCopies) error {
	err := printList(out, copyColumns, all.Copies)
	switch {
	case all.Recovering != "":
		out.say("Copy %s is being checked, and the %s will then %s from it.", all.Recovering, r.noun, r.verb)
	case all.Fault != "":
		out.say("The last recovery failed: %s", all.Fault)
	case len(all.Copies) > 1:
		out.say("To %s the %s from one of them, add --from COPY.", r.verb, r.noun)
	}
	if b := all.Backup; b != nil {
		out.say("Its latest backup is from %s. `kilonova backup restore %s` restores that.", b.DataTime.Local().Format(time.DateTime), b.BackupID)
	}
	return err
}

// findCopy finds a copy by its ID, or by its node if that has only one besides those that are set aside.
func findCopy(all []clusterapi.DiskCopy, name string) (clusterapi.DiskCopy, error) {
	if i := slices.IndexFunc(all, func(c clusterapi.DiskCopy) bool { return c.ID == name }); i >= 0 {
		return all[i], nil
	}
	var there []clusterapi.DiskCopy
	var choices []string
	for _, c := range all {
		if choices = append(choices, c.ID+" (on "+c.Node+")"); c.Node == name {
			there = append(there, c)
		}
	}
	if inUse := slices.DeleteFunc(slices.Clone(there), func(c clusterapi.DiskCopy) bool { return c.State == "set-aside" }); len(inUse) > 0 {
		there = inUse
	}
	if len(there) != 1 {
		return clusterapi.DiskCopy{}, fmt.Errorf("%q does not name one copy; the copies are: %s", name, strings.Join(choices, ", "))
	}
	return there[0], nil
}
