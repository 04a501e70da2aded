package cli

import (
	"context"
	"fmt"
	"net/http"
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
	{"Pinned", "pinned", func(c clusterapi.DiskCopy) any { return c.Pinned }},
	{"Note", "note", func(c clusterapi.DiskCopy) any {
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

// serverRecovery holds the flags of "server recover".
type serverRecovery struct {
	from, discard string
	wait          waitFlags
	question      confirmation
}

func newServerRecoverCommand(f *cloudFlags) *cobra.Command {
	var r serverRecovery
	cmd := f.command("recover SERVER", "List the copies of a server's disks, or start it from one (administrators only)", cobra.ExactArgs(1),
		func(cmd *cobra.Command, c *cloud, args []string) error { return r.run(cmd.Context(), c, args[0]) })
	cmd.Long = `Lists the surviving copies of a replicated server's disks, with the time at which each was last
consistent. With --from, it starts the server from one of them. The server must be stopped, have a
damaged disk, or be on a host that is declared dead. Power such a host off first.

Copies that may have other data than the chosen one are pinned: they stay until you discard them.`
	cmd.Flags().StringVar(&r.from, "from", "", "start the server from this copy, or from the copy on this node")
	cmd.Flags().StringVar(&r.discard, "discard", "", "delete the kept copy with this number")
	cmd.MarkFlagsMutuallyExclusive("from", "discard")
	r.wait.add(cmd)
	r.question.add(cmd)
	return cmd
}

func (r *serverRecovery) run(ctx context.Context, c *cloud, arg string) error {
	compute, server, err := c.serverNamed(ctx, arg)
	if err != nil {
		return err
	}
	l, err := c.cluster()
	if err != nil {
		return err
	}
	path := "/instances/" + server.ID
	var all clusterapi.DiskCopies
	if err := l.call(ctx, http.MethodGet, path+"/copies", nil, &all); err != nil {
		return doing("list the copies of server "+server.Name, err)
	}
	if r.from == "" && r.discard == "" {
		return printCopies(c.out, all)
	}
	chosen, err := findCopy(all.Copies, r.from+r.discard)
	if err != nil {
		return err
	}
	what := fmt.Sprintf("copy %s on %s (%s)", chosen.ID, chosen.Node, strings.TrimSpace(chosen.State+" "+consistentAt(chosen)))
	if r.discard != "" {
		if err := r.question.ask(c.out, "Delete %s of server %s?", what, server.Name); err != nil {
			return err
		}
		if err := l.call(ctx, http.MethodDelete, path+"/copies/"+chosen.ID, nil, nil); err != nil {
			return doing("discard "+what, err)
		}
		c.out.say("Discarded %s.", what)
		return nil
	}
	if err := r.question.ask(c.out, "Start server %s from %s?", server.Name, what); err != nil {
		return err
	}
	if err := l.call(ctx, http.MethodPost, path+"/recover", clusterapi.ServerRecovery{Copy: chosen.ID}, nil); err != nil {
		return doing("recover server "+server.Name, err)
	}
	if c.out.say("Server %s is being started from %s.", server.Name, what); !r.wait.wait {
		return nil
	}
	err = c.wait(ctx, "server "+server.Name, r.wait.limit, func(ctx context.Context) (string, bool, error) {
		var now clusterapi.DiskCopies
		err := l.call(ctx, http.MethodGet, path+"/copies", nil, &now)
		if now.Fault != "" && chosen.ID != "primary" {
			err = fmt.Errorf("recover server %s: %s", server.Name, now.Fault)
		}
		return "checking the copy", now.Recovering == "", err
	})
	if err != nil {
		return err
	}
	return c.finish(ctx, compute, server, "ACTIVE", r.wait.limit)
}

func printCopies(out printer, all clusterapi.DiskCopies) error {
	err := printList(out, copyColumns, all.Copies)
	switch {
	case all.Recovering != "":
		out.say("Copy %s is being checked, and the server will then start from it.", all.Recovering)
	case all.Fault != "":
		out.say("The last recovery failed: %s", all.Fault)
	case len(all.Copies) > 1:
		out.say("To start the server from one of them, add --from COPY.")
	}
	return err
}

// findCopy finds a copy by its ID, or by its node if that has only one.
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
	if len(there) != 1 {
		return clusterapi.DiskCopy{}, fmt.Errorf("%q does not name one copy; the copies are: %s", name, strings.Join(choices, ", "))
	}
	return there[0], nil
}
