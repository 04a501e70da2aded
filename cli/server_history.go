package cli

import (
	"cmp"
	"errors"
	"maps"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/eventtext"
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
	{"Details", "reason", historyDetails},
}

// historyDetails also words the events of an earlier release, which sends no details.
func historyDetails(e cluster.EventJSON) any {
	return cmp.Or(e.Details, eventtext.Details(&e, func(string) string { return "" }))
}

// findDeletedServer returns the ID of a server that only the events know. A name means one of the
// token's project, as it does for a server that exists.
func findDeletedServer(cmd *cobra.Command, c *cloud, l *clusterClient, arg string) (string, error) {
	page, err := recentEvents(cmd, l, url.Values{"object": {arg}, "type": {"server"}}, cluster.MaxLogEvents)
	if err != nil {
		return "", err
	}
	servers := map[string]named{}
	for _, e := range page.Events {
		if e.Object.Name != "" && (e.Object.Name != arg || e.Project.ID == c.ProjectID()) {
			servers[e.Object.ID] = named{e.Object.ID, e.Object.Name}
		}
	}
	found, err := resolve("server", arg, slices.Collect(maps.Values(servers)), func(n named) named { return n })
	return found.id, err
}

func newServerHistoryCommand(f *cloudFlags) *cobra.Command {
	var limit int
	const short = "Show what happened to a server and its disks, snapshots, backups and addresses, oldest first"
	cmd := f.command("history SERVER", short, cobra.ExactArgs(1), func(cmd *cobra.Command, c *cloud, args []string) error {
		if limit < 0 {
			return usagef("--limit %d is negative", limit)
		}
		l, err := c.cluster()
		if err != nil {
			return err
		}
		server, err := serverResource.find(cmd.Context(), c, args[0])
		if errors.As(err, new(unknownError)) {
			server.ID, err = findDeletedServer(cmd, c, l, args[0])
		}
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
