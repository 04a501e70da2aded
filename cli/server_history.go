package cli

import (
	"cmp"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
)

// historyColumns show a server's events as a story.
var historyColumns = []column[cluster.EventJSON]{
	{"Time", "time", func(e cluster.EventJSON) any { return e.Time }},
	{"", "id", func(e cluster.EventJSON) any { return e.ID }},
	{"", "action", func(e cluster.EventJSON) any { return e.Action }},
	{"", "result", func(e cluster.EventJSON) any { return e.Result }},
	{"", "user", func(e cluster.EventJSON) any { return cmp.Or(e.User.Name, e.User.ID) }},
	{"", "user_id", func(e cluster.EventJSON) any { return e.User.ID }},
	{"", "request_id", func(e cluster.EventJSON) any { return e.RequestID }},
	eventStory[0],
	eventStory[1],
	{"Details", "reason", func(e cluster.EventJSON) any { return strings.TrimSpace(e.Message + " " + e.Changes.String()) }},
}

func newServerHistoryCommand(f *cloudFlags) *cobra.Command {
	var limit int
	const short = "Show what happened to a server and its disks, snapshots, backups and addresses, oldest first"
	cmd := f.command("history SERVER", short, cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		if limit < 0 {
			return usagef("--limit %d is negative", limit)
		}
		server, err := serverResource.find(cmd.Context(), c, args[0])
		if err != nil {
			return err
		}
		l, err := c.cluster()
		if err != nil {
			return err
		}
		page, err := recentEvents(cmd, l, url.Values{"server": {server.ID}}, cluster.MaxLogEvents)
		if err != nil {
			return err
		}
		events := page.Events
		if page.Dropped {
			c.Note("The log has dropped older events. From that time, only the server's own actions are shown.")
		}
		if limit > 0 && len(events) > limit {
			c.Note("Showing the newest %d of %d events. --limit 0 shows all.", limit, len(events))
			events = events[len(events)-limit:]
		}
		return printList(c.out, historyColumns, events)
	})
	cmd.Flags().IntVar(&limit, "limit", defaultEvents, "list only this many of the newest events; 0 lists all")
	return cmd
}
