package cli

import (
	"context"
	"net/http"
	"net/url"
	"slices"

	"github.com/gophercloud/gophercloud/v2/openstack/compute/v2/instanceactions"
	"github.com/spf13/cobra"
)

// historyRow is an action on a server. Its result comes from the action's events.
type historyRow struct {
	instanceactions.InstanceAction
	result, reason, user string
}

var historyColumns = []column[historyRow]{
	{"Time", "time", func(r historyRow) any { return r.StartTime }},
	{"Action", "action", func(r historyRow) any { return r.Action }},
	{"Result", "result", func(r historyRow) any { return r.result }},
	{"User", "user", func(r historyRow) any { return r.user }},
	{"", "user_id", func(r historyRow) any { return r.UserID }},
	{"Request", "request_id", func(r historyRow) any { return r.RequestID }},
	{"Reason", "reason", func(r historyRow) any { return r.reason }},
}

func newServerHistoryCommand(f *cloudFlags) *cobra.Command {
	var limit int
	cmd := f.command("history SERVER", "List the actions on a server, oldest first", cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		if limit < 0 {
			return usagef("--limit %d is negative", limit)
		}
		ctx := cmd.Context()
		s, server, err := c.serverNamed(ctx, args[0])
		if err != nil {
			return err
		}
		pages, err := instanceactions.List(s, server.ID, nil).AllPages(ctx)
		if err != nil {
			return doing("list the actions of server "+args[0], err)
		}
		actions, err := instanceactions.ExtractInstanceActions(pages) // newest first
		if err != nil {
			return err
		}
		if limit > 0 && len(actions) > limit {
			c.note("Showing the newest %d of %d actions. --limit 0 shows all.", limit, len(actions))
			actions = actions[:limit]
		}
		users, _ := userResource.list(ctx, c, nil) // Only administrators may list users. Others see IDs.
		var rows []historyRow
		for _, a := range slices.Backward(actions) {
			row := historyRow{InstanceAction: a, user: a.UserID}
			if i := slices.IndexFunc(users, func(u identityRecord) bool { return u.ID == a.UserID }); i >= 0 {
				row.user = users[i].Name
			}
			if err := c.readResult(ctx, server.ID, &row); err != nil {
				return err
			}
			rows = append(rows, row)
		}
		// The cluster's own actions, such as a failover, have no request ID by which to read their events.
		if n := len(rows) - 1; n >= 0 && rows[n].RequestID == "" && rows[n].reason == "" && server.TaskState != "" {
			rows[n].result = "running"
		}
		return printList(c.out, historyColumns, rows)
	})
	cmd.Flags().IntVar(&limit, "limit", 30, "list only this many of the newest actions; 0 lists all")
	return cmd
}

// readResult finds out whether an action has succeeded, has failed or is still running.
func (c *cloud) readResult(ctx context.Context, server string, row *historyRow) error {
	var action struct {
		Events []struct{ Result, Details string }
	}
	path := "servers/" + server + "/os-instance-actions/" + url.PathEscape(row.RequestID)
	if row.RequestID != "" {
		if err := atVersion(c.compute, detailsVersion).call(ctx, http.MethodGet, path, nil, "instanceAction", &action); err != nil {
			return doing("show action "+row.RequestID, err)
		}
	}
	row.result = "succeeded"
	for _, e := range action.Events {
		if e.Result == "" {
			row.result = "running"
		}
	}
	if row.Message != "" {
		row.result, row.reason = "failed", row.Message
		for _, e := range slices.Backward(action.Events) {
			if e.Details != "" {
				row.reason = e.Details
				break
			}
		}
	}
	return nil
}
