package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kilonova/kilonova/cluster"
	"github.com/kilonova/kilonova/httpapi/clusterapi"
	"github.com/kilonova/kilonova/internal/usertext"
)

// eventPageSize is how many events one request asks for when all of them are wanted.
const eventPageSize = 1000

// defaultEvents is how many recent events are shown without --limit.
const defaultEvents = 50

// eventFlags are the flags of "kilonova events".
type eventFlags struct {
	follow, failed                bool
	since, until, search          string
	server, object, project, user string
	actions                       []string
	after                         uint64
	limit                         int
}

func newEventsCommand() *cobra.Command {
	f := &eventFlags{}
	cmd := clusterCommand("events", "Show who did what, and what the cluster did by itself", cobra.NoArgs, f.run)
	cmd.Long = `Show who did what, and what the cluster did by itself, oldest first.

Administrators see all events, and other users those of their project. On a node, root needs no
credentials. With --follow the command resumes after a lost connection without missing an event,
and "-o json" prints one event on each line.`
	cmd.Example = "  kilonova events --server web-1\n  kilonova events --since 2h --failed\n  kilonova events --follow --action node. -o json\n" +
		"  kilonova events --since 2026-01-01 --until 2026-01-31 --user alice --search 3389 -o csv"
	p := cmd.Flags()
	p.BoolVarP(&f.follow, "follow", "f", false, "keep printing events as they happen")
	p.StringVar(&f.since, "since", "", "show all events since a time (2026-01-31T12:00:00Z), a date or a duration ago (90m, 7d)")
	p.StringVar(&f.until, "until", "", "only events up to a time, the end of a date or a duration ago")
	p.StringVar(&f.search, "search", "", "only events that have all of these words, also in their old and new values")
	p.Uint64Var(&f.after, "after", 0, "show all events after the one with this ID")
	p.IntVar(&f.limit, "limit", defaultEvents, "number of recent events to show")
	p.StringVar(&f.server, "server", "", "only the history of this server, by name or ID, with its disks, snapshots, backups and addresses")
	p.StringVar(&f.object, "object", "", "only the events of this object of any type, by name or ID")
	p.StringVar(&f.project, "project", "", "only the events of this project, by name or ID")
	p.StringVar(&f.user, "user", "", "only the requests of this user, by name or ID")
	p.StringArrayVar(&f.actions, "action", nil, "only actions that begin with this, e.g. server. or node.drain; may be a list or given more than once")
	p.BoolVar(&f.failed, "failed", false, "only failures")
	cmd.MarkFlagsMutuallyExclusive("server", "object")
	cmd.MarkFlagsMutuallyExclusive("limit", "since")
	cmd.MarkFlagsMutuallyExclusive("limit", "after")
	cmd.MarkFlagsMutuallyExclusive("follow", "until")
	return cmd
}

// sinceTime reads the value of --since.
func sinceTime(text string, now time.Time) (time.Time, error) {
	t, _, err := usertext.Moment(text, now)
	if err != nil {
		return t, usagef("--since %v", err)
	}
	return t, nil
}

// untilTime reads the value of --until, which includes all of its date or its second.
func untilTime(text string, now time.Time) (time.Time, error) {
	t, wholeDay, err := usertext.Moment(text, now)
	if err != nil {
		return t, usagef("--until %v", err)
	}
	if wholeDay {
		return t.AddDate(0, 0, 1).Add(-time.Millisecond), nil
	}
	if t.Nanosecond() == 0 {
		t = t.Add(time.Second - time.Millisecond)
	}
	return t, nil
}

// query returns the filters as parameters of the API.
func (f *eventFlags) query() (url.Values, error) {
	if f.limit < 0 || f.limit > cluster.MaxLogEvents {
		return nil, usagef("--limit must be between 0 and %d", cluster.MaxLogEvents)
	}
	q := url.Values{"server": {f.server}, "object": {f.object}, "project": {f.project}, "user": {f.user}, "action": {strings.Join(f.actions, ",")}}
	if f.failed {
		q.Set("result", "failed")
	}
	if f.search != "" {
		q.Set("q", f.search)
	}
	if f.until != "" {
		until, err := untilTime(f.until, time.Now())
		if err != nil {
			return nil, err
		}
		q.Set("until", until.UTC().Format(time.RFC3339Nano))
	}
	if f.since != "" {
		since, err := sinceTime(f.since, time.Now())
		if err != nil {
			return nil, err
		}
		q.Set("since", since.UTC().Format(time.RFC3339))
	}
	return q, nil
}

func (f *eventFlags) run(cmd *cobra.Command, l *clusterClient, _ []string) error {
	q, err := f.query()
	if err != nil {
		return err
	}
	if f.follow && (l.out.format == asCSV || slices.ContainsFunc(listFlagNames, cmd.Flags().Changed)) {
		return usagef("--follow cannot be used with --columns, --sort, --filter, --no-header or --output csv")
	}
	var events []cluster.EventJSON
	var last uint64
	if f.since != "" || cmd.Flags().Changed("after") {
		events, last, err = eventsAfter(cmd.Context(), l, q, f.after)
	} else {
		var page clusterapi.Events
		page, err = recentEvents(cmd, l, q, f.limit)
		events, last = page.Events, page.LastID
	}
	switch {
	case err != nil:
		return err
	case !f.follow:
		list := listing[cluster.EventJSON]{columns: eventColumns, extra: eventDetails, whole: true}
		switch {
		case f.server != "" && l.out.forPeople():
			list.columns, list.extra = historyColumns, slices.Concat(eventColumns, eventDetails)
		case f.server != "" && l.out.format != asCSV:
			list.columns = slices.Concat(eventColumns, eventStory)
		case l.out.format == asCSV:
			// Scripts know project_name as the column after the message.
			afterMessage := len(eventColumns) - 1
			name := column[cluster.EventJSON]{"Project name", "project_name", func(e cluster.EventJSON) any { return refName(e.Project) }}
			list.columns, list.extra = slices.Concat(slices.Insert(slices.Clone(eventColumns), afterMessage, name), eventDetails), nil
		}
		return list.print(l.out, events)
	}
	if !l.out.json {
		printLine(l.out.to, eventRow, "ID", "TIME", "ACTION", "RESULT", "OBJECT", "USER", "PROJECT", "NODE", "MESSAGE", "CHANGES")
	}
	show := func(e cluster.EventJSON) error { return printEventLine(l.out, e) }
	for _, e := range events {
		if err := show(e); err != nil {
			return err
		}
	}
	return (&eventFollower{conn: l, query: q, last: last, show: show, notes: cmd.ErrOrStderr()}).run(cmd.Context())
}

// recentEvents returns the newest events, oldest first, and the ID up to which the log was read.
func recentEvents(cmd *cobra.Command, l *clusterClient, q url.Values, limit int) (clusterapi.Events, error) {
	page, err := call(cmd.Context(), l.orStale(cmd), clusterapi.ListEvents.With("limit", max(limit, 1)).WithQuery(q))
	if err != nil {
		return page, err
	}
	events := append(page.Events, page.Earlier...)
	page.Events, page.Earlier = events[:min(limit, len(events))], nil
	slices.Reverse(page.Events)
	return page, nil
}

// eventsAfter returns all events after an ID, and the ID up to which the log was read.
func eventsAfter(ctx context.Context, l *clusterClient, q url.Values, after uint64) ([]cluster.EventJSON, uint64, error) {
	var all []cluster.EventJSON
	for {
		page, err := call(ctx, l, clusterapi.ListEvents.With("limit", eventPageSize).With("after", after).WithQuery(q))
		if err != nil {
			return nil, 0, err
		}
		if all = append(all, page.Events...); len(page.Events) < eventPageSize {
			return all, page.LastID, nil
		}
		after = all[len(all)-1].ID
	}
}

func refName(r cluster.EventRef) string { return cmp.Or(r.Name, r.ID, "-") }

var eventColumns = []column[cluster.EventJSON]{
	{"ID", "id", func(e cluster.EventJSON) any { return e.ID }},
	{"Time", "time", func(e cluster.EventJSON) any { return e.Time }},
	{"Action", "action", func(e cluster.EventJSON) any { return e.Action }},
	{"Result", "result", func(e cluster.EventJSON) any { return e.Result }},
	{"Object", "object", func(e cluster.EventJSON) any { return refName(e.Object) }},
	{"User", "user", func(e cluster.EventJSON) any { return refName(e.User) }},
	{"Project", "project", func(e cluster.EventJSON) any { return refName(e.Project) }},
	{"Node", "node", func(e cluster.EventJSON) any { return cmp.Or(e.Node, "-") }},
	{"Message", "message", func(e cluster.EventJSON) any { return e.Message }},
	{"Changes", "changes", func(e cluster.EventJSON) any { return e.Changes.String() }},
}

// eventStory says in people's words what happened, and why.
var eventStory = []column[cluster.EventJSON]{
	{"What happened", "sentence", func(e cluster.EventJSON) any { return e.Sentence }},
	{"Cause", "cause", func(e cluster.EventJSON) any { return e.Cause }},
}

// eventDetails complete an export.
var eventDetails = append([]column[cluster.EventJSON]{
	{"Object type", "object_type", func(e cluster.EventJSON) any { return e.Object.Type }},
	{"Object ID", "object_id", func(e cluster.EventJSON) any { return e.Object.ID }},
	{"Source", "source", func(e cluster.EventJSON) any { return e.Source }},
	{"Request ID", "request_id", func(e cluster.EventJSON) any { return e.RequestID }},
}, eventStory...)

// eventRow lays out eventColumns with fixed widths, because a stream's later rows are not known.
const eventRow = "%-6s  %-20s  %-24s  %-9s  %-16s  %-10s  %-10s  %-10s  %-7s  %s"

func printEventLine(p printer, e cluster.EventJSON) error {
	var line string
	if p.json {
		encoded, err := json.Marshal(e)
		if err != nil {
			return err
		}
		line = string(escapeControls(encoded))
	} else {
		cells := make([]any, len(eventColumns))
		for i, c := range eventColumns {
			cells[i] = cell(c.of(e))
		}
		line = strings.TrimSpace(fmt.Sprintf(eventRow, cells...))
	}
	_, err := fmt.Fprintln(p.to, line)
	return err
}
